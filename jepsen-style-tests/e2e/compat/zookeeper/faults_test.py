"""Sessions, locks and watches stay correct through partitions, a restart of all members, and the installation of a snapshot.

python3 -m e2e zookeeper_faults [unittest's arguments]
"""

import concurrent.futures
import contextlib
import time

from cluster import Member
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import (
    PING_XID,
    SET_WATCHES_XID,
    Event,
    Mode,
    Op,
    Wire,
    buf,
    create_body,
    i64,
    multi_body,
    read_body,
    set_body,
    strings,
    version_body,
)

SHORT_TIMEOUT_MS = 3000
PING_INTERVAL_S = 0.05
SNAPSHOTS_INSTALLED = "conclave_snapshots_installed_total"


def ping_until_closed(wire: Wire) -> float:
    """Returns the time at which a client reports the loss of its connection: when it closes, or after 2/3 of the timeout in silence."""
    answered = time.monotonic()
    with contextlib.suppress(ConnectionError):
        while True:
            sent = time.monotonic()  # not the time of the reply, which a stall of this process would make late
            wire.ok(Op.PING, xid=PING_XID)
            answered = sent
            time.sleep(PING_INTERVAL_S)
    return min(time.monotonic(), answered + wire.timeout_ms / 1000 * 2 / 3)


class FaultsTest(ListenerTest):
    def cut_off(self, member: Member) -> None:
        for other in self.cluster.members:
            if other is not member:
                self.cluster.faults.cut(member, other)

    def take_lock(self, member: Member) -> Wire:
        """Blocks until a new session with a short timeout has created the ephemeral node /lock."""

        def holder() -> Wire | None:
            wire = self.session(member, timeout_ms=SHORT_TIMEOUT_MS)
            with contextlib.suppress(ConnectionError):
                if wire.call(Op.CREATE, create_body("/lock", flags=Mode.EPHEMERAL)).err == 0:
                    return wire
            wire.end()
            return None

        return self.eventually(holder, "the lock to be free")

    def check_holder_is_disconnected_first(self, isolated: Member, other: Member) -> None:
        holder = self.take_lock(isolated)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            disconnected = pool.submit(ping_until_closed, holder)
            self.cut_off(isolated)
            try:
                self.take_lock(other)
                taken = time.monotonic()
                self.eventually(disconnected.done, "the isolated member to close the connection")
            finally:
                holder.drop()
        self.assertLess(disconnected.result(), taken)
        self.cluster.faults.heal()
        self.assertEqual(self.session(isolated, session=holder.session, password=holder.password).timeout_ms, 0)

    def test_client_of_an_isolated_follower_is_disconnected_before_it_loses_its_lock(self) -> None:
        self.start(size=3, links=True)
        self.check_holder_is_disconnected_first(*self.cluster.followers())

    def test_client_of_an_isolated_leader_is_disconnected_before_it_loses_its_lock(self) -> None:
        self.start(size=3, links=True)
        self.check_holder_is_disconnected_first(self.cluster.leader(), self.cluster.followers()[0])

    def test_sessions_survive_a_restart_of_all_members(self) -> None:
        self.start(size=3)
        wire = self.session()
        wire.ok(Op.CREATE, create_body("/kept", flags=Mode.EPHEMERAL))
        before = wire.stat("/kept")
        self.take_lock(self.member)
        for member, stop in zip(self.cluster.members[1:], (self.cluster.kill, self.stop_all), strict=True):
            stop()
            self.cluster.start()
            wire = self.resume(wire, member)
            self.assertEqual(wire.stat("/kept"), before)
        self.eventually(lambda: wire.stat("/lock") is None, "the session that was not resumed to expire")
        wire.ok(Op.CLOSE)
        self.assertIsNone(self.session().stat("/kept"))

    def test_next_leader_deletes_the_remaining_nodes_of_a_large_session(self) -> None:
        self.start(size=3)
        leader, follower = self.cluster.leader(), self.cluster.followers()[0]
        owner, watcher = self.session(leader), self.session(follower)
        watcher.ok(Op.CREATE, create_body("/p"))
        for _ in range(50):
            owner.ok(Op.MULTI, multi_body(*[(Op.CREATE, create_body("/p/", flags=Mode.EPHEMERAL_SEQUENTIAL))] * 1000))
        watcher.ok(Op.SYNC, buf("/"))
        watcher.ok(Op.EXISTS, read_body("/p/0000000000", True))
        owner.send(Op.CLOSE)
        self.assertEqual(watcher.receive().event(), (Event.DELETED, "/p/0000000000"))
        leader.kill()
        # The handshake gets no answer until the client may create its nodes again.
        self.assertEqual(self.session(follower, session=owner.session, password=owner.password).timeout_ms, 0)
        parent = self.session(follower).stat("/p")
        self.assertEqual((parent.children, parent.cversion), (0, 100_000))

    def test_resume_on_another_member_closes_the_old_connection(self) -> None:
        self.start(size=3, steady=True)
        old = self.session()
        new = self.session(self.cluster.members[1], session=old.session, password=old.password)
        self.assertRaises(ConnectionError, old.call, Op.CREATE, create_body("/late"))
        new.seen()
        self.assertIsNone(new.stat("/late"))

    def stop_all(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(list(pool.map(Member.terminate, self.cluster.members)), [0, 0, 0])

    def test_set_watches_delivers_the_events_that_a_snapshot_skipped(self) -> None:
        # With the long election timeout, only the snapshot closes the connection within 20 s.
        self.start("--snapshot-count=10", "--snapshot-catchup-entries=10", size=3, links=True, steady=True)
        follower, writer = self.cluster.followers()[0], self.session(self.cluster.leader())
        for path in ("/changed", "/deleted", "/parent", "/unchanged", "/filler"):
            writer.ok(Op.CREATE, create_body(path))
        watcher = self.session(follower)
        data, absent, children = ["/changed", "/deleted", "/unchanged"], ["/created"], ["/parent"]
        watcher.pipeline([*((Op.EXISTS, read_body(path, True)) for path in data + absent), (Op.GET_CHILDREN, read_body("/parent", True))])

        self.cut_off(follower)
        # The follower gets the entries that were already on their way to it, so the changes come after more than fit there.
        for _ in range(40):
            writer.ok(Op.SET_DATA, set_body("/filler", bytes(500_000)))
        for op, body in (
            (Op.SET_DATA, set_body("/changed")),
            (Op.DELETE, version_body("/deleted")),
            (Op.CREATE, create_body("/created")),
            (Op.CREATE, create_body("/parent/child")),
            *[(Op.SET_DATA, set_body("/filler"))] * 200,
        ):
            writer.ok(op, body)
        self.cluster.faults.heal()
        self.eventually(lambda: follower.metric(SNAPSHOTS_INSTALLED), "the follower to install a snapshot")
        self.assertTrue(watcher.is_closed_next())

        seen_zxid, watcher = watcher.zxid, self.resume(watcher, follower)
        watcher.ok(Op.SET_WATCHES, i64(seen_zxid) + strings(data) + strings(absent) + strings(children), SET_WATCHES_XID)
        writer.ok(Op.SET_DATA, set_body("/unchanged"))
        self.assertEqual(
            watcher.seen(),
            [(Event.CHANGED, "/changed"), (Event.DELETED, "/deleted"), (Event.CREATED, "/created"), (Event.CHILD, "/parent"), (Event.CHANGED, "/unchanged")],
        )
