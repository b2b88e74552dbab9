"""A member's memory stays near --range-memory-bytes while clients of every protocol ask for ten times as much.

python3 -m e2e response_memory [unittest's arguments]
"""

import base64
import contextlib
import http.client
import json
import random
import socket
from concurrent.futures import ThreadPoolExecutor

from cluster import HANG_LIMIT_S
from e2e.support import http2, rpc
from e2e.support.memory import MIB, PeakMemory
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import PING_XID, Op, buf, create_body, i32, read_body

BUDGET = 16 * MIB
GROWTH_MAX = 80 * MIB
CLIENTS = 160
VALUE = random.Random(1).randbytes(1_000_000)
JSON_KEY = {"key": base64.b64encode(b"large").decode()}


class ResponseMemoryTest(ListenerTest):
    IO_THREADS = 0

    def setUp(self):
        self.start(f"--range-memory-bytes={BUDGET}", f"--io-lanes={self.IO_THREADS}", f"--zookeeper-watch-memory-bytes={MIB}")
        self.client = self.enterContext(rpc.Connection(self.member.client_address))
        self.client.call("KV.Put", key=b"large", value=VALUE)
        self.assertEqual(self.member.metric("conclave_response_memory_limit_bytes"), BUDGET)

    @contextlib.contextmanager
    def bounded(self):
        with PeakMemory(self.member) as memory:
            yield
        print(memory)
        self.assertLess(memory.growth, GROWTH_MAX)
        self.eventually(lambda: self.member.metric("conclave_response_memory_bytes") == 0, "the release of all memory")

    def unread_calls(self, count, path, body, content_type="application/grpc"):
        """Returns a connection with so many calls, which never extends its flow control window."""
        connection = http2.RawConnection(self.member.client_address)
        connection.open_http2()
        head = http2.header_block({**dict(http2.GRPC_HEADERS), ":path": path, "content-type": content_type}.items())
        for stream in range(1, 2 * count, 2):
            connection.send(http2.frame(http2.HEADERS, http2.END_HEADERS, stream, head) + http2.frame(http2.DATA, http2.END_STREAM, stream, body))
        return connection

    def unread_gets(self, count):
        return self.unread_calls(count, "/etcdserverpb.KV/Range", http2.message(rpc.pb.RangeRequest(key=b"large").SerializeToString()))

    def await_eviction(self):
        self.eventually(lambda: self.member.metric("conclave_response_memory_evictions_total") > 0, "an eviction")

    def narrow_http(self):
        """Returns an HTTP/1.1 connection for which the kernel buffers little."""
        link = self.enterContext(contextlib.closing(http.client.HTTPConnection(self.member.client_address)))
        link.sock = socket.socket()
        link.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
        link.sock.settimeout(HANG_LIMIT_S)
        link.sock.connect((link.host, link.port))
        return link

    def test_a_burst_of_gets_and_transactions_is_answered(self):
        get = {"request_range": {"key": b"large"}}
        with self.bounded():
            for method, fields in (
                ("KV.Range", {"key": b"large"}),
                ("KV.Txn", {"success": [get]}),
                ("KV.Txn", {"success": [get, {"request_put": {"key": b"small"}}]}),
            ):
                for call in [self.client.call_later(method, **fields) for _ in range(CLIENTS)]:
                    self.assertIn(VALUE, call.result().SerializeToString())

    def test_previous_values_on_disk_are_counted(self):
        for i in range(CLIENTS):
            self.client.call("KV.Put", key=b"%d" % i, value=VALUE)
        self.client.close()
        self.restart()
        self.client = self.enterContext(rpc.Connection(self.member.client_address))
        with self.bounded():
            for call in [self.client.call_later(("KV.Put", "KV.DeleteRange")[i % 2], key=b"%d" % i, prev_kv=True) for i in range(CLIENTS)]:
                self.assertIn(VALUE, call.result().SerializeToString())

    def test_every_watcher_gets_every_event(self):
        create = rpc.pb.WatchRequest(create_request={"key": b"large", "prev_kv": True})
        streams = [self.client.stream("Watch.Watch", iter([create])) for _ in range(CLIENTS // 2)]
        self.assertTrue(all(next(stream).created for stream in streams))

        def read(stream):
            events = []
            while len(events) < 2:
                events += [(event.kv.value == VALUE, event.prev_kv.value == VALUE) for event in next(stream).events]
            return events

        with self.bounded(), ThreadPoolExecutor(len(streams)) as pool:
            results = pool.map(read, streams)
            self.client.call("KV.Put", key=b"large", value=VALUE)
            self.client.call("KV.DeleteRange", key=b"large")
            self.assertEqual(list(results), [[(True, True), (False, True)]] * len(streams))

    def test_long_and_short_json_events_keep_their_order(self):
        link = self.narrow_http()
        link.request("POST", "/v3/watch", json.dumps({"create_request": JSON_KEY}))
        stream = link.getresponse()
        self.assertTrue(json.loads(stream.readline())["result"]["created"])
        values, seen = [VALUE[:size] for size in (400_000, 1, 20_000, len(VALUE), 2) * 4], []
        for value in values:
            self.client.call("KV.Put", key=b"large", value=value)
        while len(seen) < len(values):
            seen += [base64.b64decode(event["kv"]["value"]) for event in json.loads(stream.readline())["result"]["events"]]
        self.assertTrue(seen == values)

    def test_keepalives_pings_and_health_checks_pass_a_full_budget(self):
        wire = self.session()
        wire.ok(Op.CREATE, create_body("/large", VALUE))
        with self.bounded():
            with self.unread_gets(CLIENTS):
                self.eventually(lambda: self.member.metric("conclave_ranges_waiting") > CLIENTS / 2, "waiting gets")
                lease = self.client.call("Lease.LeaseGrant", TTL=600).ID
                self.assertEqual(next(self.client.stream("Lease.LeaseKeepAlive", iter([rpc.pb.LeaseKeepAliveRequest(ID=lease)]))).TTL, 600)
                self.member.wait_healthy()
                wire.send(Op.GET_DATA, read_body("/large"))
                wire.send(Op.PING, xid=PING_XID)
                self.assertEqual(wire.receive().xid, PING_XID)
            self.assertEqual(wire.reply().buffer(), VALUE)

    def test_a_client_that_does_not_read_is_evicted_for_another(self):
        with self.bounded(), self.unread_gets(20):
            self.eventually(lambda: self.member.metric("conclave_response_memory_bytes") > BUDGET - 2 * MIB, "a full budget")
            self.assertEqual(self.client.call("KV.Range", key=b"large").kvs[0].value, VALUE)
            self.await_eviction()

    def test_unread_json_over_http2(self):
        with self.bounded(), self.unread_calls(CLIENTS, "/v3/kv/range", json.dumps(JSON_KEY).encode(), "application/json"):
            self.await_eviction()

    def test_unread_json_over_http1(self):
        with self.bounded():
            links = [self.narrow_http() for _ in range(CLIENTS)]
            for link in links[::2]:
                link.request("POST", "/v3/kv/range", json.dumps(JSON_KEY))
            for link in links[1::2]:
                link.request("POST", "/v3/watch", json.dumps({"create_request": {**JSON_KEY, "start_revision": 1}}))
            self.await_eviction()
            for link in links:
                link.close()

    def test_unread_zookeeper_replies(self):
        wires = [self.session() for _ in range(CLIENTS)]
        wires[0].ok(Op.CREATE, create_body("/large", VALUE))
        with self.bounded():
            for wire in wires * 10:
                wire.send(Op.GET_DATA, read_body("/large"))
            self.await_eviction()
            for wire in wires:
                wire.drop()

    def test_zookeeper_watches_have_a_limit_for_the_member(self):
        most, fewer = self.session(), self.session()
        for wire, count in ((most, 700), (fewer, 400)):
            wire.pipeline((Op.ADD_WATCH, buf(f"/{i:01000}") + i32(0)) for i in range(count))
        self.assertTrue(most.is_closed_next())
        self.assertEqual(self.member.metric("conclave_zookeeper_watches"), 400)


class ResponseMemoryWithIoThreadsTest(ResponseMemoryTest):
    IO_THREADS = 2
