"""Kerberos logins on the ZooKeeper listener, against a real KDC: Java's client, kazoo, new keys, and the causes of failures.

python3 -m e2e zookeeper_kerberos [unittest's arguments]
"""

import base64
import json
import os
import time
import unittest.mock

import kerberos
from kazoo.client import KazooClient
from kazoo.security import make_acl

from cluster import HANG_LIMIT_S
from cluster.member import MemberFailed
from e2e.compat.zookeeper.kdc import REALM, Kdc
from e2e.compat.zookeeper.programs.shells import ZKCLI, output_of
from e2e.compat.zookeeper.programs.workspace import Workspace
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.reference import JAVA, Reference, debian_class_path
from e2e.support.zookeeper.wire import Error, Op, buf, create_body, read_body

SERVICE = "zookeeper/localhost"
SERVICE_BY_ADDRESS = "zookeeper/127.0.0.1"
CLIENT = "rs/worker"
SHORTEN = ("--zookeeper-kerberos-remove-host", "--zookeeper-kerberos-remove-realm")


class Initiator:
    """The client's side of one login, with mutual authentication."""

    def __init__(self, service=SERVICE):
        _, self.context = kerberos.authGSSClientInit(service.replace("/", "@"))
        self.ticket = self.step(b"")

    def response(self):
        return base64.b64decode(kerberos.authGSSClientResponse(self.context) or "")

    def step(self, challenge):
        kerberos.authGSSClientStep(self.context, base64.b64encode(challenge).decode())
        return self.response()

    def log_in(self, wire, layer=1, act_as=b""):
        """Returns the error code of the last reply."""
        reply = wire.call(Op.SASL, buf(self.ticket))
        if reply.err:
            return reply.err
        offer = wire.ok(Op.SASL, buf(self.step(reply.buffer()))).buffer()
        kerberos.authGSSClientUnwrap(self.context, base64.b64encode(offer).decode())
        assert self.response() == b"\1\0\0\0"
        kerberos.authGSSClientWrap(self.context, base64.b64encode(bytes([layer, 0, 0, 0]) + act_as).decode())
        return wire.call(Op.SASL, buf(self.response())).err


