"""Injects a fault for each finding of `conclavectl doctor`, and expects no finding on a healthy cluster.

    python3 -m e2e ctl_doctor [unittest's arguments]

It needs etcd and openssl.
"""

import concurrent.futures
import itertools
import json
import os
import pathlib
import re
import shutil
import socket
import tempfile
import time
from unittest import mock

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Member, ProductionCluster, Tls, wait_until
from cluster.ports import reserve_ports
from cluster.status import status_of
from e2e import REPOSITORY
from e2e.support import rpc
from e2e.support.corruption import SHORT_LOG
from e2e.support.ctl import ToolTest, take_identity, tool_environment
from e2e.support.http_json import post
from e2e.support.joining import Nodes
from e2e.support.settings import SERVER

CLOSED_PORTS = reserve_ports(1)
CLOSED = f"127.0.0.1:{CLOSED_PORTS[0].number}"
EXIT_STATUS = {"ok": 0, "unknown": 2, "warning": 7, "critical": 8}
MEMORY = "/dev/shm"


class DoctorTest(ToolTest):
    def setUp(self) -> None:
        # On a busy machine, a real disk can be slow enough for a finding.
        if os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free >= 1 << 30:
            self.enterContext(mock.patch.object(tempfile, "tempdir", MEMORY))
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="conclave-doctor-"))
        self.environment = tool_environment() | {"XDG_CONFIG_HOME": self.directory}

    def cluster(self, size: int = 1, server: str = "", **options) -> Cluster:
        cluster = self.enterContext(Cluster(Binary.of(server or SERVER), size, **options))
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(cluster.client_endpoints)
        return cluster

    def run_all(self, *commands: str) -> None:
        for command in commands:
            done = self.ctl(*command.split())
            self.assertEqual(done.returncode, 0, done.stderr)

    def expect(self, verdict: str, expected: dict[str, str], *options: str, **summaries: str) -> dict[str, dict]:
        """Repeats `doctor` until exactly the expected checks have findings with these texts, and the named checks have these summaries.

        Returns all checks by name."""
        deadline, limit_s = time.monotonic() + HANG_LIMIT_S, 0.2
        while True:
            done = self.ctl("doctor", "-w", "json", f"--command-timeout={limit_s:.3f}s", *options)
            self.assertTrue(done.stdout, done.stderr)
            report = json.loads(done.stdout)
            self.assertEqual(done.returncode, EXIT_STATUS[report["result"]])
            checks = {check["name"]: check for check in report["checks"]}
            found = {name: " ".join(f"{each['text']} {each['remedy']}" for each in check["findings"]) for name, check in checks.items() if check["findings"]}
            if (
                report["result"] == verdict
                and found.keys() == expected.keys()
                and all(expected[name] in found[name] for name in found)
                and all(checks.get(name, {}).get("summary") == text for name, text in summaries.items())
            ):
                self.assertTrue(all(each["remedy"] for check in checks.values() for each in check["findings"]))
                return checks
            self.assertLess(time.monotonic(), deadline, f"expected {verdict} with {expected} and {summaries}, but got {done.stdout}")
            time.sleep(0.1)
            limit_s = min(limit_s * 1.3, 8)

    def expect_status(self, exit_status: int, checks: dict[str, dict], *options: str) -> None:
        """Repeats `status` until it has this exit status, and the findings and remedies of these checks."""
        expected = sorted((each["text"], each["remedy"]) for check in checks.values() for each in check["findings"])

        def agrees() -> bool:
            done = self.ctl("status", "-w", "json", *options)
            summary = json.loads(done.stdout)
            found = sorted((each["text"], each["advice"]) for each in summary["problems"] + summary["notices"])
            return (done.returncode, found) == (exit_status, expected)

        wait_until(agrees, HANG_LIMIT_S, f"status to exit with {exit_status} and report {expected}")


