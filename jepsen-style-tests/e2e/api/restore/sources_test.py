"""The sources of --bootstrap-from, their dry runs, and the clock that each gets.

python3 -m e2e restore_sources [unittest's arguments]
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import time
import unittest
from pathlib import Path

from cluster import HANG_LIMIT_S
from e2e.support.backup_agent import Agent, backup
from e2e.support.joining import Nodes
from e2e.support.manual import CLEAN_ENVIRONMENT
from e2e.support.settings import SERVER

FIRST_LONG_REVISION = 10**14


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def dry_run(source: Path | str, *flags: str, status: int = 0) -> str:
    done = subprocess.run(
        [SERVER, f"--bootstrap-from={source}", "--bootstrap-dry-run", *flags],
        env=CLEAN_ENVIRONMENT,
        text=True,
        capture_output=True,
        timeout=HANG_LIMIT_S,
        check=False,
    )
    assert done.returncode == status, done
    return done.stdout + done.stderr


class SourcesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.nodes = self.enterContext(Nodes(2, size=1))
        (self.node,) = self.nodes.form()
        self.source = Path(self.nodes.directory, "source")
        self.cluster = f"{self.node.ids()[0]:x}"
        self.nodes.ctl("put", "k", "v")

    def move_aside(self) -> None:
        """Kills the member, so that its last writes are only in the WAL."""
        self.node.wait(Path(self.node.data_dir, "member/slow_clock").exists, "the mark of this release")
        self.node.kill()
        shutil.rmtree(self.source, ignore_errors=True)
        os.rename(self.node.data_dir, self.source)

    def restore(self, source: Path, value: str = "v") -> int:
        """Returns the new revision."""
        self.node.kill()
        shutil.rmtree(self.node.data_dir, ignore_errors=True)
        self.node.set_flag("--bootstrap-from", source)
        self.nodes.form()
        self.assertEqual(self.nodes.ctl("get", "k"), f"k\n{value}\n")
        return int(json.loads(self.nodes.ctl("get", "k", "-w", "json"))["header"]["revision"])

    def test_a_data_directory_is_read_only_when_stopped_and_stays_unchanged(self) -> None:
        for path in (self.node.data_dir, f"{self.node.data_dir}/member/"):
            self.assertIn("in use", dry_run(path, status=1))
        self.nodes.ctl("put", "zk.format", "conclave-zookeeper-tree-1")  # an ordinary key, so no tree is lost
        self.move_aside()
        (self.source / "LOCK").unlink()
        before = contents(self.source)
        self.assertRegex(dry_run(self.source), rf"revision 3 of cluster {self.cluster} at Raft term [1-9], index \d+: 2 keys\n$")
        self.assertIn("need an archive", dry_run(self.source, "--bootstrap-revision=2", status=1))
        first = self.restore(self.source)
        self.assertEqual(contents(self.source), before)
        self.node.kill()
        self.nodes.form()
        self.node.wait(lambda: "--bootstrap-from: ignored" in self.node.log(), "the warning about the forgotten flag")

        # Unlike the first WAL, this one does not begin with an empty store.
        self.nodes.ctl("put", "k", "later")
        self.move_aside()
        self.assertTrue(first + 1 < self.restore(self.source, "later") < FIRST_LONG_REVISION)

    def test_a_kept_copy_of_a_replica_is_restored_with_its_separate_wal(self) -> None:
        replica, wal = self.nodes[1], Path(self.nodes.directory, "wal")
        replica.set_flag("--replica")
        replica.set_flag("--wal-dir", wal / ".removed-1")
        self.nodes.start([replica])
        self.nodes.ctl("put", "k", "replicated", via=[replica])
        self.nodes.ctl("get", "k", via=[replica])
        self.assertEqual(replica.terminate(), 0)
        kept = Path(replica.data_dir, "member").rename(f"{replica.data_dir}/removed-1")
        self.assertIn("set --bootstrap-wal-dir", dry_run(kept, status=1))
        for wrong in (self.nodes.directory, f"{self.node.data_dir}/member/wal"):
            dry_run(kept, f"--bootstrap-wal-dir={wrong}", status=1)
        self.assertIn("revision 3 ", dry_run(kept, f"--bootstrap-wal-dir={wal}/.removed-1"))
        self.node.set_flag("--bootstrap-wal-dir", wal)
        self.restore(kept, "replicated")

    def test_a_corrupt_identity_loses_nothing_and_a_corrupt_wal_is_rejected(self) -> None:
        for value in ("to be corrupted", "w", "v"):
            self.nodes.ctl("put", "k", value)
        self.move_aside()
        intact = dry_run(self.source)
        (self.source / "member/identity.json").write_text("?")
        self.assertEqual(dry_run(self.source), intact)
        for segment in self.source.glob("member/wal/*.wal"):
            segment.write_bytes(segment.read_bytes().replace(b"to be corrupted", b"TO BE CORRUPTED"))
        self.assertIn("snapshot salvage", dry_run(self.source, status=1))
        self.node.set_flag("--bootstrap-from", self.source)
        self.node.start()
        self.assertEqual(self.node.wait_exited(), 1)
        self.assertFalse(self.node.has_data())

    def test_an_archive_is_restored_to_a_point_and_remembers_microseconds(self) -> None:
        with Agent(str(self.source), self.nodes.endpoints[:1]) as agent:
            agent.catch_up()
            self.nodes.ctl("put", "k", "later")
            agent.catch_up()
            agent.stop()
        before = contents(self.source)
        self.assertRegex(dry_run(self.source), rf"revision 3 of timeline-1-0*{self.cluster} as of .*: 1 keys")
        self.assertIn("2025-06-01", dry_run(self.source, "--bootstrap-time=2025-06-01 12:00 UTC", status=1))
        self.assertEqual(contents(self.source), before)
        self.node.set_flag("--bootstrap-revision", 2)
        for clock, is_long in (("auto", False), ("microseconds", True), ("auto", True), ("slow", False)):
            self.node.set_flag("--revision-clock", clock)
            self.assertEqual(self.restore(self.source) >= FIRST_LONG_REVISION, is_long, clock)
        self.assertRegex(self.node.log(), "(?i)warn +revisions get 16 digits")

    def test_an_age_is_accepted_only_by_the_dry_run_which_prints_the_time_to_use(self) -> None:
        with Agent(str(self.source), self.nodes.endpoints[:1]) as agent:
            agent.catch_up()
            (absolute,) = re.findall(r"ETCD_BOOTSTRAP_TIME=(\S+)", dry_run(self.source, "--bootstrap-time=0s ago"))
            self.nodes.ctl("del", "k")
            agent.catch_up()
            agent.stop()
        self.assertIn(" 0 keys", backup("restore", self.source, "--time=0s ago", f"--output={self.source}.db"))
        self.node.kill()
        self.node.set_flag("--bootstrap-from", self.source)
        self.node.set_flag("--bootstrap-time", "0s ago")
        self.nodes.form()  # a member with data ignores the forgotten flags
        self.node.wipe()
        self.node.start()
        self.assertEqual(self.node.wait_exited(), 1)
        self.assertIn("--bootstrap-dry-run prints", self.node.log())
        self.node.set_flag("--bootstrap-time", absolute)
        self.restore(self.source)

    def test_a_source_of_an_earlier_release_keeps_microseconds_unless_the_operator_opts_out(self) -> None:
        self.move_aside()
        (self.source / "member/slow_clock").unlink()
        self.assertIn("--revision-clock=slow", dry_run(self.source))
        self.assertGreater(self.restore(self.source), FIRST_LONG_REVISION)
        self.assertRegex(self.node.log(), "(?i)warn +revisions get 16 digits")
        self.node.set_flag("--revision-clock", "slow")
        self.assertLess(self.restore(self.source), FIRST_LONG_REVISION)

    def test_a_snapshot_names_its_cluster_and_exposes_a_clock_that_is_behind(self) -> None:
        self.nodes.ctl("snapshot", "save", str(self.source))
        self.assertRegex(dry_run(self.source), rf"revision 2 of cluster {self.cluster}, .*: 1 keys\n$")
        for clock, digits in (("auto", "16"), ("slow", "13,14")):
            self.assertRegex(
                self.nodes.ctl(
                    "snapshot",
                    "restore",
                    str(self.source),
                    f"--data-dir={self.source}.{clock}",
                    f"--revision-from-time={int(time.time())}",
                    f"--revision-clock={clock}",
                ),
                rf"revision \d{{{digits}}},",
            )
        now = self.restore(self.source)
        ahead_s = 8 * 3600
        os.utime(self.source, (0, time.time() + ahead_s))
        self.assertTrue(now + ahead_s * 100_000 < self.restore(self.source) < FIRST_LONG_REVISION)
        self.assertRegex(self.node.log(), "(?i)warn +cannot take the new revision from the clock")
