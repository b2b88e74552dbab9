"""Tests how `elect run` supervises and signals a service. Tier 2 runs the class Quick."""

import fcntl
import os
import pathlib
import signal
import sys
import time

from e2e.client.lead.harness import eventually, exists
from e2e.client.lead.scripted import HEALTH_CHECK, RUN, SHORT_TTL_S, ServiceTest, for_each
from e2e.support.ctl import LONG_TTL_S
from e2e.support.process_tree import signal_all
from e2e.support.settings import CTL

# Prints each signal. On SIGUSR1 it lets its worker finish, and prints the worker's status.
WITH_WORKER = """
import signal, subprocess
worker = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
signal.pthread_sigmask(signal.SIG_BLOCK, handled := {signal.SIGHUP, signal.SIGTERM, signal.SIGUSR1})
print("leads")
while (number := signal.sigwait(handled)) != signal.SIGUSR1:
    print(number.name)
worker.communicate()
print("worker", worker.returncode)
"""
MAIN_ONLY, WHOLE_GROUP = "--signal-main-only", "--signal-main-only=false"


class SupervisionTest(ServiceTest):
    def elect_run(self, script, *flags):
        service = self.spawn(CTL, "elect", "run", f"--ttl={LONG_TTL_S}", *flags, self.name, "--", sys.executable, "-Suc", script)
        self.assertEqual(service.read(), "leads")
        return service

    def check_signal(self, service, number, answer):
        service.process.send_signal(number)
        self.assertEqual(service.read(), answer)


class Quick(SupervisionTest):
    @for_each("full", "closed")
    def test_a_warning_to_a_broken_log_does_not_prevent_the_step_down(self):
        reader, writer = (self.enterContext(open(end, mode, buffering=0)) for end, mode in zip(os.pipe(), ("rb", "wb"), strict=True))
        writer.write(bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        if self.variant == "closed":
            reader.close()
        tool = self.spawn(CTL, "elect", "run", f"--ttl={LONG_TTL_S}", "--health-check=false", "--health-interval=50ms", self.name, "--", "cat", stderr=writer)
        self.assertEqual((tool.status(), self.queue()), (5, []))

    def test_signals_reach_the_workers_by_default(self):
        service = self.elect_run(WITH_WORKER)
        self.check_signal(service, signal.SIGHUP, "SIGHUP")
        self.check_signal(service, signal.SIGUSR1, f"worker {-signal.SIGHUP}")

    def test_signal_main_only_spares_the_workers_in_a_reload_and_a_shutdown(self):
        service = self.elect_run(WITH_WORKER, MAIN_ONLY, f"--grace={LONG_TTL_S}")
        for number, answer in ((signal.SIGHUP, "SIGHUP"), (signal.SIGTERM, "SIGTERM"), (signal.SIGUSR1, "worker 0")):
            self.check_signal(service, number, answer)
        self.assertEqual((service.status(), self.queue()), (0, []))

    def test_signal_main_only_spares_the_workers_in_a_step_down(self):
        service = self.elect_run(WITH_WORKER, MAIN_ONLY)
        self.step_down()
        self.assertEqual(service.read(), "SIGTERM")
        self.check_signal(service, signal.SIGUSR1, "worker 0")

    def test_signal_main_only_spares_no_process_when_the_key_is_lost(self):
        service = self.elect_run("import subprocess as s; s.run(['setsid', 'sh', '-c', 'echo leads; exec cat'])", MAIN_ONLY)
        processes = service.guarded()[1:]
        self.call("kv/deleterange", key=f"{self.name}/", range_end=f"{self.name}0")
        self.assertEqual((service.status(), list(map(exists, processes))), (5, [False, False]))

    def test_a_signal_for_both_supervisors_reaches_the_command(self):
        service = self.elect_run(WITH_WORKER, MAIN_ONLY)
        signal_all([service.guarded()[0]], signal.SIGHUP)
        self.check_signal(service, signal.SIGHUP, "SIGHUP")

    def test_a_forgotten_separator_gets_a_hint(self):
        tool = self.spawn(CTL, "elect", "run", self.name)
        self.await_log("conclavectl elect run NAME -- COMMAND")
        tool.process.terminate()
        tool.status()

    def test_a_stopped_guardian_does_not_keep_the_lease(self):
        leader = self.leader(RUN)
        signal_all([leader.guarded()[0]], signal.SIGSTOP)
        leader.send("return")
        self.assertEqual((leader.status(), self.queue()), (0, []))

    def test_inherited_children_are_reaped(self):
        tool = self.spawn("sh", "-c", 'sleep 100 & echo $!; exec "$@"', "sh", CTL, "elect", "run", f"--ttl={LONG_TTL_S}", self.name, "--", "cat")
        child = int(tool.read())
        self.assertEqual(tool.ask("leads"), "leads")
        os.kill(child, signal.SIGKILL)
        eventually(lambda: not exists(child))

    def test_a_daemon_is_terminated_before_the_release(self):
        service = self.elect_run("import subprocess as s; print('leads'); print(s.Popen(['cat'], start_new_session=True).pid)")
        daemon = int(service.read())
        self.await_queue(0)
        self.assertFalse(exists(daemon))
        self.await_log("the command must stay in the foreground")


class Slow(SupervisionTest):
    @for_each(MAIN_ONLY, WHOLE_GROUP)
    def test_a_signal_for_every_process_is_delivered_once(self):
        service = self.elect_run(WITH_WORKER, self.variant)
        for number in (signal.SIGHUP, signal.SIGTERM):
            signal_all(service.tree(), number)
            self.assertEqual(service.read(), number.name)
            time.sleep(1)
        self.check_signal(service, signal.SIGUSR1, f"worker {-signal.SIGHUP}")

    def test_a_signal_for_a_matching_command_line_is_delivered_once(self):
        for pattern in (b"sigwait", b"elect\0run"):  # with and without the command itself
            service = self.elect_run(WITH_WORKER)
            time.sleep(0.5)
            signal_all([pid for pid in service.tree() if pattern in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()], signal.SIGHUP)
            self.assertEqual(service.read(), "SIGHUP")
            time.sleep(1)
            self.check_signal(service, signal.SIGUSR1, f"worker {-signal.SIGHUP}")
            self.assertEqual(service.status(), 0)

    def test_health_checks_pause_for_the_grace_period_after_sigquit(self):
        leader = self.leader(RUN, grace=5, flags=HEALTH_CHECK)
        with self.released_after(leader, 5):
            leader.process.send_signal(signal.SIGQUIT)
            self.tell(leader, "wait", "hang", "wait")
            leader.send("return")
        self.await_log("because the health check failed")

    def test_a_paused_command_loses_its_term_but_survives_a_short_pause(self):
        leader = self.leader(RUN, ttl=SHORT_TTL_S)
        command = leader.guarded()[1]
        for number, seconds in ((signal.SIGSTOP, 0.2), (signal.SIGCONT, 2 * SHORT_TTL_S)):
            os.kill(command, number)
            time.sleep(seconds)
        self.assert_leads(leader)
        os.kill(command, signal.SIGSTOP)
        self.assertEqual((leader.status(), exists(command), self.queue()), (5, False, []))

    def test_sigterm_ends_the_health_checks(self):
        leader = self.leader(RUN, ttl=SHORT_TTL_S, flags=HEALTH_CHECK)
        leader.process.terminate()
        self.tell(leader, "wait", "hang")
        time.sleep(SHORT_TTL_S)
        leader.send("return")
        self.assertEqual(leader.status(), 0)