class KerberosTest(ListenerTest):
    def setUp(self):
        self.kdc = Kdc(self.enterContext(Workspace()))
        self.enterContext(unittest.mock.patch.dict(os.environ, self.kdc.environment))
        self.kdc.add(SERVICE, SERVICE_BY_ADDRESS, CLIENT)
        self.keytab = self.kdc.new_keys("server", SERVICE, SERVICE_BY_ADDRESS)
        self.client_keytab = self.kdc.new_keys("client", CLIENT)
        self.renew_tickets()
        self.audit = self.file("")

    def renew_tickets(self):
        self.kdc.log_in(CLIENT, self.client_keytab)

    def start_with_keytab(self, *flags):
        self.start(f"--zookeeper-kerberos-keytab={self.keytab}", f"--audit-log={self.audit}", *flags)

    def jaas(self, section, keytab, principal, more=""):
        return self.file(
            f'{section} {{\n  com.sun.security.auth.module.Krb5LoginModule required\n  useKeyTab=true\n  keyTab="{keytab}"\n'
            f'  storeKey=true\n  useTicketCache=false\n  principal="{principal}";\n{more}}};\n'
        )

    def logins(self, count):
        """Returns the audit log's lines about authentication, once it has so many."""

        def read():
            lines = [json.loads(line) for line in self.audit.read_text().split("\n")[:-1]]
            found = [line for line in lines if line["method"].endswith("/Auth")]
            return found if len(found) >= count else None

        return self.eventually(read, f"{count} logins in the audit log")

    def assert_rejected(self, initiator, cause, **choices):
        """Checks that the login fails, and that the audit log gives the cause."""
        wire = self.session()
        self.assertEqual(initiator.log_in(wire, **choices), Error.AUTH_FAILED)
        self.assertTrue(wire.is_closed_next())

        def line():
            return next((line for line in self.logins(1) if int(line["lease"], 16) == wire.session), None)

        self.assertRegex(self.eventually(line, "the audit line")["message"], cause)

    def java_session(self, connect_string, commands):
        flags = [
            *JAVA[1:],
            f"-Djava.security.krb5.conf={self.kdc.configuration}",
            f"-Dzookeeper.server.principal={SERVICE}",
            f"-Djava.security.auth.login.config={self.jaas('Client', self.client_keytab, CLIENT)}",
        ]
        return output_of(["env", f"CLIENT_JVMFLAGS={' '.join(flags)}", ZKCLI, "-server", connect_string], commands)

    def test_java_gets_the_same_identity_as_from_zookeeper_with_the_same_jaas_file(self):
        jaas, rules = self.jaas("Server", self.keytab, f"{SERVICE}@{REALM}"), "RULE:[2:$1@$0](rs@.*)s/(.)s@.*/hbase-$1/ DEFAULT"
        self.start(
            f"--zookeeper-sasl-users-file={jaas}",
            f"--zookeeper-kerberos-auth-to-local={rules}",
            "--zookeeper-kerberos-remove-host",
            "--zookeeper-require-auth=true",
        )
        properties = {
            "java.security.auth.login.config": jaas,
            "java.security.krb5.conf": self.kdc.configuration,
            "zookeeper.security.auth_to_local": rules,
            "zookeeper.kerberos.removeHostFromPrincipal": "true",
            "zookeeper.authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        }
        reference = self.enterContext(Reference(debian_class_path(), properties))
        for server in (self.cluster, reference):
            output = self.java_session(
                server.connect_string, "create /mine secret auth::cdrwa\nget /mine\ngetAcl /mine\nwhoami\ncreate /other x sasl:hbase-r:cdrwa\nget /other\n"
            )
            for line in ("secret", f"'sasl,'hbase-r@{REALM}", f"sasl: hbase-r@{REALM}", "Insufficient permission : /other"):
                self.assertIn(line, output.splitlines(), output)

    def test_kazoo_logs_in_again_on_another_member(self):
        self.start(f"--zookeeper-kerberos-keytab={self.keytab}", "--zookeeper-require-auth=true", *SHORTEN, size=3)
        client = KazooClient(
            self.cluster.connect_string,
            timeout=40,
            randomize_hosts=False,
            sasl_options={"mechanism": "GSSAPI"},
            command_retry={"max_tries": -1, "deadline": HANG_LIMIT_S},
        )
        client.start(HANG_LIMIT_S)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.create("/mine", b"secret", [make_acl("sasl", "rs", all=True)], ephemeral=True)
        self.member.kill()
        self.assertEqual(client.retry(client.get, "/mine")[0], b"secret")

    def test_identity_is_the_shortened_principal_of_the_ticket(self):
        self.start_with_keytab(*SHORTEN, "--zookeeper-super-user=boss", "--zookeeper-require-auth=true")
        wire = self.session()
        self.assertEqual(Initiator().log_in(wire), 0)
        wire.ok(Op.CREATE, create_body("/a", acl=[(31, "sasl", "boss")]))
        self.assertEqual(wire.call(Op.GET_DATA, read_body("/a")).err, Error.NO_AUTH)
        self.assertEqual([(line["user"], line["outcome"]) for line in self.logins(1)], [(f"sasl:rs,kerberos:{CLIENT}@{REALM}", "OK")])
        self.restart("--zookeeper-super-user=rs")
        wire = self.session()
        self.assertEqual(Initiator().log_in(wire), 0)
        wire.ok(Op.GET_DATA, read_body("/a"))

    def test_client_may_act_only_as_itself(self) -> None:
        self.start_with_keytab("--zookeeper-kerberos-remove-host")
        for name in ("boss", "r", "rs/other", f"{CLIENT}@OTHER.TEST"):
            self.assert_rejected(Initiator(), "act as another user", act_as=name.encode())
        for name in (f"{CLIENT}@{REALM}", f"rs@{REALM}", CLIENT, "rs", "rs\0"):
            self.assertEqual(Initiator().log_in(self.session(), act_as=name.encode()), 0, name)

    def test_ticket_for_another_service_of_the_keytab_is_rejected_unless_it_is_chosen(self) -> None:
        other = "HTTP/localhost"
        self.kdc.add(other)
        self.kdc.new_keys("server", other)
        self.start_with_keytab()
        self.assert_rejected(Initiator(other), f"{other}.*this member's principal")
        self.restart(f"--zookeeper-kerberos-principal={other}")
        self.assertEqual(Initiator(other).log_in(self.session()), 0)
        self.kdc.new_keys("only", other).replace(self.keytab)
        self.renew_tickets()
        self.restart("--zookeeper-kerberos-principal=*")
        self.assertEqual(Initiator(other).log_in(self.session()), 0)

    def test_ticket_alone_gives_no_identity_and_works_only_once(self):
        self.start_with_keytab("--zookeeper-require-auth=true")
        wire, initiator = self.session(), Initiator()
        wire.ok(Op.SASL, buf(initiator.ticket))
        self.assertEqual(wire.call(Op.GET_DATA, read_body("/")).err, Error.AUTH_REQUIRED)
        self.assert_rejected(initiator, "replay")

    def test_security_layer_and_malformed_tokens_are_rejected(self):
        self.start_with_keytab()
        self.assert_rejected(Initiator(), "qop=auth", layer=4)
        ticket = Initiator().ticket
        for token in (b"", b"\x60", ticket[:-1], ticket[:40], ticket + bytes(200_000)):
            self.assertEqual(self.session().call(Op.SASL, buf(token)).err, Error.AUTH_FAILED)
        self.assertEqual(Initiator().log_in(self.session()), 0)

    def test_new_key_works_without_a_restart_and_old_tickets_stay_valid(self):
        self.start_with_keytab(f"--zookeeper-kerberos-principal={SERVICE}")
        old, too_old = Initiator(), Initiator()
        only_new = self.kdc.new_keys("new", SERVICE)
        self.renew_tickets()
        self.assert_rejected(Initiator(), rf"kvno 3 .*install a keytab.*{SERVICE}@{REALM} \(kvno 2\)")
        self.assert_logs("install a keytab")
        with self.keytab.open("ab") as keytab:
            keytab.write(only_new.read_bytes()[2:])  # the entries follow two bytes of version
        self.assertEqual([initiator.log_in(self.session()) for initiator in (old, Initiator())], [0, 0])
        only_new.replace(self.keytab)
        self.assert_rejected(too_old, r"kvno 2 .*renew the client's ticket.*\(kvno 3\)")
        self.assertEqual(Initiator().log_in(self.session()), 0)

    def test_ticket_for_another_principal_is_rejected(self):
        self.kdc.add("zookeeper/elsewhere")
        self.start_with_keytab()
        self.assert_rejected(Initiator("zookeeper/elsewhere"), "zookeeper/elsewhere.*check the host name")
        self.assertEqual(Initiator(SERVICE_BY_ADDRESS).log_in(self.session()), 0)
        self.restart(f"--zookeeper-kerberos-principal={SERVICE}")
        self.assert_rejected(Initiator(SERVICE_BY_ADDRESS), f"{SERVICE_BY_ADDRESS}.*check the host name")

    def test_clock_skew_is_named(self):
        self.start_with_keytab()
        self.member.environment["KRB5_CONFIG"] = str(self.file("[libdefaults]\nclockskew = 1\n"))
        self.restart()
        initiator = Initiator()
        time.sleep(3)  # the token has the time of its creation, so it now looks like one from a slow clock
        self.assert_rejected(initiator, "Clock skew too great; synchronize the clocks")

    def test_stalled_or_missing_keytab_holds_up_only_logins(self):
        self.start_with_keytab()
        saved = self.keytab.rename(self.keytab.with_suffix(".saved"))
        os.mkfifo(self.keytab)  # opening it blocks, like a disk that does not answer
        stalled = self.session()
        stalled.send(Op.SASL, buf(Initiator().ticket))
        for number in range(20):
            self.session().ok(Op.CREATE, create_body(f"/{number}"))
        pipe = self.keytab.rename(self.keytab.with_suffix(".pipe"))
        os.close(os.open(pipe, os.O_RDWR))
        # Clients retry after a closed connection, but not after AuthFailed.
        self.assertTrue(stalled.is_closed_next())
        self.assertIn(f"cannot use the keytab {self.keytab}", self.logins(1)[0]["message"])
        saved.rename(self.keytab)
        self.assertEqual(Initiator().log_in(self.resume(stalled)), 0)

    def test_one_jaas_file_serves_both_mechanisms(self):
        jaas = self.jaas("Server", self.keytab, "*", 'org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="secret";')
        self.start(f"--zookeeper-sasl-users-file={jaas}")
        self.assertEqual(Initiator().log_in(self.session()), 0)
        self.assertEqual(self.session().digest_md5("ann", "secret")[0].err, 0)

    def test_member_does_not_start_without_a_key_for_its_principal(self):
        cause = rf"no key for zookeeper/_HOST@{REALM}, only for .*{SERVICE}@{REALM} \(kvno 2\)"
        with self.assertRaisesRegex(MemberFailed, cause):
            self.start_with_keytab("--zookeeper-kerberos-principal=zookeeper/_HOST")
