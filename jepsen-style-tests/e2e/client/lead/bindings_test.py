"""Runs one set of cases on the Python package and the C header, with conclavectl and with a child that the test scripts.

Tier 2 runs the classes named Quick. E2E_LEAD_PYTHON and E2E_LEAD_CC choose another interpreter, or a compiler with its flags.
"""

import os
import signal
import sys

from cluster import HANG_LIMIT_S, Binary, Cluster
from cluster.production import ProductionCluster
from e2e.client.lead.harness import FAR_MS, HERE, ElectionTest, Program, boot_ms, compiled_driver, eventually, exists
from e2e.support.children import children_of
from e2e.support.ctl import pause
from e2e.support.settings import SERVER


def word(data):
    return "x" + data.hex()


class Cases:
    def service(self, **options):
        words = [f"{name}={value}" for name, value in ({"ttl": FAR_MS} | options).items()]
        service = self.closing(Program([*self.driver(), self.name, *words], self.environment))
        service.send("campaign")
        return service

    def elected(self, service):
        answer = service.read()
        self.assertRegex(answer, "^ok ")
        _, token, child, service.fence = answer.split(" ", 3)
        service.token, service.child = int(token), int(child)
        return service

    def leader(self, **options):
        return self.elected(self.service(**options))

    def scripted_leader(self, **options):
        service, child = self.service(**options), self.next_child()
        child.send("ready 1")
        child.grant()
        return self.elected(service), child


class ScriptedCases(Cases):
    def setUp(self):
        super().setUp()
        self.script_children()

    def test_passes_options_and_keeps_the_password_off_the_command_line(self):
        self.environment |= {"ETCDCTL_PASSWORD": "old", "A": "old", "AB": "kept"}
        service, child = self.scripted_leader(
            value="-v w", fast_failover=1, failover_delay=250, endpoints="e", certs_dir="/d", user="u", password="secret", env="A=new"
        )
        self.assertCountEqual(
            child.strings("cmdline")[3:],
            [
                "candidate",
                f"--ttl={FAR_MS}ms",
                "--value=-v w",
                "--fast-failover",
                f"--pid={service.process.pid}",
                "--failover-delay=250ms",
                "--endpoints=e",
                "--certs-dir=/d",
                "--",
                self.name,
            ],
        )
        variables = [text for text in child.strings("environ") if text.startswith(("ETCDCTL_USER=", "ETCDCTL_PASSWORD=", "A=", "AB="))]
        self.assertCountEqual(variables, ["ETCDCTL_USER=u", "ETCDCTL_PASSWORD=secret", "A=new", "AB=kept"])

    def test_finds_the_program_by_option_then_variable_then_path(self):
        self.environment |= {"CONCLAVECTL": f"{self.folder}/missing", "PATH": str(self.folder)}
        self.scripted_leader(program=self.folder / "conclavectl")
        self.assertRegex(self.service().read(), "^error cannot run .*/missing: No such file.*CONCLAVECTL")
        del self.environment["CONCLAVECTL"]
        self.assertNotIn("--fast-failover", self.scripted_leader()[1].strings("cmdline"))

    def test_reports_permanent_errors(self):
        service = self.service()
        for lines, text in (((), "failed to start"), (("ready 4",), "version 1"), (("ready 1", "error bad%20password"), "bad password")):
            child = self.next_child()
            child.send(*lines)
            child.close()
            self.assertRegex(service.read(), f"^error .*{text}")
            self.assertFalse(exists(child.pid))
            service.send("campaign")

    def test_follows_renewals_and_ignores_unknown_messages_and_fields(self):
        service, child = self.scripted_leader()
        self.assertEqual((service.token, service.fence, service.child), (7, "a b/1@7", child.pid))
        deadline = boot_ms() + 5 * FAR_MS
        child.send("novelty 1", "", f"leading 7 {deadline - 1} {deadline} a%20b/1@7 more")
        self.assertEqual(child.ask("ping\r"), "pong")
        reported, left = map(int, service.ask("times").split())
        self.assertEqual(reported, deadline)
        self.assertTrue(deadline - boot_ms() - 1 <= left <= 5 * FAR_MS, left)
        self.assertEqual((service.ask("state"), service.ask("wait 1")), ("holds work", "work"))

    def test_stop_permits_a_last_write_and_only_the_service_resigns(self):
        service, child = self.scripted_leader()
        child.send("stop", "ping")
        self.assertEqual((service.ask("wait"), service.ask("state")), ("stop", "holds stop"))
        service.send("put x6b x2025")
        self.assertEqual(child.read(), "put 1 k %20%25")
        child.send("ok 1 9")
        self.assertEqual(service.read(), "ok")
        service.send("resign")
        self.assertEqual(child.read(), "resign")
        child.close()
        self.assertEqual((service.read(), service.ask("state")), ("ok", "over stop"))

    def test_passes_the_latest_member_list_to_the_next_child(self):
        service, child = self.scripted_leader()
        child.send("members old", "members a%20b 7 new")
        service.send("resign")
        self.assertEqual(child.read(), "resign")
        child.close()
        self.assertEqual(service.read(), "ok")
        service.send("campaign")
        self.assertEqual(self.next_child().read(), "members a%20b 7 new")

    def test_ended_and_error_override_the_deadline(self):
        for line in ("ended", "error broken"):
            service, child = self.scripted_leader()
            child.send(line)
            self.assertEqual([service.ask(command) for command in ("wait", "state", "times")], ["stop", "over stop", "0 0"])
            self.assertRegex(service.ask("get x6b"), "^lost ")

    def test_the_clock_stops_the_work_and_a_late_renewal_does_not_resume_it(self):
        service, child = self.scripted_leader()
        deadline = child.grant(stop_in=30)
        self.assertEqual(service.ask("wait"), "stop")
        service.send("get x6b")
        child.read()
        child.grant(deadline_in=9 * FAR_MS)
        child.send("ok 1 0")
        self.assertEqual((service.read(), service.ask("state")), ("absent", "holds stop"))
        self.assertRegex(service.ask("times"), f"^{deadline} ")

    def test_a_child_that_does_not_read_blocks_a_write_only_until_the_deadline(self):
        service, child = self.scripted_leader()
        service.send("fill 500000")
        child.socket.recv(1)
        child.grant(stop_in=10, deadline_in=30)
        self.assertRegex(service.read(), "^unknown ")
        self.assertEqual(service.ask("state"), "over stop")

    def test_a_dead_child_is_reaped_without_sigpipe_and_its_torn_line_is_ignored(self):
        for options in ({}, {"ignore_children": 1}):
            service, child = self.scripted_leader(**options)
            service.send("fill 500000")
            child.socket.recv(1)
            child.socket.sendall(b"ok 1 4")
            child.close()
            self.assertRegex(service.read(), "^unknown ")
            eventually(lambda pid=child.pid: not exists(pid))
            self.assertEqual([service.ask(command) for command in ("wait", "state", "watchdog 5", "resign")], ["stop", "holds stop", "ok", "ok"])

    def test_maps_the_failure_codes(self):
        service, child = self.scripted_leader()
        for code, status in {"lost": "lost", "rejected": "rejected", "unknown": "unknown", "novel": "unknown"}.items():
            service.send("delete x6b")
            child.send(f"failed {child.read().split()[1]} {code} the%20cause")
            self.assertRegex(service.read(), f"^{status} .*the cause$")
        self.assertRegex(service.ask("fill 2800000"), "^rejected .*8 MiB")
        self.assertEqual(child.ask("ping"), "pong")

    def test_a_forked_process_neither_leads_nor_resigns(self):
        service, child = self.scripted_leader()
        self.assertEqual(
            [service.ask(command).split()[0] for command in ("fork", "state", "wait 1", "get x6b", "watchdog 1", "resign", "exit")],
            ["ok", "over", "stop", "lost", "ok", "ok", "ok"],
        )
        self.assertEqual((child.ask("ping"), service.ask("state")), ("pong", "holds work"))

    def test_output_to_closed_standard_streams_does_not_reach_the_child(self):
        service, child = self.scripted_leader(close_streams=1)
        self.assertEqual((service.ask("noise"), child.ask("ping")), ("ok", "pong"))
        self.assertEqual(os.readlink(f"/proc/{child.pid}/fd/2"), "/dev/null")


