"""Access to the ZooKeeper listener: TLS, super users, required authentication, rate limits and the audit log.

python3 -m e2e zookeeper_access [unittest's arguments]
"""

import contextlib
import json
import os
import pathlib
import ssl
import subprocess
import tempfile
import time
import unittest.mock

from cluster import Authority, Pair, Tls
from cluster.member import MemberFailed
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import (
    OPEN_ACL,
    PING_XID,
    Error,
    Mode,
    Op,
    Wire,
    acls,
    buf,
    create_body,
    digest,
    four_letters,
    i32,
    multi_body,
    read_body,
    set_body,
    version_body,
)

JAAS = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="ann-secret" user_boss="boss-secret"; };'
# Subjects, as release 0a9ce963 and as ZooKeeper 3.9.4 spell them.
SPELLINGS = {
    "/O=Ex/CN=app/emailAddress=ops@example.com": (
        "emailAddress=ops@example.com,CN=app,O=Ex",
        "1.2.840.113549.1.9.1=#160f6f7073406578616d706c652e636f6d,CN=app,O=Ex",
    ),
    "/street=Main/O=Ex/CN=app": ("CN=app,O=Ex,street=Main", "CN=app,O=Ex,STREET=Main"),
    "/serialNumber=12/postalCode=1/CN=app": ("CN=app,postalCode=1,serialNumber=12", "CN=app,2.5.4.17=#0c0131,2.5.4.5=#13023132"),
    "/OU=env=prod/CN=a": ("CN=a,OU=env=prod", "CN=a,OU=env\\=prod"),
}
ONLY_NOBODY = ((31, "digest", digest("nobody", "unknown")),)


class AccessTest(ListenerTest):
    def assert_rejected(self, tls: ssl.SSLContext | None = None) -> None:
        """Checks that a handshake ends without an answer."""
        with contextlib.suppress(ConnectionError, ssl.SSLError), Wire(self.address, tls) as wire:
            self.assertIsNone(wire.hello)

    def enable_etcd_authentication(self) -> None:
        for command in ("user add root:p", "user grant-role root root", "auth enable"):
            self.ctl(*command.split())

    def sasl_flag(self) -> str:
        return f"--zookeeper-sasl-users-file={self.file(JAAS)}"


