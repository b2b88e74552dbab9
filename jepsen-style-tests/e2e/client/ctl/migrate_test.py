"""`conclavectl migrate` from Debian's etcd to Conclave and back, while clients write.

python3 -m e2e ctl_migrate [--timing] [unittest's arguments]
"""

import itertools
import random
import signal
import subprocess
import tempfile
import threading
import unittest

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.ctl import LONG_TTL_S, pause, take_identity, tool_environment
from e2e.support.grpc_proxy import Proxy
from e2e.support.settings import CTL, SERVER

ALL = {"key": b"\0", "range_end": b"\0"}
MARKER = b"conclave/migration"


class Load:
    """Clients of the source: they put, delete, use leases and renew some of them, until they are told to stop."""

    def __init__(self, endpoint: str, seed: int):
        self._endpoint = endpoint
        self._random = random.Random(seed)
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.writes = 0
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join(HANG_LIMIT_S)

    def _run(self) -> None:
        with rpc.Connection(self._endpoint) as connection:
            sessions = [connection.call("Lease.LeaseGrant", TTL=5).ID for _ in range(3)]
            while not self._stopped.is_set():
                self.writes += 1
                try:
                    self._write(connection, sessions)
                except grpc.RpcError as error:
                    # The short leases are there to expire, and one may do so before its put.
                    if error.code() != grpc.StatusCode.NOT_FOUND:
                        raise
                if self.writes % 200 == 0:
                    requests = [rpc.request_of("Lease.LeaseKeepAlive", ID=lease) for lease in sessions]
                    list(itertools.islice(connection.stream("Lease.LeaseKeepAlive", iter(requests)), len(sessions)))

    def _write(self, connection: rpc.Connection, sessions: list[int]) -> None:
        key = b"k%05d" % self._random.randrange(4000)
        kind = self._random.randrange(20)
        if kind == 0:
            connection.call("KV.DeleteRange", key=key, range_end=key[:-1] + b"\xff")
        elif kind == 1:
            connection.call("KV.Put", key=b"session/" + key, value=b"here", lease=self._random.choice(sessions))
        elif kind == 2:
            lease = connection.call("Lease.LeaseGrant", TTL=2 if self._random.randrange(2) else 1000).ID
            connection.call("KV.Put", key=b"leased/" + key, value=b"", lease=lease)
        else:
            connection.call("KV.Put", key=key, value=self._random.randbytes(self._random.randrange(300)))


