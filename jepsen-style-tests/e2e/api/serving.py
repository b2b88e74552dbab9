"""When a member serves clients: not before it has what was committed when it joined, and all the time although others
leave more connections open than it can have.

    python3 -m e2e serving
"""

import contextlib
import dataclasses
import http.client
import random
import threading

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.ports import reserve_ports
from e2e.support import http2, rpc
from e2e.support.changing_cluster import ChangingCluster
from e2e.support.forwarder import Forwarder, Line
from e2e.support.http2 import RawConnection, frame
from e2e.support.settings import SERVER

DESCRIPTORS = 160
FORGOTTEN = 250
VALUE = random.Random(1).randbytes(1 << 20)
FILLED_MB = 64
HELD_AFTER_BYTES = 8 << 20


def put(connection: rpc.Connection, number: int, keys: int) -> int:
    """Writes a MiB and returns its revision."""
    return connection.call("KV.Put", key=b"big/%d" % (number % keys), value=VALUE).header.revision


def forgotten_connections(binary: Binary) -> None:
    """A client opens connections and forgets them. Whoever was there before goes on, tables and log segments are made,
    and whoever comes later waits until there is room."""
    limited = dataclasses.replace(binary, wrapper=("prlimit", f"--nofile={DESCRIPTORS}:{DESCRIPTORS}", "--"))
    with Cluster(limited) as cluster:
        member = cluster.members[0]
        with rpc.Connection(member.client_address) as before:
            put(before, 0, 5)
            forgotten = [RawConnection(member.client_address) for _ in range(FORGOTTEN)]
            for connection in forgotten:
                connection.send(http2.PREFACE + frame(http2.SETTINGS, 0, 0))
            for number in range(FILLED_MB):
                put(before, number, 5)
            assert member.is_running(), member.log_tail()
            with rpc.Connection(member.client_address) as late:
                answered = late.call_later("KV.Range", key=b"big/1", count_only=True)
                assert not answered.done(), "there was room for one more"
                for connection in forgotten:
                    connection.socket.close()
                assert answered.result().count == 1
        log = member.log()
        assert log.count("new client connections are waiting") == 1, log
        assert f"may open {DESCRIPTORS} files" in log, log


def health(member: Member) -> str:
    """What /health says; empty while nobody listens."""
    connection = member.http_connection()
    try:
        connection.request("GET", "/health")
        return connection.getresponse().read().decode()
    except (OSError, http.client.HTTPException):
        return ""
    finally:
        connection.close()


class HeldLine(Line):
    """Stops the data that goes to a member after HELD_AFTER_BYTES, until `released` is set."""

    def __init__(self) -> None:
        super().__init__(member=0)
        self.released = threading.Event()

    def count(self, size: int) -> None:
        super().count(size)
        if self.bytes_in >= HELD_AFTER_BYTES:
            self.released.wait()


def forward(member: Member, member_id: int, line: Line, stack: contextlib.ExitStack) -> None:
    """Puts a forwarder before the peer port of a member that is not running, until the stack is closed."""
    (port,) = reserve_ports(1)
    stack.callback(port.release)
    member.listen_peer_port = port.number
    stack.callback(Forwarder(member_id, member.peer_port, port.number, line).close)


def newcomer(binary: Binary, learner: bool) -> None:
    """The first answer of a member that joins has all that was committed when it was started."""
    with ChangingCluster(binary) as cluster, contextlib.ExitStack() as stack:
        founder, line = cluster.members[0], HeldLine()
        founder_id = int(cluster.id_of(founder), 16)
        founder.terminate()
        forward(founder, founder_id, line, stack)
        founder.start()
        founder.wait_healthy()
        with rpc.Connection(founder.client_address) as connection:
            committed = [put(connection, number, FILLED_MB) for number in range(FILLED_MB)][-1]
        member = cluster.announce(learner)
        line.member = int(cluster.id_of(member), 16)
        forward(member, line.member, line, stack)
        with rpc.Connection(member.client_address) as early:
            member.start()
            wait_until(lambda: line.bytes_in >= HELD_AFTER_BYTES and health(member), HANG_LIMIT_S, "the newcomer to receive data")
            answered = early.call_later("KV.Range", key=b"big/1", serializable=True)
            assert "false" in (said := health(member)), f"/health does not say that it is not ready: {said}"
            line.released.set()
            first = answered.result().header.revision
        assert first >= committed, f"answered at revision {first}, {committed} was committed"
        if learner:
            with rpc.Connection(member.client_address) as connection:
                try:
                    connection.call("KV.Put", key=b"k", value=b"v")
                    raise AssertionError("a learner has taken a put")
                except grpc.RpcError as refusal:
                    assert "not supported for learner" in refusal.details(), refusal.details()


def main() -> int:
    binary = Binary.of(SERVER)
    forgotten_connections(binary)
    print("forgotten connections: borne", flush=True)
    newcomer(binary, learner=False)
    newcomer(binary, learner=True)
    print("newcomers: serve when they have caught up", flush=True)
    return 0
