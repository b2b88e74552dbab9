"""Only faults that reached a program are evidence. Also tests when a run serves ZooKeeper clients, and when it stops early."""

import argparse
import json
import pathlib
import tempfile
import types
import unittest
from unittest import mock

from chaos import command, output, settings
from chaos.crashes import judge_exits
from chaos.evidence import Life
from chaos.properties import Agrees, AtMostOnce, Cache, NoLostUpdate, OneLeader, Recovers
from chaos.properties_test import JudgedTest, fault, record, values
from chaos.reach import Reach
from chaos.target import Refused
from cluster.links import Impact

NOTHING = Impact(False, False, False, b"")
LOSING = "lose-program-answers"


class ReachTest(unittest.TestCase):
    def setUp(self):
        self.impacts = {}
        self.reach = Reach(types.SimpleNamespace(take_impact=lambda copy: self.impacts.pop(copy, NOTHING)))

    def test_an_impact_counts_for_the_faults_of_its_kind_that_are_in_force(self):
        first, second, other = fault("cut-program", 1, 3, "a", "b"), fault("cut-program", 2, 4, "a"), fault(LOSING, 1, 4, "a")
        self.reach.begin(first)
        self.reach.begin(other)
        self.impacts["a"] = Impact(True, False, False, b"")
        self.reach.begin(second)
        self.assertEqual([self.reach.end(one) for one in (first, second, other)], [["b"], ["a"], ["a"]])
        self.assertEqual([one["reached"] for one in (first, second, other)], [["a"], [], []])


class EvidenceTest(JudgedTest):
    def test_no_property_passes_by_a_fault_that_reached_nothing(self):
        lines = {"w-1": [(0, 'cache {"k": "1"}'), (3, 'cache {"k": "4"}')], "w-2": [(0, 'cache {"k": "1"}'), (3, 'cache {"k": "4"}')]}
        for kind, wanted in (
            ("cut-program", OneLeader("k")),
            ("cut-program", NoLostUpdate("k")),
            (LOSING, AtMostOnce("k")),
            ("disconnect-program", Cache("w", "k", within=3)),
            ("cut-program", Recovers("k", 3)),
            ("cut-program", Agrees("w", "cache", 3)),
        ):
            for reached, verdict, explanation in ((["w-1"], "PASS", ""), ([], "UNKNOWN", f"{kind} had no effect")):
                with self.subTest(wanted=wanted, reached=reached):
                    self.expect(
                        verdict,
                        explanation,
                        wanted,
                        values(
                            "1",
                            "2",
                            "3",
                            "4",
                            lines=lines,
                            calms=[(1.5, 5)],
                            faults=[fault(kind, 0.5, 1.5, "w-1", "w-2") | {"reached": reached}],
                            leaders={"k": {1: "w-1"}},
                            lives={"w-1": [Life(0, 9)]},
                        ),
                    )

    def test_writes_of_a_copy_that_got_its_answers_are_no_evidence(self):
        def under(**more):
            loss = fault(LOSING, 1.5, 3.5, "reader") | {"reached": ["reader"]}
            return record((2, "k/1", "a"), (3, "k/2", "b"), lines={"reader": [], "writer": []}, faults=[loss], **more)

        self.expect("UNKNOWN", "lost its answer", AtMostOnce("k/"), under())
        self.expect("PASS", "1 were applied", AtMostOnce("k/"), under(unanswered=[3]))

    def test_a_write_during_the_fault_is_no_evidence_if_the_relay_saw_its_answer(self):
        evidence = record((2, "k/1", "a"), lines={"w": []}, faults=[fault(LOSING, 1.5, 3.5, "w")], writers={2: "w"})
        self.expect("UNKNOWN", "lost its answer", AtMostOnce("k/"), evidence)

    def test_a_program_that_lacks_the_variable_is_told_the_option(self):
        evidence = values(lives={"w": [Life(0, 1, 1)]}, errors={"w": [(0.5, "KeyError: 'CONCLAVE_ZOOKEEPER'")]})
        self.assertIn("pass --zookeeper", judge_exits(evidence, set(), 0).explanation)

    def test_a_program_may_still_come_up_while_the_run_goes_on(self):
        evidence = values(lives={"w": [Life(at_s, at_s + 0.2, 1) for at_s in range(3)]})
        self.assertEqual([judge_exits(evidence, {"w"}, 0, is_final).verdict for is_final in (False, True)], ["PASS", "FAIL"])


class OptionsTest(unittest.TestCase):
    def settings(self, *options, words=(), key="k", **more):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "s.yaml")
        path.write_text(json.dumps({"programs": {"w": {"command": ["true", *words]}}, "properties": [{"recovers": {"key": key}}], **more}))
        with mock.patch.object(settings, "find_server", lambda name: types.SimpleNamespace(kind=name)):
            return settings.Settings(command.parser().parse_args(["run", f"--scenario={path}", *options]))

    def test_zookeeper_is_served_if_the_scenario_shows_a_need(self):
        for wanted in (
            self.settings("--zookeeper"),
            self.settings(zookeeper=True),
            self.settings(key="zk/a"),
            self.settings(words=["--hosts={zookeeper}"]),
            self.settings(words=["$CONCLAVE_ZOOKEEPER"]),
        ):
            self.assertTrue(wanted.zookeeper)
        for unwanted in (
            self.settings(),
            self.settings(words=["${zookeeper}"]),
            self.settings(key="zk/a", zookeeper=False),
            self.settings("--server=etcd", key="zk/a"),
        ):
            self.assertFalse(unwanted.zookeeper)
        with self.assertRaisesRegex(Refused, "not etcd"):
            self.settings("--server=etcd", "--zookeeper")

    def test_a_run_stops_at_a_violation_unless_it_is_told_not_to(self):
        chosen = [self.settings(), self.settings("--fail-fast"), self.settings("--no-fail-fast"), self.settings(**{"fail-fast": False})]
        self.assertEqual([(one.fail_fast, one.is_hasty) for one in chosen], [(True, False), (True, True), (False, False), (False, False)])

    def test_a_command_gets_one_cluster_unless_the_user_allows_more(self):
        with_command = {"properties": [{"command": {"run": "true"}}]}
        chosen = [self.settings(), self.settings(**with_command), self.settings("--jobs=3", **with_command), self.settings(jobs=2)]
        self.assertEqual([one.jobs for one in chosen], [None, 1, 3, 2])
        with self.assertRaisesRegex(Refused, "expected 1 to"):
            self.settings("--jobs=0")

    def test_fail_fast_skips_the_runs_after_a_violation(self):
        verdicts = ["PASS", "UNKNOWN", "FAIL", "PASS"]
        status = output.run_each(
            argparse.Namespace(report=None, junit_path=None), ["-1", "-2", "-3", "-4"], lambda _: {"verdict": verdicts.pop(0)}, fail_fast=True
        )
        self.assertEqual((status, verdicts), (output.VIOLATED, ["PASS"]))
