"""Histories that break the name of a property must not pass: late failures, faults of a minority, and two leaders without tokens."""

import sys

from chaos.evidence import Answer, Life
from chaos.properties import Agrees, Cache, Command, LeaderProbe, NoLostUpdate, OneLeader, Recovers
from chaos.properties_test import JudgedTest, fault, record, values

COPIES = {"w-1": [], "w-2": []}


def written_at(*times_s, **more):
    return record(*((at_s, "k", str(at_s)) for at_s in times_s), **more)


class WholeRunTest(JudgedTest):
    def test_a_gap_fails_anywhere_without_faults(self):
        for missing, verdict in (
            ((), "PASS"),
            ((0, 1, 2, 3), "PASS"),
            ((5, 6, 7), "FAIL"),
            ((11, 12, 13), "PASS"),
            ((20, 21, 22), "FAIL"),
            ((27, 28, 29), "FAIL"),
        ):
            with self.subTest(missing):
                self.expect(verdict, "", Recovers("k", 3), written_at(*sorted({*range(30)} - {*missing}), lead_in=(4, 10), calms=[(14, 30)]))

    def test_a_restart_gets_the_time_of_the_first_start_once(self):
        lives = {"w": [Life(0, 10, 1), Life(11, 16, 1), Life(17, 30)]}
        for back_s, verdict in ((17, "PASS"), (19, "FAIL")):
            self.expect(verdict, "", Recovers("k", 3), written_at(10, *range(back_s, 30), calms=[(9, 30)], lives=lives, startup_s=5))

    def test_copies_must_agree_before_the_first_fault(self):
        lines = {"w-1": [(0, "a")], "w-2": [(0, "b"), (8, "a")]}
        self.expect("FAIL", "disagreed", Agrees("w", "."), record(lines=lines, lead_in=(1, 9), calms=[(10, 20)]))

    def test_a_cache_of_changing_wrong_values_fails(self):
        lines = {"w": [(at_s, f'cache {{"k": "wrong {at_s}"}}') for at_s in range(20)]}
        self.expect("FAIL", "out of date", Cache("w", "k"), written_at(*range(20), lines=lines, calms=[(3, 20)]))

    def test_two_writers_of_one_token_fail(self):
        self.expect("FAIL", "same token 7", OneLeader("k", writer=r" (\w)"), values("5 a", "7 b", "7 c"))
        self.expect("UNKNOWN", "no writer", OneLeader("k", writer=r" (\w)"), values("5 a", "7"))

    def test_a_counter_must_exist_and_count_after_the_fault(self):
        self.expect("FAIL", "deleted at 2", NoLostUpdate("k"), values("1", "2", None, faults=[fault("pause-program", 0.2, 0.8, "w")]))
        self.expect("UNKNOWN", "between two updates", NoLostUpdate("k"), values("1", "2", faults=[fault("pause-program", 0.2, 5, "w")]))

    def test_a_key_that_was_never_written_points_to_the_last_error(self):
        self.expect("UNKNOWN", "permission denied", OneLeader("k"), values(errors={"w": [(1, "permission denied")]}))

    def test_a_command_reads_the_history(self):
        check = "import json, os; print(json.load(open(os.environ['CONCLAVE_HISTORY']))['writes']['k'][-1][2])"
        self.expect("PASS", "last", Command([sys.executable, "-c", check], prefix="k"), values("first", "last"))


class MinorityTest(JudgedTest):
    def test_only_a_fault_of_a_minority_demands_progress(self):
        for faults, verdict in (
            ([fault("partition", 2, 10, "m0")], "FAIL"),
            ([fault("kill", 2, 10, "m0", "m1")], "UNKNOWN"),
            ([fault("kill", 2, 10, "m0"), fault("pause", 3, 10, "m1")], "UNKNOWN"),
            ([fault("cut-program", 2, 10, "w-1")], "UNKNOWN"),
        ):
            evidence = written_at(1, 11, 12, faults=faults, calms=[(10, 13)], voters=3, lines=COPIES)
            self.expect(verdict, "minority", Recovers("k", 3, minority=True), evidence)
            self.expect("PASS", "", Recovers("k", 3), evidence)

    def test_a_cache_must_follow_changes_behind_a_partitioned_member(self):
        always, outside = range(20), [*range(5), *range(13, 20)]
        for written, seen, verdict in ((always, always, "PASS"), (always, outside, "FAIL"), (outside, outside, "UNKNOWN")):
            self.expect(
                verdict,
                "",
                Cache("w", "k", within=3, minority=True),
                written_at(
                    *written,
                    lines={"w": [(at_s, f'cache {{"k": "{at_s}"}}') for at_s in seen]},
                    calms=[(2, 5), (13, 20)],
                    voters=3,
                    faults=[fault("disconnect-program", 0.5, 2, "w"), fault("partition", 5, 13, "m0")],
                ),
            )


class LeaderProbeTest(JudgedTest):
    def check(self, verdict, explanation, first, second, kind="cut-program", takes_s=0.1, **settings):
        """Each character is the answer in one second, and L means that the copy leads. The fault lasts from 1.5 s to 6.5 s."""
        answers = {
            copy: [Answer(at_s, at_s + takes_s, sign == "L") for at_s, sign in enumerate(signs)] for copy, signs in zip(COPIES, (first, second), strict=True)
        }
        return self.expect(
            verdict,
            explanation,
            LeaderProbe("w", ["probe"], within=3, **settings),
            record(lines=COPIES, answers=answers, faults=[fault(kind, 1.5, 6.5, "w-1")], calms=[(6.5, 12)]),
        )

    def test_a_hand_over_under_a_fault_passes(self):
        self.check("PASS", "", "LLL.........", "....LLLLLLLL")
        self.check("UNKNOWN", "no leader was replaced", "LLLLLLLLLLLL", "............")
        self.check("UNKNOWN", "no leader was replaced", "LL..........", "....LLLLLLLL", "kill-program")
        self.check("UNKNOWN", "no copy ever", "............", "............")

    def test_two_leaders_fail(self):
        self.check("FAIL", "both led for 1.9 s", "LLLLLLL.....", "....LLLLLLLL")
        self.check("PASS", "", "LLLLLLL.....", "....LLLLLLLL", overlap=2)

    def test_overload_excuses_only_a_short_overlap(self):
        for seconds, is_excused in ((12, True), (40, False)):
            self.assertEqual("latency" in self.check("FAIL", "both led", "L" * seconds, "L" * seconds, overlap=2), is_excused)

    def test_one_answer_within_another_term_fails(self):
        self.check("FAIL", "both led", "LLL.....L...", "....LLLLLLLL")

    def test_concurrent_questions_prove_no_overlap(self):
        self.check("PASS", "", "LLLLL.......", "....LLLLLLLL", takes_s=0.9)

    def test_a_paused_copy_does_not_lead(self):
        self.check("PASS", "", "LLLLLLL.....", "....LLLLLLLL", "pause-program")
        self.check("FAIL", "both led", "LLLLLLL.....", "....LLLLLLLL", "kill-program-parent")

    def test_no_leader_fails(self):
        self.check("FAIL", "no copy led", "LLL.........", "....LLLL....")
