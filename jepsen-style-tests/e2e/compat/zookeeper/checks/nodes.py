"""Nodes, their paths and their Stat."""

import time

from kazoo import exceptions as ex
from kazoo.security import make_acl

from cluster import HANG_LIMIT_S
from e2e.compat.zookeeper.checks.case import Case, check, equal, raises
from e2e.support.zookeeper.wire import Error, Op, Stat, buf, create_body, i32, read_body, set_body


@check
def new_node_has_this_stat(t: Case) -> None:
    w = t.wire()
    reply = w.ok(Op.CREATE2, create_body(t.a, b"abc"))
    equal(reply.string(), t.a)
    s = reply.stat()
    equal(s, Stat(s.czxid, s.czxid, s.ctime, s.ctime, 0, 0, 0, 0, 3, 0, s.czxid))
    assert reply.zxid >= s.czxid > 0  # the header's zxid covers the write
    assert abs(s.ctime / 1000 - time.time()) < 600  # ctime is the time of day in ms


@check
def set_changes_version_mzxid_mtime_and_length_only(t: Case) -> None:
    before = t.stat(t.p)
    after = t.zk.set(t.p, b"xy")
    equal(after, before._replace(version=1, dataLength=2, mzxid=after.mzxid, mtime=after.mtime))
    assert after.mzxid > before.mzxid  # mzxid grows


@check
def set_of_the_same_data_counts(t: Case) -> None:
    equal([t.zk.set(t.p, b"").version for _ in range(3)], [1, 2, 3])


@check
def set_leaves_the_parent_alone(t: Case) -> None:
    t.zk.create(t.a)
    before = t.stat(t.p)
    t.zk.set(t.a, b"x")
    t.zk.create(t.a + "/grandchild")
    equal(t.stat(t.p), before)


@check
def create_changes_cversion_pzxid_and_count_of_the_parent_only(t: Case) -> None:
    before = t.stat(t.p)
    t.zk.create(t.a)
    equal(t.stat(t.p), before._replace(cversion=1, numChildren=1, pzxid=t.stat(t.a).czxid))


@check
def delete_changes_cversion_pzxid_and_count_of_the_parent_only(t: Case) -> None:
    t.zk.create(t.a)
    before = t.stat(t.p)
    t.zk.delete(t.a)
    after = t.stat(t.p)
    equal(after, before._replace(cversion=2, numChildren=0, pzxid=after.pzxid))
    assert after.pzxid > before.pzxid  # pzxid grows


@check
def set_acl_changes_aversion_only(t: Case) -> None:
    before = t.stat(t.p)
    equal(t.zk.set_acls(t.p, [make_acl("world", "anyone", all=True)]), before._replace(aversion=1))
    raises(ex.BadVersionError, t.zk.set_acls, t.p, [make_acl("world", "anyone", all=True)], 0)


@check
def node_that_is_made_again_starts_afresh(t: Case) -> None:
    t.zk.create(t.a + "/x", makepath=True)
    first = t.zk.set(t.a, b"1")
    t.zk.delete(t.a, recursive=True)
    t.zk.create(t.a)
    second = t.stat(t.a)
    equal((second.version, second.cversion, second.czxid > first.mzxid), (0, 0, True))
    equal(t.zk.create(t.a + "/", sequence=True), t.a + "/0000000000")


@check
def null_data_is_not_empty_data(t: Case) -> None:
    t.zk.create(t.a, None)
    t.zk.create(t.b, b"")
    equal((t.zk.get(t.a)[0], t.stat(t.a).dataLength, t.zk.get(t.b)[0]), (None, 0, b""))


@check
def data_is_binary_and_may_have_a_million_bytes(t: Case) -> None:
    data = bytes(range(256)) * 3907
    t.zk.create(t.a, data)
    assert t.zk.get(t.a)[0] == data  # it comes back


@check
def versions_are_compared(t: Case) -> None:
    t.zk.create(t.a)
    raises(ex.BadVersionError, t.zk.set, t.a, b"", 1)
    raises(ex.BadVersionError, t.zk.set, t.a, b"", -2)
    t.zk.set(t.a, b"", 0)
    raises(ex.BadVersionError, t.zk.delete, t.a, 0)
    t.zk.delete(t.a, 1)


