"""Tests the help, member names, durations, error messages and `status` of conclavectl with real servers.

    python3 -m e2e ctl_usability [unittest's arguments]

It needs etcd and openssl.
"""

import json
import os
import socket
import socketserver
import ssl
import subprocess
import tempfile
import threading
import time

import yaml
from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Pair, Tls
from cluster.ports import reserve_ports
from e2e import REPOSITORY
from e2e.support.ctl import ToolTest, tool_environment
from e2e.support.settings import CTL, SERVER

CLOSED_PORTS = reserve_ports(2)
CLOSED, OTHER_CLOSED = (f"127.0.0.1:{port.number}" for port in CLOSED_PORTS)


class UsabilityTest(ToolTest):
    def setUp(self) -> None:
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="conclave-usability-"))
        self.directory = directory
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": CLOSED, "XDG_CONFIG_HOME": directory}

    def cluster(self, size: int = 1, server: str = "", **options) -> Cluster:
        cluster = self.enterContext(Cluster(Binary.of(server or SERVER), size, **options))
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(cluster.endpoints)
        return cluster

    def output(self, *arguments: str) -> str:
        done = self.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def until(self, expected: str, *arguments: str) -> subprocess.CompletedProcess:
        """Runs a command that waits out its time limit, with a growing limit, until it prints `expected`."""
        deadline, limit_s = time.monotonic() + HANG_LIMIT_S, 0.2
        while True:
            done = self.ctl(f"--command-timeout={limit_s:.3f}s", *arguments)
            if expected in done.stdout + done.stderr or time.monotonic() > deadline:
                self.assertIn(expected, done.stdout + done.stderr)
                return done
            time.sleep(0.1)
            limit_s = min(limit_s * 1.5, 8)


class HelpTest(UsabilityTest):
    def test_version_flag(self) -> None:
        self.assertRegex(self.output("--version"), r"\Aconclavectl version: \d+\.\d+\.\d+\nAPI version: ")
        self.assertEqual(self.output("--version"), self.output("version"))

    def test_help_and_manual_have_examples(self) -> None:
        self.assertIn("\nLocks and elections:\n", self.output("--help"))
        self.assertIn("config list", self.output("config", "--help"))
        self.assertIn("\n  conclavectl lease grant 5m\n", self.output("lease", "grant", "--help"))
        self.assertIn("\nconclavectl lease grant 5m\n", self.output("__manual"))
        self.assertIn("--command-timeout DURATION", self.output("options"))

    def test_typo_gets_a_suggestion_and_no_help(self) -> None:
        for typed, meant in (
            ("wacth a", "watch"),
            ("member lsit", "list"),
            ("get --prefx a", "--prefix"),
            ("--verison", "--version"),
            ("lease --hlep", "--help"),
            ("--debgu get key", "--debug"),
        ):
            done = self.ctl(*typed.split())
            self.assertEqual((done.returncode, done.stdout, done.stderr.splitlines()[1:]), (1, "", [f'Did you mean "{meant}"?']))


class ArgumentTest(UsabilityTest):
    def test_only_run_and_a_name_get_the_hint_about_a_missing_command(self) -> None:
        self.cluster()
        for typed in ("lock run true", "lock run -- true", "lock run true x", "lock -- run true", "lock job true", "lock run job -- true"):
            with self.subTest(typed):
                done = self.ctl(*typed.split())
                self.assertEqual((done.returncode, "lock run NAME -- COMMAND" in done.stderr), (0, typed == "lock run true"), done.stderr)

    def test_durations(self) -> None:
        self.cluster()
        self.assertIn("TTL(300s)", self.output("lease", "grant", "5m"))
        show = ("--", "sh", "-c", '"$0" lease timetolive "${ETCD_LOCK_KEY#*/}"', CTL)
        self.assertIn("TTL(3690s)", self.output("lock", "--ttl", "1h1m30s", "a", *show))
        self.assertIn("is rounded up to 900s", self.ctl("lock", "run", "--ttl", "899.5", "a", *show).stderr)
        fraction = self.ctl("lease", "grant", "1500ms")
        self.assertEqual((fraction.returncode, fraction.stderr), (128, 'Error: bad TTL "1500ms": expected a whole number of seconds\n'))

    def test_member_names(self) -> None:
        cluster = self.cluster(3, steady=True)
        target = next(member for member in cluster.members if member is not cluster.leader())
        ids = {row.split(", ")[2]: row.split(", ")[0] for row in self.output("member", "list").splitlines()}
        self.until(f" to {ids[target.name]}\n", "move-leader", target.name)
        self.assertIn(ids["m1"], self.output("member", "update", "m1", "--peer-urls", cluster.members[1].peer_url))
        self.assertIn("can only promote a learner", self.ctl("member", "promote", "m1").stderr)
        for name in ("m9", ""):
            unknown = self.ctl("member", "remove", name)
            self.assertEqual(unknown.returncode, 128)
            self.assertIn(f'no member has the name or ID "{name}"', unknown.stderr)
        self.assertEqual(len(self.output("member", "list").splitlines()), 3)


