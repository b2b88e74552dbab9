"""ACLs and authentication."""

from kazoo import exceptions as ex
from kazoo.security import make_acl, make_digest_acl

from e2e.compat.zookeeper.checks.case import SASL_PASSWORD, SASL_USER, Case, check, equal, raises
from e2e.support.zookeeper.wire import AUTH_XID, Error, Mode, Op, auth_body, create_body, digest, read_body


@check
def acl_comes_back_without_duplicates(t: Case) -> None:
    entries = [(31, "world", "anyone"), (1, "ip", "10.0.0.0/8"), (31, "world", "anyone")]
    t.wire().ok(Op.CREATE, create_body(t.a, acl=entries))
    equal([(a.perms, a.id.scheme, a.id.id) for a in t.zk.get_acls(t.a)[0]], entries[:2])


@check
def invalid_acls_are_rejected_before_the_parent_is_looked_for(t: Case) -> None:
    w = t.wire()
    for acl in ([], [(31, "world", "me")], [(31, "nothing", "x")], [(31, "digest", "x")], [(31, "ip", "host")], [(31, "auth", "")]):
        equal((acl, w.call(Op.CREATE, create_body(t.a + "/x", acl=acl)).err), (acl, Error.INVALID_ACL))


@check
def digest_guards_a_node(t: Case) -> None:
    owner = t.client(auth_data=[("digest", "ann:secret")])
    owner.create(t.a, b"v", acl=[make_digest_acl("ann", "secret", all=True)])
    for function, args in ((t.zk.get, ()), (t.zk.get_children, ()), (t.zk.get_acls, ()), (t.zk.set, (b"",))):
        raises(ex.NoAuthError, function, t.a, *args)
    equal(owner.get(t.a)[0], b"v")
    t.zk.delete(t.a)  # only the parent has a say


@check
def any_digest_password_is_accepted(t: Case) -> None:
    w = t.wire()
    reply = w.add_digest("nobody", "anything")
    equal((reply.err, reply.zxid, reply.rest), (0, 0, b""))


@check
def unknown_auth_scheme_ends_the_connection(t: Case) -> None:
    w = t.wire()
    equal(w.call(Op.AUTH, auth_body("nothing", "x"), xid=AUTH_XID).err, Error.AUTH_FAILED)
    assert w.is_closed_next()


@check
def auth_scheme_stands_for_all_identities(t: Case) -> None:
    owner = t.client(auth_data=[("digest", "ann:1"), ("digest", "bob:2")])
    owner.create(t.a, acl=[make_acl("auth", "", all=True)], ephemeral=True)
    equal(sorted(a.id.id for a in owner.get_acls(t.a)[0]), [digest("ann", "1"), digest("bob", "2")])


@check
def identities_end_with_their_connection(t: Case) -> None:
    w = t.wire()
    w.add_digest("ann", "1")
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL, acl=[(31, "auth", "")]))
    w.drop()
    equal(t.resume(w).call(Op.GET_DATA, read_body(t.a)).err, Error.NO_AUTH)


@check
def hashes_are_hidden_without_the_admin_permission(t: Case) -> None:
    t.zk.create(t.a, acl=[make_acl("world", "anyone", read=True), make_digest_acl("ann", "1", all=True)])
    equal([a.id.id for a in t.zk.get_acls(t.a)[0]], ["anyone", "ann:x"])


@check
def acl_is_not_inherited_and_no_auth_comes_first(t: Case) -> None:
    t.zk.create(t.a + "/x", makepath=True)
    t.zk.set_acls(t.a, [make_acl("world", "anyone", admin=True)])
    t.zk.set(t.a + "/x", b"still open")
    raises(ex.NoAuthError, t.zk.create, t.a + "/x")  # not NodeExists
    raises(ex.NoAuthError, t.zk.delete, t.a + "/missing")  # not NoNode
    raises(ex.NoAuthError, t.zk.set, t.a, b"", 9)  # not BadVersion
    m = t.zk.transaction()
    m.check(t.a, 0)
    equal(type(m.commit()[0]), ex.NoAuthError)


@check
def ip_acl_matches_the_address_and_who_am_i_tells_it(t: Case) -> None:
    w = t.wire()
    w.add_digest("ann", "1")
    reply = w.ok(Op.WHO_AM_I)
    identities = dict((reply.string(), reply.string()) for _ in range(reply.i32()))
    equal((sorted(identities), identities["digest"]), (["digest", "ip"], "ann"))
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL, acl=[(1, "ip", identities["ip"] + "/24")]))
    w.ok(Op.CREATE, create_body(t.b, flags=Mode.EPHEMERAL, acl=[(1, "ip", "192.0.2.0/24")]))
    equal([w.call(Op.GET_DATA, read_body(path)).err for path in (t.a, t.b)], [0, Error.NO_AUTH])


@check
def sasl_gives_an_identity(t: Case) -> None:
    w = t.wire()
    reply, proof = w.digest_md5(SASL_USER, SASL_PASSWORD)
    equal((reply.err, reply.buffer()), (0, proof))
    w.ok(Op.CREATE, create_body(t.a, flags=Mode.EPHEMERAL, acl=[(31, "sasl", SASL_USER)]))
    w.ok(Op.GET_DATA, read_body(t.a))
    raises(ex.NoAuthError, t.zk.get, t.a)


@check
def sasl_with_a_wrong_password_ends_the_connection(t: Case) -> None:
    w = t.wire()
    equal(w.digest_md5(SASL_USER, "wrong")[0].err, Error.AUTH_FAILED)
    assert w.is_closed_next()