class RealCases(Cases):
    def test_hands_over_and_campaigns_again_without_leaks(self):
        self.name = "-a name%"
        first = self.leader(value="-first one")
        descriptors = len(os.listdir(f"/proc/{first.process.pid}/fd"))
        second = self.service(value="", fast_failover=1)
        eventually(lambda: self.queue() == [b"-first one", b""])
        self.assertEqual((first.ask("resign"), children_of(first.process.pid)), ("ok", []))
        self.assertGreater(self.elected(second).token, first.token)
        first.send("campaign")
        second.process.kill()
        self.assertGreater(self.elected(first).token, second.token)
        self.assertEqual(len(os.listdir(f"/proc/{first.process.pid}/fd")), descriptors)
        self.assertEqual((first.ask("resign"), self.queue()), ("ok", []))

    def test_binary_and_empty_values_and_many_threads(self):
        service, key = self.leader(), word(bytes(range(1, 256)))
        for value in map(word, (b"", b"%41+", bytes(range(256)) * 200)):
            self.assertEqual((service.ask(f"put {key} {value}"), service.ask(f"get {key}")), ("ok", value))
        self.assertEqual((service.ask(f"delete {key}"), service.ask(f"get {key}"), service.ask("threads")), ("ok", "absent", "ok"))

    def test_timeout_and_cancellation_leave_the_queue(self):
        leader = self.leader()
        self.assertRegex(self.service(timeout=100).read(), "^timeout ")
        self.await_queue(1)
        standby = self.service()
        self.await_queue(2)
        standby.process.terminate()
        self.assertRegex(standby.read(), "^cancelled ")
        self.assertRegex(standby.ask("campaign"), "^cancelled ")
        self.await_queue(1)
        leader.send("wait")
        leader.process.terminate()
        self.assertEqual((leader.read(), leader.ask("state"), len(self.queue())), ("stop", "holds stop", 1))

    def test_the_watchdog_asks_to_stop(self):
        service = self.leader()
        self.assertEqual([service.ask(command) for command in ("watchdog 1", "wait", "state")], ["ok", "stop", "holds stop"])