class TlsTest(AccessTest):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.authority = Authority(f"{self.folder}/ca")
        self.tls = Tls(self.authority.cert, self.authority.issue(), self.authority.issue("ann"), peers=False)

    def context(self, pair: Pair | None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.authority.cert)
        if pair is not None:
            context.load_cert_chain(pair.cert, pair.key)
        return context

    def session_of(self, name: str) -> Wire:
        """Connects with a certificate of the subject /CN=NAME. The name is also part of a file name, and may contain a slash."""
        pathlib.Path(self.authority.directory, name).parent.mkdir(exist_ok=True)
        return self.enterContext(Wire(self.address, self.context(self.authority.issue(name))))

    def test_only_certificates_of_the_ca_are_accepted(self) -> None:
        self.start(tls=self.tls)
        self.assert_rejected()
        for pair in (None, Authority(f"{self.folder}/other").issue("ann"), self.authority.issue("ann", from_days=-2, to_days=-1)):
            self.assert_rejected(self.context(pair))
        wire, data = self.session(), bytes(range(256)) * 4000
        wire.ok(Op.CREATE, create_body("/a", data))
        self.assertEqual(wire.ok(Op.GET_DATA, read_body("/a")).buffer(), data)
        self.assertIn(f"clientPort=-1\nsecureClientPort={self.address[1]}\n", self.cluster.word(self.member, "conf"))

    def test_no_tls_record_holds_two_frames(self) -> None:
        self.start(tls=self.tls)
        wire, sizes = self.session(), [0, 10, 20_000, 300_000]
        for size in sizes:
            wire.ok(Op.CREATE, create_body(f"/{size}", b"x" * size))
        wire.socket.sendall(b"".join(wire.packet(Op.GET_DATA, read_body(f"/{size}")) for size in sizes * 50))
        for size in sizes * 50:
            self.assertEqual(wire.receive().buffer(), b"x" * size)
            self.assertEqual(wire.socket.pending(), 0, "a client that waits with select() would stall")

    def test_x509_acl_matches_the_whole_subject(self) -> None:
        self.start("--zookeeper-super-user=CN=boss", tls=self.tls)
        ann, namesake = self.session(), self.session_of("ann/O=elsewhere")
        reply = namesake.ok(Op.WHO_AM_I)
        self.assertEqual({reply.string(): reply.string() for _ in range(reply.i32())}, {"ip": "127.0.0.1", "x509": "O=elsewhere,CN=ann"})
        ann.ok(Op.CREATE, create_body("/a", acl=[(31, "auth", "")]))
        self.assertEqual(ann.ok(Op.GET_ACL, buf("/a")).acls(), [(31, "x509", "CN=ann")])
        readers = (ann, namesake, self.session_of("boss/O=elsewhere"), self.session_of("boss"))
        self.assertEqual([wire.call(Op.GET_DATA, read_body("/a")).err for wire in readers], [0, Error.NO_AUTH, Error.NO_AUTH, 0])

    def session_with_subject(self, subject: str) -> Wire:
        pair = Pair(f"{self.folder}/subject.crt", f"{self.folder}/subject.key")
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                subject,
                "-CA",
                self.authority.cert,
                "-CAkey",
                f"{self.authority.directory}/ca.key",
                "-addext",
                "basicConstraints=CA:FALSE",
                "-out",
                pair.cert,
                "-keyout",
                pair.key,
            ],
            check=True,
            capture_output=True,
        )
        return self.enterContext(Wire(self.address, self.context(pair)))

    def test_x509_acls_of_zookeeper_and_of_earlier_releases_admit_their_owner(self) -> None:
        self.start(tls=self.tls)
        other = self.session()
        for number, (subject, spellings) in enumerate(SPELLINGS.items()):
            owner = self.session_with_subject(subject)
            for spelling in spellings:
                node = other.ok(Op.CREATE, create_body("/a", flags=Mode.SEQUENTIAL, acl=[(31, "x509", spelling)])).string()
                for op, body in ((Op.GET_DATA, read_body(node)), (Op.SET_DATA, set_body(node))):
                    self.assertEqual([wire.call(op, body).err for wire in (owner, other)], [0, Error.NO_AUTH], spelling)
            # An older member knows only the first spelling, and ZooKeeper only the second.
            owner.ok(Op.CREATE, create_body(f"/{number}", acl=[(31, "auth", "")]))
            self.assertEqual(owner.ok(Op.GET_ACL, buf(f"/{number}")).acls(), [(31, "x509", spelling) for spelling in spellings])
            reply = owner.ok(Op.WHO_AM_I)
            self.assertEqual([(reply.string(), reply.string()) for _ in range(reply.i32())][1:], [("x509", name) for name in spellings])

    def test_super_user_may_have_either_spelling(self) -> None:
        subject = "/street=Main/O=Ex/CN=app"
        self.start(f"--zookeeper-super-user={SPELLINGS[subject][0]}", tls=self.tls)
        self.session().ok(Op.CREATE, create_body("/a", acl=ONLY_NOBODY))
        self.session_with_subject(subject).ok(Op.GET_DATA, read_body("/a"))
        self.restart(f"--zookeeper-super-user={SPELLINGS[subject][1]}")
        self.assertEqual(self.session().call(Op.GET_DATA, read_body("/a")).err, Error.NO_AUTH)
        self.session_with_subject(subject).ok(Op.GET_DATA, read_body("/a"))

    def test_certificate_satisfies_required_authentication(self) -> None:
        self.start("--zookeeper-require-auth=true", tls=self.tls)
        self.session().ok(Op.CREATE, create_body("/a"))


