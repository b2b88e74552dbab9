"""The ZooKeeper tree shares the store with etcd's clients: its keys, its leases and its quota.

python3 -m e2e zookeeper_store [unittest's arguments]
"""

import contextlib
import queue

import grpc

from e2e.support import rpc
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import OPEN_ACL, Error, Event, Mode, Op, Wire, acls, buf, create_body, i32, multi_body, read_body, set_body, version_body

ALL_KEYS = {"key": b"\0", "range_end": b"\0"}


class SharingTest(ListenerTest):
    def etcd(self) -> rpc.Connection:
        return self.enterContext(rpc.Connection(self.member.client_address))

    def test_etcd_clients_read_and_watch_nodes(self) -> None:
        self.start()
        wire, etcd = self.session(), self.etcd()
        wire.ok(Op.CREATE, create_body("/a", b"first"))
        (row,) = etcd.call("KV.Range", key=b"zk/a").kvs
        self.assertEqual((row.value, row.mod_revision), (b"first", wire.stat("/a").mzxid))

        requests = queue.SimpleQueue()
        requests.put(rpc.request_of("Watch.Watch", create_request={"key": b"zk/a", "range_end": b"zk/b"}))
        self.addCleanup(requests.put, None)
        responses = etcd.stream("Watch.Watch", iter(requests.get, None))
        self.assertTrue(next(responses).created)
        wire.ok(Op.SET_DATA, set_body("/a", b"second"))
        self.assertEqual([(event.kv.key, event.kv.value) for event in next(responses).events], [(b"zk/a", b"second")])
        wire.ok(Op.DELETE, version_body("/a"))
        (event,) = next(responses).events
        self.assertEqual((event.type, event.kv.key), (event.DELETE, b"zk/a"))

    def test_etcd_clients_cannot_write_the_range(self) -> None:
        self.start()
        self.session().ok(Op.CREATE, create_body("/a", b"data"))
        etcd = self.etcd()
        before = etcd.call("KV.Range", **ALL_KEYS)
        outside, inside = ({"request_put": {"key": key}} for key in (b"other", b"zk/a"))
        for method, fields in (
            ("KV.Put", {"key": b"zk/a"}),
            ("KV.Put", {"key": b"zk."}),
            ("KV.Put", {"key": b"zk/\xff"}),
            ("KV.DeleteRange", {"key": b"zk.node"}),
            ("KV.DeleteRange", {"key": b"a", "range_end": b"zk/"}),
            ("KV.DeleteRange", ALL_KEYS),
            ("KV.Txn", {"success": [outside, inside]}),
            ("KV.Txn", {"success": [{"request_txn": {"success": [inside]}}]}),
        ):
            with self.subTest(method=method, fields=fields), self.assertRaisesRegex(grpc.RpcError, "ZooKeeper tree and are read-only"):
                etcd.call(method, **fields)
        with self.assertRaisesRegex(grpc.RpcError, "read-only"):
            etcd.call("Lock.Lock", rpc.message_of("Lock.Lock", name=b"zk", lease=etcd.call("Lease.LeaseGrant", TTL=1000).ID))
        self.assertEqual(etcd.call("KV.Range", **ALL_KEYS), before)
        for key in (b"zk", b"zk-", b"zk0"):
            etcd.call("KV.Put", key=key)
        self.assertEqual(etcd.call("KV.DeleteRange", key=b"\0", range_end=b"zk.").deleted, 2)

    def test_lease_revoke_ends_a_session(self) -> None:
        self.start()
        owner, watcher = self.session(), self.session()
        watcher.ok(Op.CREATE, create_body("/p"))
        owner.ok(Op.CREATE, create_body("/p/a", flags=Mode.EPHEMERAL))
        watcher.pipeline([(Op.EXISTS, read_body("/p/a", True)), (Op.GET_CHILDREN, read_body("/p", True))])
        self.ctl("lease", "revoke", f"{owner.session:x}")
        self.assertEqual(watcher.seen(), [(Event.DELETED, "/p/a"), (Event.CHILD, "/p")])
        parent = watcher.stat("/p")
        self.assertEqual((parent.children, parent.cversion), (0, 2))
        self.assertTrue(owner.is_closed_next())
        self.assertEqual(self.session(session=owner.session, password=owner.password).timeout_ms, 0)

    def test_lease_of_an_etcd_client_is_no_session(self) -> None:
        self.start()
        lease = self.etcd().call("Lease.LeaseGrant", TTL=1000).ID
        self.assertEqual(self.session(session=lease).timeout_ms, 0)

    def test_nothing_is_written_without_the_listener(self) -> None:
        self.start("--zookeeper-reap-interval=10ms", listening=False)
        self.restart()
        etcd = self.etcd()
        everything = etcd.call("KV.Range", **ALL_KEYS)
        self.assertEqual((everything.count, everything.header.revision), (0, 1))
        etcd.call("KV.Put", key=b"zk/a")
        self.assertEqual(etcd.call("KV.DeleteRange", **ALL_KEYS).deleted, 1)

    def test_tree_stays_protected_when_the_listener_is_removed(self) -> None:
        self.start()
        self.session().ok(Op.CREATE, create_body("/a", b"data"))
        self.member.cluster_flags = [flag for flag in self.member.cluster_flags if "zookeeper" not in flag]
        self.restart()
        self.assertIn("read-only", self.ctl("del", "zk/a", fails=True))
        self.cluster.add_listener(self.member)
        self.restart()
        self.assertEqual(self.session().ok(Op.GET_DATA, read_body("/a")).buffer(), b"data")


