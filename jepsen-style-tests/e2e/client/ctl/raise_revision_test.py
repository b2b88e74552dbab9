"""`conclavectl cluster raise-revision`, and the raise that `migrate` makes, against real servers.

python3 -m e2e ctl_raise_revision [unittest's arguments]
"""

import json
import signal
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, restore_member, timelines
from e2e.support.ctl import LONG_TTL_S, Started, restore_snapshot, run_ctl, tool_environment
from e2e.support.settings import CTL, SERVER

FAR = 1_000_000_000_000
BAD_ARGUMENTS = 128


class Store:
    """A cluster, and a connection to its first member."""

    def __init__(self, test: unittest.TestCase, size: int = 1, server: str = SERVER):
        self.cluster = test.enterContext(Cluster(Binary.of(server), size))
        self.endpoint = self.cluster.endpoints[0]
        self.call = test.enterContext(rpc.Connection(self.endpoint)).call_until_served

    def ctl(self, *arguments: object, status: int = 0) -> str:
        done = run_ctl("--endpoints", self.endpoint, *arguments, check=False)
        assert done.returncode == status, f"{arguments} exited with {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def raise_to(self, *arguments: object, status: int = 0) -> str:
        return self.ctl("cluster", "raise-revision", *arguments, status=status)

    def put(self, value: bytes) -> int:
        return self.call("KV.Put", key=b"a", value=value).header.revision

    def pairs(self, revision: int = 0) -> dict[bytes, bytes]:
        return {pair.key: pair.value for pair in self.call("KV.Range", key=b"\0", range_end=b"\0", revision=revision).kvs}

    def token(self, election: bytes) -> int:
        return self.call("Election.Campaign", name=election, lease=self.call("Lease.LeaseGrant", TTL=LONG_TTL_S).ID).leader.rev