class MembersTest(DoctorTest):
    def test_the_reference_lists_every_check(self) -> None:
        page = (REPOSITORY / "docs/reference/diagnostics.md").read_text(encoding="utf-8")
        table = page.partition("| Check | Reports |")[2].partition("\n\n")[0]
        listed = [name for cell in re.findall(r"^\| (.+?) \|", table, re.MULTILINE) for name in re.findall(r"`(.+?)`", cell)]
        self.cluster()
        self.assertCountEqual(self.expect("ok", {}), listed)

    def test_endpoint_health_names_a_rate_limit(self) -> None:
        limits = pathlib.Path(self.directory, "limits.json")
        limits.write_text(json.dumps({"limits": [{"per": "all", "methods": ["KV/Range"], "requests": "1/h"}]}))
        self.cluster(flags=(f"--rate-limits-file={limits}",))
        self.ctl("get", "k")
        done = self.ctl("endpoint", "health")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"only a rate limit.*\nError: unhealthy cluster\n$")

    def test_healthy_cluster_then_lost_members_with_authentication(self) -> None:
        cluster = self.cluster(3, flags=("--bcrypt-cost=4",))
        self.expect("ok", {}, tolerance="The cluster tolerates 1 failure.")
        self.assertIn("\nNo findings. Cluster ", self.ctl("doctor").stdout)
        self.run_all("user add root:secret", "user grant-role root root", "user add ada:secret", "auth enable")
        self.expect("unknown", {"endpoints": "Pass --user"})
        self.expect(
            "unknown",
            {"endpoints": "Check the user name and the password"},
            "--user=ada:wrong",
            cluster="No member reported its status, so the cluster was not checked.",
        )
        self.expect("ok", {}, "--user=ada:secret")
        cluster.members[2].kill()
        checks = self.expect("warning", {"members": "m2 does not answer", "tolerance": "tolerates no failure"}, "--user=ada:secret", disk="Not checked on m2.")
        self.assertEqual(checks["disk"]["result"], "unknown")
        cluster.members[1].kill()
        lost = {"quorum": "m0 reaches 1 of 3 voting members", "members": "m1 does not answer m0"}
        self.assertEqual(self.expect("critical", lost, "--user=ada:secret")["tolerance"]["result"], "unknown")
        self.expect("unknown", {"endpoints": "pass --user"})

    def test_broken_links(self) -> None:
        cluster = self.cluster(3, links=True)
        first, second, third = cluster.members
        cluster.move_leader(first)
        cluster.faults.cut_clients(third)
        self.expect("warning", {"endpoints": cluster.client_endpoints[2]})
        cluster.faults.heal()
        cluster.faults.cut(second, third)
        cluster.faults.reset(third)
        self.expect("warning", {"network": "m1 and m2 are not connected"})
        cluster.faults.cut(first, third)
        cluster.faults.reset(third)
        # The only endpoint is the isolated member, which alone would report a lost quorum.
        self.expect(
            "warning",
            {"endpoints": "m2 answers this client, but not", "members": "m2 does not answer", "tolerance": "tolerates no failure"},
            f"--endpoints={cluster.client_endpoints[2]}",
        )

    def test_learner(self) -> None:
        cluster = self.cluster(flags=("--auto-promote-learners=false",))
        ports = reserve_ports(2)
        for port in ports:
            self.addCleanup(port.release)
        learner = Member(cluster.binary, "late", cluster.directory, *(port.number for port in ports))
        self.run_all(f"member add late --learner --peer-urls={learner.peer_url}")
        self.expect_status(7, self.expect("warning", {"members": "was added, but has not started"}))
        learner.cluster_flags = [f"--initial-cluster=m0={cluster.members[0].peer_url},late={learner.peer_url}", "--initial-cluster-state=existing"]
        self.addCleanup(learner.kill)
        learner.start()
        checks = self.expect("warning", {"members": "late is a learner"})
        self.assertIn("one voting member", checks["tolerance"]["summary"])
        self.expect_status(0, checks)

    def test_members_with_different_settings(self) -> None:
        def differ(member: Member) -> None:
            if member.name == "m1":
                member.cluster_flags = [*member.cluster_flags, "--reported-version=3.5.9", "--auto-compaction-retention=1h"]

        self.cluster(3, prepare=differ)
        self.expect_status(0, self.expect("warning", {"versions": "API 3.5.9 on m1", "compaction": "is off on m0, m2"}))


