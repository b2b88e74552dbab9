"""One-shot, persistent and recursive watches, and setWatches."""

from kazoo.security import make_acl

from e2e.compat.zookeeper.checks.case import Case, check, equal
from e2e.support.zookeeper.wire import SET_WATCHES_XID, Error, Event, Mode, Op, buf, create_body, i32, i64, read_body, strings


@check
def watch_fires_once_however_often_it_was_set(t: Case) -> None:
    w = t.wire()
    for op in (Op.GET_DATA, Op.GET_DATA, Op.EXISTS):
        w.ok(op, read_body(t.p, True))
    t.zk.set(t.p, b"1")
    t.zk.set(t.p, b"2")
    equal(w.seen(), [(Event.CHANGED, t.p)])


@check
def only_exists_watches_a_missing_node(t: Case) -> None:
    w = t.wire()
    for op, path in ((Op.EXISTS, t.a), (Op.GET_DATA, t.b), (Op.GET_CHILDREN, t.b)):
        equal(w.call(op, read_body(path, True)).err, Error.NO_NODE)
    t.zk.create(t.b + "/x", makepath=True)
    t.zk.create(t.a)
    equal(w.seen(), [(Event.CREATED, t.a)])


@check
def data_watch_ignores_children_and_acl(t: Case) -> None:
    w = t.wire()
    w.ok(Op.GET_DATA, read_body(t.p, True))
    t.zk.delete(t.zk.create(t.a))
    t.zk.set_acls(t.p, [make_acl("world", "anyone", all=True)])
    equal(w.seen(), [])


@check
def child_watch_ignores_data_and_grandchildren(t: Case) -> None:
    t.zk.create(t.a)
    w = t.wire()
    w.ok(Op.GET_CHILDREN2, read_body(t.p, True))
    t.zk.set(t.p, b"1")
    t.zk.set(t.a, b"1")
    t.zk.create(t.a + "/x")
    equal(w.seen(), [])
    t.zk.create(t.b)
    equal(w.seen(), [(Event.CHILD, t.p)])


@check
def delete_tells_once_of_the_node_and_then_of_the_parent(t: Case) -> None:
    t.zk.create(t.a)
    w = t.wire()
    for op, path in ((Op.GET_CHILDREN, t.p), (Op.GET_CHILDREN, t.a), (Op.GET_DATA, t.a)):
        w.ok(op, read_body(path, True))
    t.zk.delete(t.a)
    equal(w.seen(), [(Event.DELETED, t.a), (Event.CHILD, t.p)])


@check
def child_watch_hears_of_the_deletion_of_its_node(t: Case) -> None:
    t.zk.create(t.a)
    w = t.wire()
    w.ok(Op.GET_CHILDREN, read_body(t.a, True))
    t.zk.delete(t.a)
    equal(w.seen(), [(Event.DELETED, t.a)])


@check
def end_of_a_session_fires_watches(t: Case) -> None:
    owner, w = t.wire(), t.wire()
    owner.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL))
    w.ok(Op.EXISTS, read_body(t.a, True))
    w.ok(Op.GET_CHILDREN, read_body(t.p, True))
    owner.ok(Op.CLOSE)
    equal(w.seen(), [(Event.DELETED, t.a), (Event.CHILD, t.p)])


@check
def persistent_watch_tells_of_data_and_children_every_time(t: Case) -> None:
    w = t.wire()
    equal(w.ok(Op.ADD_WATCH, buf(t.a) + i32(0)).rest, i32(0))
    t.zk.create(t.a + "/x", makepath=True)
    t.zk.set(t.a + "/x", b"")
    t.zk.set(t.a, b"")
    t.zk.delete(t.a, recursive=True)
    t.zk.create(t.a)
    equal(w.seen(), [(kind, t.a) for kind in (Event.CREATED, Event.CHILD, Event.CHANGED, Event.CHILD, Event.DELETED, Event.CREATED)])


@check
def recursive_watch_tells_of_nodes_and_never_of_child_lists(t: Case) -> None:
    w, x = t.wire(), t.a + "/x"
    w.ok(Op.ADD_WATCH, buf(t.a) + i32(1))
    t.zk.create(x, makepath=True)
    t.zk.create(t.a + "b")
    t.zk.set(x, b"")
    t.zk.delete(x)
    equal(w.seen(), [(Event.CREATED, t.a), (Event.CREATED, x), (Event.CHANGED, x), (Event.DELETED, x)])


