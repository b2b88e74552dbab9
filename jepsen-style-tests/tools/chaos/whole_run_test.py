"""Histories that break the name of a property must not pass: late failures, faults of a minority, and two leaders without tokens."""

import sys

from chaos.evidence import Answer, Life
from chaos.properties import Agrees, Cache, Command, LeaderProbe, NoLostUpdate, OneLeader, Recovers, Registry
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

    def test_two_copies_that_the_relay_saw_with_one_token_fail(self):
        shared = values("5", "7", "7", "7", lines=COPIES, writers={2: "w-1", 3: "w-2", 5: "w-1"})
        self.assertEqual(self.expect("FAIL", "w-2 and w-1 wrote with the same token 7", OneLeader("k"), shared)["copies"], ["w-2", "w-1"])
        self.expect("UNKNOWN", "", OneLeader("k", writer="()"), shared)
        self.expect("UNKNOWN", "1 hand-overs", OneLeader("k"), values("5", "7", "7", "7", lines=COPIES, writers={2: "w-1", 3: "w-2", 5: "w-2"}))

    def test_a_hand_over_from_a_copy_to_itself_is_none(self):
        for successor, verdict, explanation in (("w-1", "UNKNOWN", "0 hand-overs"), ("w-2", "PASS", "1 hand-overs")):
            more = {"faults": [fault("cut-program", 0.5, 1.5, "w-1")], "lives": {"w-1": [Life(0, 9)]}, "writers": {2: "w-1", 3: successor}}
            self.expect(verdict, explanation, OneLeader("k"), values("5", "7", "7", **more))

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


class TakeOverTest(JudgedTest):
    def judged(self, verdict, explanation, faults, successor_s=None, copies=COPIES, **more):
        """w-1 leads until 2 s, and again from 41 s unless w-2 has taken over. With a lease of 4 s, a successor has 14 s."""
        writes = [(1, "k", "5"), (2, "k", "5"), (successor_s or 41, "k", "7"), (42, "k", "7")]
        writers = {2: "w-1", 3: "w-1", 4: "w-2" if successor_s else "w-1"}
        fields = {"lines": copies, "faults": faults, "writers": writers, "lease_s": 4, "end_s": 50, "lives": {"w-1": [Life(0, 50)]}} | more
        return self.expect(verdict, explanation, OneLeader("k"), record(*writes, **fields))

    def test_a_standby_must_take_over(self):
        for kind in ("pause-program", "cut-program", "kill-program"):
            for to_s in (40, None):
                found = self.judged("FAIL", "no other copy took over from w-1 within 14 s", [fault(kind, 2, to_s, "w-1")], end_s=41.5)
                self.assertEqual((found["at_s"], found["copies"]), (16, ["w-2"]))
        self.assertTrue(self.judged("FAIL", "took over", [fault("cut-program", 2, 40, "w-1")], successor_s=17)["latency"])

    def test_a_slow_successor_within_the_limits_of_the_scenario_passes(self):
        cut = [fault("cut-program", 2, 40, "w-1")]
        self.judged("PASS", "", cut, successor_s=15)
        self.judged("PASS", "", cut, successor_s=30, within_s=25)
        self.judged("PASS", "", cut, successor_s=30, startup_s=15)

    def test_a_grace_period_extends_the_limit(self):
        self.judged("PASS", "", [fault("cut-program", 2, 40, "w-1") | {"grace_s": 30}], successor_s=30)

    def test_the_limit_starts_when_the_standby_is_healthy_again(self):
        faults = [fault("pause-program", 1.5, 20, "w-2"), fault("pause-program", 2, 40, "w-1")]
        self.judged("PASS", "", faults, successor_s=33)
        self.assertEqual(self.judged("FAIL", "took over", faults)["at_s"], 34)

    def test_a_leader_that_has_restarted_must_be_replaced_too(self):
        self.judged("FAIL", "took over", [fault("pause-program", 3, 40, "w-2")], lives={"w-1": [Life(0, 2.5), Life(2.6, 50)]})

    def test_a_record_of_an_earlier_release_has_no_lease_to_judge_by(self):
        self.judged("PASS", "", [fault("cut-program", 2, 40, "w-1")], successor_s=38, writers=None, lease_s=0, leaders={"k": {5: "w-1", 7: "w-2"}})

    def test_no_successor_is_required_without_a_healthy_copy_and_store(self):
        for faults in (
            [fault("cut-program", 2, 15, "w-1")],
            [fault("cut-program", 2, 40, "w-2")],
            [fault("cut-program", 2, 40, "w-1", "w-2")],
            [fault("cut-program", 2, 40, "w-1"), fault("kill", 3, 40, "m0", "m1")],
            [fault("cut-program", 2, 40, "w-1") | {"reached": []}],
            [fault("partition-program", 2, 40, "w-1")],
        ):
            with self.subTest(faults):
                self.judged("UNKNOWN", "no leader came back", faults)
        self.judged("UNKNOWN", "no leader came back", [fault("cut-program", 2, 40, "w-1")], copies={"w-1": [], "other": []})

    def test_copies_that_elect_by_themselves_need_a_majority(self):
        answers = {"w-1": [Answer(at_s, at_s + 0.1, not 2 < at_s < 40) for at_s in range(50)]}
        for copies, verdict in ((COPIES, "UNKNOWN"), (COPIES | {"w-3": []}, "FAIL")):
            evidence = record(lines=copies, answers=answers, faults=[fault("pause-program", 2.5, 40, "w-1")], calms=[(40, 49)], writers={})
            self.expect(verdict, "", LeaderProbe("w", ["probe"]), evidence)