class JoiningTest(DoctorTest):
    def test_waiting_nodes_spares_and_replicas(self) -> None:
        nodes = self.enterContext(Nodes(6, size=3))
        spare, replica, surplus = nodes[3], nodes[4], nodes[5]
        self.environment["ETCDCTL_ENDPOINTS"] = nodes[0].client_url
        nodes[0].start()
        self.expect("unknown", {"endpoints": "is waiting to join a cluster: "})
        nodes.form()
        replica.set_flag("--replica")
        spare.start()
        replica.start()
        spare.wait_waiting("is a spare")
        wait_until(lambda: nodes[0].roster().get("replicas"), HANG_LIMIT_S, "the replica to join")
        self.expect(
            "ok",
            {},
            f"--endpoints={replica.client_url},{spare.client_url},{nodes[1].client_url}",
            members="3 voting members and 1 read replica are running.",
            tolerance="The cluster tolerates 1 failure. Waiting as spares: n3.",
        )
        surplus.set_flag("--name", "n1")
        surplus.start()
        self.expect("warning", {"members": "n1 is waiting to join: "})
        surplus.kill()
        nodes[2].kill()
        self.expect("warning", {"members": "a spare replaces it", "tolerance": "2 of 3 voting members"})

    def test_dead_replica_keeps_its_role_and_is_unreachable(self) -> None:
        nodes = self.enterContext(Nodes(2, size=1))
        nodes.form()
        nodes[1].set_flag("--replica")
        nodes.start([nodes[1]])
        nodes[1].kill()
        self.environment["ETCDCTL_ENDPOINTS"] = nodes[0].client_url
        self.assertRegex(self.ctl("cluster", "status").stdout, "n1 .* replica .* down: unreachable\n")
        for command, row in (("status", "replica, unreachable"), ("top", "replica, no answer")):
            wait_until(lambda command=command, row=row: row in self.ctl(command, "--command-timeout=1s").stdout, HANG_LIMIT_S, row)

    def test_node_that_lost_its_data_waits_at_the_url_of_its_member(self) -> None:
        nodes = self.enterContext(Nodes(3))
        survivor, *lost = nodes.form()
        self.environment["ETCDCTL_ENDPOINTS"] = survivor.client_url
        for node in lost:
            node.wipe()
        for node in lost:
            node.start()
        self.expect("critical", {"quorum": "--bootstrap-from", "members": "n1 is waiting to join: the quorum is lost", "endpoints": ""})
        rows = json.loads(self.ctl("cluster", "status", "-w", "json").stdout)["nodes"]
        self.assertEqual([row["role"] for row in rows if row["name"] == "n1"], ["voter", "waiting"])

    def test_unreachable_spare_is_blocked(self) -> None:
        nodes = self.enterContext(Nodes(2, size=1))
        nodes.form()
        self.environment["ETCDCTL_ENDPOINTS"] = nodes[0].client_url
        nodes[1].set_flag("--initial-advertise-peer-urls", f"http://{CLOSED}")
        nodes[1].start()
        self.expect("warning", {"members": "n1 is blocked: "}, tolerance="A cluster of one voting member tolerates no failure.")
        self.assertRegex(self.ctl("cluster", "status").stdout, f"n1 +blocked +http://{CLOSED} .*{CLOSED}")

    def test_cluster_below_its_target_size(self) -> None:
        nodes = self.enterContext(Nodes(1, size=1))
        nodes.form()
        self.environment["ETCDCTL_ENDPOINTS"] = nodes[0].client_url
        post(nodes[0], "cluster/resize", {"size": 3})
        self.expect("warning", {"tolerance": "its target size is 3"})

    def test_cluster_that_is_still_forming(self) -> None:
        nodes = self.enterContext(Nodes(3, size=3))
        # This node reports that it is empty, but never asks to be admitted.
        nodes[2].set_flag("--join", nodes[2].peer_address)
        nodes[2].set_flag("--bootstrap-member", "none")
        for node in nodes:
            node.start()
        self.expect("critical", {"quorum": "still forming, and serves no clients: it has 2 of 3", "tolerance": ""}, f"--endpoints={nodes[0].client_url}")


