"""Tests conclave-chaos with a user's service on real processes: one pair of the gallery, and the record of exits and writes.

python3 -m e2e chaos_service
"""

import json
import subprocess
import tempfile
import time
import unittest

import yaml

from chaos import catalogue
from chaos.evidence import Keys
from chaos.programs import Program
from chaos.store import ask_any, encoded
from chaos.witness import Witness
from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.settings import CHAOS, SERVER

DEPOSE = {"seconds": 6, "faults": [{"kind": "pause-program", "at_s": 0.5, "for_s": 0.5, "members": ["leading-copy"], "past_lease": True}]}


class ServiceTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def run_gallery_pair(self, fixed):
        """Runs ignored-lease-loss with the hang limit in place of its time limits."""
        with open(catalogue.path_of("ignored-lease-loss"), encoding="utf-8") as file:
            scenario = yaml.safe_load(file.read().replace("{directory}", catalogue.GALLERY))
        scenario["properties"][0]["one-leader"]["lease"] = scenario["properties"][1]["recovers"]["within"] = HANG_LIMIT_S
        with open(f"{self.folder}/scenario.yaml", "w", encoding="utf-8") as file:
            yaml.safe_dump(scenario, file)
        done = subprocess.run(
            [
                CHAOS,
                "run",
                "--scenario=scenario.yaml",
                "--members=1",
                f"--env=FIXED={fixed}",
                f"--schedule={json.dumps(DEPOSE)}",
                "--reduce-time=0",
                "--result=result.json",
            ],
            cwd=self.folder,
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(done.returncode, 1 - fixed, done.stdout + done.stderr)
        with open(f"{self.folder}/result.json", encoding="utf-8") as file:
            result = json.load(file)
        return result, next(one for one in result["properties"] if one["name"].startswith("one leader"))

    def test_a_leader_that_ignores_its_lost_lease_fails(self):
        result, leader = self.run_gallery_pair(fixed=0)
        self.assertEqual(leader["verdict"], "FAIL")
        self.assertIn("leading with token", " ".join(line["text"] for line in result["service"]["output"]))
        self.assertIn(result["faults"][0]["members"][0], [term["copy"] for term in result["service"]["terms"]])

    def test_its_corrected_twin_passes(self):
        _, leader = self.run_gallery_pair(fixed=1)
        self.assertIn("from a leader that came back", leader["explanation"])

    def run_chaos(self, *options):
        done = subprocess.run([CHAOS, "run", "--members=1", "--result=result.json", *options], cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertIn(done.returncode, (0, 1, 2), done.stdout + done.stderr)
        with open(f"{self.folder}/result.json", encoding="utf-8") as file:
            return json.load(file)

    def test_fail_fast_stops_a_zookeeper_service_that_repeats_a_create(self):
        # Only the violation ends this run in time.
        faults = [{"kind": "lose-program-answers", "at_s": at_s, "for_s": 1, "members": ["shop-1", "shop-2"]} for at_s in range(1, HANG_LIMIT_S, 2)]
        result = self.run_chaos("--scenario=zookeeper-duplicate-create", "--fail-fast", f"--schedule={json.dumps({'faults': faults})}")
        self.assertEqual(result["verdict"], "FAIL")
        self.assertIn("was written twice", result["properties"][1]["explanation"])
        self.assertLess(len(result["faults"]), len(faults))

    def test_a_fault_that_reaches_no_connection_is_no_evidence(self):
        with open(f"{self.folder}/idle.yaml", "w", encoding="utf-8") as file:
            yaml.safe_dump({"programs": {"idle": {"command": "sleep 600"}}, "properties": [{"command": {"run": "true"}}]}, file)
        schedule = {"seconds": 0.3, "faults": [{"kind": "cut-program", "at_s": 0.1, "for_s": 0.1, "members": ["idle"]}]}
        result = self.run_chaos("--scenario=idle.yaml", f"--schedule={json.dumps(schedule)}")
        self.assertEqual((result["verdict"], result["faults"][0]["reached"]), ("INVALID", []))
        self.assertIn("without effect on idle", result["faults"][0]["text"])

    def test_exits_and_output_are_recorded(self):
        program = Program("w", ["sh", "-c", "echo out; echo err >&2; sleep 600 & exit 7"], {}, self.folder, time.monotonic)
        program.start()
        wait_until(lambda: not program.is_running(), HANG_LIMIT_S, "its exit")
        wait_until(lambda: program.lines and program.errors, HANG_LIMIT_S, "its output")
        self.assertEqual(([life.status for life in program.lives], program.lines[0][1], program.errors[0][1]), ([7], "out", "err"))

    def test_a_compaction_leaves_a_gap_only_in_keys_that_changed_unseen(self):
        with Cluster(Binary.of(SERVER), links=True) as cluster:

            def call(method, **fields):
                return int(ask_any(cluster.endpoints, method, HANG_LIMIT_S, timeout_s=HANG_LIMIT_S, **fields)["header"]["revision"])

            quiet, busy = Keys("quiet"), Keys("busy/", is_prefix=True)
            call("kv/put", key=encoded("quiet"), value=encoded("before"))
            with Witness(cluster.client_endpoints, [quiet, busy, Keys("busy/a")], time.monotonic) as witness:
                for member in cluster.members:
                    cluster.faults.cut_clients(member)
                call("kv/put", key=encoded("busy/a"))
                call("kv/put", key=encoded("other"))
                call("kv/compaction", revision=call("kv/put", key=encoded("other")))
                for endpoint in cluster.endpoints:  # each member has applied the compaction once it answers
                    ask_any([endpoint], "kv/range", HANG_LIMIT_S, key=encoded("other"))
                for member in cluster.members:
                    cluster.faults.reset(member)  # discards the event that the cut holds back
                cluster.faults.heal()
                revision = call("kv/put", key=encoded("quiet"), value=encoded("after"))
                self.assertEqual(witness.catch_up(HANG_LIMIT_S), {quiet: revision, busy: None})
                self.assertEqual([write.value for write in witness.writes()["quiet"]], ["before", "after"])
