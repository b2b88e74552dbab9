"""multi and multiRead."""

from kazoo import exceptions as ex

from e2e.compat.zookeeper.checks.case import Case, check, equal
from e2e.support.zookeeper.wire import Error, Op, buf, create_body, i32, multi_body, read_body, set_body


@check
def multi_sees_its_own_changes(t: Case) -> None:
    m = t.zk.transaction()
    m.create(t.a)
    m.create(t.a + "/x")
    m.set_data(t.a, b"1", 0)
    m.check(t.a, 1)
    m.delete(t.a + "/x")
    m.delete(t.a, 1)
    m.create(t.a, b"2")
    results = m.commit()
    equal((results[2].version, results[2].numChildren), (1, 1))
    equal((t.zk.get(t.a)[0], t.stat(t.a).version, t.stat(t.p).cversion), (b"2", 0, 3))


@check
def multi_has_one_zxid_as_kafka_expects(t: Case) -> None:
    m = t.zk.transaction()
    m.create(t.a, b"broker", ephemeral=True)
    m.set_data(t.a, b"broker", 0)
    stat = m.commit()[1]
    equal((stat.version, stat.mzxid, stat.ephemeralOwner), (1, stat.czxid, t.zk.client_id[0]))


@check
def multi_numbers_its_sequential_nodes(t: Case) -> None:
    m = t.zk.transaction()
    m.create(t.a, sequence=True)
    m.create(t.a, sequence=True)
    equal(m.commit(), [t.a + "0000000000", t.a + "0000000001"])


@check
def multi_success_has_these_bytes(t: Case) -> None:
    reply = t.wire().ok(
        Op.MULTI, multi_body((Op.CREATE, create_body(t.a)), (Op.CHECK, buf(t.a) + i32(-1)), (Op.SET_DATA, set_body(t.a)), (Op.DELETE, buf(t.a) + i32(1)))
    )
    equal((reply.part(), reply.string(), reply.part()), ((Op.CREATE, False, 0), t.a, (Op.CHECK, False, 0)))
    equal((reply.part(), reply.stat().version), ((Op.SET_DATA, False, 0), 1))
    equal((reply.part(), reply.part(), reply.rest), ((Op.DELETE, False, 0), (-1, True, -1), b""))


@check
def multi_failure_has_these_bytes_and_no_error_in_the_header(t: Case) -> None:
    reply = t.wire().ok(Op.MULTI, multi_body((Op.CREATE, create_body(t.a)), (Op.CHECK, buf(t.p) + i32(7)), (Op.CREATE, create_body(t.b))))
    for err in (0, Error.BAD_VERSION, Error.INCONSISTENT):
        equal((reply.part(), reply.i32()), ((-1, False, err), err))
    equal((reply.part(), reply.rest), ((-1, True, -1), b""))


@check
def multi_failure_leaves_nothing_and_tells_no_watcher(t: Case) -> None:
    w, before = t.wire(), t.stat(t.p)
    w.ok(Op.ADD_WATCH, buf(t.p) + i32(1))
    m = t.zk.transaction()
    m.create(t.a)
    m.set_data(t.p, b"x")
    m.check(t.b, -1)
    equal([type(r) for r in m.commit()], [ex.RolledBackError, ex.RolledBackError, ex.NoNodeError])
    equal((t.stat(t.p), t.stat(t.a), w.seen()), (before, None, []))


@check
def multi_may_be_empty(t: Case) -> None:
    equal(t.zk.transaction().commit(), [])


@check
def multi_may_have_thousands_of_operations(t: Case) -> None:
    m = t.zk.transaction()
    for n in range(2000):
        m.create(f"{t.p}/{n}")
    m.commit()
    equal((t.stat(t.p).numChildren, len(t.zk.get_children(t.p))), (2000, 2000))
    m = t.zk.transaction()
    for n in range(2000):
        m.delete(f"{t.p}/{n}")
    equal(m.commit(), [True] * 2000)


@check
def multi_read_fails_part_by_part(t: Case) -> None:
    t.zk.create(t.a, b"v")
    reply = t.wire().ok(Op.MULTI_READ, multi_body((Op.GET_DATA, read_body(t.a)), (Op.GET_DATA, read_body(t.b)), (Op.GET_CHILDREN, read_body(t.p))))
    equal((reply.part(), reply.buffer(), reply.stat().length), ((Op.GET_DATA, False, 0), b"v", 1))
    equal((reply.part(), reply.i32()), ((-1, False, Error.NO_NODE), Error.NO_NODE))
    equal((reply.part(), reply.strings(), reply.part()), ((Op.GET_CHILDREN, False, 0), ["a"], (-1, True, -1)))