class CatchUpTest(DoctorTest):
    """Each transfer would take about 50 s, unless the test lifts its limit."""

    LIMIT = "--snapshot-send-bytes-per-second=1048576"

    def fill(self, member: Member) -> None:
        with rpc.Connection(member.client_address) as connection:
            for key in range(200):
                connection.call_until_served("KV.Put", key=b"%d" % key, value=os.urandom(1 << 18))

    def expect_progress(self, kind: str, text: str) -> None:
        """Repeats `status` until exactly one member has an estimate, in JSON and in the text."""
        limits_s = (min(0.2 * 1.3**attempt, 8) for attempt in itertools.count())

        def is_shown() -> bool:
            short = f"--command-timeout={next(limits_s):.3f}s"  # the member does not answer clients yet
            summary = json.loads(self.ctl("status", "-w", "json", short).stdout)
            found = [each["catch_up"] for each in summary["members"] if each["catch_up"]]
            if [each["kind"] for each in found] != [kind] or not found[0]["seconds_left"] or not found[0]["percent"]:
                return False
            self.assertEqual(summary["health"], "degraded")
            return bool(re.search(rf"{text}: \d+% of \d+ \w+, [\d.]+ \w+/s, about .* left\.", self.ctl("status", short).stdout))

        wait_until(is_shown, HANG_LIMIT_S, f"status to report that {text}")

    def expect_none(self) -> None:
        self.expect("ok", {})
        self.assertEqual({each["catch_up"] for each in json.loads(self.ctl("status", "-w", "json").stdout)["members"]}, {None})

    def test_voter_that_fetches_a_snapshot(self) -> None:
        cluster = self.cluster(3, flags=(*SHORT_LOG, self.LIMIT))
        first, second, late = cluster.members
        late.kill()
        self.fill(first)
        late.start()
        self.expect_progress("snapshot", "m2 is catching up from a snapshot")
        self.expect("warning", {"lag": "m2 is catching up", "tolerance": "2 of 3 voting members work"})
        for member in (first, second):
            member.kill()
            member.cluster_flags = [flag for flag in member.cluster_flags if flag != self.LIMIT]
            member.start()
        self.expect_none()

    def test_new_read_replica(self) -> None:
        nodes = self.enterContext(Nodes(2, size=1, flags=(*SHORT_LOG, self.LIMIT)))
        nodes.form()
        self.environment["ETCDCTL_ENDPOINTS"] = nodes[0].client_url
        self.fill(nodes[0])
        nodes[1].set_flag("--replica")
        nodes[1].start()
        self.expect_progress("snapshot", "is catching up from a snapshot")

    def test_repair_of_a_lost_store(self) -> None:
        cluster = self.cluster(3, flags=(*SHORT_LOG, self.LIMIT))
        lost = cluster.members[2]
        self.fill(lost)
        lost.terminate()
        shutil.rmtree(f"{lost.data_dir}/member/db")
        lost.start()
        self.expect_progress("repair", "m2 is being repaired from a snapshot")

    def test_voter_that_receives_a_long_stretch_of_log(self) -> None:
        cluster = self.cluster(3, links=True)
        first, second, late = cluster.members
        late.kill()
        self.fill(first)
        for member in (first, second):
            cluster.faults.slow(member, late, 1 << 20)
        late.start()
        self.expect_progress("log", "m2 is catching up from the log")
        cluster.faults.heal()
        self.expect_none()


