"""Sequential, ephemeral, container and TTL nodes."""

from kazoo import exceptions as ex

from cluster import HANG_LIMIT_S
from e2e.compat.zookeeper.checks.case import Case, check, equal, eventually, raises, slow_check
from e2e.support.zookeeper.wire import Error, Mode, Op, buf, create_body, i32, i64, multi_body


@check
def sequence_counts_all_creates_under_the_parent(t: Case) -> None:
    equal(t.zk.create(t.a, sequence=True), t.a + "0000000000")
    t.zk.create(t.b)
    equal(t.zk.create(t.p + "/", sequence=True, ephemeral=True), t.p + "/0000000002")


@check
def sequence_ignores_deletes_though_cversion_counts_them(t: Case) -> None:
    t.zk.delete(t.zk.create(t.a, sequence=True))
    equal((t.stat(t.p).cversion, t.zk.create(t.a, sequence=True)), (2, t.a + "0000000001"))


@check
def sequence_ignores_failed_writes(t: Case) -> None:
    t.zk.create(t.b)
    raises(ex.NodeExistsError, t.zk.create, t.b)
    t.wire().ok(Op.MULTI, multi_body((Op.CREATE, create_body(t.a, flags=Mode.SEQUENTIAL)), (Op.CHECK, buf(t.b) + i32(9))))
    equal(t.zk.create(t.a, sequence=True), t.a + "0000000001")


@check
def sequence_can_collide_with_a_plain_name(t: Case) -> None:
    t.zk.create(t.a + "0000000001")
    raises(ex.NodeExistsError, t.zk.create, t.a, sequence=True)


@check
def sequence_is_dense_under_contention(t: Case) -> None:
    clients = [t.client() for _ in range(3)]
    results = [c.create_async(t.a, sequence=True) for _ in range(40) for c in clients]
    equal(sorted(int(r.get(HANG_LIMIT_S)[-10:]) for r in results), list(range(120)))


@check
def ephemeral_names_its_session_and_has_no_children(t: Case) -> None:
    t.zk.create(t.a, ephemeral=True)
    equal(t.stat(t.a).ephemeralOwner, t.zk.client_id[0])
    raises(ex.NoChildrenForEphemeralsError, t.zk.create, t.a + "/x")


@check
def ephemeral_keeps_its_owner_when_others_write_it(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    equal(t.zk.set(t.a, b"x").ephemeralOwner, w.session)
    w.ok(Op.CLOSE)
    equal(t.stat(t.a), None)


@check
def close_spares_a_node_that_has_replaced_an_ephemeral(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    t.zk.delete(t.a)
    t.zk.create(t.a)
    w.ok(Op.CLOSE)
    assert t.stat(t.a)  # it stays


@check
def close_deletes_ephemerals_in_one_zxid_and_updates_parents(t: Case) -> None:
    w = t.wire()
    for parent in (t.a, t.b):
        t.zk.create(parent)
        w.ok(Op.CREATE, create_body(parent + "/x", flags=Mode.EPHEMERAL))
        w.ok(Op.CREATE, create_body(parent + "/y", flags=Mode.EPHEMERAL))
    w.ok(Op.CLOSE)
    a, b = t.stat(t.a), t.stat(t.b)
    equal((a.numChildren, a.cversion, a.pzxid), (0, 4, b.pzxid))


@check
def ephemerals_are_listed_by_prefix_of_text(t: Case) -> None:
    w = t.wire()
    t.zk.create(t.a + "theirs", ephemeral=True)
    for path in (t.a, t.a + "b", t.b):
        w.ok(Op.CREATE, create_body(path, flags=Mode.EPHEMERAL))
    equal(sorted(w.ok(Op.GET_EPHEMERALS, buf(t.a)).strings()), [t.a, t.a + "b"])
    equal(len(w.ok(Op.GET_EPHEMERALS, buf("/")).strings()), 3)


@check
def container_looks_persistent(t: Case) -> None:
    reply = t.wire().ok(Op.CREATE_CONTAINER, create_body(t.a, flags=Mode.CONTAINER))
    equal((reply.string(), reply.stat().owner), (t.a, 0))
    t.zk.create(t.a + "/x")


@slow_check
def container_goes_once_it_has_been_emptied(t: Case) -> None:
    w = t.wire()
    w.ok(Op.CREATE_CONTAINER, create_body(t.a, flags=Mode.CONTAINER))
    w.ok(Op.CREATE_CONTAINER, create_body(t.b, flags=Mode.CONTAINER))
    t.zk.delete(t.zk.create(t.a + "/x"))
    eventually(lambda: not t.stat(t.a), "the node to be deleted")
    assert t.stat(t.b)  # one that never had a child stays


@slow_check
def ttl_node_looks_persistent_and_goes(t: Case) -> None:
    w = t.wire()
    equal(w.call(Op.CREATE_TTL, create_body(t.a, flags=Mode.TTL) + i64(0)).err, Error.BAD_ARGUMENTS)
    reply = w.ok(Op.CREATE_TTL, create_body(t.a, flags=Mode.TTL) + i64(500))
    equal((reply.string(), reply.stat().owner), (t.a, 0))
    eventually(lambda: not t.stat(t.a), "the node to be deleted")
