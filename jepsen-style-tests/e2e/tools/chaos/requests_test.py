"""Tests of the relay's view of requests, its trap and its black hole, with gRPC, JSON and ZooKeeper clients, with and without TLS.

python3 -m e2e chaos_requests
"""

import base64
import concurrent.futures
import contextlib
import errno
import http.client
import json
import os
import socket
import ssl
import time
import unittest
from collections.abc import Callable
from typing import Any

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, Tls, wait_until
from cluster.links import NamedClient, Request, Sprung
from cluster.member import HOST
from e2e.support import rpc
from e2e.support.settings import SERVER
from e2e.support.zookeeper.wire import Op, Wire, create_body, multi_body, read_body, set_body, version_body

QUIET_S = 0.1  # for a check that nothing arrives


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def swap(key: bytes, version: int) -> dict[str, Any]:
    """Returns the fields of a Txn that puts the key if it has this version."""
    return {"compare": [{"key": key, "version": version}], "success": [{"request_put": {"key": key, "value": b"swapped"}}]}


class RequestsTest(unittest.TestCase):
    """This process is the program "worker". The program "other" has its own port."""

    @classmethod
    def new_cluster(cls) -> Cluster:
        return Cluster(Binary.of(SERVER), 1, links=True, zookeeper=True)

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(cls.new_cluster())
        cls.faults, cls.member = cls.cluster.faults, cls.cluster.members[0]
        cls.tls, cls.context, cls.headers = cls.member.client_tls, None, {}
        cls.direct = cls.enterClassContext(rpc.Connection(cls.member.client_address, cls.tls))
        if isinstance(cls.cluster, ProductionCluster):
            cls.cluster.issue_certificate("nobody")
            cls.context = ssl.create_default_context(cafile=cls.tls.authority)
            cls.context.load_cert_chain(cls.tls.client.cert, cls.tls.client.key)
            login = rpc.message_of("Auth.Authenticate", name="root", password=cls.cluster.root_password)
            cls.headers = {"Authorization": cls.direct.call("Auth.Authenticate", login).token}
        (cls.other_port,) = cls.cluster.reserve(1)
        cls.faults.forward_client("other", cls.member, cls.other_port, cls.member.client_port)
        cls.worker = NamedClient("worker", pid=os.getpid())
        cls.faults.track(cls.worker)
        cls.faults.observe_requests()

    def setUp(self) -> None:
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(self.faults.heal)
        self.faults.take_requests()

    def channel(self, port: int = 0, tls: Tls | None = None) -> rpc.Connection:
        return self.enterContext(rpc.Connection(f"{HOST}:{port or self.member.advertised_client_port}", tls or self.tls))

    def gateway(self) -> http.client.HTTPConnection:
        address = (HOST, self.member.advertised_client_port)
        if self.context is None:
            return self.enterContext(contextlib.closing(http.client.HTTPConnection(*address, timeout=HANG_LIMIT_S)))
        return self.enterContext(contextlib.closing(http.client.HTTPSConnection(*address, timeout=HANG_LIMIT_S, context=self.context)))

    def post(self, connection: http.client.HTTPConnection, path: str, **fields: object) -> dict[str, Any]:
        connection.request("POST", path, json.dumps(fields), self.headers)
        return json.loads(connection.getresponse().read())

    def zookeeper(self) -> Wire:
        port = int(self.cluster.zookeeper_connect_string.split(",")[0].rpartition(":")[2])
        wire = Wire((HOST, port), self.context)
        self.addCleanup(wire.socket.close)
        return wire

    def revision_of(self, key: str) -> int:
        found = self.direct.call("KV.Range", key=key.encode()).kvs
        return found[0].mod_revision if found else 0

    def taken(self) -> list[tuple[str, bool, bool, int]]:
        return [(request.name, request.writes, request.changed, request.revision) for request in self.faults.take_requests()]

    def writers(self, stem: str) -> list[tuple[str, str, Callable[[], object]]]:
        """Returns for each protocol the name of a request, the key that it puts, and a function that makes it."""
        channel, connection, wire = self.channel(), self.gateway(), self.zookeeper()
        return [
            (f"Put {stem}-grpc", f"{stem}-grpc", lambda: channel.call("KV.Put", key=f"{stem}-grpc".encode())),
            (f"Put {stem}-json", f"{stem}-json", lambda: self.post(connection, "/v3/kv/put", key=encoded(f"{stem}-json"))),
            (f"create /{stem}", f"zk/{stem}", lambda: wire.ok(Op.CREATE, create_body(f"/{stem}"))),
        ]

    def wait_until_sprung(self, name: str) -> None:
        self.assertEqual(wait_until(self.faults.sprung_trap, HANG_LIMIT_S, "the trap to spring"), Sprung("worker", name))

    def test_reports_the_revisions_of_puts(self) -> None:
        for name, key, write in self.writers("plain"):
            before = time.monotonic()
            write()
            (request,) = self.faults.take_requests()
            self.assertEqual(request, Request("worker", request.at, name, True, True, self.revision_of(key), False))
            self.assertTrue(before <= request.at <= time.monotonic())

    def test_reports_grpc_transactions_and_streams(self) -> None:
        channel = self.channel()
        for _ in range(2):
            channel.call("KV.Txn", **swap(b"txn\n", 0))
        channel.call("KV.Put", key=b"large", value=bytes(1 << 20))
        self.assertEqual(len(channel.call("KV.Range", key=b"large").kvs[0].value), 1 << 20)
        self.assertEqual(
            self.taken(),
            [
                ("Txn txn?", True, True, self.revision_of("txn\n")),
                ("Txn txn?", True, False, 0),
                ("Put large", True, True, self.revision_of("large")),
                ("Range large", False, False, 0),
            ],
        )
        lease = channel.call("Lease.LeaseGrant", TTL=60).ID
        list(channel.stream("Lease.LeaseKeepAlive", iter([rpc.request_of("Lease.LeaseKeepAlive", ID=lease)] * 2)))
        watch = channel.stream("Watch.Watch", iter([rpc.request_of("Watch.Watch", create_request={"key": b"txn\n", "start_revision": 1})]))
        self.assertTrue(next(watch).created and next(watch).events)
        self.assertEqual([name for name, *_ in self.taken()], ["LeaseGrant", "LeaseKeepAlive", "LeaseKeepAlive", "Watch txn?"])

    def test_reports_json_deletes_and_streams(self) -> None:
        connection = self.gateway()
        self.direct.call("KV.Put", key=b"gone")
        for _ in range(2):
            self.post(connection, "/v3beta/kv/deleterange", key=encoded("gone"))
        self.post(connection, "/v3/kv/put", key=encoded("gone"), lease=1)
        connection.request("POST", "/v3/watch", iter([json.dumps({"create_request": {"key": encoded("gone")}}).encode()]), self.headers)
        self.assertIn(b"created", connection.getresponse().readline())
        self.assertEqual(
            self.taken(),
            [("DeleteRange gone", True, True, 0), ("DeleteRange gone", True, False, 0), ("Put gone", True, False, 0), ("Watch gone", False, False, 0)],
        )

    def test_reports_zookeeper_multis(self) -> None:
        wire = self.zookeeper()
        wire.ok(Op.CREATE2, create_body("/null", None))
        for _ in range(2):
            wire.ok(Op.MULTI, multi_body((Op.CHECK, version_body("/")), (Op.SET_DATA, set_body("/null", b"data", 0))))
        wire.ok(Op.GET_CHILDREN2, read_body("/null"))
        self.assertEqual(
            self.taken(),
            [
                ("create /null", True, True, 0),
                ("multi /null", True, True, self.revision_of("zk/null")),
                ("multi /null", True, False, 0),
                ("getChildren /null", False, False, 0),
            ],
        )

    def test_holds_requests_and_answers(self) -> None:
        for action in ("hold-request", "hold-answer"):
            for name, key, write in self.writers(action):
                self.faults.set_trap(["worker"], f"* *{action}*", action)
                calls = [self.pool.submit(write)]
                self.wait_until_sprung(name)
                self.faults.cut_program(self.worker, begins=False)
                calls.append(self.pool.submit(self.post, self.gateway(), "/v3/kv/range", key=encoded("a")))
                self.assertFalse(concurrent.futures.wait(calls, QUIET_S).done)
                self.assertEqual(self.revision_of(key) != 0, action == "hold-answer")
                self.faults.clear_trap()
                for call in calls:
                    call.result()
                self.assertIsNone(self.faults.sprung_trap())

    def test_delivers_a_held_request_that_has_timed_out(self) -> None:
        channel = self.channel()
        self.faults.set_trap(["worker"], "Put late", "hold-request")
        call = channel.call_later("KV.Put", key=b"late")
        self.wait_until_sprung("Put late")
        call.cancel()
        channel.close()
        self.faults.clear_trap()
        wait_until(lambda: self.revision_of("late"), HANG_LIMIT_S, "the held put")

    def test_loses_answers(self) -> None:
        for stem in ("trap", "fault"):
            for name, key, write in self.writers(stem):
                if stem == "trap":
                    self.faults.set_trap(["worker"], name, "lose-answer", changed=True)
                else:
                    self.faults.lose_program_answers(self.worker)
                self.assertRaises((OSError, grpc.RpcError), write)
                self.assertEqual([(one.name, one.revision, one.is_lost) for one in self.faults.take_requests()], [(name, self.revision_of(key), True)])

    def test_only_a_matching_change_of_the_program_springs_the_trap(self) -> None:
        channel = self.channel()
        self.faults.set_trap(["worker"], "Txn aim*", "lose-answer", changed=True)
        channel.call("KV.Txn", **swap(b"miss", 0))
        self.channel(self.other_port).call("KV.Txn", **swap(b"aim", 0))
        self.assertFalse(channel.call("KV.Txn", **swap(b"aim", 0)).succeeded)
        self.assertIsNone(self.faults.sprung_trap())
        self.assertRaises(grpc.RpcError, channel.call, "KV.Txn", **swap(b"aim", 1))
        self.wait_until_sprung("Txn aim")

    def test_only_a_timeout_detects_a_black_hole(self) -> None:
        connection = self.gateway()
        self.post(connection, "/v3/kv/range", key=encoded("a"))
        with socket.socket(fileno=os.dup(connection.sock.fileno())) as raw:
            raw.settimeout(HANG_LIMIT_S)
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 300)
            self.faults.blackhole_program(self.worker)
            self.assertTrue(self.faults.take_impact("worker").blackholed)
            self.faults.reset(self.member)
            self.faults.heal()
            raw.sendall(b"anybody?")
            with self.assertRaises(OSError) as raised:
                raw.recv(1)
        self.assertEqual(raised.exception.errno, errno.ETIMEDOUT)
        self.assertIn("header", self.post(self.gateway(), "/v3/kv/range", key=encoded("a")))


class ProductionRequestsTest(RequestsTest):
    @classmethod
    def new_cluster(cls) -> Cluster:
        return ProductionCluster(Binary.of(SERVER), 1, links=True)

    def test_the_member_authenticates_the_certificate_of_the_program(self) -> None:
        with self.assertRaises(grpc.RpcError) as raised:
            self.channel(tls=self.cluster.tls_of("nobody")).call("KV.Put", key=b"denied")
        self.assertEqual(raised.exception.code(), grpc.StatusCode.PERMISSION_DENIED)
        self.assertEqual(self.taken(), [("Put denied", True, False, 0)])


if __name__ == "__main__":
    unittest.main()
