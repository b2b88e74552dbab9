"""Tests `conclavectl doctor --backup` with a real agent.

    python3 -m e2e ctl_doctor_backup [unittest's arguments]
"""

import glob
import os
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
            self.expect("warning", {"backup": "that can be restored"}, f"--backup={archive}")
            self.assertRegex(backup("verify", archive, status=1), "(?s)truncated.*its next snapshot")
            agent.start()
            agent.catch_up()
            self.expect("ok", {}, f"--backup={archive}")
        backup("restore", archive, f"--output={self.directory}/restored.db")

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
        for puts, result, findings in ((2, "ok", {}), (0, "warning", {"backup": "may have lost its data"}), (3, "ok", {})):
            cluster = self.cluster(flags=[f"--initial-cluster-token=with-{puts}-puts"])
            for _ in range(puts):
                self.run_all("put k v")
            with Agent(archive, cluster.endpoints) as agent:
                agent.catch_up()
                self.expect(result, findings, f"--backup={archive}")
