"""Tests how a run learns requests, deals its rounds to clusters and merges their results, without any cluster."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import types
import unittest
from unittest import mock

from chaos import capacity, merge, scenario, sharing
from chaos.aim_test import MEMBERS, USUAL
from chaos.campaign import Campaign
from chaos.evidence import Keys
from chaos.run import Progress
from chaos.service_rounds import CALM, LONG_OUTAGE_S, STEPS_MAX
from chaos.traffic import Step, Traffic, pattern_of
from cluster.links import Request

PROGRAMS = {"w": {"command": "true", "copies": 3}, "load": {"command": "true", "faults": False}}
SCENARIO = scenario.Scenario("", "", *scenario.parse(PROGRAMS, [{"one-leader": {"key": "k"}}], "."), {})
WRITE, READ, GRANT = Step("w", "Put k", True, True, True), Step("w", "Range lock", False, True), Step("w", "LeaseGrant", False, False)


class TrafficTest(unittest.TestCase):
    def traffic(self, *requests, watched=()):
        pending = [Request(copy, 0, name, changed, changed, revision, is_lost) for copy, name, changed, revision, is_lost in requests]
        relay = types.SimpleNamespace(observe_requests=lambda: None, take_requests=lambda: [pending.pop(0) for _ in list(pending)])
        return Traffic(relay, {"w-1": "w", "w-2": "w"}, watched)

    def test_the_parts_of_a_key_that_vary_become_wildcards(self):
        names = ["LeaseGrant", "Put jobs/progress", "Txn orders/9f3c-abcd-11", "create /locks/_c_ab12-lock-0001", "Put nodes/node-2/state"]
        self.assertEqual(list(map(pattern_of, names)), ["LeaseGrant", "Put jobs/progress", "Txn orders/*", "create /locks/_c_*", "Put nodes/node-*/state"])

    def test_a_request_recurs_if_one_copy_repeats_it(self):
        grants = [(copy, "LeaseGrant", False, 0, False) for copy in ("w-1", "w-2")]
        traffic = self.traffic(*grants, ("w-1", "setData /k", True, 5, False), ("w-1", "setData /k", True, 6, True), watched=[Keys("zk/k")])
        self.assertEqual(traffic.steps(), [GRANT, Step("w", "setData /k", True, True, True)])
        self.assertEqual(
            [(traffic.writer_of(revision), traffic.is_unanswered(revision)) for revision in (5, 6, 7)], [("w-1", False), ("w-1", True), (None, False)]
        )

    def test_a_transaction_is_watched_if_its_revision_is_that_of_a_watched_key(self):
        traffic = self.traffic(("w-1", "Txn a", True, 5, False), ("w-1", "Txn b", True, 6, False))
        self.assertEqual([step.is_watched for step in traffic.steps({6})], [False, True])

    def test_many_keys_of_one_directory_are_one_request_except_for_a_watched_key(self):
        traffic = self.traffic(*(("w-1", f"Put d/{key}", True, 0, False) for key in "abcdefgk"), watched=[Keys("d/k")])
        self.assertEqual([(step.pattern, step.is_watched) for step in traffic.steps()], [("Put d/*", False), ("Put d/k", True)])


class CampaignTest(unittest.TestCase):
    def play(self, clusters, limit_s=None, steps=(WRITE, READ, GRANT), misses=lambda _: False):
        """Deals in turn, and replaces each cluster that ends while rounds are open. Returns the campaign and the rounds of each cluster."""
        self.now_s = 0.0
        campaign = Campaign(1, SCENARIO, USUAL, MEMBERS, 6, limit_s, lambda: self.now_s)
        seats = [campaign.seat() for _ in range(clusters)]
        active = list(seats)
        while active:
            seat = active.pop(0)
            if (dealt := campaign.deal(seat, clusters > 1)) is not None:
                self.now_s += (dealt.length_s + 5) / clusters
                campaign.finish_round(seat, Progress(3, steps if dealt is CALM else (), misses(dealt)))
                active.append(seat)
            elif clusters > 1 and campaign.open_rounds():
                seats.append(campaign.seat())
                active.append(seats[-1])
        return campaign, [seat.rounds for seat in seats]

    def test_each_request_gets_its_faults(self):
        campaign, (rounds,) = self.play(1, steps=(GRANT, READ, WRITE, Step("load", "Put x", True, True)))
        self.assertEqual(
            [one.name for one in rounds if one.step],
            [
                *(f"{verb} Put k of w" for verb in ("pause before", "lose the answer to", "pause after", "kill after")),
                *(f"{verb} Range lock of w" for verb in ("pause before", "pause all copies before", "lose the answer to")),
                *(f"{verb} LeaseGrant of w after a restart" for verb in ("lose the answer to", "pause after")),
            ],
        )
        self.assertNotIn("lose all answers", [one.name for one in rounds])
        self.assertEqual(campaign.verdict()["verdict"], "PASS")

    def test_without_known_requests_all_answers_are_lost(self):
        self.assertIn("lose all answers", [one.name for one in self.play(1, steps=())[1][0]])

    def test_requests_beyond_the_limit_are_named(self):
        campaign, _ = self.play(1, steps=[*(Step("w", f"Range {'x' * length}", False, True) for length in range(1, STEPS_MAX + 1)), WRITE])
        self.assertEqual(campaign.verdict()["explanation"], f"no fault at the requests Range {'x' * STEPS_MAX}")

    def test_any_number_of_clusters_plays_each_round_once(self):
        expected = sorted(one.name for one in self.play(1)[1][0])
        for clusters in range(2, 40):
            self.assertEqual(sorted(one.name for rounds in self.play(clusters)[1] for one in rounds), expected, clusters)

    def test_no_ordinary_round_follows_a_long_outage_or_a_dead_connection(self):
        (rounds,) = self.play(1)[1]
        self.assertEqual([one.is_last for one in rounds[-3:]], [False, True, True])
        first, *others = self.play(4)[1]
        self.assertEqual([[(fault.kind, fault.for_s) for fault in one.faults] for one in first], [[("kill", LONG_OUTAGE_S), ("pause-program", 0.5)]])
        self.assertFalse(any(one.is_last for rounds in others for one in rounds[:-1]))

    def test_a_short_time_gives_unknown_and_names_the_rounds(self):
        verdict = self.play(1, limit_s=12)[0].verdict()
        self.assertEqual(verdict["verdict"], "UNKNOWN")
        self.assertIn("compact while copies are disconnected", verdict["explanation"])
        self.assertEqual(self.play(1, limit_s=int(re.search(r"give up to (\d+)s", verdict["explanation"])[1]))[0].verdict()["verdict"], "PASS")

    def test_a_cluster_that_ends_in_its_round_gives_unknown_and_blocks_no_other(self):
        campaign = Campaign(1, SCENARIO, USUAL, MEMBERS, 6, None, lambda: 0)
        self.assertIs(campaign.deal(seat := campaign.seat(), False), CALM)
        campaign.leave(seat)
        self.assertFalse(campaign.is_learning)
        self.assertIn(f"are missing: {CALM.name}", campaign.verdict()["explanation"])

    def test_a_long_time_is_filled_with_random_rounds(self):
        for clusters in (1, 3):
            campaign, played = self.play(clusters, limit_s=900)
            self.assertEqual(campaign.verdict()["verdict"], "PASS")
            self.assertGreater(sum(one.is_random for rounds in played for one in rounds), 30)
            self.assertAlmostEqual(self.now_s, 900, delta=30)

    def test_a_write_of_the_work_loop_that_never_comes_gives_unknown(self):
        for step, verdict in ((WRITE, "UNKNOWN"), (GRANT, "PASS")):
            self.assertEqual(self.play(1, misses=lambda dealt, step=step: dealt.step == step)[0].verdict()["verdict"], verdict)
        self.assertEqual(self.play(1, misses=lambda dealt: dealt.step == WRITE and not dealt.faults[0].restart)[0].verdict()["verdict"], "PASS")


def check(verdict, *lacks, name="p"):
    return {"name": name, "verdict": verdict, "explanation": verdict, "checked": 1, "unit": "writes", **({"lacks": list(lacks)} if lacks else {})}


def result(*checks, reached=("w",)):
    service = {"writes": {"k": [1, 2]}, "terms": [], "output": [{"at_s": 1.5}], "exits": []}
    faults = [{"from_s": 1, "to_s": 2, "kind": "cut-program", "reached": list(reached)}]
    lists = {name: [] for name in ("clients", "leaders", "recoveries", "verdicts")}
    return {"seconds": 2.5, "properties": list(checks), "faults": faults, "cpu_waits": [[0, 70], [2, 71]], "service": service, **lists}


class MergeTest(unittest.TestCase):
    def test_a_test_on_any_cluster_counts_but_so_does_any_doubt(self):
        for verdict, *checks in (
            ("PASS", check("UNKNOWN", "a"), check("PASS")),
            ("PASS", check("UNKNOWN", "a"), check("UNKNOWN", "b")),
            ("UNKNOWN", check("UNKNOWN", "a"), check("UNKNOWN", "a", "b")),
            ("UNKNOWN", check("PASS"), check("UNKNOWN")),
            ("FAIL", check("PASS"), check("UNKNOWN"), check("FAIL")),
        ):
            with self.subTest(checks):
                whole = merge.merged(list(map(result, checks)))
                self.assertEqual((whole["verdict"], [one["checked"] for one in whole["properties"]]), (verdict, [len(checks)]))

    def test_two_checks_of_one_name_stay_apart(self):
        part = result(check("PASS"), check("UNKNOWN", "a"))
        self.assertEqual([one["verdict"] for one in merge.merged([part, part])["properties"]], ["PASS", "UNKNOWN"])

    def test_a_run_without_an_effect_does_not_pass(self):
        self.assertEqual(merge.merged([result(check("PASS"), reached=())] * 2)["verdict"], "INVALID")

    def test_clusters_follow_each_other_on_the_timeline_and_the_worst_comes_first(self):
        parts = [result(check("UNKNOWN", "a"), check("PASS", name="q")), result(check("FAIL"))]
        self.assertEqual(merge.ordered(parts), [1, 0])
        whole = merge.merged(parts)
        self.assertEqual([fault["from_s"] for fault in whole["faults"]], [1, 5])
        self.assertEqual((whole["service"]["writes"], whole["cpu_waits"]), ({"k": [1, 2, 0, 0, 1, 2]}, [[0, 0], [2, 1], [4, 1], [6, 2]]))


class CapacityTest(unittest.TestCase):
    def capacity(self, own, others=0.0, waited_s=0.0, used_bytes=0, runnable=2):
        """Returns the capacity of two cores, of which the clusters and other programs use so many."""
        samples = [capacity.Sample(0, 0, 0, 0, 4 << 30, runnable), capacity.Sample(1, 2 - own - others, own, waited_s, (4 << 30) - used_bytes, runnable)]
        with mock.patch.multiple(capacity, _cores=lambda: 2.0, _sample=lambda: samples.pop(0)), mock.patch("os.cpu_count", lambda: 2):
            measured = capacity.Capacity()
            measured.measure()
        return measured

    def test_an_idle_machine_takes_another_cluster(self):
        self.assertTrue(self.capacity(0.8, waited_s=0.4, used_bytes=1 << 30).has_room(4, 1))

    def test_a_machine_that_lacks_cpu_or_memory_takes_none(self):
        for measured in (self.capacity(1.6), self.capacity(0.8, others=1.2), self.capacity(0.8, used_bytes=3 << 30)):
            self.assertFalse(measured.has_room(4, 1))

    def test_clusters_keep_a_share_of_a_busy_machine(self):
        self.assertTrue(self.capacity(0.3, others=1.7, waited_s=1).has_room(3, 0))
        self.assertEqual([self.capacity(own, 2 - own, waited_s=1).is_crowded() for own in (0.6, 1.8)], [False, True])

    def test_a_small_share_of_a_saturated_machine_is_no_room(self):
        measured = self.capacity(0.3, others=1.7, waited_s=1, runnable=20)
        self.assertEqual((measured.has_room(3, 0), measured.is_crowded()), (False, True))


class SharingTest(unittest.TestCase):
    def shared(self, code, own_port=False):
        """Runs the code in a working directory of its own, with OWN as its private directory."""
        top = os.path.realpath(self.enterContext(tempfile.TemporaryDirectory()))
        own, work = (pathlib.Path(top, name) for name in ("own", "work"))
        own.mkdir()
        work.mkdir()
        pathlib.Path(work, "input").touch()
        os.utime(work / "input", (0, 0))
        since = time.time() - 1
        program = f"import fcntl, socket, sys; OWN = {str(own)!r}; port = 0; {code}; print(port, flush=True); sys.stdin.read()"
        with (
            subprocess.Popen([sys.executable, "-c", program], cwd=work, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process,
            mock.patch.multiple(sharing, descendants=lambda pid: [pid], tempfile=types.SimpleNamespace(gettempdir=lambda: top)),
            mock.patch("os.getcwd", lambda: str(work)),
        ):
            port = int(process.stdout.readline())
            copy = types.SimpleNamespace(pid=process.pid, spec=scenario.ProgramSpec("w", ("python3",)))
            return sharing.shared_resource([copy], str(own), {port} if own_port else set(), since, str(work)).replace(str(work), "WORK")

    LISTEN = "server = socket.create_server(('127.0.0.1', 0)); port = server.getsockname()[1]"

    def test_ports_and_files_of_its_own_choice_are_shared(self):
        self.assertRegex(self.shared(self.LISTEN), r"^port \d+$")
        self.assertEqual(self.shared("log = open('log', 'a')"), "the file WORK/log")
        self.assertEqual(self.shared("open('state', 'w').close()"), "the file WORK/state")
        self.assertEqual(self.shared("lock = open('input'); fcntl.flock(lock, fcntl.LOCK_EX)"), "the file WORK/input")

    def test_ports_and_files_from_the_run_and_files_that_are_only_read_are_not(self):
        self.assertEqual(self.shared(self.LISTEN, own_port=True), "")
        self.assertEqual(self.shared("log = open(OWN + '/log', 'a'); given = open('input')"), "")