class SecurityTest(DoctorTest):
    def production(self, voters: int, **options) -> ProductionCluster:
        cluster = self.enterContext(ProductionCluster(Binary.of(SERVER), voters, **options))
        self.environment |= {name: value for name, value in cluster.environment.items() if name.startswith("ETCDCTL_")}
        return cluster

    def test_member_that_missed_a_step_of_a_rotation(self) -> None:
        def own_folder(member: Member) -> None:
            (shared,) = (flag for flag in member.cluster_flags if flag.startswith("--certs-dir="))
            folder = shutil.copytree(shared.partition("=")[2], f"{self.directory}/{member.name}")
            member.cluster_flags[member.cluster_flags.index(shared)] = f"--certs-dir={folder}"

        def append(source: pathlib.Path, target: pathlib.Path) -> None:
            target.write_text(target.read_text() + source.read_text())

        cluster = self.production(1, prepare=own_folder)
        self.expect("ok", {}, trust="All members have the same CAs and revocation lists.")
        self.run_all(f"cert init --dir={self.directory}/new")
        new, first, second = (pathlib.Path(self.directory, name) for name in ("new/member", "m0", "m1"))
        for name in ("client-ca.crt", "member-ca.crt"):
            append(new / name, first / name)
        checks = self.expect("warning", {"trust": "peer CAs differ"})
        self.assertIn("client CAs differ", checks["trust"]["findings"][0]["text"])
        # The order within a file does not matter.
        for name in ("client-ca.crt", "member-ca.crt"):
            (second / name).write_text((new / name).read_text() + (second / name).read_text())
        append(new / "member-ca.crt", cluster.certs / "clients/root/ca.crt")
        shutil.copy(new / "member-ca.key", second)
        self.assertEqual(len(self.expect("warning", {"trust": "signing CAs differ"})["trust"]["findings"]), 1)

    def test_member_with_an_outdated_revocation_list(self) -> None:
        authority = Authority(f"{self.directory}/ca")
        client = authority.issue("", to_days=100)
        empty = authority.revoke()

        def own_list(member: Member) -> None:
            file = shutil.copy(empty, f"{self.directory}/{member.name}.crl")
            member.cluster_flags = [*member.cluster_flags, f"--client-crl-file={file}"]

        cluster = self.cluster(3, tls=Tls(authority.cert, authority.issue(to_days=100), client), prepare=own_list)
        options = (f"--endpoints=https://{cluster.endpoints[0]}", f"--cacert={authority.cert}", f"--cert={client.cert}", f"--key={client.key}")
        current = authority.revoke(authority.issue("stolen"))
        for name in ("m0", "m1"):
            shutil.copy(current, f"{self.directory}/{name}.crl")
        self.expect("warning", {"trust": "on m0, m1; no revoked certificate on m2"}, *options)
        shutil.copy(current, f"{self.directory}/m2.crl")
        self.expect("ok", {}, *options)

    def test_expiring_client_and_disabled_authentication(self) -> None:
        cluster = self.production(1)

        def connect_with_new_certificate(days: int) -> None:
            self.run_all(f"cert client app --dir={cluster.certs} --days={days}")
            files = {name: value for name, value in cluster.environment_of("app").items() if name.startswith("ETCDCTL_")}
            with mock.patch.dict(self.environment, files | {"ETCDCTL_ENDPOINTS": cluster.members[1].client_url}):
                self.assertIn("permission denied", self.ctl("get", "key").stderr)

        connect_with_new_certificate(5)
        self.expect("warning", {"certificates": "(CN = app) that is in use at m1 expires in"})
        connect_with_new_certificate(100)
        self.expect("ok", {}, auth="Authentication is enabled.")
        self.run_all("auth disable")
        self.expect_status(0, self.expect("warning", {"auth": "auth enable"}))

    def test_dead_member_behind_a_proxy_gets_no_advice_about_tls(self) -> None:
        cluster = self.production(1, links=True)
        cluster.members[1].kill()
        (finding,) = self.expect("warning", {"members": "m1 does not answer m0. Check that it is running"})["members"]["findings"]
        self.assertNotRegex(finding["text"] + finding["remedy"], "TLS|certificate")

    def test_waiting_node_is_not_mistaken_for_a_rejected_certificate(self) -> None:
        cluster = self.production(1)
        voter, replica = cluster.members
        voter.kill()
        replica.kill()
        shutil.rmtree(replica.data_dir)
        replica.start()
        self.environment["ETCDCTL_ENDPOINTS"] = replica.client_url

        def reports_waiting(*command: str) -> bool:
            done = self.ctl(*command, "--command-timeout=1s", "--dial-timeout=1s")
            return "is waiting to join a cluster: " in done.stdout + done.stderr

        wait_until(lambda: reports_waiting("status") and reports_waiting("put", "a", "b"), HANG_LIMIT_S, "the reason for waiting")