class SlowTest(ListenerTest):
    """These wait for the member's timers: 5 s until it compacts, and 3 s until it warns."""

    def test_full_store_rejects_growth_but_allows_deletes_and_sessions(self) -> None:
        self.start("--quota-backend-bytes=1000000")
        wire = self.session()
        errors = [wire.call(Op.CREATE, create_body(f"/{number}", bytes(20_000))).err for number in range(60)]
        stored = errors.count(0)
        self.assertEqual(errors, [0] * stored + [Error.SYSTEM] * (60 - stored))
        self.assertIn(stored, range(45, 51))
        self.eventually(lambda: "NOSPACE" in self.ctl("alarm", "list"), "the alarm")

        late = self.session()
        for op, body in ((Op.CREATE, create_body("/small")), (Op.SET_DATA, set_body("/0")), (Op.SET_ACL, buf("/0") + acls(OPEN_ACL) + i32(-1))):
            self.assertEqual(late.call(op, body).err, Error.SYSTEM, op)
        self.assertEqual(late.ok(Op.MULTI, multi_body((Op.CREATE, create_body("/small")))).part(), (-1, False, Error.SYSTEM))
        self.assertEqual(late.ok(Op.GET_DATA, read_body("/0")).buffer(), bytes(20_000))
        self.assertEqual(late.ok(Op.MULTI, multi_body((Op.DELETE, version_body("/0")))).part(), (Op.DELETE, False, 0))
        for number in range(1, stored):
            late.ok(Op.DELETE, version_body(f"/{number}"))
        # ZooKeeper's clients never compact, so the member must free the space by itself.
        self.eventually(lambda: late.call(Op.CREATE, create_body("/again", bytes(20_000))).err == 0, "space for a create")

    def test_keys_in_the_range_prevent_the_start_until_they_are_deleted(self) -> None:
        self.start(listening=False)
        self.ctl("put", "zk/mine", "value")
        self.cluster.add_listener(self.member)
        self.restart()
        advice = "etcdctl get zk. zk0 --keys-only"
        self.eventually(lambda: advice in self.cluster.word(self.member, "srvr"), "srvr to give the reason")
        self.eventually(lambda: advice in self.log(), "the log to give the reason")
        self.assertIn("not currently serving requests", self.cluster.word(self.member, "srvr"))
        self.assertEqual([self.cluster.word(self.member, word) for word in ("ruok", "isro")], ["imok", "null"])
        with contextlib.suppress(ConnectionResetError), Wire(self.address) as wire:
            self.assertIsNone(wire.hello)
        self.assertEqual(self.ctl("get", "zk.", "zk0").split(), ["zk/mine", "value"])
        self.ctl("del", "zk/mine")
        self.assertIsNone(self.session().stat("/mine"))
