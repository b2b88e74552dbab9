"""The ZooKeeper listener answers four-letter words, has metrics, and survives malformed frames and clients that do not read.

python3 -m e2e zookeeper_listener [unittest's arguments]
"""

import contextlib
import random
import re
import socket
import subprocess

from cluster import HANG_LIMIT_S, Member
from e2e.support.memory import MIB, PeakMemory
from e2e.support.settings import SERVER
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import (
    PING_XID,
    Error,
    Event,
    Mode,
    Op,
    buf,
    connect,
    create_body,
    handshake,
    i32,
    i64,
    multi_body,
    read_body,
    read_to_end,
    set_body,
    strings,
)

SYSTEM_NODES = 4
FRAME_BYTES_MAX = 1_048_575
INT_MAX = 2**31 - 1
SUMMARY = (
    r"Latency min/avg/max: \d+/[\d.]+/\d+\nReceived: (\d+)\nSent: (\d+)\nConnections: (\d+)\nOutstanding: 0\n"
    r"Zxid: 0x([0-9a-f]+)\nMode: standalone\nNode count: (\d+)\n"
)
VERSION = r"3\.9\.0-conclave, built on \d\d/\d\d/\d{4} \d\d:\d\d UTC"


class WordsTest(ListenerTest):
    def word(self, word: str) -> str:
        return self.cluster.word(self.member, word)

    def table(self, word: str, separator: str, member: Member | None = None) -> dict[str, str]:
        return dict(line.partition(separator)[::2] for line in self.cluster.word(member or self.member, word).splitlines())

    def test_words_describe_the_member(self) -> None:
        self.start("--zookeeper-min-session-timeout=3s", "--zookeeper-max-session-timeout=100s")
        received, sent = map(int, re.search(SUMMARY, self.word("srvr")).groups()[:2])
        wire = self.session(timeout_ms=INT_MAX)
        wire.pipeline(
            [(Op.CREATE, create_body("/a")), (Op.EXISTS, read_body("/a", True)), (Op.GET_CHILDREN, read_body("/a", True)), (Op.EXISTS, read_body("/b", True))]
        )
        self.assertEqual([self.word(word) for word in ("ruok", "ruok\n", "isro")], ["imok", "imok", "rw"])
        summary = re.fullmatch(f"Zookeeper version: {VERSION}\n{SUMMARY}", self.word("srvr"))
        self.assertEqual(summary.groups(), (str(received + 4), str(sent + 4), "1", f"{wire.zxid:x}", str(SYSTEM_NODES + 1)))
        client = rf" /127\.0\.0\.1:{wire.socket.getsockname()[1]}\[1\]\(queued=0,recved=4,sent=4"
        self.assertRegex(self.word("stat"), rf"^Zookeeper version: {VERSION}\nClients:\n{client}\)\n\n{SUMMARY}$")
        self.assertRegex(
            self.word("cons"),
            rf"^{client},sid={wire.session:#x},lop=EXIS,est=\d{{13}},to=100000,lcxid={wire.xid:#x},"
            rf"lzxid={wire.zxid:#x},lresp=\d{{13}},llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)\n\n$",
        )
        self.assertEqual(self.word("wchs"), "1 connections watching 2 paths\nTotal watches:3\n")
        self.assertRegex(self.word("envi"), f"^Environment:\nzookeeper.version={VERSION}\n")
        self.assertLessEqual(
            {
                "zk_server_state": "standalone",
                "zk_znode_count": str(SYSTEM_NODES + 1),
                "zk_watch_count": "3",
                "zk_num_alive_connections": "1",
                "zk_global_sessions": "1",
            }.items(),
            self.table("mntr", "\t").items(),
        )
        self.assertLessEqual(
            {"clientPort": str(self.address[1]), "dataDir": self.member.data_dir, "minSessionTimeout": "3000", "maxSessionTimeout": "100000"}.items(),
            self.table("conf", "=").items(),
        )
        self.assertEqual(self.session(timeout_ms=1).timeout_ms, 3000)
        self.assertEqual([self.word("wchp"), self.word("what")], ["wchp is not executed because it is not in the whitelist.\n", ""])

    def test_dump_names_the_holders_of_ephemeral_nodes_that_the_caller_may_list(self) -> None:
        self.start()
        holder, idle = self.session(), self.session()
        holder.ok(Op.CREATE, create_body("/private", acl=[(4, "world", "anyone")]))
        for path in ("/lock", "/private/lock"):
            holder.ok(Op.CREATE, create_body(path, flags=Mode.EPHEMERAL))
        sessions = "".join(f"{session:#x}\t60000ms\n" for session in sorted((holder.session, idle.session)))
        clients = "".join(f"\tip: /127.0.0.1:{wire.socket.getsockname()[1]} sessionId: {wire.session:#x}\n" for wire in (holder, idle))
        self.assertEqual(
            self.word("dump\n"),
            f"SessionTracker dump:\nGlobal Sessions(2):\n{sessions}ephemeral nodes dump:\n"
            f"Sessions with Ephemerals (1):\n{holder.session:#x}:\n\t/lock\nNodes hidden by the ACLs of their parents: 1\n"
            f"Connections dump:\n{clients}",
        )
        self.restart("--zookeeper-require-auth=true")
        self.eventually(lambda: self.word("isro") == "rw", "the member to serve")
        self.assertEqual(self.word("dump"), "dump is not executed because the caller has no certificate.\n")

    def test_long_lists_are_complete(self) -> None:
        self.start()
        wires = [self.session() for _ in range(260)]
        paths = {wire.session: [f"/{number}-{node:04}-{'x' * 500}" for node in range(700)] for number, wire in enumerate(wires[:3])}
        for wire in wires[:3]:
            wire.ok(Op.MULTI, multi_body(*((Op.CREATE, create_body(path, flags=Mode.EPHEMERAL)) for path in paths[wire.session])))
        with connect(self.address) as connection:
            connection.sendall(b"dump")
            connection.shutdown(socket.SHUT_WR)
            dump = read_to_end(connection).decode()
        listed = {int(session, 16): lines.split() for session, lines in re.findall(r"^(0x\w+):\n((?:\t/.*\n)+)", dump, re.MULTILINE)}
        self.assertTrue(listed == paths)
        sessions = [f"{wire.session:#x}" for wire in wires]
        self.assertCountEqual(re.findall(r"(0x\w+)\t60000ms", dump), sessions)
        self.assertEqual(re.findall(r"sessionId: (\w+)", dump), sessions)
        self.assertEqual(re.findall(r"sid=(\w+)", self.word("cons")), sessions)
        self.assertEqual(self.table("mntr", "\t")["zk_ephemerals_count"], "2100")

    def test_mntr_measures_the_tree_without_its_history(self) -> None:
        self.start()
        wire = self.session()
        wire.ok(Op.CREATE, create_body("/lock", flags=Mode.EPHEMERAL))
        wire.pipeline([(Op.SET_DATA, set_body("/lock", bytes(10_000)))] * 50)
        values = self.table("mntr", "\t")
        self.assertIn(int(values["zk_approximate_data_size"]), range(10_000, 10_200))
        self.assertEqual(values["zk_ephemerals_count"], "1")
        self.assertIn(int(values["zk_open_file_descriptor_count"]), range(3, int(values["zk_max_file_descriptor_count"])))
        self.eventually(lambda: int(self.table("mntr", "\t")["zk_uptime"]) > int(values["zk_uptime"]), "the uptime to rise")
        wire.ok(Op.CLOSE)
        values = self.table("mntr", "\t")
        self.assertLess(int(values["zk_approximate_data_size"]), 200)
        self.assertEqual(values["zk_ephemerals_count"], "0")

    def test_short_answer_arrives_in_one_read(self) -> None:
        self.start()
        for word, last_line in ((b"mntr", b"zk_ephemerals_count\t0\n"), (b"dump", b"Connections dump:\n")):
            with connect(self.address) as connection:
                connection.sendall(word)
                self.assertIn(last_line, connection.recv(8192))

    def test_word_is_answered_after_the_client_has_closed_its_output(self) -> None:
        self.start()
        with connect(self.address) as connection:
            for letter in b"ruok":
                connection.sendall(bytes([letter]))
            connection.shutdown(socket.SHUT_WR)
            self.assertEqual(read_to_end(connection), b"imok")

    def test_words_show_the_roles_and_the_loss_of_the_quorum(self) -> None:
        self.start(size=3)

        def has_roles() -> bool:
            tables = [self.table("mntr", "\t", member) for member in self.cluster.members]
            roles = sorted((table.get("zk_server_state", ""), table.get("zk_synced_followers", "")) for table in tables)
            return roles == [("follower", ""), ("follower", ""), ("leader", "2")]

        self.eventually(has_roles, "one leader with two followers")
        for member in self.cluster.members[1:]:
            member.kill()
        self.eventually(lambda: self.word("isro") == "null", "the member to notice the loss of the quorum")
        self.assertEqual(self.word("ruok"), "imok")
        for word in ("srvr", "stat", "mntr", "conf", "cons", "wchs", "dump"):
            self.assertEqual(self.word(word).splitlines(), ["This ZooKeeper instance is not currently serving requests", "Reason: this member has no leader"])
        self.assertEqual(self.member.metric("conclave_zookeeper_serving"), 0)
        with connect(self.address) as connection:
            connection.sendall(handshake())
            self.assertEqual(read_to_end(connection), b"")

    def test_metrics_count_requests_watches_and_sessions(self) -> None:
        self.start()
        moves = {
            "serving": 0,
            "connections": 1,
            "sessions": 2,
            "nodes": 2,
            "watches": 1,
            "outstanding_requests": 0,
            "notifications_total": 1,
            'requests_total{kind="write"}': 3,
            'requests_total{kind="other"}': 4,
            'connections_closed_total{reason="protocol"}': 1,
        }

        def read() -> dict[str, int]:
            return {name: self.member.metric(f"conclave_zookeeper_{name}") for name in moves}

        before = read()
        self.assertEqual((before["serving"], before["nodes"]), (1, SYSTEM_NODES))
        self.session().pipeline(
            [
                (Op.EXISTS, read_body("/a", True)),
                (Op.EXISTS, read_body("/never", True)),
                (Op.PING, b""),
                *((Op.CREATE, create_body(path)) for path in ("/a", "/a", "/b")),
            ]
        )
        self.assertEqual(self.session().call(77).err, Error.UNIMPLEMENTED)
        self.assertEqual({name: value - before[name] for name, value in read().items()}, moves)