class SlowCases(Cases):
    def test_a_campaign_survives_a_dead_child_and_a_missed_term(self):
        self.script_children()
        service, child = self.service(), self.next_child()
        child.send("ready 1")
        child.close()
        child = self.next_child()
        child.send("ready 1")
        child.grant(stop_in=-2, deadline_in=-1)
        self.assertEqual(child.read(), "resign")
        child.close()
        child = self.next_child()
        child.send("ready 1")
        child.grant(token=8)
        self.assertEqual(self.elected(service).token, 8)

    def test_keeps_leading_and_then_loses_to_a_pause(self):
        service = self.leader(ttl=4000, fast_failover=1)
        self.assertEqual(service.ask("wait 5000"), "work")
        deadline = int(service.ask("times").split()[0])
        pause(service.process)
        self.leader()
        self.assertGreaterEqual(boot_ms(), deadline)
        service.process.send_signal(signal.SIGCONT)
        self.assertEqual(service.ask("state"), "over stop")

    def test_a_paused_child_ends_the_term_and_is_killed(self):
        service = self.leader(ttl=3000)
        os.kill(service.child, signal.SIGSTOP)
        self.leader()
        self.assertEqual((service.ask("state"), service.ask("resign"), exists(service.child)), ("over stop", "ok", False))

    def test_a_tight_loop_starves_neither_the_watchdog_nor_the_renewals(self):
        service = self.leader(ttl=5000)
        self.assertEqual([service.ask(command) for command in ("spin", "spin", "state", "wait")], ["ok", "ok", "holds work", "stop"])

    def test_large_values(self):
        service, value = self.leader(), word(bytes(range(256)) * 5000)
        self.assertEqual(service.ask(f"put x6b {value}"), "ok")
        self.assertTrue(service.ask("get x6b") == value)
        self.assertRegex(service.ask("fill 1700000"), "^rejected ")
        self.assertRegex(service.ask("fill 2700000"), "^rejected ")
        self.assertEqual((service.ask("state"), service.ask("resign"), service.ask("exit")), ("holds work", "ok", ""))
        self.assertEqual(service.process.wait(HANG_LIMIT_S), 0)

    def test_a_campaign_waits_through_an_outage(self):
        self.use_own_cluster()
        self.member.kill()
        service = self.service()
        self.assertRegex(self.service(timeout=1500).read(), "^timeout ")
        self.member.start()
        self.elected(service)

    def test_a_later_term_does_not_need_the_given_endpoint(self):
        self.use(self.enterContext(Cluster(Binary.of(SERVER), 3)))
        service = self.leader()
        token = service.token
        self.member.kill()
        eventually(lambda: service.ask("put x6b x") == "ok")
        self.assertEqual(service.ask("resign"), "ok")
        service.send("campaign")
        self.assertGreater(self.elected(service).token, token)

    def test_on_the_production_cluster(self):
        cluster = self.enterContext(ProductionCluster(Binary.of(SERVER)))
        self.environment |= cluster.environment | {"ETCDCTL_ENDPOINTS": ",".join(member.client_url for member in cluster.members)}
        for command in ("user add app:secret", "role add app", "user grant-role app app", f"role grant-permission app --prefix readwrite {self.name}"):
            self.ctl(*command.split())
        self.assertRegex(self.service(user="app", password="wrong").read(), "^error .*authentication failed")
        first = self.leader(user="app", password="secret", fast_failover=1)
        self.assertEqual(first.ask(f"put {word(self.name.encode())} x"), "ok")
        self.assertRegex(first.ask("put x6b x"), "^rejected .*permission denied")
        second = self.service()
        first.process.kill()
        self.assertGreater(self.elected(second).token, first.token)


class Python(ElectionTest):
    def driver(self):
        return [os.environ.get("E2E_LEAD_PYTHON", sys.executable), "-S", "-Wdefault::ResourceWarning", HERE / "driver.py"]


class C(ElectionTest):
    def driver(self):
        return [compiled_driver(os.environ.get("E2E_LEAD_CC", "gcc -std=c99"))]


class QuickPythonScripted(ScriptedCases, Python):
    pass


class QuickPython(RealCases, Python):
    pass


class SlowPython(SlowCases, Python):
    pass


class QuickCScripted(ScriptedCases, C):
    pass


class QuickC(RealCases, C):
    pass


class SlowC(SlowCases, C):
    pass


class Cpp17(RealCases, ElectionTest):
    def driver(self):
        return [compiled_driver("g++ -std=c++17 -O2")]