@check
def missing_node_is_an_error_without_a_body(t: Case) -> None:
    w = t.wire()
    for op, body in (
        (Op.EXISTS, read_body(t.a)),
        (Op.GET_DATA, read_body(t.a)),
        (Op.GET_CHILDREN, read_body(t.a)),
        (Op.GET_CHILDREN2, read_body(t.a)),
        (Op.GET_ACL, buf(t.a)),
        (Op.COUNT_DESCENDANTS, buf(t.a)),
        (Op.SET_DATA, set_body(t.a)),
        (Op.DELETE, buf(t.a) + i32(-1)),
        (Op.CREATE, create_body(t.a + "/x")),
    ):
        reply = w.call(op, body)
        equal((op, reply.err, reply.rest), (op, Error.NO_NODE, b""))


@check
def existing_node_cannot_be_created(t: Case) -> None:
    raises(ex.NodeExistsError, t.zk.create, t.p)
    equal(t.wire().call(Op.CREATE, create_body("/")).err, Error.NODE_EXISTS)


@check
def wrong_version_comes_before_not_empty(t: Case) -> None:
    t.zk.create(t.a)
    raises(ex.BadVersionError, t.zk.delete, t.p, 5)
    raises(ex.NotEmptyError, t.zk.delete, t.p)


@check
def children_are_names_of_one_level(t: Case) -> None:
    for name in ("a", "a/x", "a/x/y", "a-b", "a.b", "a0", "a b", "\u00e9\u4e2d"):
        t.zk.create(t.p + "/" + name)
    names, stat = t.zk.get_children(t.p, include_data=True)
    equal((sorted(names), stat), (["a", "a b", "a-b", "a.b", "a0", "\u00e9\u4e2d"], t.stat(t.p)))
    equal(t.zk.get_children(t.a), ["x"])


@check
def descendants_are_counted_on_all_levels(t: Case) -> None:
    t.zk.create(t.a + "/x/y", makepath=True)
    t.zk.create(t.a + "b")
    w = t.wire()
    equal([w.ok(Op.COUNT_DESCENDANTS, buf(path)).i32() for path in (t.p, t.a)], [4, 2])


@check
def deep_paths_work(t: Case) -> None:
    for result in [t.zk.create_async(t.p + "/d" * depth) for depth in range(1, 301)]:
        result.get(HANG_LIMIT_S)
    equal(t.zk.get_children(t.p + "/d" * 299), ["d"])


@check
def bad_names_are_rejected_by_create(t: Case) -> None:
    w = t.wire()
    for name in ("", ".", "..", "a\0", "a\x01", "a\x7f", "a\x9f", "\ue000", "\ufff0", "\U0001f600"):
        equal((name, w.call(Op.CREATE, create_body(t.p + "/" + name)).err), (name, Error.BAD_ARGUMENTS))
    equal(w.call(Op.CREATE, create_body("relative")).err, Error.BAD_ARGUMENTS)
    equal(w.call(Op.SET_DATA, set_body(t.p + "/")).err, Error.BAD_ARGUMENTS)


@check
def odd_names_are_allowed(t: Case) -> None:
    for name in ("...", ".a", "a.", "zookeeper", "a:b=c,d%2F\\", "\u00a0"):
        equal(t.wire().ok(Op.CREATE, create_body(t.p + "/" + name)).string(), t.p + "/" + name)


@check
def unknown_create_flags_are_rejected(t: Case) -> None:
    equal(t.wire().call(Op.CREATE, create_body(t.a, flags=9)).err, Error.BAD_ARGUMENTS)


@check
def sync_echoes_any_path(t: Case) -> None:
    equal(t.zk.sync(t.a + "/missing"), t.a + "/missing")


@check
def chroot_works(t: Case) -> None:
    inside = t.client(t.p)
    equal(inside.create("/n-", sequence=True), "/n-0000000000")
    equal(t.zk.get_children(t.p), ["n-0000000000"])
