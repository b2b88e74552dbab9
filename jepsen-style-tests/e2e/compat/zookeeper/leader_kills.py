"""Kills the leader repeatedly under load. No session may expire, and no write or notification may be lost or repeated.

    python3 -m e2e zookeeper_leader_kills [--kills 10]

Each client pipelines conditional writes to its own node, and follows the nodes of two others: one with one-shot watches, which
setWatches carries over to the next connection, and one with a persistent watch.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import NOTIFICATION_XID, Address, Event, Mode, Op, Reply, Stat, Wire, buf, create_body, i32, i64, read_body, set_body, strings

CLIENTS = 6
TIMEOUT_MS = 10_000
WRITES_IN_PIPELINE = 8
PIPELINES_BETWEEN_KILLS = 20


def node_of(client: int) -> str:
    return f"/counter-{client % CLIENTS}"


class Client:
    """One session, which checks each reply and notification as it arrives."""

    def __init__(self, number: int, wire: Wire, addresses: Iterator[Address]):
        self.wire, self._addresses = wire, addresses
        self.ephemeral = f"/alive-{number}"
        self._own, self._watched_once, self._watched_always = map(node_of, range(number, number + 3))
        self.version = self._unacknowledged = 0  # of its own node
        self._armed_at: Stat | None = None  # the node's state when the one-shot watch was set, until that fires
        self._fired_after = -1  # the version at which the last one-shot watch was set
        self._counted_to: Stat | None = None  # the persistent watch has reported all changes of this connection up to here
        self._uncounted_zxids: list[int] = []
        self.pipelines = self.notifications = 0
        wire.ok(Op.CREATE, create_body(self._own))
        wire.ok(Op.CREATE, create_body(self.ephemeral, flags=Mode.EPHEMERAL))

    def run(self, stop: threading.Event) -> None:
        while True:
            with contextlib.suppress(ConnectionError):
                self._set_watches()
                while not stop.is_set():
                    self._write_and_read()
                return
            wait_until(self._resume, HANG_LIMIT_S, "a member that resumes the session")

    def _resume(self) -> bool:
        self.wire.drop()
        try:
            wire = self.wire.resume(next(self._addresses))
        except ConnectionError:
            return False
        if wire.hello is None:
            wire.drop()
            return False
        assert wire.session == self.wire.session, f"the session of {self.ephemeral} has expired"
        self.wire = wire
        return True

    def _set_watches(self) -> None:
        self._counted_to, self._uncounted_zxids = None, []
        armed = [self._watched_once] if self._armed_at else []
        self._exchange(
            [
                (Op.SET_WATCHES, i64(self.wire.zxid) + strings(armed) + strings([]) * 2, lambda _: None),
                (Op.EXISTS, read_body(self._watched_once), self._check_one_shot_watch),
                (Op.ADD_WATCH, buf(self._watched_always) + i32(0), lambda _: None),
                (Op.EXISTS, read_body(self._own), self._check_own_version),
            ]
        )

    def _write_and_read(self) -> None:
        self._unacknowledged = WRITES_IN_PIPELINE
        arms = self._armed_at is None
        versions = range(self.version, self.version + WRITES_IN_PIPELINE)
        self._exchange(
            [
                *((Op.SET_DATA, set_body(self._own, b"data", version), self._acknowledge) for version in versions),
                (Op.EXISTS, read_body(self._watched_once, arms), self._arm if arms else self._check_one_shot_watch),
                (Op.EXISTS, read_body(self._watched_always), self._check_persistent_watch),
            ]
        )
        self.pipelines += 1

    def _exchange(self, requests: list[tuple[Op, bytes, Callable[[Reply], None]]]) -> None:
        first_xid = self.wire.xid + 1
        self.wire.socket.sendall(b"".join(self.wire.packet(op, body) for op, body, _ in requests))
        for xid, (op, _, handle) in enumerate(requests, first_xid):
            while (reply := self.wire.receive()).xid == NOTIFICATION_XID:
                self._notified(reply)
            assert (reply.xid, reply.err) == (xid, 0), f"{op.name} with xid {xid} got xid {reply.xid} and error {reply.err}"
            handle(reply)

    def _acknowledge(self, reply: Reply) -> None:
        self.version += 1
        self._unacknowledged -= 1
        assert reply.stat().version == self.version

    def _check_own_version(self, reply: Reply) -> None:
        version = reply.stat().version
        assert 0 <= version - self.version <= self._unacknowledged, f"{self._own} has version {version} after {self.version} writes"
        self.version, self._unacknowledged = version, 0

    def _notified(self, notification: Reply) -> None:
        self.notifications += 1
        kind, path = notification.event()
        assert kind == Event.CHANGED and path in (self._watched_once, self._watched_always), f"unexpected: {kind.name} {path}"
        if path == self._watched_always:
            assert notification.zxid > max(self._uncounted_zxids, default=0), f"a notification of {path} is repeated or out of order"
            self._uncounted_zxids.append(notification.zxid)
        else:
            assert self._armed_at is not None, f"a notification of {path} without a watch"
            self._fired_after, self._armed_at = self._armed_at.version, None

    def _arm(self, reply: Reply) -> None:
        self._armed_at = reply.stat()
        assert self._armed_at.version > self._fired_after, f"a notification of {self._watched_once} without a change"

    def _check_one_shot_watch(self, reply: Reply) -> None:
        assert self._armed_at in (None, reply.stat()), f"{self._watched_once} has changed without a notification"

    def _check_persistent_watch(self, reply: Reply) -> None:
        before, now = self._counted_to, reply.stat()
        if before is not None:
            count = sum(zxid <= now.mzxid for zxid in self._uncounted_zxids)
            assert count == now.version - before.version, f"{count} notifications of {self._watched_always} from {before} to {now}"
        self._counted_to, self._uncounted_zxids = now, [zxid for zxid in self._uncounted_zxids if zxid > now.mzxid]


def kill_leaders(cluster: ListeningCluster, clients: list[Client], runs: list[concurrent.futures.Future], kills: int) -> None:
    def await_progress() -> None:
        goals = [client.pipelines + PIPELINES_BETWEEN_KILLS for client in clients]
        wait_until(
            lambda: any(run.done() for run in runs) or all(c.pipelines >= goal for c, goal in zip(clients, goals, strict=True)),
            HANG_LIMIT_S,
            "all clients to make progress",
        )
        for run in filter(concurrent.futures.Future.done, runs):
            run.result()

    survivors = 0
    await_progress()
    for number in range(1, kills + 1):
        leader, began = cluster.leader(), time.monotonic()
        elsewhere = [(client, client.wire) for client in clients if client.wire.address != cluster.address(leader)]
        leader.kill()
        await_progress()
        survived = sum(client.wire is wire for client, wire in elsewhere)
        print(
            f"kill {number}, of {leader.name}: {survived} of the {len(elsewhere)} connections to other members survived; "
            f"all clients made progress within {time.monotonic() - began:.1f} s",
            flush=True,
        )
        survivors += survived
        leader.start()
        cluster.wait_serving(leader)
    assert survivors > 0, "no connection survived a leader change"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--kills", type=int, default=10, help="how often to kill the leader (default: 10)")


def main(options: argparse.Namespace) -> None:
    with ListeningCluster() as cluster, concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        addresses = itertools.cycle([cluster.address(member) for member in cluster.members])
        clients = [Client(i, cluster.session(cluster.members[i % 3], timeout_ms=TIMEOUT_MS), addresses) for i in range(CLIENTS)]
        stop = threading.Event()
        runs = [pool.submit(client.run, stop) for client in clients]
        try:
            kill_leaders(cluster, clients, runs, options.kills)
        finally:
            stop.set()
        for run in runs:
            run.result()
        for member in cluster.members:
            with cluster.session(member) as wire:
                for number, client in enumerate(clients):
                    assert wire.stat(client.ephemeral).owner == client.wire.session, f"{member.name} has lost {client.ephemeral}"
                    assert wire.stat(node_of(number)).version == client.version, f"{member.name} has lost writes of {node_of(number)}"
        print(f"{sum(client.version for client in clients)} writes, {sum(client.notifications for client in clients)} notifications")