class EndpointsTest(DoctorTest):
    def test_unreachable_endpoints(self) -> None:
        checks = self.expect("unknown", {"endpoints": "connection refused"}, f"--endpoints={CLOSED}")
        self.assertEqual(checks["cluster"]["result"], "unknown")
        member = self.cluster().members[0]
        self.expect("warning", {"endpoints": CLOSED}, f"--endpoints={CLOSED},{member.client_address}")
        self.expect("ok", {}, f"--endpoints={member.client_address},localhost:{member.client_port}")

    def timing_command_timeout_applies_if_it_equals_the_default_of_other_commands(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        began = time.monotonic()
        done = self.ctl("doctor", f"--endpoints=127.0.0.1:{silent.getsockname()[1]}", "--command-timeout=5s")
        self.assertEqual(done.returncode, EXIT_STATUS["unknown"])
        self.assertGreaterEqual(time.monotonic() - began, 5)

    def test_different_clusters(self) -> None:
        first, second = self.cluster(), self.cluster()
        self.expect("critical", {"endpoints": "2 different clusters"}, f"--endpoints={first.endpoints[0]},{second.endpoints[0]}")
        twin = self.cluster(prepare=lambda member: take_identity(member, first))
        self.expect("critical", {"endpoints": "the same member ID"}, f"--endpoints={first.endpoints[0]},{twin.endpoints[0]}")

    def test_etcd_is_unknown(self) -> None:
        self.cluster(server="etcd")
        self.expect("unknown", {})
        self.assertIn("The server is etcd", self.ctl("doctor").stdout)


class ResourcesTest(DoctorTest):
    def test_history_quota_and_alarm(self) -> None:
        self.cluster(flags=("--quota-backend-bytes=1000000",))
        overwrite = "put key " + "v" * 99_000
        self.run_all(*[overwrite] * 3)
        self.expect("warning", {"compaction": "3 revisions for 1 key"})
        self.run_all(*[overwrite] * 7)
        self.expect("warning", {"compaction": "10 revisions", "quota": "m0 uses 99%"})
        self.assertIn("database space exceeded", self.ctl(*overwrite.split()).stderr)
        self.expect("critical", {"compaction": "", "quota": "", "alarms": "NOSPACE, so the cluster rejects puts. Find large"})
        self.run_all("compaction 11")
        self.expect("ok", {})

    def test_compaction_under_pressure_unless_the_retention_is_zero(self) -> None:
        overwrite = "put key " + "v" * 99_000
        for retention in ("1h", "0"):
            flags = ("--quota-backend-bytes=1000000", f"--auto-compaction-retention={retention}")
            with ProductionCluster(Binary.of(SERVER), 1, flags=flags) as cluster:
                self.environment |= {name: value for name, value in cluster.environment.items() if name.startswith("ETCDCTL_")}
                self.run_all(*[overwrite] * 9)
                if retention == "0":
                    self.expect("warning", {"quota": "m0 uses 89%"})
                else:
                    self.expect("warning", {"compaction": "because its quota was nearly full"})

    def test_corrupt_alarm(self) -> None:
        member = self.cluster(3).members[0]
        member_id = status_of(member, HANG_LIMIT_S).member_id
        post(member, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": member_id})
        self.expect_status(8, self.expect("critical", {"alarms": "CORRUPT"}))

    def test_slow_and_full_disk(self) -> None:
        cluster = self.cluster(links=True)
        cluster.faults.slow_disk(cluster.members[0], 110)
        self.run_all(*["put key value"] * 8)
        self.expect("warning", {"disk": "ms to sync its WAL"})
        cluster.faults.heal()
        cluster.faults.full_disk(cluster.members[0])
        self.expect("critical", {"disk": "The disk of m0 is full", "alarms": "Free space on its disk"})

    def test_wrong_clock(self) -> None:
        cluster = self.cluster(3, links=True)
        cluster.faults.set_clock(cluster.members[0], -60)
        checks = self.expect("warning", {"clocks": "s behind the others"})
        self.assertEqual([finding["member"] for finding in checks["clocks"]["findings"]], ["m0"])

    def timing_lag(self) -> None:
        """The puts must finish before the follower's watchdog ends it."""
        cluster = self.cluster(3, links=True, steady=True)
        leader = cluster.leader()
        follower = next(member for member in cluster.members if member is not leader)
        cluster.faults.slow_disk(follower, 25_000)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda _: post(leader, "kv/put", {"key": "aw=="}), range(5200)))
        self.expect("warning", {"lag": f"{follower.name} is 5"})

    def test_expiring_certificates(self) -> None:
        authority = Authority(f"{self.directory}/ca")
        client = authority.issue("", to_days=100)

        def options(cluster: Cluster, pair=client) -> tuple[str, ...]:
            return (f"--endpoints=https://{cluster.endpoints[0]}", f"--cacert={authority.cert}", f"--cert={pair.cert}", f"--key={pair.key}")

        lasting = self.cluster(tls=Tls(authority.cert, authority.issue(to_days=100.5), client))
        self.assertIn("expires in 100 days", self.expect("ok", {}, *options(lasting))["certificates"]["summary"])
        self.expect("warning", {"certificates": "expires in 3 days"}, *options(lasting, authority.issue("", to_days=3.5)))
        self.expect("critical", {"certificates": "has expired", "endpoints": ""}, *options(lasting, authority.issue("", from_days=-2, to_days=-1)))
        expiring = self.cluster(tls=Tls(authority.cert, authority.issue(to_days=10.5), client))
        self.expect("warning", {"certificates": "The server certificate of m0 expires in 10 days"}, *options(expiring))
