"""Checks `conclavectl cert` and --certs-dir: who may connect, renewal, expiry warnings, and the documented CA rotation."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Member, ProductionCluster, Tls, wait_until
from cluster.ports import reserve_ports
from cluster.preload import Preload
from cluster.production import join_flags
from e2e.support.certs_dir import give_member_folder, tls_of
from e2e.support.ctl import run_ctl
from e2e.support.http_json import exchange
from e2e.support.settings import FAULTS_LIBRARY, SERVER
from e2e.support.shell import Shell, code_blocks

DAY = 24 * 3600
PAGE = pathlib.Path(__file__).parents[4] / "docs/operations/security.md"
KEY = {"key": "aw=="}


def log_of(member):
    return pathlib.Path(member.log_path).read_text()


def wait_for_log(member, text):
    wait_until(lambda: text in log_of(member), HANG_LIMIT_S, f"{text!r} in the log of {member.name}")


def documented_steps(heading):
    return [commands for _, commands in code_blocks(PAGE.read_text().split(f"## {heading}")[1].split("\n## ")[0])]


def served_certificate(member):
    with contextlib.closing(member.http_connection()) as connection:
        connection.connect()
        return connection.sock.getpeercert()


def days_left(member):
    return round((ssl.cert_time_to_seconds(served_certificate(member)["notAfter"]) - time.time()) / DAY)


def days_in_metric(member):
    _, page = exchange(member.http_connection(), "/metrics")
    series = re.findall(r'^conclave_tls_certificate_expiry_timestamp_seconds\{use="(.*)"\} (.*)$', page, re.MULTILINE)
    return {use: round((float(value) - time.time()) / DAY) for use, value in series}


def keep_connected(stack, context, port, is_zookeeper):
    """Opens one connection. Returns a function that says if a request on it gets an answer."""
    link = stack.enter_context(contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=HANG_LIMIT_S, context=context)))
    link.connect()
    link.auto_open = 0

    def call_zookeeper(request):
        link.sock.sendall(struct.pack(">i", len(request)) + request)
        return bool(link.sock.recv(4096))

    def answers():
        try:
            if is_zookeeper:
                return call_zookeeper(struct.pack(">ii", -2, 11))  # a ping
            link.request("GET", "/metrics")
            return b"conclave_version" in link.getresponse().read()
        except (OSError, http.client.HTTPException):
            return False

    if is_zookeeper:
        assert call_zookeeper(struct.pack(">iqiqi16x", 0, 0, 1000 * HANG_LIMIT_S, 0, 16)), "no session"
    return answers


class CertsTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.certs = self.folder / "certs"
        self.root = self.certs / "clients/root"
        self.faults = {}

    def preload(self, name, data_dir, offset_s):
        self.faults[name] = Preload(FAULTS_LIBRARY, str(self.folder / f"{name}.faults"), data_dir)
        self.addCleanup(self.faults[name].close)
        self.faults[name].set_clock(offset_s, 1)
        return self.faults[name].environment

    def cluster(self, size=1, flags=(), offset_s=None):
        if not self.certs.exists():
            run_ctl("cert", "init", "--dir", self.certs, "--host", "service.test,10.9.8.7")

        def prepare(member):
            give_member_folder(self.certs, member)
            if offset_s is not None:
                member.environment = self.preload(member.name, member.data_dir, offset_s)

        return self.enterContext(Cluster(Binary.of(SERVER), size, flags=flags, tls=tls_of(self.certs), prepare=prepare))

    def ask(self, member, *arguments, user="root", **options):
        return run_ctl("--endpoints", member.client_address, "--certs-dir", self.certs / "clients" / user, *arguments, **options)

    def run_commands(self, commands):
        with Shell(self.folder, os.environ) as shell:
            shell.run(commands)

    def put_through_each(self, cluster):
        for member in cluster.members:
            self.ask(member, "put", "k", member.name)

    def context(self, *pair):
        context = ssl.create_default_context(cafile=self.root / "ca.crt")
        if pair:
            context.load_cert_chain(*pair)
        return context

    def signed_by_member_ca(self):
        """Returns a pair such as any member can issue, with the name root and a foreign host."""
        pair, member = (self.folder / "forged.crt", self.folder / "forged.key"), self.certs / "member"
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
                "/CN=root",
                "-CA",
                member / "member-ca.crt",
                "-CAkey",
                member / "member-ca.key",
                "-addext",
                "basicConstraints=CA:FALSE",
                "-addext",
                "subjectAltName=IP:192.0.2.1",
                "-out",
                pair[0],
                "-keyout",
                pair[1],
            ],
            check=True,
            capture_output=True,
        )
        return pair

    def assert_rejected(self, port, context, alert):
        with (
            socket.create_connection(("127.0.0.1", port), HANG_LIMIT_S) as plain,
            self.assertRaisesRegex(ssl.SSLError, alert),
            context.wrap_socket(plain, server_hostname="127.0.0.1") as secured,
        ):
            secured.recv(1)

    def test_files_are_private_and_bad_input_changes_nothing(self):
        run_ctl("cert", "init", "--dir", self.certs)
        before = {path: path.read_bytes() for path in self.certs.rglob("*") if path.is_file()}
        self.assertEqual(
            sorted(str(path.relative_to(self.certs)) for path in before),
            [
                "client-ca.key",
                "clients/root/ca.crt",
                "clients/root/tls.crt",
                "clients/root/tls.key",
                "issued/root.crt",
                "member/client-ca.crt",
                "member/hosts",
                "member/member-ca.crt",
                "member/member-ca.key",
            ],
        )
        self.assertEqual({path.stat().st_mode & 0o777 for path in before}, {0o600})
        subprocess.run(
            ["openssl", "verify", "-x509_strict", "-purpose", "sslclient", "-CAfile", self.certs / "member/client-ca.crt", self.root / "tls.crt"],
            check=True,
            capture_output=True,
        )
        for arguments, error in (
            (["init"], "already exists"),
            (["init", "--host", "a:2379"], "without a port"),
            (["client", "../x"], "without /"),
            (["client", "x" * 65], "1 to 64"),
            (["client", "a\n"], "control"),
            (["client", "ada", "--days", "0"], "1 to 3650"),
            (["client"], "name of one user"),
            (["revoke"], "name of one user"),
            (["revoke", "ada"], "no certificate of"),
            (["revoke", "../x"], "without /"),
            (["revoke", "root", "--keep-current"], "no earlier certificate"),
            (["revoke", "--file", self.root / "tls.key"], "expected a certificate"),
            (["revoke", "--file", self.certs / "member/client-ca.crt"], "no client certificate"),
            (["rotate", "--clients-updated"], "no rotation is in progress"),
        ):
            done = run_ctl("cert", *arguments, "--dir", self.certs, check=False)
            self.assertTrue(done.returncode != 0 and error in done.stderr, done)
        self.assertIn("cannot read the CAs", run_ctl("cert", "client", "ada", "--dir", self.root, check=False).stderr)
        self.assertEqual(before, {path: path.read_bytes() for path in self.certs.rglob("*") if path.is_file()})

    def test_server_rejects_conflicting_flags_and_wrong_folders(self):
        run_ctl("cert", "init", "--dir", self.certs)
        good = f"--certs-dir={self.certs}/member"
        for flags, error in (
            ([good, "--cert-file=c", "--peer-auto-tls"], "either this flag or --cert-file, --peer-auto-tls"),
            ([good, "--listen-peer-urls=http://127.0.0.1:0"], "--listen-peer-urls: expected an https URL"),
            ([f"--certs-dir={self.certs}"], 'the folder "member"'),
        ):
            done = subprocess.run(
                [
                    SERVER,
                    f"--data-dir={self.folder}/data",
                    "--listen-client-urls=https://127.0.0.1:0",
                    "--advertise-client-urls=https://127.0.0.1:1",
                    "--listen-peer-urls=https://127.0.0.1:0",
                    *flags,
                ],
                capture_output=True,
                text=True,
                timeout=HANG_LIMIT_S,
                check=False,
            )
            self.assertTrue(done.returncode == 1 and error in done.stderr, done)

    def test_each_port_accepts_only_its_own_ca(self):
        (member,) = self.cluster().members
        names = {name for _, name in served_certificate(member)["subjectAltName"]}
        self.assertLessEqual({"service.test", "10.9.8.7", "localhost", "127.0.0.1", socket.gethostname()}, names)
        self.assert_rejected(member.peer_port, self.context(self.root / "tls.crt", self.root / "tls.key"), "UNKNOWN_CA")
        self.assert_rejected(member.client_port, self.context(*self.signed_by_member_ca()), "UNKNOWN_CA")
        for port in (member.peer_port, member.client_port):
            self.assert_rejected(port, self.context(), "CERTIFICATE_REQUIRED")
        wait_for_log(member, "rejected peer connection")

    def test_peers_are_verified_by_ca_and_not_by_address(self):
        (member,) = self.cluster().members
        pair = self.signed_by_member_ca()
        (port,) = reserve_ports(1)
        self.addCleanup(port.release)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.root / "ca.crt")
        context.load_cert_chain(*pair)
        context.verify_mode = ssl.CERT_REQUIRED
        with (
            socket.create_server(("127.0.0.1", port.number)) as listener,
            self.context(*pair).wrap_socket(socket.create_connection(("127.0.0.1", member.peer_port), HANG_LIMIT_S), server_hostname="127.0.0.1"),
        ):
            listener.settimeout(HANG_LIMIT_S)
            self.ask(member, "member", "add", "other", "--learner", f"--peer-urls=https://127.0.0.1:{port.number}")
            with context.wrap_socket(listener.accept()[0], server_side=True) as dialled:
                self.assertTrue(dialled.recv(1), "the member begins the peer protocol")
        self.assertNotIn("rejected peer connection from", log_of(member))

    def test_certificate_names_the_user_by_flag_variable_or_context(self):
        (member,) = self.cluster().members
        for command in ("user add root:lost", "user add ada --no-password", "auth enable"):
            self.ask(member, *command.split())
        run_ctl("cert", "client", "ada", "--dir", self.certs, "--days", 5)
        ada = self.certs / "clients/ada"
        self.assertIn("permission denied", self.ask(member, "user", "list", user="ada", check=False).stderr)
        wait_for_log(member, "a client connection's certificate (CN = ada) expires on")
        self.assertNotIn("(CN = root)", log_of(member))
        endpoint = f"--endpoints={member.client_address}"
        run_ctl(endpoint, "user", "list", environment={"ETCDCTL_CERTS_DIR": str(self.root)})
        self.ask(member, "user", "list", environment={"ETCDCTL_CERT": "/other", "ETCDCTL_CERTS_DIR": str(ada)})
        self.ask(member, "user", "list", "--cert", self.root / "tls.crt", "--key", self.root / "tls.key", user="ada")
        (self.folder / "conclave").mkdir()
        (self.folder / "conclave/contexts.yaml").write_text(
            f"current: c\ncontexts:\n  c:\n    endpoints: {member.client_address}\n    certs_dir: ../certs/clients/root\n"
        )
        contexts = {"XDG_CONFIG_HOME": str(self.folder)}
        run_ctl("user", "passwd", "root", "--interactive=false", stdin="found\n", environment=contexts)
        self.assertIn("permission denied", run_ctl("user", "list", "--certs-dir", ada, environment=contexts, check=False).stderr)
        self.ask(member, "user", "list", "--user=root:found", user="ada")

    def test_joined_cluster_names_the_join_hosts_and_recovers_roots_password(self):
        def move_third_voter(member: Member) -> None:
            third = cluster.members[2]
            third.peer_address = f"127.0.0.2:{third.peer_port}"
            member.cluster_flags += [*join_flags(cluster.members[:3]), f"--listen-peer-urls={member.peer_url}"]

        cluster = ProductionCluster(Binary.of(SERVER), prepare=move_third_voter)
        nodes = self.enterContext(cluster).members
        self.certs = cluster.certs
        self.assertIn(("IP Address", "127.0.0.2"), served_certificate(nodes[0])["subjectAltName"])
        self.assertIn("user name is empty", str(exchange(nodes[0].http_connection(), "/v3/kv/put", KEY)))
        self.ask(nodes[1], "user", "passwd", "root", "--interactive=false", stdin="first\n")
        self.ask(nodes[0], "user", "list", "--user=root:first")
        run_ctl("auth", "reset-root", "--data-dir", nodes[2].data_dir, "--interactive=false", stdin="second\n")
        self.ask(nodes[0], "user", "list", "--user=root:second")

    def test_browser_needs_only_a_password_if_certificates_are_optional(self):
        (member,) = self.cluster(flags=("--client-cert-auth=false",)).members

        def browser():
            return http.client.HTTPSConnection("127.0.0.1", member.client_port, timeout=HANG_LIMIT_S, context=self.context())

        for path in ("/v3/kv/put", "/v3/kv/range", "/v3/auth/user/add", "/v3/maintenance/snapshot"):
            self.assertIn("certificate is required while authentication is disabled", str(exchange(browser(), path, KEY)))
        for command in ("user add root:secret", "auth enable"):
            self.ask(member, *command.split())
        self.assertIn("user name is empty", str(exchange(browser(), "/v3/kv/put", KEY)))
        _, login = exchange(browser(), "/v3/auth/authenticate", {"name": "root", "password": "secret"})
        self.assertEqual(exchange(browser(), "/v3/kv/put", KEY, {"Authorization": json.loads(login)["token"]})[0], 200)
        self.assertEqual(exchange(browser(), "/console/")[0], 200)
        self.ask(member, "user", "list")
        self.assert_rejected(member.client_port, self.context(*self.signed_by_member_ca()), "UNKNOWN_CA")

    def test_renewal_under_load_with_skew_after_expiry_and_on_a_full_disk(self):
        run_ctl("cert", "init", "--dir", self.certs, environment=self.preload("ctl", "/nonexistent", -200 * DAY))
        cluster = self.cluster(3, offset_s=-61 * DAY)
        members = cluster.members
        self.assertEqual([days_left(member) for member in members], [29] * 3)
        statuses, running = [], [True]

        def load(member):  # Each put makes a new connection, and a TLS error ends the test.
            while running:
                statuses.append(exchange(member.http_connection(), "/v3/kv/put", KEY)[0])

        with ThreadPoolExecutor() as pool:
            loads = [pool.submit(load, member) for member in members]
            try:
                for member, skew_s in zip(members, (0, 50 * 60, 0), strict=True):
                    wanted = statuses.count(200) + 20
                    wait_until(lambda wanted=wanted: statuses.count(200) >= wanted, HANG_LIMIT_S, "puts")
                    self.faults[member.name].set_clock(skew_s, 1)
                    self.assertEqual(days_left(member), 90)
            finally:
                running.clear()
            for each in loads:
                each.result()
        for member in members:
            self.faults[member.name].set_clock(-100 * DAY, 1)
            self.assertRaisesRegex(ssl.SSLError, "has expired", served_certificate, member)
        cluster.kill()
        for member, skew_s in zip(members, (0, 50 * 60, 0), strict=True):
            self.faults[member.name].set_clock(skew_s, 1)
        cluster.start()
        self.put_through_each(cluster)
        self.assertEqual(days_in_metric(members[0]), {"server": 90, "peer": 90, "client-ca": 3450, "peer-ca": 3450})
        self.faults["m0"].set_clock(-61 * DAY, 1)
        self.assertEqual(days_left(members[0]), 29)
        self.faults["m0"].set_disk(is_full=True)
        self.faults["m0"].set_clock(0, 1)
        self.assertEqual(days_left(members[0]), 90)

    def cert(self, *arguments, **options):
        return run_ctl("cert", *arguments, "--dir", self.certs, **options)

    def issue(self, user, *flags):
        """Returns a TLS context with a new certificate of the user."""
        self.cert("client", user, *flags)
        return self.context(self.certs / f"clients/{user}/tls.crt", self.certs / f"clients/{user}/tls.key")

    def test_documented_ca_rotation_keeps_serving_and_waits_for_every_member(self):
        cluster = self.cluster(3)
        first, *others = cluster.members
        old = self.context(self.root / "tls.crt", self.root / "tls.key")
        start, proceed = documented_steps("Rotate the CAs")
        self.run_commands(start)
        self.assertIn("step 1 of 3 is in progress", self.cert("rotate", check=False).stderr)
        for missing in ("ca.crt", "member-ca.key", "ca.crt"):
            # The restarts make a member with the new files connect to members with the old ones.
            give_member_folder(self.certs, first)
            first.terminate()
            cluster.start()
            self.put_through_each(cluster)
            give_member_folder(self.certs, others[0])
            early = self.cert("rotate", "--clients-updated", "--endpoints", first.client_address, check=False)
            self.assertRegex(early.stderr, rf"m2 has not loaded the current \S*{missing}")
            self.assertEqual(early.returncode, 1)
            give_member_folder(self.certs, others[1])
            others[1].terminate()  # This is faster than waiting for its reload. m1 is never restarted.
            cluster.start()
            self.run_commands(f"export ETCDCTL_ENDPOINTS={first.client_address}\n{proceed}")
        self.assertFalse((self.certs / "rotation").exists())
        old.load_verify_locations(self.root / "ca.crt")
        for member in cluster.members:
            self.assert_rejected(member.client_port, old, "UNKNOWN_CA")
        self.put_through_each(cluster)

    def test_rotation_replaces_expired_cas_and_repeats_an_interrupted_step(self):
        self.cert("init", environment=self.preload("first", "/nonexistent", -3660 * DAY))
        earlier = self.preload("later", "/nonexistent", -100 * DAY)
        for user, days in (("root", 365), ("ada", 365), ("revoked", 365), ("expired", 5)):
            self.cert("client", user, "--days", days, environment=earlier)
        self.cert("revoke", "revoked")
        self.cert("rotate")
        proceed = ("rotate", "--clients-updated", "--skip-member-check")
        (self.root / "tls.key").unlink()
        (self.root / "tls.key").mkdir()
        self.assertNotEqual(self.cert(*proceed, check=False).returncode, 0)
        (self.root / "tls.key").rmdir()
        self.assertRegex(self.cert("rotate").stdout, r"(?s)interrupted.*: expired.*: revoked.*Step 2 of 3.*users: ada, root\.")
        self.cert(*proceed)
        self.assertIn("complete", self.cert(*proceed).stdout)
        (member,) = self.cluster().members
        self.ask(member, "get", "k", user="ada")
        for folder in (self.certs / "clients/revoked", self.certs / "clients/expired"):
            self.assert_rejected(member.client_port, self.context(folder / "tls.crt", folder / "tls.key"), "UNKNOWN_CA")

    def test_revoking_the_current_certificate_of_root_warns_and_rotation_summarizes_revoked_users(self):
        self.cert("init")
        self.cert("client", "root")
        self.assertEqual(self.cert("revoke", "root", "--keep-current").stderr, "")
        self.assertIn("cert client root", self.cert("revoke", "root").stderr)
        for user in "abcdef":
            self.cert("client", user)
            self.assertEqual(self.cert("revoke", user).stderr, "")
        self.assertEqual(re.findall("Skipped.*", self.cert("rotate").stdout), ["Skipped the users with revoked certificates: a, b, c, d, e and 2 more."])

    def test_documented_revocation_rejects_all_certificates_of_the_user_without_a_restart(self):
        (member,) = self.cluster().members
        revoked = [self.issue("ada")]
        shutil.rmtree(self.certs / "issued")  # as in the folder of an earlier release
        revoked += [self.issue("ada"), self.issue("bob")]
        shutil.rmtree(self.certs / "clients/ada")
        self.run_commands(*documented_steps("Revoke a client"))
        self.assertIn("already on the revocation list", self.cert("revoke", "ada", check=False).stderr)
        self.cert("rotate")
        self.cert("rotate", "--clients-updated", "--skip-member-check")
        self.cert("revoke", "bob", "--keep-current")  # The key that issued the earlier certificate is gone.
        checked = subprocess.run(
            ["openssl", "crl", "-noout", "-in", "client.crl", "-CAfile", "client-ca.crt"], cwd=self.certs / "member", check=True, capture_output=True, text=True
        )
        self.assertIn("verify OK", checked.stderr)
        give_member_folder(self.certs, member)
        for context in revoked:
            context.load_verify_locations(self.root / "ca.crt")
            self.assert_rejected(member.client_port, context, "REVOKED")
        self.issue("ada")
        for user in ("ada", "bob"):
            self.ask(member, "get", "k", user=user)

    def test_revocation_closes_only_the_watch_of_the_revoked_client(self) -> None:
        (member,) = self.cluster().members
        watches = {}
        for user in ("ada", "bob"):
            link = http.client.HTTPSConnection("127.0.0.1", member.client_port, timeout=HANG_LIMIT_S, context=self.issue(user))
            self.addCleanup(link.close)
            link.request("POST", "/v3/watch", json.dumps({"create_request": KEY}))
            watches[user] = link.getresponse()
            self.assertIn(b"created", watches[user].readline())
        self.cert("revoke", "ada")
        give_member_folder(self.certs, member)
        wait_for_log(member, "closed client connections with revoked certificates: 1")
        self.ask(member, "put", "k", "secret")
        self.assertIn(b"events", watches["bob"].readline())
        with self.assertRaises(http.client.IncompleteRead) as closed:
            watches["ada"].read()
        self.assertEqual(closed.exception.partial, b"")

    def test_revocation_closes_only_that_clients_connections_on_every_listener(self):
        cluster = self.cluster(3)
        member, stack = cluster.members[0], self.enterContext(contextlib.ExitStack())
        ports = {"client": member.client_port}
        member.terminate()
        for listener, port in zip(("client-http", "metrics", "zookeeper"), reserve_ports(3), strict=True):
            self.addCleanup(port.release)
            ports[listener] = port.number
            member.cluster_flags.append(f"--listen-{listener}-urls=https://127.0.0.1:{port.number}")
        cluster.start()
        self.ask(member, "put", "k", "v")
        wait_until(lambda: member.metric("conclave_zookeeper_serving"), HANG_LIMIT_S, "the ZooKeeper listener")
        contexts = {user: self.issue(user) for user in ("revoked", "valid")}
        links = {(user, name): keep_connected(stack, contexts[user], port, name == "zookeeper") for user in contexts for name, port in ports.items()}

        def expect_served(*users):
            self.assertEqual({key for key, answers in links.items() if answers()}, {(user, name) for user in users for name in ports})

        expect_served("revoked", "valid")
        self.cert("revoke", "revoked")
        give_member_folder(self.certs, member)
        wait_for_log(member, "closed client connections with revoked certificates: 4")
        expect_served("valid")
        self.assertNotIn("closed peer connections", log_of(member))

    def test_revocation_lists_of_the_folder_and_the_flag_both_apply_and_survive_corruption(self):
        self.cert("init")
        revoked, crl = [self.issue("ada"), self.issue("bob")], self.certs / "member/client.crl"
        self.cert("revoke", "--file", self.certs / "clients/ada/tls.crt")
        other = crl.rename(self.folder / "other.crl")
        other.write_text(other.read_text(), encoding="utf-16")
        self.cert("revoke", "bob")
        (member,) = self.cluster(flags=(f"--client-crl-file={other}",)).members
        crl.write_text(crl.read_text()[:100])
        self.assertIn("expected intact revocation lists", self.cert("revoke", "root", check=False).stderr)
        give_member_folder(self.certs, member)
        for context in revoked:
            self.assert_rejected(member.client_port, context, "REVOKED")
        wait_for_log(member, "client.crl: revocation list 1 is corrupt")

    def test_documented_replacement_of_a_lost_folder_keeps_existing_clients(self):
        (member,) = self.cluster().members
        lost = self.certs.rename(self.folder / "lost")
        shutil.copytree(lost / "member", self.certs / "member")
        self.run_commands(*documented_steps("Replace a lost folder"))
        give_member_folder(self.certs, member)
        for folder in (self.certs, lost):
            run_ctl("--endpoints", member.client_address, "--certs-dir", folder / "clients/root", "get", "k")

    def test_renewal_keeps_the_owner_and_mode_of_the_files(self):
        run_ctl("cert", "init", "--dir", self.certs)
        key = self.root / "tls.key"
        owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
        os.chown(key, *owner)
        key.chmod(0o640)
        before = key.read_bytes()
        run_ctl("cert", "client", "root", "--dir", self.certs)
        self.assertNotEqual(key.read_bytes(), before)
        self.assertEqual((key.stat().st_uid, key.stat().st_gid, key.stat().st_mode & 0o777), (*owner, 0o640))

    def test_failed_reload_has_a_finding_and_a_metric_until_it_is_corrected(self):
        (member,) = self.cluster().members

        def findings():
            checks = json.loads(self.ask(member, "doctor", "-w", "json", check=False).stdout)["checks"]
            return [finding["text"] for check in checks if check["name"] == "certificates" for finding in check["findings"]]

        wait_until(lambda: len(days_in_metric(member)) == 4, HANG_LIMIT_S, "the expiry times")
        self.assertEqual(member.metric("conclave_tls_reload_failed"), 0)
        os.remove(f"{member.data_dir}.certs/member-ca.key")
        (finding,) = findings()
        self.assertRegex(finding, "m0 cannot reload its TLS files.*member-ca.key")
        self.assertEqual(member.metric("conclave_tls_reload_failed"), 1)
        give_member_folder(self.certs, member)
        wait_until(lambda: member.metric("conclave_tls_reload_failed") == 0, HANG_LIMIT_S, "the reload")
        self.assertEqual(findings(), [])

    def test_external_certificates_have_the_metric_and_the_warning(self):
        authority = Authority(str(self.folder / "ca"))
        own, dialling = authority.issue(to_days=10), authority.issue(to_days=40)
        flags = (f"--peer-client-cert-file={dialling.cert}", f"--peer-client-key-file={dialling.key}")
        (member,) = self.enterContext(Cluster(Binary.of(SERVER), flags=flags, tls=Tls(authority.cert, own, dialling))).members
        expected = {"server": 10, "peer": 10, "peer-client": 40, "client-ca": 1000, "peer-ca": 1000}
        wait_until(lambda: days_in_metric(member) == expected, HANG_LIMIT_S, "the expiry times")
        wait_for_log(member, "the server certificate (CN = m) expires on")
        renewed = authority.issue(to_days=60)
        os.replace(renewed.cert, own.cert)
        os.replace(renewed.key, own.key)
        wait_until(lambda: days_in_metric(member) == expected | {"server": 60, "peer": 60}, HANG_LIMIT_S, "the new expiry times")
        self.assertEqual(log_of(member).count("the server certificate"), 1)
