"""Tests the properties of a user's service on records that are written by hand."""

import json
import unittest

from chaos.crashes import judge_exits
from chaos.evidence import Evidence, Keys, Life, Write
from chaos.properties import Agrees, AtMostOnce, Cache, Command, NoLostUpdate, OneLeader, Recovers, judge
from chaos.service_summary import summarize

RECORDED = (Keys("k", is_prefix=True),)


def fault(kind, from_s, to_s, *members):
    return {"kind": kind, "from_s": from_s, "to_s": to_s, "members": list(members)}


def record(*changes, lines=(), calms=(), recorded=RECORDED, **more):
    """A change is (time, key, value)."""
    writes = {}
    for revision, (at_s, key, value) in enumerate(changes, 2):
        writes.setdefault(key, []).append(Write(at_s, revision, value))
    return Evidence(writes, dict(lines), list(calms), {}, recorded=list(recorded), **more)


def values(*texts, **more):
    """Writes of the key `k` at the seconds 0, 1, ..."""
    return record(*((float(at_s), "k", text) for at_s, text in enumerate(texts)), **more)


class JudgedTest(unittest.TestCase):
    def expect(self, verdict, explanation, wanted, evidence):
        found = judge(wanted, evidence)
        self.assertEqual(found["verdict"], verdict, found)
        self.assertIn(explanation, found["explanation"])
        self.assertEqual(judge(wanted, Evidence.from_dict(json.loads(json.dumps(evidence.to_dict())))), found, "after saving")
        return found


class SafetyTest(JudgedTest):
    LEADER = OneLeader("k", r"by (\d+)")
    LEADERS = {"k": {7: "w-1", 9: "w-2"}}

    def test_an_old_leader_that_writes_fails(self):
        found = self.expect("FAIL", "w-1 wrote after it was replaced", self.LEADER, values("by 7", "by 9", "by 7", leaders=self.LEADERS))
        self.assertEqual((found["at_s"], found["copies"], len(found["events"])), (2, ["w-1", "w-2"], 2))
        self.assertNotIn("latency", found)

    def test_one_leader_passes_only_if_a_replaced_leader_came_back(self):
        def under(*faults, leaders=self.LEADERS, until_s=9):
            return values("by 7", None, "by 9", "by 9", faults=faults, leaders=leaders, lives={"w-1": [Life(0, until_s)]})

        self.expect("UNKNOWN", "could not be identified", self.LEADER, under(fault("pause-program", 0.5, 2.5, "w-1"), leaders={}))
        self.expect("UNKNOWN", "no leader came back", self.LEADER, under(fault("cut-program", 0.5, 2.5, "w-1"), until_s=1))
        self.expect("PASS", "1 hand-overs", self.LEADER, under(fault("pause-program", 0.5, 2.5, "w-1")))
        for other in (
            fault("kill-program", 0.5, 2.5, "w-1"),
            fault("pause-program", 0.5, 2.5, "w-3"),
            fault("cut-program", 0.5, 0.9, "w-1"),
            fault("pause-program", 0.5, 3.5, "w-1"),
        ):
            self.expect("UNKNOWN", "no leader came back", self.LEADER, under(other))
        self.expect("UNKNOWN", "0 hand-overs", self.LEADER, values("by 7", "by 7"))

    def test_values_that_the_pattern_does_not_find_are_not_passed(self):
        faults = [fault("cut-program", 1.5, 1.6, "w")]
        self.expect("UNKNOWN", "never written", self.LEADER, values())
        self.expect("UNKNOWN", "such as '1'", self.LEADER, values("1", "2"))
        self.expect("UNKNOWN", "such as 'x'", NoLostUpdate("k", r"(\w+)"), values("1", "x", "2", faults=faults))
        self.expect("PASS", "", NoLostUpdate("k"), values("none yet", "1", "2", faults=faults))

    def test_no_lost_update(self):
        self.expect("FAIL", "2 came after 2", NoLostUpdate("k"), values("1", "2", "2"))
        self.expect("FAIL", "3 came after 1", NoLostUpdate("k"), values("1", "3"))
        self.expect("UNKNOWN", "no fault", NoLostUpdate("k"), values("1", "2", faults=[fault("kill", 0.5, 0.6, "m0"), fault("cut-program", 5, 6, "w")]))

    def test_at_most_once(self):
        changes = [(1, "k/1", "a"), (2, "k/2", "b"), (3, "k/1", None)]
        lost = [fault("lose-program-answers", 1.5, 2.5, "w")]
        self.expect("PASS", "1 were applied", AtMostOnce("k/"), record(*changes, faults=lost))
        self.expect("UNKNOWN", "lose-program-answers", AtMostOnce("k/"), record(*changes))
        self.expect("FAIL", "'a' was written twice", AtMostOnce("k/"), record(*changes, (4, "k/3", "a")))

    def test_an_incomplete_record_proves_only_safety_violations(self):
        self.expect("FAIL", "came after", NoLostUpdate("k"), values("1", "3", recorded=()))
        self.expect("UNKNOWN", "not all writes", NoLostUpdate("k"), values("1", "2", faults=[fault("cut-program", 0.5, 1, "w")], recorded=()))
        self.expect("UNKNOWN", "not all writes", Recovers("k", 1), values("a", calms=[(1, 9)], recorded=[Keys("other")]))

    def test_command(self):
        for status, verdict in ((0, "PASS"), (1, "FAIL"), (2, "UNKNOWN")):
            self.expect(verdict, "said", Command(("sh", "-c", f"echo said; exit {status}")), values())
        self.expect("UNKNOWN", "/no/such", Command(("/no/such",)), values())

    def test_the_summary_has_terms_and_the_output_around_a_violation(self):
        lines = {"w-1": [(at_s / 1000, str(at_s)) for at_s in range(9000)]}
        evidence = values("by 7", "by 9", "by 7", leaders={"k": {7: "w-1"}}, lines=lines)
        summary = summarize([self.LEADER], evidence, [judge(self.LEADER, evidence)])
        self.assertEqual([(term["copy"], term["from_s"], term["to_s"]) for term in summary["terms"]], [("w-1", 0, 2), (None, 1, 1)])
        self.assertEqual({"1999", "2001", "5000", "8999"} - {line["text"] for line in summary["output"]}, {"5000"})