class AuthenticationTest(AccessTest):
    def test_super_users_pass_every_acl(self) -> None:
        self.start(self.sasl_flag(), "--zookeeper-super-user=boss", f"--zookeeper-super-digest={digest('super', 'secret')}")
        self.session().ok(Op.CREATE, create_body("/a", acl=ONLY_NOBODY))
        for method, user, password, error in (
            (Wire.add_digest, "super", "secret", 0),
            (Wire.digest_md5, "boss", "boss-secret", 0),
            (Wire.add_digest, "super", "wrong", Error.NO_AUTH),
            (Wire.add_digest, "boss", "boss-secret", Error.NO_AUTH),
            (Wire.digest_md5, "ann", "ann-secret", Error.NO_AUTH),
        ):
            with self.subTest(method=method.__name__, user=user, password=password):
                wire = self.session()
                method(wire, user, password)
                replies = wire.pipeline([(Op.GET_DATA, read_body("/a")), (Op.SET_DATA, set_body("/a"))])
                self.assertEqual([reply.err for reply in replies], [error, error])

    def test_sasl_user_super_has_no_rights_without_the_flag_and_the_log_says_so(self) -> None:
        def error_of_super() -> int:
            wire = self.session()
            wire.digest_md5("super", "boss-secret")
            return wire.call(Op.GET_DATA, read_body("/a")).err

        self.start(f"--zookeeper-sasl-users-file={self.file(JAAS.replace('user_boss', 'user_super'))}")
        self.session().ok(Op.CREATE, create_body("/a", acl=[(31, "sasl", "ann")]))
        self.assertEqual(error_of_super(), Error.NO_AUTH)
        self.restart("--zookeeper-super-user=super")
        self.assertEqual(error_of_super(), 0)
        self.assertEqual(self.log().count("set --zookeeper-super-user super"), 1)

    def test_digest_md5_ignores_an_initial_response(self) -> None:
        self.start(self.sasl_flag())
        wire = self.session()
        self.assertIn("nonce=", wire.ok(Op.SASL, buf('username="ann",nonce="earlier",nc=00000002')).string())
        self.assertEqual(self.session().call(Op.SASL, buf(b"\x60 begins a token of GSSAPI")).err, Error.AUTH_FAILED)
        self.assert_logs("the client uses Kerberos; set --zookeeper-kerberos-keytab")

    def test_missing_keytab_stops_a_member_unless_the_jaas_file_also_has_users(self) -> None:
        module = f'com.sun.security.auth.module.Krb5LoginModule required keyTab="{self.file("")}.missing";'
        self.enterContext(unittest.mock.patch.dict(os.environ, KRB5_CONFIG=os.devnull))
        with self.assertRaisesRegex(MemberFailed, r"cannot read the keytab \S+\.missing"):
            self.start(f"--zookeeper-sasl-users-file={self.file(f'Server {{ {module} }};')}")
        self.start(f"--zookeeper-sasl-users-file={self.file(JAAS.replace('{', '{' + module))}")
        self.assertEqual(self.session().digest_md5("ann", "ann-secret")[0].err, 0)
        self.assert_logs("Kerberos is disabled")

    def test_etcd_authentication_locks_out_anonymous_clients(self) -> None:
        self.start("--bcrypt-cost=4")
        earlier, watcher = self.session(), self.session()
        earlier.ok(Op.CREATE, create_body("/a", flags=Mode.EPHEMERAL))
        watcher.ok(Op.EXISTS, read_body("/a", True))
        self.enable_etcd_authentication()
        self.assertEqual(earlier.call(Op.GET_DATA, read_body("/a")).err, Error.AUTH_REQUIRED)
        self.assertTrue(earlier.is_closed_next())
        self.ctl("--user=root:p", "lease", "revoke", f"{earlier.session:x}")
        self.assertTrue(watcher.is_closed_next())  # instead of the notification
        self.assert_rejected()
        self.assert_logs("--zookeeper-require-auth=false")
        self.ctl("--user=root:p", "auth", "disable")
        self.session().ok(Op.CREATE, create_body("/a"))

    def test_sasl_but_no_digest_satisfies_required_authentication(self) -> None:
        self.start("--bcrypt-cost=4", self.sasl_flag())
        self.enable_etcd_authentication()
        for user in (None, "ann"):
            wire = self.session()
            if user:
                wire.add_digest(user, "ann-secret")
            self.assertEqual(wire.call(Op.CREATE, create_body("/a")).err, Error.AUTH_REQUIRED)
            self.assertTrue(wire.is_closed_next())
        wire = self.session()
        wire.digest_md5("ann", "ann-secret")
        wire.ok(Op.CREATE, create_body("/a"))
        self.assertEqual(four_letters(self.address, "cons").strip(), "")  # session IDs are not for anonymous clients
        self.assertEqual(self.resume(wire).call(Op.GET_DATA, read_body("/a")).err, Error.AUTH_REQUIRED)

    def test_flag_overrides_etcd_authentication(self) -> None:
        self.start("--bcrypt-cost=4")
        self.restart("--zookeeper-require-auth=true")
        self.assertEqual(four_letters(self.address, "isro"), "rw")
        self.assert_rejected()
        self.enable_etcd_authentication()
        self.restart("--zookeeper-require-auth=false")
        self.session().ok(Op.CREATE, create_body("/a"))


