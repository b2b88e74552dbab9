"""Revisions, fencing tokens, rollouts and ZooKeeper sessions after `backup restore`, --bootstrap-from and --recover.

python3 -m e2e restore_fencing_full [unittest's arguments]
"""

import json
import os
import pathlib
import re
import shutil
import signal
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, Member
from cluster.ports import reserve_ports
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, timelines
from e2e.support.ctl import LONG_TTL_S, Started, pause, restore_flags, run_ctl
from e2e.support.joining import Nodes
from e2e.support.settings import CTL, SERVER
from e2e.support.zookeeper.wire import Mode, Op, Wire, create_body, four_letters


def call(member: Member, method: str, **fields: Any) -> Any:
    with rpc.Connection(member.client_address) as connection:
        return connection.call_until_served(method, **fields)


def archive_of(cluster: Cluster) -> str:
    archive = f"{cluster.directory}/archive"
    with Agent(archive, cluster.endpoints[:1]) as agent:
        agent.catch_up()
        agent.stop()
    return archive


class SnapshotTest(unittest.TestCase):
    """The subclasses run the same tests with another kind of restore."""

    def setUp(self) -> None:
        self.nodes = self.enterContext(Nodes(2, size=1))
        self.node = self.nodes[0]
        (port,) = reserve_ports(1)
        self.addCleanup(port.release)
        self.zookeeper = ("127.0.0.1", port.number)
        self.node.set_flag("--listen-zookeeper-urls", f"http://127.0.0.1:{port.number}")
        self.nodes.form()

    def save(self) -> None:
        path = f"{self.nodes.directory}/backup.db"
        self.nodes.ctl("snapshot", "save", path)
        self.node.set_flag("--bootstrap-from", path)

    def restore(self) -> None:
        self.node.wipe()
        self.nodes.form()

    def grant(self) -> int:
        return int(call(self.node, "Lease.LeaseGrant", TTL=LONG_TTL_S).ID)

    def queue(self) -> list[Any]:
        return list(call(self.node, "KV.Range", key=b"leader/", range_end=b"leader0").kvs)

    def candidate(self) -> Started:
        before = len(self.queue())
        script = 'echo "token ${CONCLAVE_FENCE##*@}"; exec sleep 1000'
        process = Started([CTL, "elect", "run", "leader", f"--ttl={LONG_TTL_S}s", "--", "sh", "-c", script], self.nodes.ctl_environment())
        self.addCleanup(process.close)
        self.node.wait(lambda: len(self.queue()) > before, "the candidate's key")
        return process

    def test_a_revived_leader_stops_and_a_standby_queues_again(self) -> None:
        leader, standby = self.candidate(), self.candidate()
        leader.expect("token")
        self.save()
        pause(leader)
        pause(standby)
        for key in self.queue():
            call(self.node, "Lease.LeaseRevoke", ID=key.lease)
        lost_token = call(self.node, "Election.Campaign", name=b"leader", lease=self.grant()).leader.rev
        self.restore()
        self.assertEqual(len(self.queue()), 2)
        leader.send_signal(signal.SIGCONT)
        standby.send_signal(signal.SIGCONT)
        self.assertNotEqual(leader.wait(HANG_LIMIT_S), 0)
        standby.expect("token")
        self.assertGreater(int(re.findall(r"token (\d+)", standby.output())[0]), lost_token)

    def test_no_process_continues_a_rollout_until_it_is_resumed(self) -> None:
        def start(*words: str) -> Started:
            process = Started([CTL, "config", *words], self.nodes.ctl_environment())
            self.addCleanup(process.close)
            return process

        call(self.node, "KV.Put", key=b"config/app", value=b"1")
        call(self.node, "KV.Put", key=b"config.seen/app@silent/1", value=b'{"version": 1, "state": "applied", "layers": []}')
        path = pathlib.Path(self.nodes.directory, "app.json")
        path.write_text("2")
        processes = start("conduct"), start("publish", str(path), "--stages=10", "--bake=0s", "--wait=1h")
        for process in processes:
            process.expect("waiting: no result")
        self.save()
        self.restore()
        for process in processes:
            process.expect("restored or recovered")
        self.assertEqual(processes[1].wait(HANG_LIMIT_S), 1)
        self.node.wait(lambda: "stopped: the cluster was restored" in self.nodes.ctl("config", "status", "app"), "the rollout to stop")
        self.assertIn("all instances take it now", self.nodes.ctl("config", "resume", "app", "--force"))
        self.assertEqual(processes[0].output().count("conducting"), 1)

    def test_conduct_does_not_begin_a_rollout_from_before_the_restore(self) -> None:
        def conduct(namespace: str) -> Started:
            process = Started([CTL, f"--namespace={namespace}", "config", "conduct"], self.nodes.ctl_environment())
            self.addCleanup(process.close)
            return process

        stages = {}
        for namespace in ("", "team/"):
            base = call(self.node, "KV.Put", key=f"{namespace}config/app".encode(), value=b"1").header.revision
            # As the C++ client writes it, so the cluster does not advance it. A controller would complete it at once.
            stage = {
                "version": 1,
                "base": base,
                "documents": {"app": "2"},
                "percent": 50,
                "below": 5000,
                "steps": [50],
                "bake_s": 0,
                "fail_percent": 5,
                "only": {},
                "force": True,
                "id": "1",
                "author": "",
                "reason": "",
                "time": "2026-12-24T17:00:00Z",
            }
            stages[namespace] = f"{namespace}config.stage/app".encode()
            call(self.node, "KV.Put", key=stages[namespace], value=json.dumps(stage).encode())
        self.save()
        for key in stages.values():
            call(self.node, "KV.DeleteRange", key=key)
        running = conduct("")
        # Its complaint about this key shows that it has connected before the restore.
        call(self.node, "KV.Put", key=b"config.stage/invalid", value=b"-")
        running.expect("invalid: ")
        self.restore()
        for namespace, process in (("", running), ("team/", conduct("team/"))):
            process.expect("restored or recovered")
            self.assertIn("stopped: the cluster was restored", self.nodes.ctl(f"--namespace={namespace}", "config", "status", "app"))
            self.assertNotIn("conducting", process.output())
            self.assertIn("all instances take it now", self.nodes.ctl(f"--namespace={namespace}", "config", "resume", "app"))

    def test_the_services_issue_higher_tokens_after_each_restore(self) -> None:
        lease = self.grant()

        def tokens(member: Member) -> list[int]:
            key = call(member, "Lock.Lock", name=b"lock", lease=lease).key
            return [call(member, "KV.Range", key=key).kvs[0].create_revision, call(member, "Election.Campaign", name=b"election", lease=lease).leader.rev]

        tokens(self.node)
        leader = call(self.node, "Election.Campaign", name=b"leader", lease=lease).leader
        call(self.node, "KV.Put", key=b"other", lease=lease)
        other = call(self.node, "KV.Range", key=b"other").kvs
        self.save()
        for member in self.nodes:  # the second one gets its store from the first
            lost_revision = call(self.node, "KV.Put", key=b"lost").header.revision
            self.restore()
            member.set_flag("--replica", None if member is self.node else "true")
            self.nodes.start([member])
            renewed = tokens(member)
            self.assertGreater(min(renewed), lost_revision)
            self.assertLess(max(renewed), 10**14)  # Lua's JSON library writes 14 digits
            call(member, "KV.Compact", revision=call(member, "KV.Put", key=b"new").header.revision)
            self.assertEqual(tokens(member), renewed)
            with self.assertRaisesRegex(grpc.RpcError, "not leader"):
                call(member, "Election.Proclaim", leader=leader)
            self.assertEqual(self.queue(), [])
            self.assertEqual(call(member, "KV.Range", key=b"other").kvs, other)

    def connected(self, connect: Callable[[], Wire]) -> Wire:
        self.node.wait(lambda: four_letters(self.zookeeper, "isro") == "rw", "the ZooKeeper port")
        wire = connect()
        self.addCleanup(wire.drop)
        return wire

    def test_an_old_zookeeper_session_cannot_resume_and_keeps_its_nodes(self) -> None:
        old = self.connected(lambda: Wire(self.zookeeper))
        old.ok(Op.CREATE, create_body("/lock", b"held", Mode.EPHEMERAL))
        self.save()
        self.restore()
        self.assertIsNone(self.connected(old.resume).hello)
        self.assertEqual(call(self.node, "KV.Range", key=b"zk/lock").count, 1)
        new = self.connected(lambda: Wire(self.zookeeper, zxid=old.zxid))
        new.ok(Op.CREATE, create_body("/new"))
        self.assertEqual(self.connected(new.resume).session, new.session)

    def test_attempts_to_resume_do_not_renew_an_old_zookeeper_session(self) -> None:
        old = self.connected(lambda: Wire(self.zookeeper, timeout_ms=2000))
        self.save()
        self.restore()

        def expired() -> bool:
            attempt = old.resume()
            attempt.drop()
            self.assertEqual(attempt.timeout_ms, 0)
            return attempt.hello is not None

        self.node.wait(expired, "the session to expire", every_s=0.2)