class ErrorTest(UsabilityTest):
    def expect(self, endpoint: str, cause: str, *arguments: str, status: int = 1) -> None:
        done = self.until(f"cannot connect to {endpoint}: {cause}", "--endpoints", endpoint, *(arguments or ("get", "k")))
        self.assertEqual((done.returncode, len(done.stderr.splitlines())), (status, 1), done.stderr)
        self.assertNotRegex(done.stderr, "UNKNOWN|UNAVAILABLE|ipv[46]:|SSL|Socket")

    def tls_server(self, pair: Pair) -> str:
        """Returns the endpoint of a server that presents any certificate, even one that a member would not start with."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pair.cert, pair.key)

        def handshake(connection: socket.socket, *_: object) -> None:
            connection.settimeout(HANG_LIMIT_S)
            try:
                context.wrap_socket(connection, server_side=True).close()
            except OSError:
                pass  # the client has rejected the certificate

        server = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), handshake))
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"https://127.0.0.1:{server.server_address[1]}"

    def test_connection_refused(self) -> None:
        self.expect(CLOSED, "connection refused\n")
        self.expect(CLOSED, "connection refused\n", "config", "get", "a", status=2)

    def test_timeout_keeps_the_text_of_etcdctl_in_json(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        flags = (f"--endpoints=127.0.0.1:{silent.getsockname()[1]}", "--command-timeout=100ms")
        self.assertEqual(self.ctl("get", "k", *flags).stderr, "Error: timed out while connecting\n")
        health = json.loads(self.ctl("endpoint", "health", "-w", "json", *flags).stdout)
        self.assertEqual(health[0]["error"], "context deadline exceeded")

    def test_tls(self) -> None:
        authority = Authority(os.path.join(self.directory, "ours"), "ours")
        other = Authority(os.path.join(self.directory, "other"), "other")
        trust = ("get", "k", "--cacert", authority.cert)
        address = self.cluster(tls=Tls(authority.cert, authority.issue(sans="IP:127.0.0.1"), authority.issue())).members[0].client_address
        self.expect(address, "the server expects TLS")
        self.expect(f"https://{address}", "the server's certificate is signed by an unknown CA (CN=ours)", "get", "k", "--cacert", other.cert)
        self.expect(
            f"https://{address}".replace("127.0.0.1", "localhost"),
            "the server's certificate is not valid for this host name or address, only for 127.0.0.1",
            *trust,
        )
        # The server's alert can be lost when it closes the connection, and then the message says "may require".
        self.until(" a client certificate, and none is configured\n", "--endpoints", address, *trust)
        self.expect(self.tls_server(authority.issue(from_days=-3, to_days=-1)), "the server's certificate expired on 2", *trust)
        self.expect(self.tls_server(authority.issue(from_days=2)), "the server's certificate is not valid before 2", *trust)
        self.expect(f"https://{self.cluster().members[0].client_address}", "the server does not use TLS", *trust)


class StatusTest(UsabilityTest):
    def status(self, expected: str, exit_status: int, *flags: str) -> dict:
        done = self.until(expected, "status", "-w", "json", *flags)
        self.assertEqual((done.returncode, done.stderr), (exit_status, ""), done.stdout)
        return json.loads(done.stdout)

    def check_loss_of_members(self, cluster: Cluster, product: str) -> None:
        leader = cluster.leader()
        first, second = (member for member in cluster.members if member is not leader)
        healthy = self.status('"health":"healthy"', 0, "--endpoints", first.client_address)
        self.assertEqual(healthy["problems"], [])
        self.until("Authentication:  disabled\n", "status")
        self.assertEqual(sorted(member["name"] for member in healthy["members"]), ["m0", "m1", "m2"])
        for arguments in ("user add root:p", "user add ada:p", "auth enable"):
            self.output(*arguments.split())
        self.environment["ETCDCTL_USER"] = "ada:p"  # has no role
        self.until("Authentication:  enabled\n", "status")
        commit = r" \(\S+\)" if product == "Conclave" else ""
        self.assertRegex(self.until(f" {product} ", "status").stdout, rf"\nm\d +\w+ +\S+ +{product} \d\S+{commit} +\d+ +.*B of 2.1 GB \(0%\)\n")
        first.kill()
        degraded = self.status('"health":"degraded"', 7)
        self.assertIn("unreachable", [member["role"] for member in degraded["members"] if member["name"] == first.name])
        leader.kill()
        lost = self.status("reaches 1 of 3 voting members", 8)
        self.assertEqual([member["name"] for member in lost["members"] if member["role"] != "unreachable"], [second.name])
        if product == "Conclave":
            del self.environment["ETCDCTL_USER"]
            self.until("pass --user", "status", "--endpoints", second.client_address)
            self.environment["ETCDCTL_USER"] = "ada:p"

    def test_conclave(self) -> None:
        cluster = self.cluster(3, steady=True, flags=("--bcrypt-cost=4",))
        self.check_loss_of_members(cluster, "Conclave")
        survivor = next(member for member in cluster.members if member.is_running())
        self.until("started, m2", "member", "list", "--consistency=s", "--endpoints", survivor.client_address)

    def test_every_program_reports_the_version_of_the_chart_and_one_commit(self) -> None:
        chart = yaml.safe_load((REPOSITORY / "packaging/helm/Chart.yaml").read_text())
        version, commit = chart["version"], self.output("--version").split("\nGit SHA: ")[1].strip()
        self.assertEqual(chart["appVersion"], version)
        for package in ("client/python", "jepsen-style-tests/tools/pytest-conclave"):
            self.assertIn(f'\nversion = "{version}"\n', (REPOSITORY / package / "pyproject.toml").read_text())
        self.assertIn(f"conclavectl version: {version}\n", self.output("--version"))
        self.assertEqual(subprocess.check_output([SERVER, "--version"], text=True), f"etcd Version: 3.6.14\nconclave Version: {version}\nGit SHA: {commit}\n")
        self.cluster()
        self.until(f" Conclave {version} ({commit}) ", "status")
        self.until(f'"version":"Conclave {version}","commit":"{commit}"', "status", "-w", "json")
        self.until(f"All members run Conclave {version} ({commit}) ", "doctor")

    def test_etcd(self) -> None:
        self.check_loss_of_members(self.cluster(3, "etcd", steady=True, flags=("--bcrypt-cost=4",)), "etcd")

    def test_a_member_does_not_answer_for_another_at_a_shared_address(self) -> None:
        cluster = self.cluster(3)
        first, second, _ = cluster.members
        second.kill()
        second.advertised_client_port = first.client_port
        second.start()
        self.until(f"m1, {second.peer_url}, http://{first.client_address}", "member", "list")
        second.kill()
        degraded = self.status('"health":"degraded"', 7, "--endpoints", first.client_address)
        self.assertEqual([member.get("error") for member in degraded["members"] if member["name"] == second.name], ["another member answers at its address"])

    def test_no_member_answers(self) -> None:
        unknown = self.status("connection refused", 2)
        self.assertEqual((unknown["health"], unknown["leader"]), ("unknown", None))

    def test_missing_user(self) -> None:
        self.cluster(flags=("--bcrypt-cost=4",))
        self.output("user", "add", "root:p")
        self.output("auth", "enable")
        self.assertIn("--user", self.status("user name is empty", 2)["problems"][0]["advice"])

    def test_unstarted_member_and_full_store(self) -> None:
        self.cluster(flags=("--quota-backend-bytes=50000",))
        self.output("member", "add", "new", "--learner", "--peer-urls", f"http://{OTHER_CLOSED}")
        self.assertIn("has not started", json.loads(self.ctl("status", "-w", "json").stdout)["problems"][0]["text"])
        self.output("put", "a", "x" * 48000)
        self.assertIn("database space exceeded", self.ctl("put", "b", "x" * 48000).stderr)
        self.assertEqual(self.status("NOSPACE", 8)["alarms"], [{"type": "NOSPACE", "member": "m0"}])