class RateLimitTest(AccessTest):
    def start_limited(self, method: str, rate: str) -> None:
        rules = {"limits": [{"per": "address", "methods": [method], "requests": rate}]}
        self.start(f"--rate-limits-file={self.file(json.dumps(rules))}")

    def test_short_excess_delays_requests_in_order(self) -> None:
        self.start_limited("ZooKeeper/Write", "20/s")
        wire, began = self.session(), time.monotonic()
        replies = wire.pipeline((Op.SET_DATA, set_body("/", version=version)) for version in range(30))
        self.assertEqual([reply.stat().version for reply in replies], list(range(1, 31)))
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_wait_in_the_queue_counts_so_that_a_backlog_fails_instead_of_outlasting_the_session(self) -> None:
        self.start_limited("ZooKeeper/Write", "20/s")
        replies = self.session(timeout_ms=3000).pipeline([(Op.SET_DATA, set_body("/"))] * 3000)
        errors = [reply.err for reply in replies]
        self.assertEqual(set(errors), {0, Error.SYSTEM})
        self.assertEqual(self.session().stat("/").version, errors.count(0))

    def test_long_excess_of_writes_is_throttled(self) -> None:
        self.start_limited("ZooKeeper/Write", "3/h")
        wire = self.session()
        self.assertEqual([reply.err for reply in wire.pipeline([(Op.SET_DATA, set_body("/"))] * 5)], [0] * 3 + [Error.SYSTEM] * 2)
        self.assertEqual(self.session().call(Op.SET_DATA, set_body("/")).err, Error.SYSTEM)
        self.assertEqual(wire.stat("/").version, 3)
        self.ctl("put", "etcd", "is not limited")
        wire.ok(Op.CLOSE)
        self.assertEqual(self.member.metric('conclave_zookeeper_requests_rejected_total{reason="rate_limit"}'), 3)
        self.assert_logs("the client exceeds a rate limit")
        self.restart("--zookeeper-specific-error-codes")
        self.assertEqual(self.session().pipeline([(Op.SET_DATA, set_body("/"))] * 4)[-1].err, Error.THROTTLED)

    def test_connections_that_share_a_limit_get_a_reply_before_they_would_disconnect(self) -> None:
        self.start_limited("ZooKeeper/Read", "1/s")
        wires = [self.session(timeout_ms=6000) for _ in range(12)]
        for wire in wires:
            wire.send(Op.EXISTS, read_body("/"))
        # Only three requests fit into a third of the timeout. The others must not wait for their turn.
        self.assertEqual({wire.reply().err for wire in wires}, {0, Error.SYSTEM})

    def test_limit_of_reads_spares_pings_and_writes(self) -> None:
        self.start_limited("ZooKeeper/Read", "3/h")
        wire = self.session()
        self.assertEqual([reply.err for reply in wire.pipeline([(Op.EXISTS, read_body("/"))] * 4)], [0] * 3 + [Error.SYSTEM])
        wire.ok(Op.PING, xid=PING_XID)
        wire.ok(Op.SET_DATA, set_body("/"))

    def test_limit_of_handshakes_closes_new_connections(self) -> None:
        self.start_limited("ZooKeeper/Connect", "2/h")  # the start uses the first
        wire = self.session()
        self.assert_rejected()
        wire.ok(Op.SET_DATA, set_body("/"))


class AuditTest(AccessTest):
    def test_lines_name_the_caller_the_keys_and_the_outcome(self) -> None:
        path = self.file("")
        self.start(f"--audit-log={path}", self.sasl_flag())
        wire = self.session()
        wire.digest_md5("ann", "ann-secret")
        created = wire.ok(Op.CREATE, create_body("/a-", b"node-secret", Mode.SEQUENTIAL))
        node = created.string()
        wire.ok(Op.GET_DATA, read_body(node))
        wire.pipeline(
            [
                (Op.SET_DATA, set_body(node, version=7)),
                (Op.MULTI, multi_body((Op.CREATE, create_body("/b")), (Op.DELETE, version_body("/b")))),
                (Op.SET_ACL, buf(node) + acls(ONLY_NOBODY) + i32(-1)),
                (Op.SET_ACL, buf(node) + acls(OPEN_ACL) + i32(-1)),
                (Op.DELETE, version_body(node)),
            ]
        )
        wire.ok(Op.CLOSE)
        self.session().digest_md5("ann", "wrong-secret")
        self.assertEqual(self.member.terminate(), 0)

        text = path.read_text()
        self.assertNotIn("secret", text)
        lines = [json.loads(line) for line in text.splitlines()][2:]  # the start has opened and closed a session
        self.assertEqual({line["address"] for line in lines}, {"127.0.0.1"})
        self.assertEqual(
            [
                (
                    line["method"].removeprefix("/zookeeper.ZooKeeper/"),
                    line.get("user"),
                    line["outcome"],
                    [f"{key['op']} {key['key']}" for key in line.get("keys", [])],
                )
                for line in lines
            ],
            [
                ("Connect", None, "OK", []),
                ("Auth", "sasl:ann", "OK", []),
                ("Create", "sasl:ann", "OK", [f"put zk{node}"]),
                ("SetData", "sasl:ann", "FailedPrecondition", [f"put zk{node}"]),
                ("Multi", "sasl:ann", "OK", ["put zk/b", "delete zk/b"]),
                ("SetACL", "sasl:ann", "OK", [f"put zk.node/{node}"]),
                ("SetACL", "sasl:ann", "PermissionDenied", [f"put zk.node/{node}"]),
                ("Delete", "sasl:ann", "OK", [f"delete zk{node}"]),
                ("CloseSession", "sasl:ann", "OK", []),
                ("Connect", None, "OK", []),
                ("Auth", None, "PermissionDenied", []),
            ],
        )
        self.assertEqual(int(lines[0]["lease"], 16), wire.session)
        self.assertEqual((lines[2]["revision"], lines[3]["message"]), (created.zxid, "BadVersion"))
