"""`conclavectl backup` with a folder: times, output files, lost objects, gaps, timelines, credentials, metrics and wrong arguments."""

import datetime
import glob
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import unittest

import yaml

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from e2e import REPOSITORY
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, backup_environment, restore_member, timelines
from e2e.support.caller import add_users, password_of
from e2e.support.ctl import restore_flags, run_ctl
from e2e.support.joining import Nodes
from e2e.support.settings import CTL, SERVER


class ContinuousBackupTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(Binary.of(SERVER), flags=("--bcrypt-cost=4",)))
        self.member = self.cluster.members[0]
        self.archive = f"{self.cluster.directory}/my archive"
        self.output = f"{self.cluster.directory}/restored.db"

    def agent(self, *flags):
        return Agent(self.archive, self.cluster.endpoints, *flags)

    def call(self, method, **fields):
        with rpc.Connection(self.member.client_address) as connection:
            return connection.call(method, **fields)

    def put(self, value):
        return self.call("KV.Put", key=b"k", value=value.encode()).header.revision

    def value(self):
        return self.call("KV.Range", key=b"k").kvs[0].value.decode()

    def record(self, *values):
        """Archives each value in a segment of its own. Returns a time at which each was current."""
        times = []
        with self.agent() as agent:
            agent.catch_up()
            for value in values:
                self.put(value)
                agent.catch_up()
                times.append(datetime.datetime.now(datetime.UTC))
                time.sleep(0.002)  # marks have whole milliseconds
            agent.wait_above("verified_timestamp_seconds")
            agent.stop()
        return times

    def refusal(self, *flags):
        text = backup("restore", self.archive, f"--output={self.output}", *flags, status=1)
        self.assertEqual(glob.glob(f"{self.output}*") + glob.glob(f"{self.cluster.directory}/.conclave-backup-*"), [])
        return text

    def test_restores_to_a_local_time_or_one_with_a_zone(self):
        first, second, _ = self.record("1", "2", "3")
        restore_member(self.member, self.archive, f"--time={first.isoformat()}")
        self.assertEqual(self.value(), "1")
        local = (second + datetime.timedelta(hours=9)).strftime("%Y-%m-%d %H:%M:%S.%f")
        restore_member(self.member, self.archive, f"--time={local}", environment={"TZ": "Etc/GMT-9"})
        self.assertEqual(self.value(), "2")
        earliest = re.search(r"the earliest restorable time is (\S+)", self.refusal("--time=2001-02-03 04:05"))[1]
        self.assertIn(earliest, backup("list", self.archive))
        self.assertIn("the nearest restorable time", self.refusal("--time=2999-01-01T00:00:00Z"))
        self.assertIn("Wrote", backup("restore", self.archive, f"--time={earliest}", f"--output={self.output}"))
        self.assertIn("the file exists", backup("restore", self.archive, f"--output={self.output}", status=1))
        pathlib.Path(self.output).write_bytes(b"")  # as from mktemp
        after_the_end = timelines(self.archive)[0]["last_time"] + 10
        self.assertIn("Warning: the agent recorded no time", backup("restore", self.archive, f"--time={after_the_end}", f"--output={self.output}"))

    def test_a_rollback_that_ends_with_the_same_write_starts_a_timeline(self):
        older = f"{self.cluster.directory}/older"
        self.member.terminate(HANG_LIMIT_S)
        shutil.copytree(self.member.data_dir, older)
        self.member.start()
        self.member.wait_healthy()
        self.record("first run", "done")
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        os.rename(older, self.member.data_dir)
        self.member.start()
        self.member.wait_healthy()
        self.put("second run")
        self.put("done")
        self.record()
        self.assertEqual([timeline["revisions"] for timeline in timelines(self.archive)], [[{"first": 1, "last": 3}], [{"first": 3, "last": 3}]])

    def test_resumes_after_a_compaction_of_archived_revisions(self):
        self.record("2", "3", "4", "5")
        self.call("KV.Compact", revision=3)
        self.put("6")
        self.record()
        self.assertEqual([(each["revisions"], len(each["snapshots"])) for each in timelines(self.archive)], [([{"first": 1, "last": 6}], 1)])

    def test_sigterm_uploads_the_last_writes(self):
        with self.agent("--interval=1h") as agent:
            agent.wait_above("verified_timestamp_seconds")
            revision = self.put("last")
            agent.stop()
        self.assertEqual(timelines(self.archive)[0]["last_revision"], revision)
        for path in pathlib.Path(self.archive).rglob("*"):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)

    def test_the_output_is_a_snapshot_that_etcd_restores(self):
        self.record("1", "2")
        backup("restore", self.archive, "--revision=2", f"--output={self.output}")
        status = json.loads(run_ctl("snapshot", "status", self.output, "-w", "json").stdout)
        self.assertEqual(status["totalKey"], 1)
        self.assertIn(status["revision"], range(2_000_000_000, 2**53))

        def restore(member):
            subprocess.run(["etcdctl", "snapshot", "restore", self.output, *restore_flags(member)], check=True, capture_output=True)

        with Cluster(Binary.of("etcd"), prepare=restore) as etcd, rpc.Connection(etcd.endpoints[0]) as connection:
            found = connection.call("KV.Range", key=b"\0", range_end=b"\0")
        self.assertEqual((found.header.revision, [kv.value for kv in found.kvs]), (status["revision"], [b"1"]))

    def test_without_a_bump_a_watch_sees_the_restored_revision(self):
        self.record("1")
        revision = self.call("KV.DeleteRange", key=b"k").header.revision
        self.record()
        restore_member(self.member, self.archive, "--bump-revision=0")
        with rpc.Connection(self.member.client_address) as connection:
            watch = connection.stream("Watch.Watch", iter([rpc.request_of("Watch.Watch", create_request={"key": b"k", "start_revision": revision})]))
            (event,) = next(response.events for response in watch if not response.created)
        self.assertEqual((event.type, event.kv.mod_revision), (event.DELETE, revision))
        self.assertEqual(self.put("2"), revision + 1)

    def test_names_a_corrupt_or_missing_object_and_restores_nothing(self):
        self.record("1", "2", "3")
        for pattern in ("segments/000000000003-000000000003-*", "parts/*", "snapshots/*"):
            (path,) = pathlib.Path(self.archive).glob(f"*/{pattern}")
            name, intact = path.relative_to(self.archive), path.read_bytes()
            path.write_bytes(intact[:-1])
            self.assertIn(f"{name} is corrupt", self.refusal())
            self.assertIn(f"{name} is corrupt", backup("verify", self.archive, status=1))
            path.unlink()
            self.assertIn(f"{name} is missing", self.refusal())
            self.assertIn(f"{name} is missing", backup("verify", self.archive, status=1))
            backup("restore", self.archive, f"--data-dir={self.cluster.directory}/new", status=1)
            self.assertFalse(os.path.exists(f"{self.cluster.directory}/new/member/identity.json"))
            path.write_bytes(intact)
        self.assertIn("OK", backup("verify", self.archive))

    def test_compaction_leaves_a_gap(self):
        self.record("2")
        self.call("KV.Compact", revision=[self.put(value) for value in "345"][-1])
        self.record("6")
        self.assertRegex(backup("list", self.archive), "revisions  1 to 2, 5 to 6\n  times .*\n  times ")
        self.assertRegex(self.refusal("--revision=4"), "compacted.*1 to 2, 5 to 6")
        restore_member(self.member, self.archive)
        self.assertEqual(self.value(), "6")

    def test_a_restored_source_starts_a_timeline_and_a_founder_restores_it(self):
        with self.agent() as agent:
            agent.catch_up()
            self.put("old")
            self.put("lost")
            agent.catch_up()
            restore_member(self.member, self.archive, "--revision=2")
            self.put("new")
            agent.catch_up()
        old, new = timelines(self.archive)
        self.assertRegex(self.refusal(), f"several timelines.*\n.*{old['name']}.*\n.*{new['name']}")
        restored = restore_member(self.member, self.archive, "--timeline=1")
        self.assertGreater(int(re.search(r"continues at revision (\d+)", restored)[1]), new["last_revision"])
        self.assertEqual(self.value(), "lost")
        with Nodes(1, size=1, flags=[f"--bootstrap-from={self.archive}/{new['name']}"]) as nodes:
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "k\nnew\n")

    def test_an_empty_cluster_after_a_total_loss_is_not_restored_and_prunes_no_other_timeline(self) -> None:
        self.record(*"12345678")
        (good,) = timelines(self.archive)
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.member.start()
        self.member.wait_healthy()
        self.put("before the agent")
        self.record("after the loss")
        for flags in ((), ("--timeline=latest",)):
            self.assertRegex(backup("restore", self.archive, f"--output={self.output}", *flags), "(?s)revision 9 of timeline-1.*ignoring timeline-2")
            os.remove(self.output)
        with self.agent("--snapshot-every=1s", "--keep=1s") as agent:
            wait_until(lambda: "pruned" in agent.log(), HANG_LIMIT_S, "pruning")
        self.assertEqual(timelines(self.archive)[0], good)
        self.assertIn("may lack the data of timeline-1", self.refusal("--timeline=latest"))

    def test_no_command_continues_without_an_unreadable_folder(self) -> None:
        self.record("1")
        unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
        commands = (["list"], ["verify"], ["restore", "--timeline=latest", f"--output={self.output}"])
        for folder, mode, command in itertools.product(glob.glob(f"{self.archive}/**/", recursive=True), (0o100, 0o400), commands):
            os.chmod(folder, mode)
            done = subprocess.run(
                [*unprivileged, CTL, "backup", *command, self.archive],
                text=True,
                capture_output=True,
                env=backup_environment(),
                timeout=HANG_LIMIT_S,
                check=False,
            )
            os.chmod(folder, 0o700)
            self.assertRegex(f"{done.returncode} {done.stderr}", "^1 .*Permission denied", (folder, mode, command))
        self.member.kill()
        os.chmod(self.archive, 0)
        self.addCleanup(os.chmod, self.archive, 0o700)
        founder = [
            SERVER,
            f"--data-dir={self.cluster.directory}/new",
            f"--listen-client-urls={self.member.client_url}",
            f"--advertise-client-urls={self.member.client_url}",
            f"--listen-peer-urls={self.member.peer_url}",
            f"--initial-advertise-peer-urls={self.member.peer_url}",
            f"--join={self.member.peer_url.removeprefix('http://')}",
            "--join-insecure",
            "--cluster-size=1",
            f"--bootstrap-from={self.archive}",
        ]
        done = subprocess.run([*unprivileged, *founder], text=True, capture_output=True, timeout=HANG_LIMIT_S, check=False)
        self.assertRegex(done.stderr, "--bootstrap-from: .*Permission denied")

    def test_prunes_and_exports_the_metrics_of_the_alerts(self):
        with self.agent("--snapshot-every=1s", "--keep=1s") as agent:
            agent.catch_up()
            self.put("2")
            for _ in range(3):
                agent.wait_above("verified_timestamp_seconds", agent.metrics()["verified_timestamp_seconds"])
            metrics = agent.metrics()
            agent.stop()
        self.assertEqual(timelines(self.archive)[0]["revisions"], [{"first": 2, "last": 2}])
        self.assertIn("OK", backup("verify", self.archive))
        rules = yaml.safe_load((REPOSITORY / "packaging/helm/rules/conclave-backup.rules.yml").read_text())["groups"][0]["rules"]
        for rule in rules:
            names = set(re.findall(r"conclave_backup_(\w+)", rule["expr"]))
            self.assertTrue(names and names <= metrics.keys(), rule)
        page = (REPOSITORY / "docs/reference/metrics.md").read_text()
        self.assertEqual([name for name in metrics if f"`conclave_backup_{name}`" not in page], [])

    def test_needs_the_role_root(self):
        add_users(self.cluster)
        run = ("run", f"--to={self.archive}", f"--endpoints={self.member.client_address}")
        self.assertIn("role root", backup(*run, status=1, environment={"ETCDCTL_USER": f"ada:{password_of('ada')}"}))
        self.assertIn("authentication failed", backup(*run, status=1, environment={"ETCDCTL_USER": "root:wrong"}))
        backup(*run, status=1)

    def test_connects_with_a_certificate_folder(self):
        with (
            ProductionCluster(Binary.of(SERVER), voters=1) as secure,
            Agent(self.archive, secure.endpoints, f"--certs-dir={secure.certs}/clients/root") as agent,
        ):
            agent.wait_above("verified_timestamp_seconds")

    def test_waits_for_a_cluster_that_is_down(self):
        self.member.terminate(HANG_LIMIT_S)
        with Agent(self.archive, self.cluster.endpoints, "--command-timeout=1s") as agent:
            agent.wait_above("record_failures_total")
            self.member.start()
            agent.catch_up()

    def test_two_quick_signals_count_as_one(self):
        with self.agent("--interval=1h") as agent:
            agent.wait_above("verified_timestamp_seconds")
            revision = self.put("last")
            agent.process.send_signal(signal.SIGINT)  # the kernel could merge two equal signals
            agent.stop()
        self.assertEqual(timelines(self.archive)[0]["last_revision"], revision)

    def test_rejects_wrong_arguments(self):
        run = ("run", f"--endpoints={self.member.client_address}")
        to, restore = f"--to={self.archive}", ("restore", self.archive, f"--output={self.output}")
        for status, message, arguments in (
            (128, "--to URL", run),
            (128, "--keep: expected a duration", (*run, to, "--keep=7")),
            (128, "--interval: expected a duration", (*run, to, "--interval=0s")),
            (128, "unsupported archive URL", (*run, "--to=gs://bucket")),
            (128, "was not expanded", (*run, "--to=~/archive")),
            (1, "--temp-dir", (*run, to, f"--temp-dir={self.archive}/absent")),
            (1, "Address already in use", (*run, to, f"--listen-metrics={self.member.client_address}")),
            (128, "exclude each other", (*restore, "--revision=2", "--time=2020-01-01 00:00")),
            (128, "--time: expected", (*restore, "--time=yesterday")),
            (128, "--time: the value is empty", (*restore, "--time=")),
            (128, "--revision: expected", (*restore, "--revision=0")),
            (128, "either --data-dir", (*restore, "--name=a")),
            (128, "either --data-dir", restore[:2]),
            (1, "is not empty", (*restore[:2], f"--data-dir={self.member.data_dir}")),
            (1, "contains no backup", restore),
            (1, "contains no backup", ("verify", self.archive)),
            (1, "cannot open the archive", ("list", f"{self.archive}/absent")),
            (128, "--s3-* flags need", ("list", self.archive, "--s3-region=a")),
        ):
            with self.subTest(arguments):
                self.assertIn(message, backup(*arguments, status=status))
