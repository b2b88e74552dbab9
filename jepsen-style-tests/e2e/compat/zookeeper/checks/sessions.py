"""The handshake, and the life of a session."""

import time

from cluster import wait_until
from e2e.compat.zookeeper.checks.case import Case, check, equal, eventually, slow_check
from e2e.support.zookeeper.wire import PING_XID, Error, Mode, Op, create_body, read_body, set_body


@check
def handshake_gives_a_session(t: Case) -> None:
    w = t.wire(timeout_ms=20000)
    equal((len(w.hello), w.protocol, w.timeout_ms, len(w.password), w.hello[-1]), (37, 0, 20000, 16, 0))
    assert w.session not in (0, t.wire().session)  # the id is new


@check
def handshake_without_the_read_only_byte_gets_none(t: Case) -> None:
    equal(len(t.wire(tail=b"").hello), 36)


@check
def handshake_that_allows_read_only_gets_a_writable_session(t: Case) -> None:
    equal(t.wire(tail=b"\1").hello[-1], 0)


@check
def handshake_takes_an_empty_password(t: Case) -> None:
    assert t.wire(password=b"").session != 0  # there is a session


@check
def timeout_is_clamped(t: Case) -> None:
    assert 1 < t.wire(timeout_ms=1).timeout_ms <= 10000  # a tiny one is raised
    assert t.wire(timeout_ms=2**31 - 1).timeout_ms < 2**31 - 1  # a huge one is lowered


@check
def client_from_the_future_is_dropped_without_an_answer(t: Case) -> None:
    equal(t.wire(zxid=2**62).hello, None)


@check
def unknown_session_is_told_that_it_expired(t: Case) -> None:
    w = t.wire(session=0x123456789)
    equal((w.timeout_ms, w.session, w.password), (0, 0, bytes(16)))
    assert w.is_closed_next()


@check
def wrong_password_looks_like_expiry_and_harms_no_ephemeral(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    equal(t.wire(session=w.session, password=b"x" * 16).timeout_ms, 0)
    assert t.stat(t.a)  # the ephemeral stays
    equal(t.resume(w).session, w.session)


@check
def session_outlives_its_connection(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    w.drop()
    again = t.resume(w)
    equal((again.session, again.password), (w.session, w.password))
    equal(again.ok(Op.EXISTS, read_body(t.a)).stat().owner, w.session)


@check
def resuming_closes_the_older_connection(t: Case) -> None:
    w = t.wire()
    t.resume(w)
    assert w.is_closed_next()


@check
def resuming_takes_the_last_zxid_and_keeps_the_timeout(t: Case) -> None:
    w = t.wire(timeout_ms=12345)
    zxid = w.ok(Op.SET_DATA, set_body(t.p)).zxid
    again = t.resume(w, timeout_ms=12345, zxid=zxid)
    equal((again.timeout_ms, again.ok(Op.EXISTS, read_body(t.p)).stat().version), (12345, 1))


@check
def close_is_answered_and_final(t: Case) -> None:
    w = t.wire()
    equal(w.ok(Op.CLOSE).rest, b"")
    assert w.is_closed_next()
    equal(t.resume(w).timeout_ms, 0)


@check
def close_behind_a_write_counts_although_the_client_does_not_wait(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    w.socket.sendall(w.packet(Op.SET_DATA, set_body(t.p)) + w.packet(Op.CLOSE))
    w.drop()
    wait_until(lambda: not t.stat(t.a), w.timeout_ms / 1000 - 1, "the session to close before it expires")


@check
def ping_has_no_body(t: Case) -> None:
    equal(t.wire().ok(Op.PING, xid=PING_XID).rest, b"")


@check
def any_xid_is_echoed(t: Case) -> None:
    w = t.wire()
    for xid in (0, 7, 7, 2**31 - 1):
        w.ok(Op.EXISTS, read_body("/"), xid=xid)


@check
def unknown_opcode_is_unimplemented_and_ends_the_connection(t: Case) -> None:
    w = t.wire()
    equal(w.call(77).err, Error.UNIMPLEMENTED)
    assert w.is_closed_next()
    equal(t.resume(w).session, w.session)


@slow_check
def silent_session_expires_but_not_early(t: Case) -> None:
    w = t.wire(timeout_ms=4000)
    begun = time.monotonic()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    eventually(lambda: not t.stat(t.a), "the node to be deleted")
    assert time.monotonic() - begun >= w.timeout_ms / 1000  # the whole timeout has passed
    assert w.is_closed_next()
    equal(t.resume(w).timeout_ms, 0)


@slow_check
def reads_keep_a_session_alive_without_pings(t: Case) -> None:
    w = t.wire(timeout_ms=6000)
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    for _ in range(18):  # a silent session lasts at most 2 s longer than its timeout
        time.sleep(0.5)
        w.ok(Op.EXISTS, read_body(t.a))
