"""The order of pipelined requests, replies and notifications."""

from cluster import HANG_LIMIT_S
from e2e.compat.zookeeper.checks.case import Case, check, equal
from e2e.support.zookeeper.wire import Error, Event, Op, create_body, i32, read_body, set_body


@check
def pipelined_writes_are_applied_in_order(t: Case) -> None:
    results = [t.zk.set_async(t.p, b"", version) for version in range(500)]
    equal([r.get(HANG_LIMIT_S).version for r in results], list(range(1, 501)))


@check
def pipelined_read_sees_earlier_writes_and_no_later_ones(t: Case) -> None:
    w = t.wire()
    replies = w.pipeline([(Op.SET_DATA, set_body(t.p)), (Op.EXISTS, read_body(t.p))] * 100)
    equal([r.xid for r in replies], list(range(1, 201)))
    equal([r.stat().version for r in replies], [n // 2 + 1 for n in range(200)])
    equal([r.zxid for r in replies], sorted(r.zxid for r in replies))


@check
def failed_write_does_not_stop_the_pipeline(t: Case) -> None:
    w = t.wire()
    replies = w.pipeline((Op.CREATE, create_body(path)) for path in (t.p, t.a, t.a, t.a + "/x"))
    equal([reply.err for reply in replies], [Error.NODE_EXISTS, 0, Error.NODE_EXISTS, 0])


@check
def request_may_come_byte_by_byte(t: Case) -> None:
    w = t.wire()
    for byte in w.packet(Op.EXISTS, read_body(t.p)):
        w.socket.sendall(bytes([byte]))
    equal(w.reply().err, 0)


@check
def notification_precedes_the_reply_to_the_own_write(t: Case) -> None:
    w = t.wire()
    w.socket.sendall(w.packet(Op.GET_DATA, read_body(t.p, True)) + w.packet(Op.SET_DATA, set_body(t.p)))
    equal([w.receive().xid for _ in range(3)], [1, -1, 2])


@check
def notification_precedes_any_read_of_the_new_data(t: Case) -> None:
    w = t.wire()
    for version in range(30):
        equal(w.ok(Op.GET_DATA, read_body(t.p, True)).rest[-36:-32], i32(version))
        writing = t.zk.set_async(t.p, b"")
        while w.ok(Op.EXISTS, read_body(t.p)).stat().version == version:
            pass
        equal(w.events, [(Event.CHANGED, t.p)])
        w.events.clear()
        writing.get(HANG_LIMIT_S)