class MigrateTest(unittest.TestCase):
    def cluster(self, server: str, **options) -> Cluster:
        cluster = Cluster(Binary.of(server), 1, **options)
        cluster.__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster

    def connection(self, cluster: Cluster) -> rpc.Connection:
        connection = rpc.Connection(cluster.endpoints[0])
        self.addCleanup(connection.close)
        return connection

    def proxy(self, cluster: Cluster, **options) -> Proxy:
        proxy = Proxy(cluster.endpoints[0], **options)
        self.addCleanup(proxy.close)
        return proxy

    def start(self, source: Cluster | Proxy, destination: Cluster | Proxy, *flags: str) -> subprocess.Popen:
        """Its output is in self.said()."""
        self.output = tempfile.NamedTemporaryFile(prefix="conclave-migrate-")  # noqa: SIM115, closed below
        self.addCleanup(self.output.close)
        process = subprocess.Popen(
            [CTL, "migrate", "--from", source.endpoints[0], "--endpoints", destination.endpoints[0], *flags],
            stdin=subprocess.DEVNULL,
            stdout=self.output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            env=tool_environment(),
        )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def said(self) -> str:
        with open(self.output.name, encoding="utf-8") as stream:
            return stream.read()

    def wait_for(self, words: str, process: subprocess.Popen) -> None:
        def is_there() -> bool:
            self.assertIsNone(process.poll(), self.said())
            return words in self.said()

        try:
            wait_until(is_there, HANG_LIMIT_S, words)
        except TimeoutError:
            self.fail(f"no {words!r} in: {self.said()}")

    def end(self, process: subprocess.Popen) -> str:
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, self.said())
        return self.said()

    def pairs(self, connection: rpc.Connection) -> dict[bytes, tuple[bytes, int]]:
        return {pair.key: (pair.value, pair.lease) for pair in connection.call("KV.Range", **ALL).kvs}

    def leases(self, connection: rpc.Connection) -> set[int]:
        return {lease.ID for lease in connection.call("Lease.LeaseLeases").leases}

    def expect_same(self, source: rpc.Connection, destination: rpc.Connection) -> None:
        """Leases run out on both sides while this looks."""

        def are_same() -> bool:
            return self.pairs(source) == self.pairs(destination) and self.leases(source) == self.leases(destination)

        try:
            wait_until(are_same, HANG_LIMIT_S, "both sides to be the same")
        except TimeoutError:
            self.assertEqual(self.leases(destination), self.leases(source))
            self.assertEqual(self.pairs(destination), self.pairs(source))

    def test_a_busy_etcd(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        source, destination = self.connection(etcd), self.connection(conclave)
        for i in range(3000):
            source.call("KV.Put", key=b"old%05d" % i, value=random.Random(i).randbytes(1000))
        source.call("KV.Put", key=b"\xff\0\n", value=b"")
        source.call("KV.Put", key=b"large", value=bytes(1_572_700))  # as large as can be
        load = Load(etcd.endpoints[0], seed=1)
        self.addCleanup(load.stop)
        killed = self.start(etcd, conclave)
        wait_until(lambda: len(self.pairs(destination)) > 500, HANG_LIMIT_S, "some keys")
        killed.kill()
        killed.wait()
        self.assertIn(MARKER, self.pairs(destination))
        newest = source.call("KV.Range", key=b"k").header.revision
        source.call("KV.Compact", revision=newest, physical=True)
        process = self.start(etcd, conclave)
        self.wait_for("following: 0 revisions behind", process)
        writes = load.writes
        wait_until(lambda: load.writes > writes + 500, HANG_LIMIT_S, "changes to follow")
        load.stop()
        said = self.end(process)
        self.expect_same(source, destination)
        self.assertRegex(said, r"holds what the source held at revision \d+: \d+ keys, \d+ leases")

    def test_leases_keep_their_expiry_on_request(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        source, destination = self.connection(etcd), self.connection(conclave)

        def lease(side: rpc.Connection, number: int):
            return side.call("Lease.LeaseTimeToLive", ID=number)

        renewed, revoked = (source.call("Lease.LeaseGrant", TTL=LONG_TTL_S, ID=number).ID for number in (7, 8))
        source.call("KV.Put", key=b"session", value=b"v", lease=renewed)
        wait_until(lambda: lease(source, renewed).TTL <= LONG_TTL_S - 4, HANG_LIMIT_S, "the lease to age")
        left_before = lease(source, renewed).TTL
        process = self.start(etcd, conclave, "--keep-lease-expiry")
        self.wait_for("following: 0 revisions behind", process)
        copy = lease(destination, renewed)
        self.assertGreaterEqual(copy.TTL, lease(source, renewed).TTL)
        self.assertLessEqual(copy.grantedTTL, left_before + 2)
        self.assertEqual(self.leases(destination), {renewed, revoked})
        source.call("Lease.LeaseRevoke", ID=revoked)
        wait_until(lambda: self.leases(destination) == {renewed}, HANG_LIMIT_S, "the revoked lease to go")
        # A renewal at the source gives the copy its whole TTL, at the latest when the migration ends.
        renewal = rpc.request_of("Lease.LeaseKeepAlive", ID=renewed)
        wait_until(lambda: lease(destination, renewed).TTL <= LONG_TTL_S - 4, HANG_LIMIT_S, "the copy to age")
        self.assertEqual(next(source.stream("Lease.LeaseKeepAlive", iter([renewal]))).TTL, LONG_TTL_S)
        self.end(process)
        self.assertEqual(lease(destination, renewed).grantedTTL, LONG_TTL_S)
        self.assertEqual(self.pairs(destination), {b"session": (b"v", renewed)})

    def test_leases_keep_their_ttl(self) -> None:
        old, new = self.cluster(SERVER), self.cluster(SERVER)
        source, destination = self.connection(old), self.connection(new)
        for number in (7, 8):
            source.call("Lease.LeaseGrant", TTL=LONG_TTL_S, ID=number)
            source.call("KV.Put", key=b"%d" % number, value=b"v", lease=number)
        # An interrupted copy may have left a lease with a shorter TTL, and more time than its original has left.
        wait_until(lambda: source.call("Lease.LeaseTimeToLive", ID=8).TTL <= LONG_TTL_S - 4, HANG_LIMIT_S, "the leases to age")
        destination.call("Lease.LeaseGrant", TTL=LONG_TTL_S - 1, ID=8)
        process = self.start(old, new)
        self.wait_for("following: 0 revisions behind", process)
        self.assertIn("may expire later", self.end(process))
        for number in (7, 8):
            renewal = rpc.request_of("Lease.LeaseKeepAlive", ID=number)
            self.assertEqual(next(destination.stream("Lease.LeaseKeepAlive", iter([renewal]))).TTL, LONG_TTL_S)
        self.assertEqual(self.pairs(destination), self.pairs(source))

    def timing_short_lease_is_renewed_at_the_destination(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        source, destination = self.connection(etcd), self.connection(conclave)
        session = source.call("Lease.LeaseGrant", TTL=6, ID=7).ID
        source.call("Lease.LeaseGrant", TTL=1000, ID=8)
        source.call("KV.Put", key=b"session", value=b"v", lease=session)
        stopped = threading.Event()

        def requests():
            while not stopped.wait(1):
                yield rpc.request_of("Lease.LeaseKeepAlive", ID=session)

        renewals = threading.Thread(target=lambda: list(source.stream("Lease.LeaseKeepAlive", requests())))
        renewals.start()
        self.addCleanup(renewals.join)
        self.addCleanup(stopped.set)
        process = self.start(etcd, conclave, "--keep-lease-expiry")
        # It is renewed at the source, so its copy is, too, and is granted as long in the end.
        wait_until(lambda: destination.call("Lease.LeaseTimeToLive", ID=session).grantedTTL == 6, HANG_LIMIT_S, "6 s")
        wait_until(lambda: self.pairs(destination).get(b"session") == (b"v", session), HANG_LIMIT_S, "the key")
        left = [side.call("Lease.LeaseTimeToLive", ID=8).TTL for side in (source, destination)]
        self.assertTrue(0 <= left[1] - left[0] <= 3, left)
        source.call("Lease.LeaseRevoke", ID=8)
        wait_until(lambda: self.leases(destination) == {session}, HANG_LIMIT_S, "the revoked lease to go")
        self.end(process)
        self.assertEqual(self.pairs(destination), {b"session": (b"v", session)})

    def test_users_and_the_way_back(self) -> None:
        conclave, etcd = self.cluster(SERVER), self.cluster("etcd")
        source, destination = self.connection(conclave), self.connection(etcd)
        source.call("KV.Put", key=b"a", value=b"1")
        permission = {"permType": "READ", "key": b"a", "range_end": b"b"}
        source.call("Auth.RoleAdd", rpc.pb.AuthRoleAddRequest(name="reader"))
        source.call("Auth.RoleGrantPermission", rpc.pb.AuthRoleGrantPermissionRequest(name="reader", perm=permission))
        source.call("Auth.UserAdd", rpc.pb.AuthUserAddRequest(name="ada", password="p"))
        source.call("Auth.UserGrantRole", user="ada", role="reader")
        process = self.start(conclave, etcd)
        self.wait_for("following: 0 revisions behind", process)
        self.assertIn("for: ada\n", self.end(process))
        self.assertEqual(list(destination.call("Auth.UserGet", rpc.pb.AuthUserGetRequest(name="ada")).roles), ["reader"])
        self.assertEqual(destination.call("Auth.RoleGet", role="reader").perm, source.call("Auth.RoleGet", role="reader").perm)
        self.expect_same(source, destination)

    def add_user(self, side: rpc.Connection, name: str) -> None:
        """Adds a user and a role of the same name."""
        side.call("Auth.RoleAdd", rpc.pb.AuthRoleAddRequest(name=name))
        side.call("Auth.UserAdd", rpc.pb.AuthUserAddRequest(name=name, password="p"))
        side.call("Auth.UserGrantRole", user=name, role=name)

    def delete_user(self, side: rpc.Connection, name: str) -> None:
        side.call("Auth.UserDelete", rpc.pb.AuthUserDeleteRequest(name=name))
        side.call("Auth.RoleDelete", role=name)

    def expect_users(self, side: rpc.Connection, names: list[str]) -> None:
        self.assertEqual(list(side.call("Auth.UserList").users), names)
        self.assertEqual(list(side.call("Auth.RoleList").roles), names)

    def grant(self, side: rpc.Connection, kind: str | int, key: bytes, end: bytes) -> None:
        permission = {"permType": kind, "key": key, "range_end": end}
        side.call("Auth.RoleGrantPermission", rpc.pb.AuthRoleGrantPermissionRequest(name="app", perm=permission))

    def permissions(self, side: rpc.Connection) -> list[tuple[bytes, bytes, int]]:
        return sorted((each.key, each.range_end, each.permType) for each in side.call("Auth.RoleGet", role="app").perm)

    def test_deleted_users_and_roles_are_deleted_at_the_destination(self) -> None:
        old, new = (self.cluster(SERVER, flags=("--bcrypt-cost=4",)) for _ in range(2))
        source, destination = self.connection(old), self.connection(new)
        for name in ("between", "during", "root", "stays"):
            self.add_user(source, name)
        self.add_user(destination, "own")
        killed = self.start(old, new)
        self.wait_for("following: 0 revisions behind", killed)
        killed.kill()
        killed.wait()
        self.delete_user(source, "between")
        process = self.start(old, new)
        self.wait_for("following: 0 revisions behind", process)
        self.delete_user(source, "during")
        self.delete_user(source, "root")
        self.assertIn("Only the destination has these users: own, root\n", self.end(process))
        self.assertIn("user passwd NAME` for: stays\n", self.said())  # created by the first run
        self.expect_users(destination, ["own", "root", "stays"])
        self.assertEqual(self.pairs(destination), {})

    def test_users_are_copied_again_at_the_switch(self) -> None:
        old, new = (self.cluster(SERVER, flags=("--bcrypt-cost=4",)) for _ in range(2))
        source, destination = self.connection(old), self.connection(new)
        self.add_user(source, "deleted")
        process = self.start(old, new, "--until-switched")
        self.wait_for("following: 0 revisions behind", process)
        self.delete_user(source, "deleted")
        self.add_user(source, "added")
        destination.call("KV.Put", key=b"a", value=b"new")
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, self.said())
        self.assertIn("for: added\n", self.said())
        self.expect_users(destination, ["added"])
        self.assertEqual(self.pairs(destination), {b"a": (b"new", 0)})

    def test_duplicate_permissions_are_merged_and_empty_ranges_skipped(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        source, destination = self.connection(etcd), self.connection(conclave)
        source.call("Auth.RoleAdd", rpc.pb.AuthRoleAddRequest(name="app"))
        # A grant in etcd compares only the first permission with the same key.
        for kind, key, end in [
            ("READ", b"a", b""),
            ("READ", b"a", b"b"),
            ("WRITE", b"a", b"b"),
            ("WRITE", b"c", b"\0"),
            ("READ", b"z", b"a"),
            ("READ", b"m", b"m"),
            ("READ", b"", b"\0"),
            (7, b"n", b""),
        ]:
            self.grant(source, kind, key, end)
        self.assertEqual(len(self.permissions(source)), 8)
        process = self.start(etcd, conclave)
        self.wait_for("following: 0 revisions behind", process)
        self.assertEqual(self.end(process).count("allows nothing"), 4)
        self.assertEqual(self.permissions(destination), [(b"a", b"", 0), (b"a", b"b", 2), (b"c", b"\0", 1)])

    def test_a_reduced_permission_replaces_the_old_one_in_etcd(self) -> None:
        conclave, etcd = self.cluster(SERVER), self.cluster("etcd")
        source, destination = self.connection(conclave), self.connection(etcd)
        source.call("Auth.RoleAdd", rpc.pb.AuthRoleAddRequest(name="app"))
        self.grant(source, "READ", b"a", b"")
        self.grant(source, "READWRITE", b"a", b"b")
        process = self.start(conclave, etcd)
        self.wait_for("following: 0 revisions behind", process)
        self.grant(source, "READ", b"a", b"b")
        self.end(process)
        self.assertEqual(self.permissions(destination), [(b"a", b"", 0), (b"a", b"b", 0)])

    def test_equal_cluster_ids_are_rejected_only_for_the_same_cluster(self) -> None:
        old = self.cluster(SERVER)
        new = self.cluster(SERVER, prepare=lambda member: take_identity(member, old))
        source, destination = self.connection(old), self.connection(new)
        header = source.call("KV.Put", key=b"a", value=b"1").header
        self.assertEqual(destination.call("Maintenance.Status").header.cluster_id, header.cluster_id)
        self.assertEqual(self.start(old, self.proxy(old), "--replace").wait(HANG_LIMIT_S), 128)
        self.assertEqual(self.said(), "Error: the source and the destination are the same cluster\n")
        process = self.start(old, new)
        self.wait_for("following: 0 revisions behind", process)
        self.end(process)
        self.assertEqual(self.pairs(destination), {b"a": (b"1", 0)})
        self.assertEqual(self.leases(source) | self.leases(destination), set())
        self.assertEqual(source.call("KV.Range", key=b"a").header.revision, header.revision)

    def test_an_unfinished_copy_is_not_resumed_from_another_cluster_with_the_same_id(self) -> None:
        old, new = self.cluster(SERVER), self.cluster(SERVER)
        empty = self.cluster(SERVER, prepare=lambda member: take_identity(member, old))
        self.connection(old).call("KV.Put", key=b"a", value=b"1")
        process = self.start(old, new)
        self.wait_for("following: 0 revisions behind", process)
        process.kill()
        process.wait()
        self.assertEqual(self.start(empty, new).wait(HANG_LIMIT_S), 1)
        self.assertIn("an unfinished copy of another cluster", self.said())
        self.assertIn(b"a", self.pairs(self.connection(new)))

    def test_a_resumed_copy_does_not_overwrite_clients(self) -> None:
        old, new = self.cluster(SERVER), self.cluster(SERVER)
        self.connection(old).call("KV.Put", key=b"a", value=b"old")
        process = self.start(old, new)
        self.wait_for("following: 0 revisions behind", process)
        process.kill()
        process.wait()
        destination = self.connection(new)
        destination.call("KV.Put", key=b"a", value=b"new")
        self.assertEqual(self.start(old, new).wait(HANG_LIMIT_S), 1)
        self.assertIn('the destination is in use: "a" was written', self.said())
        self.assertEqual(self.pairs(destination)[b"a"], (b"new", 0))

    def test_the_destination_may_restart_while_users_are_copied(self) -> None:
        old, new = self.cluster(SERVER, flags=("--bcrypt-cost=4",)), self.cluster(SERVER)
        source, names = self.connection(old), [f"user{i:02}" for i in range(20)]
        for name in names:
            self.add_user(source, name)
        process = self.start(old, new)
        self.wait_for("copying 20 users", process)
        new.kill()
        self.wait_for("does not respond", process)
        new.start()
        self.wait_for("following: 0 revisions behind", process)
        self.assertIn(", ".join(names), self.end(process))
        self.expect_users(self.connection(new), names)

    def test_rate_limits_delay_the_copy(self) -> None:
        old, new = (self.cluster(SERVER, flags=("--bcrypt-cost=4",)) for _ in range(2))
        source, destination = self.connection(old), self.connection(new)
        self.add_user(source, "app")
        source.call("KV.Put", key=b"a", value=b"1")
        process = self.start(self.proxy(old, rate_limited=True), self.proxy(new, rate_limited=True))
        self.wait_for("following: 0 revisions behind", process)
        source.call("KV.Put", key=b"b", value=b"1")
        said = self.end(process)
        self.assertIn(": 2 keys, 0 leases, 1 users, 1 roles", said)
        self.assertEqual(said.count("limits the rate of requests"), 2, said)
        self.assertEqual(self.pairs(destination), self.pairs(source))

    def copy_through_proxies(self, count: int, size: int, *flags: str, **options) -> None:
        old, new = self.cluster(SERVER), self.cluster(SERVER)
        source, destination = self.connection(old), self.connection(new)
        for i in range(count):
            source.call("KV.Put", key=b"%d" % i, value=bytes(size))
        process = self.start(self.proxy(old, **options), self.proxy(new, **options), *flags)
        self.wait_for("following: 0 revisions behind", process)
        self.end(process)
        self.assertEqual(self.pairs(destination), self.pairs(source))

    def test_a_page_that_is_too_large_shrinks(self) -> None:
        self.copy_through_proxies(40, 1000, response_bytes_max=10_000)

    def timing_pages_and_transactions_take_longer_than_the_timeout(self) -> None:
        self.copy_through_proxies(40, 20_000, "--command-timeout=500ms", bytes_per_s=500_000)

    def timing_one_value_takes_longer_than_the_timeout(self) -> None:
        self.copy_through_proxies(1, 400_000, "--command-timeout=500ms", bytes_per_s=500_000)

    def test_it_ends_with_the_switch(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        source, destination = self.connection(etcd), self.connection(conclave)
        source.call("KV.Put", key=b"a", value=b"old")
        process = self.start(etcd, conclave, "--until-switched")
        self.wait_for("following: 0 revisions behind", process)
        pause(process)  # otherwise it could exit between the two writes
        destination.call("KV.Put", key=b"a", value=b"new")
        source.call("KV.Put", key=b"a", value=b"late")
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(HANG_LIMIT_S), 1, self.said())
        self.assertIn("its clients still write to it", self.said())
        self.assertEqual(self.pairs(destination), {b"a": (b"new", 0)})

    def test_what_is_there_stays(self) -> None:
        etcd, conclave = self.cluster("etcd"), self.cluster(SERVER)
        destination = self.connection(conclave)
        destination.call("KV.Put", key=b"other", value=b"1")
        self.assertEqual(self.start(etcd, conclave).wait(HANG_LIMIT_S), 1)
        self.assertEqual(self.said(), 'Error: the destination is not empty: it has "other"\n')
        process = self.start(etcd, conclave, "--replace")
        self.wait_for("following: 0 revisions behind", process)
        self.end(process)
        self.assertEqual(self.pairs(destination), {})
        self.assertEqual(self.start(conclave, conclave).wait(HANG_LIMIT_S), 128)