class LivenessTest(JudgedTest):
    def test_recovers(self):
        wanted = Recovers("k", within=1)
        self.expect("PASS", "0.50 s at most", wanted, values("a", "b", calms=[(0.5, 1.2), (1.5, 1.8)]))
        self.expect("UNKNOWN", "sent before it", wanted, values("a", "b", calms=[(0.98, 1.9)]))
        self.expect("FAIL", "from 1.0 s on", wanted, values("a", "b", calms=[(0.98, 9)]))
        self.expect("UNKNOWN", "no heal", wanted, values("a", calms=[(0.5, 0.9)]))
        self.expect("FAIL", "no write", wanted, values("a", None, calms=[(0.5, 10)]))

    def test_only_a_short_miss_can_be_excused_by_overload(self):
        self.assertEqual(judge(Recovers("k", 1), values("a", calms=[(0.5, 10)]))["misses"], [{"from_s": 0.5, "to_s": 10}])
        self.assertNotIn("latency", judge(Recovers("k", 1), values("a", calms=[(0.5, 20), (22, 40)])))

    def test_different_answers_do_not_agree(self):
        lines = {f"n-{number}": [(0.5, f"I am {number}, leader=n-{number}")] for number in (1, 2, 3)}
        for pattern in (r"leader=(\S+)", r"leader=\S+"):
            self.expect("FAIL", "n-1 and n-2 disagreed", Agrees("n", pattern, 2), values(lines=lines, calms=[(1, 4)]))
        for number in (2, 3):
            lines[f"n-{number}"].append((2.5, f"I am {number}, leader=n-1"))
        self.expect("PASS", "", Agrees("n", r"leader=(\S+)", 2), values(lines=lines, calms=[(1, 4)]))
        self.expect("FAIL", "disagreed", Agrees("n", r"leader=(\S+)", 1), values(lines=lines, calms=[(1, 4)]))

    def test_every_copy_must_match(self):
        wanted = Agrees("n", "a b", 2)
        lines = {"n-1": [(1.0, "a"), (2.0, "a b")], "n-2": [(2.0, "a b")], "other": []}
        self.assertEqual(self.expect("PASS", "", wanted, values(lines=lines, calms=[(1, 6)]))["checked"], 2)
        self.expect("UNKNOWN", "no heal", wanted, values(lines=lines, calms=[(1, 2)]))
        self.expect("FAIL", "n-2 did not match", wanted, values(lines=lines | {"n-2": []}, calms=[(1, 6)]))
        self.expect("FAIL", "n-2 did not match", wanted, values(lines=lines, calms=[(1, 6)], lives={"n-2": [Life(0, 3), Life(3, 6)]}))
        self.expect("UNKNOWN", "only one copy", Agrees("n", "(a) b", 2), values(lines={"n": lines["n-1"]}, calms=[(1, 6)]))

    def test_late_output_fails_and_dropped_output_does_not_count(self):
        lines, calms = {"n-1": [(30, "ok")], "n-2": [(0.5, "ok")]}, [(1, 9), (29, 31)]
        self.expect("FAIL", "n-1 did not match", Agrees("n", "ok", 2), values(lines=lines, calms=calms))
        self.expect("UNKNOWN", "before 30 s was not checked", Agrees("n", "ok", 2), values(lines=lines, calms=calms, truncated=["n-1"]))
        self.expect("FAIL", "k/b", Cache("c", "k/", within=2), self.cached((15, {"b": "2"})))
        self.expect("UNKNOWN", "printed too much", Cache("c", "k/", within=2), self.cached((15, {"b": "2"}), truncated=["c"]))

    def test_no_overload_excuses_a_cache_that_skips_a_change(self):
        changes = [(3, "k/a", "1"), (9, "k/b", "2")]
        self.assertNotIn("latency", judge(Cache("c", "k/", within=2), self.cached((1, {}), (9.1, {"b": "2"}), changes=changes)))
        self.assertIn("latency", judge(Cache("c", "k/", within=2), self.cached((1, {}), (9.1, {"a": "1", "b": "2"}), changes=changes)))

    def test_a_cache_may_be_ahead_of_the_record(self):
        changes = [(1, "k/a", "up"), (3, "k/a", "down"), (15.001, "k/a", "up")]
        self.expect("PASS", "", Cache("c", "k/", within=2), self.cached((1, {"a": "up"}), (4, {"a": "down"}), (15, {"a": "up"}), changes=changes))

    def cached(self, *snapshots, changes=((1, "k/a", "1"), (3, "k/b", "2"), (3.5, "k/a", None)), **more):
        lines = {"c": [(at_s, "cache " + json.dumps(entries)) for at_s, entries in snapshots]}
        return record(*changes, lines=lines, calms=[(4, 20)], **{"faults": [fault("disconnect-program", 2, 4, "c")], **more})

    def test_a_cache_must_catch_up(self):
        wanted, first = Cache("c", "k/", within=2), (1.1, {"k/a": "1"})
        self.expect("PASS", "2 while a copy was disconnected", wanted, self.cached(first, (5, {"b": "2"})))
        self.expect("FAIL", "k/b was out of date in c", wanted, self.cached(first, (5, {})))
        self.expect("FAIL", "k/a was out of date in c", wanted, self.cached(first, (5, {"a": "1", "b": "2"})))
        self.expect("FAIL", "out of date", wanted, self.cached(first, (7, {"b": "2"})))
        self.expect("FAIL", "k/b", wanted, self.cached(first, (5, {"b": "2"}), lives={"c": [Life(0, 8), Life(9, 20)]}))

    def test_a_cache_of_a_busy_key_may_lag_but_not_for_long(self):
        changes = [(at_s / 2, "k/a", str(at_s)) for at_s in range(40)]
        for lag_s, verdict in ((1.2, "PASS"), (3.2, "FAIL")):
            snapshots = [(at_s + lag_s, {key: value}) for at_s, key, value in changes]
            self.expect(verdict, "", Cache("c", "k/", within=2), self.cached(*snapshots, changes=changes))

    def test_a_cache_that_was_not_tested_is_unknown(self):
        wanted = Cache("c", "k/", within=2)
        self.expect("UNKNOWN", "printed no line", wanted, self.cached())
        self.expect("UNKNOWN", "not a JSON object", wanted, self.cached((1, {"a": 1})))
        self.expect("UNKNOWN", "disconnect-program", wanted, self.cached((1.1, {"a": "1"}), (5, {"b": "2"}), faults=[]))