class RegistryTest(JudgedTest):
    def judged(self, verdict, explanation, vanished_s=14, returned_s=7, names=("k/w-1", "k/w-2"), **more):
        """w-1 is cut off from 2 to 6 s, and loses its key. w-2 is dead from 12 to 22 s. The lease is 2 s."""
        first, second = names
        changes = [(0, first, "up"), (0, second, "up"), (4, first, None), (returned_s, first, "up"), (vanished_s, second, None), (23, second, "up")]
        faults = [fault("cut-program", 2, 6, "w-1"), fault("kill-program", 12, 22, "w-2")]
        fields = {"lines": COPIES, "faults": faults, "calms": [(6, 12), (22, 30)], "lease_s": 2} | more
        evidence = record(*sorted((change for change in changes if change[0] is not None), key=lambda change: change[0]), **fields)
        return self.expect(verdict, explanation, Registry("w", "k/", within=3), evidence)

    def test_keys_that_vanish_and_return_pass(self):
        self.judged("PASS", "1 vanished after a kill, 1 returned")
        self.judged("PASS", "", vanished_s=16.9, returned_s=8.9)

    def test_a_key_that_outlives_its_copy_fails(self):
        self.judged("FAIL", "k/w-2 outlived w-2 by more than 5 s", vanished_s=None)

    def test_a_copy_that_does_not_return_fails(self):
        self.judged("FAIL", "w-1 had no key for more than 3 s", returned_s=None)

    def test_a_key_without_a_name_belongs_to_its_writer(self):
        self.judged("FAIL", "w-1 had no key", returned_s=None, names=("k/a", "k/b"), writers={2: "w-1", 3: "w-2", 6: "w-2"})
        self.judged("UNKNOWN", "put {name} into the key", names=("k/a", "k/b"))

    def test_a_parent_that_a_copy_has_created_is_no_entry(self):
        keys = ["k/web", "k/web/", "k/web/w-1", "k/web/w-1/load"]
        evidence = record(*((0, key, "") for key in keys), lines=COPIES, writers=dict.fromkeys(range(2, 6), "w-1"))
        self.assertEqual([entry.key for entry in Registry("w", "k/").entries(evidence)], keys[2:])

    def test_it_passes_only_after_a_kill_and_an_expiry(self):
        self.judged("UNKNOWN", "no copy was killed", faults=[fault("cut-program", 2, 6, "w-1")])
        self.judged("UNKNOWN", "no copy was paused or cut off", faults=[fault("kill-program", 12, 22, "w-2")])