class BadClientsTest(ListenerTest):
    """Each test ends by checking that a session from before it still works, and that the member exits cleanly."""

    def setUp(self) -> None:
        self.start()
        self.bystander = self.session()
        self.bystander.ok(Op.CREATE, create_body("/bystander", flags=Mode.EPHEMERAL))

    def tearDown(self) -> None:
        self.bystander.ok(Op.SET_DATA, set_body("/bystander"))
        self.assertEqual(self.member.terminate(), 0)

    def test_malformed_handshakes_close_the_connection(self) -> None:
        whole = handshake(tail=b"")[4:]
        for first in (
            i32(-1),
            i32(INT_MAX),
            i32(FRAME_BYTES_MAX),
            b"GET / HTTP/1.1\r\n\r\n",
            buf(whole[:24] + i32(INT_MAX)),
            buf(whole[:24] + i32(-2)),
            *(buf(whole[:size]) for size in range(len(whole))),
        ):
            with self.subTest(first=first), connect(self.address) as connection:
                connection.sendall(first)
                self.assertEqual(read_to_end(connection), b"")

    def test_only_a_connection_without_a_handshake_times_out(self) -> None:
        whole = handshake()
        with connect(self.address) as slow, connect(self.address) as silent:
            for connection in (slow, silent):
                connection.sendall(whole[:10])
            silent.settimeout(3)
            self.assertRaises(TimeoutError, silent.recv, 1)
            slow.sendall(whole[10:])
            silent.settimeout(HANG_LIMIT_S)
            self.assertEqual(read_to_end(silent), b"")
            # The other connection is older, so its time for a handshake is over too.
            slow.sendall(buf(i32(PING_XID) + i32(Op.PING)))
            with slow.makefile("rb") as stream:
                frames = [stream.read(int.from_bytes(stream.read(4))) for _ in range(2)]
            self.assertEqual(frames[1][:4], i32(PING_XID))

    def test_malformed_frames_close_the_connection_and_keep_the_session(self) -> None:
        wire = self.session()
        for frame in (i32(-1), i32(-INT_MAX - 1), i32(INT_MAX), b"ruok", *(buf(bytes(size)) for size in range(8))):
            with self.subTest(frame=frame):
                wire.socket.sendall(frame)
                self.assertTrue(wire.is_closed_next())
            wire = self.resume(wire)

    def test_frame_may_have_the_maximum_size_and_no_more(self) -> None:
        def request(frame_bytes: int) -> bytes:
            return set_body("/", bytes(frame_bytes - 8 - len(set_body("/"))))

        for flags, maximum in (((), FRAME_BYTES_MAX), (("--zookeeper-max-frame-bytes=1200000",), 1_200_000)):
            self.restart(*flags)
            wire = self.session()
            version = wire.ok(Op.SET_DATA, request(maximum)).stat().version
            self.assertRaises(ConnectionError, wire.call, Op.SET_DATA, request(maximum + 1))
            self.assertEqual(self.resume(wire).stat("/").version, version)
            self.assert_logs(f"a request of {maximum + 1} bytes exceeds --zookeeper-max-frame-bytes")
        self.bystander = self.resume(self.bystander)

    def test_frame_limit_above_the_ceiling_is_rejected(self) -> None:
        done = subprocess.run(
            [SERVER, "--listen-zookeeper-urls=http://127.0.0.1:0", f"--data-dir={self.member.data_dir}", f"--zookeeper-max-frame-bytes={16 * MIB + 1}"],
            capture_output=True,
            text=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
        self.assertIn(f"--zookeeper-max-frame-bytes: expected at most {16 * MIB}, the largest request", done.stderr)

    def test_reply_above_its_limit_is_a_system_error(self) -> None:
        wire = self.session()
        wire.ok(Op.CREATE, create_body("/large", bytes(1_000_000)))
        self.assertEqual(wire.call(Op.MULTI_READ, multi_body(*[(Op.GET_DATA, read_body("/large"))] * 70)).err, Error.SYSTEM)
        self.assertEqual(self.member.metric('conclave_zookeeper_requests_rejected_total{reason="reply_too_large"}'), 1)
        self.assert_logs("the reply would exceed 64 MiB")

    def test_lengths_beyond_the_frame_are_marshalling_errors(self) -> None:
        wire = self.session()
        for op, body in (
            (Op.GET_DATA, i32(INT_MAX)),
            (Op.SET_DATA, buf("/") + i32(INT_MAX)),
            (Op.SET_DATA, buf("/") + i32(-2) + i32(-1)),
            (Op.CREATE, buf("/a") + buf("") + i32(INT_MAX)),
            (Op.SET_WATCHES, i64(0) + i32(INT_MAX)),
            (Op.MULTI, multi_body((Op.MULTI, multi_body()))),
            (Op.MULTI, multi_body((Op.CREATE, create_body("/a")))[:-9]),
        ):
            self.assertEqual(wire.call(op, body).err, Error.MARSHALLING, (op, body))
        self.assertIsNone(wire.stat("/a"))

    def test_mutated_requests_get_a_reply_each(self) -> None:
        chance, wire = random.Random(1), self.session()
        wire.ok(Op.CREATE, create_body("/p"))
        create = create_body("/p/a", b"data", Mode.EPHEMERAL_SEQUENTIAL, [(31, "ip", "127.0.0.1/8")])
        bodies = [
            create,
            create + i64(1000),
            read_body("/p", True),
            set_body("/p"),
            buf("/p") + i32(1),
            i64(1) + strings(["/p"]) * 5,
            multi_body((Op.CREATE2, create), (Op.SET_DATA, set_body("/p"))),
            multi_body((Op.GET_DATA, read_body("/p"))),
        ]
        ops = sorted(set(Op) - {Op.CLOSE, Op.AUTH, Op.SASL, Op.CHECK, Op.PING})

        def mutated() -> tuple[int, bytes]:
            body = bytearray(chance.choice(bodies))
            for _ in range(chance.randrange(3)):
                body[chance.randrange(len(body))] = chance.choice((0, 1, 0x2F, 0x7F, 0x80, 0xFF))
            return chance.choice(ops), bytes(body)

        for _ in range(25):
            replies = wire.pipeline(mutated() for _ in range(200))
            self.assertEqual([reply.xid for reply in replies], list(range(wire.xid - 199, wire.xid + 1)))

    def test_client_that_does_not_read_its_replies_holds_little_memory(self) -> None:
        wire, count = self.session(), 300
        wire.ok(Op.CREATE, create_body("/large", bytes(1_000_000)))
        with PeakMemory(self.member) as memory:
            wire.socket.sendall(b"".join(wire.packet(Op.GET_DATA, read_body("/large")) for _ in range(count)))
            self.eventually(lambda: self.member.metric("conclave_zookeeper_outstanding_requests"), "the requests to arrive")
            for _ in range(100):
                self.bystander.ok(Op.SET_DATA, set_body("/bystander"))
        self.assertGreater(self.member.metric("conclave_zookeeper_outstanding_requests"), count * 0.8)
        self.assertLess(memory.growth, 150 * MIB)
        self.assertEqual([len(wire.reply().buffer()) for _ in range(count)], [1_000_000] * count)

    def test_client_that_does_not_read_its_notifications_is_disconnected(self) -> None:
        wire, path, count = self.session(), "/" + "x" * 100_000, 0
        wire.ok(Op.CREATE, create_body(path))
        wire.ok(Op.ADD_WATCH, buf(path) + i32(0))
        while not self.member.metric('conclave_zookeeper_connections_closed_total{reason="limit"}'):
            self.assertLess(count, 1000, "the member has queued 100 MB for the client")
            self.bystander.ok(Op.MULTI, multi_body(*[(Op.SET_DATA, set_body(path))] * 10))
            count += 10
        with contextlib.suppress(ConnectionError):
            wire.call(Op.PING, xid=PING_XID)
            self.fail("the connection is still open")
        self.assertLessEqual(set(wire.events), {(Event.CHANGED, path)})
        self.assertEqual(self.resume(wire).stat(path).version, count)