@check
def overlapping_watches_tell_once(t: Case) -> None:
    t.zk.create(t.a)
    w = t.wire()
    w.ok(Op.ADD_WATCH, buf(t.p) + i32(1))
    w.ok(Op.GET_DATA, read_body(t.a, True))
    t.zk.set(t.a, b"")
    equal(w.seen(), [(Event.CHANGED, t.a)])


@check
def multi_tells_of_every_step(t: Case) -> None:
    w = t.wire()
    w.ok(Op.ADD_WATCH, buf(t.p) + i32(1))
    m = t.zk.transaction()
    m.create(t.a)
    m.set_data(t.a, b"")
    m.delete(t.a)
    m.commit()
    equal(w.seen(), [(Event.CREATED, t.a), (Event.CHANGED, t.a), (Event.DELETED, t.a)])


@check
def watches_can_be_checked_and_removed_silently(t: Case) -> None:
    w = t.wire()
    w.ok(Op.GET_DATA, read_body(t.p, True))
    equal([w.call(Op.CHECK_WATCHES, buf(t.p) + i32(kind)).err for kind in (1, 2, 3)], [Error.NO_WATCHER, 0, 0])
    equal([w.call(Op.REMOVE_WATCHES, buf(t.p) + i32(2)).err for _ in range(2)], [0, Error.NO_WATCHER])
    t.zk.set(t.p, b"")
    equal(w.seen(), [])


@check
def removing_any_watch_removes_a_recursive_one(t: Case) -> None:
    w = t.wire()
    w.ok(Op.ADD_WATCH, buf(t.p) + i32(1))
    w.ok(Op.REMOVE_WATCHES, buf(t.p) + i32(3))
    t.zk.create(t.a)
    equal(w.seen(), [])


@check
def watches_end_with_their_connection(t: Case) -> None:
    w = t.wire()
    w.ok(Op.GET_DATA, read_body(t.p, True))
    w.drop()
    again = t.resume(w)
    t.zk.set(t.p, b"")
    equal(again.seen(), [])


@check
def set_watches_tells_what_was_missed_before_it_replies(t: Case) -> None:
    changed, gone, born, parent = (t.p + "/" + name for name in "cgbp")
    for path in (changed, gone, parent):
        t.zk.create(path)
    w = t.wire()
    zxid = w.ok(Op.SYNC, buf("/")).zxid
    t.zk.set(changed, b"")
    t.zk.delete(gone)
    t.zk.create(born)
    t.zk.create(parent + "/x")
    w.ok(Op.SET_WATCHES, i64(zxid) + strings([changed, gone]) + strings([born]) + strings([parent, gone]), xid=SET_WATCHES_XID)
    equal(w.events, [(Event.CHANGED, changed), (Event.DELETED, gone), (Event.CREATED, born), (Event.CHILD, parent), (Event.DELETED, gone)])


@check
def set_watches_arms_what_is_unchanged(t: Case) -> None:
    w = t.wire()
    zxid = w.ok(Op.SYNC, buf("/")).zxid
    w.ok(Op.SET_WATCHES, i64(zxid) + strings([t.p]) + strings([t.a]) + strings([t.p]), xid=SET_WATCHES_XID)
    equal(w.seen(), [])
    t.zk.create(t.a)
    t.zk.set(t.p, b"")
    equal(w.seen(), [(Event.CREATED, t.a), (Event.CHILD, t.p), (Event.CHANGED, t.p)])


@check
def set_watches2_arms_persistent_watches(t: Case) -> None:
    w = t.wire()
    zxid = w.ok(Op.SYNC, buf("/")).zxid
    w.ok(Op.SET_WATCHES2, i64(zxid) + strings([]) * 3 + strings([t.a]) + strings([t.b]), xid=SET_WATCHES_XID)
    t.zk.create(t.a)
    t.zk.create(t.b + "/x", makepath=True)
    equal(w.seen(), [(Event.CREATED, t.a), (Event.CREATED, t.b), (Event.CREATED, t.b + "/x")])
