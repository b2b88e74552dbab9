"""Tests the check `elections` of `conclavectl doctor` with real candidates, and runs its remedies in a shell.

    python3 -m e2e ctl_doctor_elections [unittest's arguments]

It needs etcdctl.
"""

import base64
import json
import os
import subprocess

from cluster import HANG_LIMIT_S, wait_until
from e2e.client.ctl.doctor_test import DoctorTest
from e2e.support.ctl import Started
from e2e.support.http_json import post
from e2e.support.settings import CTL


class ElectionsTest(DoctorTest):
    def keys(self, prefix: str = "") -> list[bytes]:
        listing = json.loads(self.ctl("get", "--prefix", "--keys-only", "-w", "json", "--", prefix).stdout)
        return [base64.b64decode(pair["key"]) for pair in listing.get("kvs", [])]

    def run_remedy(self, check: dict) -> None:
        """Runs the first finding's command as a user who has a default namespace."""
        environment = self.environment | {"PATH": f"{os.path.dirname(CTL)}:{os.environ['PATH']}", "ETCDCTL_NAMESPACE": "other/"}
        command = check["findings"][0]["remedy"].split("`")[1]
        subprocess.run(["sh", "-c", command], env=environment, cwd=self.directory, check=True, timeout=HANG_LIMIT_S, stdout=subprocess.DEVNULL)

    def test_the_remedy_lets_the_candidate_lead(self) -> None:
        self.cluster()
        self.run_all("put prod/scheduler/last-run 17")
        self.expect("ok", {}, elections="No election or lock has a candidate.")
        candidate = self.start("elect", "run", "--namespace=prod/", "scheduler", "--", "echo", "elected")
        checks = self.expect("warning", {"elections": 'The key "prod/scheduler/last-run" blocks the election or lock "prod/scheduler".'})
        self.expect_status(0, checks)
        self.run_remedy(checks["elections"])
        candidate.expect("elected")
        self.expect("ok", {})

    def test_the_remedy_deletes_exactly_the_reported_key(self) -> None:
        cluster = self.cluster()
        self.run_all("put kept 1")
        self.start("elect", "--", "-q", "host-a").expect("host-a")
        healthy = self.keys()
        for ending in (b"$(echo);*!#~", b"a b'c\"d\\e`f`%s", b"\x1b[2J\n\x00\xff", "größe\u202e".encode(), b""):
            with self.subTest(ending=ending):
                post(cluster.members[0], "kv/put", {"key": base64.b64encode(b"-q/" + ending).decode()})
                checks = self.expect("warning", {"elections": 'will block later candidates of the election or lock "-q"'})
                self.assertRegex(self.ctl("doctor").stdout, r"\A[ -~\n]*\Z")
                self.run_remedy(checks["elections"])
                self.assertEqual(self.keys(), healthy)

    def test_real_candidates_are_healthy(self) -> None:
        self.cluster()
        self.run_all("put jobs/readme 1", "lock run --hold-at-least 1h jobs/nightly -- true")
        self.start("lock", "run", "jobs/nightly", "--", "true")
        self.start("elect", "jobs/leader", "host-a").expect("host-a")
        for command in (["elect", "jobs/leader", "host-b"], ["lock", "jobs/nightly"]):
            self.addCleanup(Started(["etcdctl", *command], self.environment).close)
        wait_until(lambda: len(self.keys("jobs/")) == 6, HANG_LIMIT_S, "all candidates to join their queues")
        self.expect("ok", {}, elections="No unrelated key blocks an election or lock.")
