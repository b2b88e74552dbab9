"""Tests `conclavectl doctor --backup` with a real agent.

python3 -m e2e ctl_doctor_backup [unittest's arguments]
"""

import glob
import os
import re
from unittest import mock

from cluster.preload import Preload
from e2e.client.ctl.doctor_test import DoctorTest
from e2e.support.backup_agent import Agent, backup
from e2e.support.settings import FAULTS_LIBRARY


class BackupTest(DoctorTest):
    def test_an_empty_segment_is_reported_until_an_agent_saves_a_snapshot(self) -> None:
        cluster = self.cluster()
        archive = f"{self.directory}/archive"
        with Agent(archive, cluster.endpoints) as agent:
            agent.wait_above("verified_timestamp_seconds")
            agent.catch_up()
            agent.stop()
            os.truncate(sorted(glob.glob(f"{archive}/*/segments/*"))[-2], 0)
            self.expect("warning", {"backup": "cannot be restored"}, f"--backup={archive}")
            self.assertRegex(backup("verify", archive, status=1), "(?s)truncated.*its next snapshot")
            agent.start()
            agent.catch_up()
            self.expect("ok", {}, f"--backup={archive}")
        backup("restore", archive, f"--output={self.directory}/restored.db")

    def test_a_snapshot_without_its_parts_is_reported(self) -> None:
        archive = f"{self.directory}/archive"
        endpoints = self.cluster().endpoints
        with Agent(archive, endpoints) as agent:
            agent.wait_above("verified_timestamp_seconds")
            agent.stop()
        (part,) = glob.glob(f"{archive}/*/parts/*")
        os.remove(part)
        self.expect("warning", {"backup": "cannot be restored"}, f"--backup={archive}")
        self.assertIn(f"{os.path.basename(part)} is missing", backup("list", archive))
        with Agent(archive, endpoints) as agent:
            agent.catch_up()
        states = re.findall(r"snapshot .*, revision \d+, ([a-z ]+)", backup("list", archive))
        self.assertEqual(states, ["damaged", "not verified"])

    def test_missing_current_and_old_backup(self) -> None:
        cluster = self.cluster()
        archive = f"{self.directory}/archive"
        option = f"--backup={archive}"
        self.assertEqual(self.expect("ok", {})["backup"]["result"], "skipped")
        self.assertEqual(self.expect("unknown", {}, "--backup=ftp://127.0.0.1/archive")["backup"]["result"], "unknown")
        os.mkdir(archive)
        self.expect("warning", {"backup": "no backup of this cluster"}, option)
        with Agent(archive, cluster.endpoints):
            self.assertEqual(self.expect("ok", {}, option)["backup"]["result"], "ok")
        self.expect("warning", {"backup": "old, and ends at revision 1"}, option, "--backup-max-age=1s")
        clock = Preload(FAULTS_LIBRARY, f"{self.directory}/faults", "/nonexistent")
        self.addCleanup(clock.close)
        clock.set_clock(-3600, 1)
        with mock.patch.dict(self.environment, clock.environment):
            self.expect("warning", {"backup": "in the future"}, option)
        self.cluster()
        self.expect("warning", {"backup": "no backup of this cluster, only of another one"}, option)

    def test_an_agent_that_archives_an_empty_cluster_does_not_hide_the_loss(self) -> None:
        archive = f"{self.directory}/archive"
        # Each cluster makes some puts before the agent starts, and some after. Only the first ones stand for restored data.
        for number, (before, after, lost) in enumerate(((2, 0, ""), (4, 0, ""), (0, 1, "timeline-2-"), (0, 6, "timeline-2-"), (9, 0, ""))):
            cluster = self.cluster(flags=[f"--initial-cluster-token=cluster-{number}"])
            self.run_all(*["put k v"] * before)
            with Agent(archive, cluster.endpoints) as agent:
                agent.wait_above("verified_timestamp_seconds")
                self.run_all(*["put k v"] * after)
                agent.catch_up()
                self.expect("warning" if lost else "ok", {"backup": f"the earlier timeline {lost}"} if lost else {}, f"--backup={archive}")