class RaiseTest(unittest.TestCase):
    def test_the_command_says_what_it_did(self) -> None:
        store = Store(self)
        self.assertEqual(store.raise_to(500), "Raised the revision from 1 to 500\n")
        self.assertEqual(store.raise_to(400), "The revision is already 500, so nothing changed\n")
        self.assertEqual(json.loads(store.raise_to(600, "-w", "json")), {"raised": True, "previous_revision": 500, "revision": 600})
        self.assertEqual(json.loads(store.raise_to(600, "-w", "json")), {"raised": False, "previous_revision": 600, "revision": 600})
        for arguments in ((), ("0",), ("many",), ("7", "8"), (2**63,)):
            store.raise_to(*arguments, status=BAD_ARGUMENTS)
        self.assertIn("revision clock", store.raise_to(9 * 10**13, status=1))
        self.assertIn("14 digits", store.raise_to(10**14, "--force", status=1))
        self.assertEqual(store.put(b"1"), 601)
        store.raise_to(9 * 10**13, "--force")
        store.cluster.kill()
        store.cluster.members[0].start()
        self.assertEqual(store.put(b"2"), 9 * 10**13 + 1)

    def test_a_snapshot_keeps_the_revision_and_the_history(self) -> None:
        store = Store(self)
        before = store.put(b"1")
        store.raise_to(FAR)
        path = f"{store.cluster.directory}/backup.db"
        store.ctl("snapshot", "save", path)
        restore_snapshot(store.cluster.members[0], path)
        self.assertEqual(store.put(b"2"), FAR + 1)
        self.assertEqual(store.pairs(before), {b"a": b"1"})
        store.ctl("del", "a")
        store.ctl("undelete", "a", "--rev", FAR // 2)
        self.assertEqual(store.pairs(), {b"a": b"1"})

    def test_an_archive_restores_a_skipped_revision(self) -> None:
        store = Store(self)
        archive = f"{store.cluster.directory}/archive"
        with Agent(archive, [store.endpoint]) as agent:
            agent.catch_up()
            store.put(b"1")
            store.raise_to(FAR)
            token = store.put(b"2")
            agent.stop()
        self.assertEqual(len(timelines(archive)), 1)
        backup("verify", archive)
        restore_member(store.cluster.members[0], archive, f"--revision={FAR // 2}")
        self.assertEqual(store.pairs(), {b"a": b"1"})
        self.assertTrue(token < store.put(b"3") < 10**14)

    def test_a_mirror_follows_its_source_across_a_raise(self) -> None:
        source, destination = Store(self), Store(self)
        source.put(b"1")
        mirror = Started([CTL, "make-mirror", "--endpoints", source.endpoint, destination.endpoint], tool_environment())
        self.addCleanup(mirror.close)
        wait_until(lambda: destination.pairs() == {b"a": b"1"}, HANG_LIMIT_S, "the copy")
        source.raise_to(FAR)
        source.put(b"2")
        wait_until(lambda: destination.pairs() == {b"a": b"2"}, HANG_LIMIT_S, "the change")


class MigrationTest(unittest.TestCase):
    def follow(self, source: Store, destination: Store, *flags: str) -> Started:
        process = Started([CTL, "migrate", "--from", source.endpoint, "--endpoints", destination.endpoint, *flags], tool_environment())
        self.addCleanup(process.close)
        process.expect("following: 0 revisions behind")
        return process

    def finish(self, process: Started) -> str:
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, process.output())
        return process.output()

    def test_copied_and_new_tokens_exceed_those_of_the_source_even_at_a_sudden_switch(self) -> None:
        source, destination = Store(self), Store(self)
        source.raise_to(500)
        tokens = {b"early": source.token(b"early")}
        process = self.follow(source, destination, "--until-switched")
        source.raise_to(FAR)  # as if it had used up the destination's lead
        tokens[b"late"] = source.token(b"late")
        wait_until(lambda: destination.pairs().items() >= source.pairs().items(), HANG_LIMIT_S, "the copy")
        for election, token in tokens.items():
            self.assertGreater(destination.call("Election.Leader", name=election).kv.create_revision, token)
        self.assertGreater(destination.token(b"new"), tokens[b"late"])
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, process.output())
        self.assertIn("Raised the destination's revision from", process.output())

    def test_the_queue_of_a_lock_keeps_its_order_and_has_no_ties(self) -> None:
        source, destination = Store(self), Store(self)

        def join(lease: int) -> bytes:
            source.call("Lease.LeaseGrant", ID=lease, TTL=LONG_TTL_S)
            source.call("KV.Put", key=(key := b"q/%x" % lease), lease=lease)
            return key

        keys = [join(lease) for lease in (3, 1, 2)]
        process = self.follow(source, destination)
        process.send_signal(signal.SIGSTOP)  # so that the next two arrive together
        keys += [join(lease) for lease in (5, 4)]
        process.send_signal(signal.SIGCONT)
        self.assertIn("restart their clients at the switch", self.finish(process))
        tokens = [destination.call("KV.Range", key=key).kvs[0].create_revision for key in keys]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_destination_that_is_ahead_is_not_raised(self) -> None:
        source, destination = Store(self), Store(self)
        destination.raise_to(FAR)
        self.assertIn("The destination is already at revision", self.finish(self.follow(source, destination)))

    def test_warns_if_the_revision_is_not_raised(self) -> None:
        source = Store(self)
        source.raise_to(500)
        for server, flags, cause in (("etcd", (), "it runs etcd"), (SERVER, ("--no-raise-revision",), "")):
            destination = Store(self, server=server)
            said = self.finish(self.follow(source, destination, *flags))
            self.assertIn(cause, said)
            self.assertIn("fencing tokens will fall", said)
            self.assertLess(destination.put(b"1"), 500)

    def test_the_raise_is_repeated_when_a_member_has_returned(self) -> None:
        source, destination = Store(self), Store(self, size=3)
        source.raise_to(500)
        destination.cluster.members[2].terminate()
        process = self.follow(source, destination, "--command-timeout=5s")
        self.assertIn("is unreachable", process.output())
        destination.cluster.members[2].start()
        wait_until(lambda: destination.call("KV.Range", key=b"a").header.revision > 500, HANG_LIMIT_S, "the raise")
        self.assertIn("copied before the raise", self.finish(process))