class ExitsTest(unittest.TestCase):
    def verdict(self, *lives, restarted=True, lease_s=0):
        evidence = values(lives={"w": list(lives)}, errors={"w": [(0.1, "no such file")]}, calms=[(12, 60)], faults=[fault("kill", 10, 12, "m0")])
        return judge_exits(evidence, {"w"} if restarted else set(), lease_s)

    def loop(self, from_s, to_s, status=1):
        return [Life(at_s, at_s + 0.2, status) for at_s in range(from_s, to_s)]

    def test_an_exit_fails_unless_the_program_is_restarted(self):
        self.assertEqual(self.verdict(Life(0, 11, 1), restarted=False).explanation, "w exited with status 1: no such file")
        self.assertEqual(self.verdict(Life(0, 11), Life(12, 60), restarted=False).verdict, "PASS")
        self.assertEqual(self.verdict(Life(0, 11, 1), Life(12, 60)).verdict, "PASS")

    def test_a_crash_loop_fails(self):
        self.assertIn("crash loop", self.verdict(*self.loop(0, 3)).explanation)
        self.assertIn("crash loop", self.verdict(Life(0, 11, 1), *self.loop(12, 30)).explanation)

    def test_jobs_and_waits_for_an_old_lease_are_not_crash_loops(self):
        self.assertEqual(self.verdict(*self.loop(0, 60, status=0)).verdict, "PASS")
        self.assertEqual(self.verdict(Life(0, 11), *self.loop(12, 30), Life(30, 60), lease_s=20).verdict, "PASS")