class ArchiveTest(SnapshotTest):
    def save(self) -> None:
        self.node.set_flag("--bootstrap-from", archive_of(self.nodes))

    def test_a_restored_cluster_is_archived_and_restored(self) -> None:
        self.save()
        self.restore()
        revision = call(self.node, "KV.Put", key=b"k").header.revision
        archive = archive_of(self.nodes)
        self.node.set_flag("--bootstrap-from", f"{archive}/{timelines(archive)[-1]['name']}")
        self.restore()
        found = call(self.node, "KV.Range", key=b"k")
        self.assertEqual(found.kvs[0].mod_revision, revision)
        self.assertGreater(found.header.revision, revision)
        self.assertNotIn("cannot take the new revision from the clock", self.node.log())


class DataDirectoryTest(SnapshotTest):
    def save(self) -> None:
        self.node.kill()
        self.node.set_flag("--bootstrap-from", shutil.copytree(self.node.data_dir, f"{self.nodes.directory}/survivor"))
        self.nodes.form()


class RecoverTest(SnapshotTest):
    """An older copy of the data stands for a survivor that lagged behind."""

    def save(self) -> None:
        flag = "{:x}:{:x}".format(*self.node.ids())
        self.node.kill()
        shutil.copytree(self.node.data_dir, f"{self.nodes.directory}/survivor")
        self.nodes.form()
        self.node.set_flag("--recover", flag)

    def restore(self) -> None:
        self.node.wipe()
        shutil.copytree(f"{self.nodes.directory}/survivor", self.node.data_dir)
        self.nodes.form()
        self.node.kill()  # the new revision must be durable
        self.nodes.form()


class SeparateMembersTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(Binary.of(SERVER), 3))
        self.revision = call(self.cluster.members[0], "KV.Put", key=b"k").header.revision
        self.archive = archive_of(self.cluster)

    def restore(self, member: Member, *flags: str, status: int = 0) -> str:
        member.kill()
        shutil.rmtree(member.data_dir, ignore_errors=True)
        return backup("restore", self.archive, *restore_flags(member), *flags, status=status)

    def expect_equal_stores_at_a_higher_revision(self) -> None:
        self.cluster.start()
        hashes = [call(member, "Maintenance.HashKV") for member in self.cluster.members]
        self.assertEqual(len({(each.header.cluster_id, each.header.revision, each.hash) for each in hashes}), 1)
        self.assertGreater(hashes[0].header.revision, self.revision)
        self.revision = call(self.cluster.members[0], "KV.Put", key=b"k").header.revision

    def test_an_old_snapshot_starts_above_an_earlier_restore(self) -> None:
        old, raised = f"{self.cluster.directory}/old.db", f"{self.cluster.directory}/raised.db"
        run_ctl(f"--endpoints={self.cluster.members[0].client_url}", "snapshot", "save", old)
        backup("restore", self.archive, "--output", raised)
        now = int(time.time())
        for attempt, path in enumerate((raised, old, old)):
            for member in self.cluster.members:
                member.kill()
                shutil.rmtree(member.data_dir)
                run_ctl("snapshot", "restore", path, *restore_flags(member), f"--revision-from-time={now + attempt}")
            self.expect_equal_stores_at_a_higher_revision()

    def test_only_a_restore_of_several_members_warns_about_fencing_tokens(self) -> None:
        warning = "fencing tokens can go down"
        self.assertIn(warning, self.restore(self.cluster.members[0]))
        for flag in ("output", "data-dir"):
            self.assertNotIn(warning, backup("restore", self.archive, f"--{flag}={self.cluster.directory}/{flag}"))

    def test_members_agree_and_each_restore_starts_above_the_last(self) -> None:
        members = self.cluster.members
        for at_once in (1, 3):
            with ThreadPoolExecutor(at_once) as pool:
                list(pool.map(self.restore, members))
            self.expect_equal_stores_at_a_higher_revision()

        written = backup("restore", self.archive, "--output", os.path.join(self.cluster.directory, "restored.db"))
        self.revision = int(re.findall(r"continues at revision (\d+) or higher", written)[0])
        for member in reversed(members):
            self.restore(member)
        (advice,) = re.findall(r"--bump-revision=\d+", self.restore(members[1]))
        self.restore(members[1], advice)
        self.expect_equal_stores_at_a_higher_revision()

        # The second member has begun a restore above, which the first one now joins.
        self.restore(members[0])
        matching, _ = re.findall(r"--bump-revision=\d+", self.restore(members[1], status=1))
        self.restore(members[1], matching)
        self.restore(members[2])
        self.expect_equal_stores_at_a_higher_revision()
