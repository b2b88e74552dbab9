"""Tests which ends of a Python service count as a crash, for the rollout and for the cache."""

import json
import os
import pathlib
import signal
import sys

from cluster import HANG_LIMIT_S, wait_until
from e2e.client.config.python_reports import ReportsTest
from e2e.client.config.python_test import readers_of
from e2e.support.ctl import Started
from e2e.support.process_tree import signal_all, tree_of

SERVICE = """
import atexit, ctypes, faulthandler, os, resource, signal, sys, time, conclave
os.setsid()
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
sys.stdout.reconfigure(line_buffering=True)
{before}
c = conclave.config('checkout', instance='{name}', cache_dir='{name}')
{after}
while not os.path.exists('{name}.go'):
    time.sleep(0.01)
print('ending')
{end}
"""
SLEEP = "time.sleep(999)"
# The call keeps the GIL, and no signal interrupts it.
BLOCK_IN_C = "libc, mutex = ctypes.PyDLL(None), ctypes.create_string_buffer(128); libc.pthread_mutex_lock(mutex); libc.pthread_mutex_lock(mutex)"
HANDLER = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))"
# Python cannot see this handler. It exits with the signal's number.
C_HANDLER = "libc = ctypes.CDLL(None); libc.signal(signal.SIGTERM, libc._exit)"


class ExitTest(ReportsTest):
    def setUp(self) -> None:
        super().setUp()
        self.publish(1)
        self.count = 0

    def service(self, end: str, before: str = "", after: str = "", source: str = SERVICE) -> Started:
        """Starts a service with a new name, and returns once it has begun to run `end`."""
        self.count += 1
        self.name = f"service{self.count}"
        process = self.program(sys.executable, "-B", "-c", source.format(name=self.name, before=before, after=after, end=end))
        wait_until(lambda: self.states() == ["applied"], HANG_LIMIT_S, "the service to report")
        [self.reader] = readers_of(process.pid)
        self.tool.file(self.name + ".go", "")
        process.expect("ending")
        return process

    def states(self) -> list[str]:
        return [each["state"] for each in self.instances() if each["name"] == self.name]

    def assert_end(self, process: Started, status: int, *, crash: bool) -> None:
        self.assertEqual(process.wait(HANG_LIMIT_S), status, process.output())
        wait_until(lambda: not os.path.exists(f"/proc/{self.reader}/exe"), HANG_LIMIT_S, "the reader to exit")
        trials = json.loads(pathlib.Path(self.name, "checkout.json").read_text())["content"]
        if crash:
            # On a slow machine, the version has passed its trial by now.
            self.assertTrue(trials["running"] or trials["passed"])
            self.assertNotIn(self.name, self.names_that_left())
        else:
            self.assertFalse(trials["running"])
            self.assertIn(self.name, self.names_that_left())


class Signals(ExitTest):
    def test_sigterm_without_a_handler_kills_at_once_and_is_no_crash(self) -> None:
        targets = {
            "process": lambda pid: os.kill(pid, signal.SIGTERM),
            "group": lambda pid: os.killpg(pid, signal.SIGTERM),
            "control group": lambda pid: signal_all(tree_of(pid), signal.SIGTERM),
        }
        for target, send in targets.items():
            for end in (SLEEP, BLOCK_IN_C):
                with self.subTest(target=target, end=end):
                    service = self.service(end, after="assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL")
                    send(service.pid)
                    self.assert_end(service, -signal.SIGTERM, crash=False)
                    self.assertEqual(service.output(), "ending\n")

    def test_other_signals_are_crashes(self) -> None:
        for number in (signal.SIGKILL, signal.SIGSEGV, signal.SIGABRT):
            with self.subTest(number):
                service = self.service(SLEEP)
                service.send_signal(number)
                self.assert_end(service, -number, crash=True)

    def test_a_handler_decides_whether_it_is_installed_before_or_after(self) -> None:
        for handler, status in ((HANDLER, 7), (C_HANDLER, signal.SIGTERM)):
            for place in ("before", "after"):
                with self.subTest(handler=handler, place=place):
                    service = self.service(SLEEP, **{place: handler})
                    service.terminate()
                    self.assert_end(service, status, crash=True)

    def test_a_later_handler_survives_a_fork(self) -> None:
        for handler, status in ((HANDLER, 7), (C_HANDLER, 15)):
            with self.subTest(handler):
                code = f"import ctypes, signal; c = conclave.config('checkout'); {handler}\n"
                code += f"if not (pid := os.fork()): c.value; os.kill(os.getpid(), 15); {SLEEP}\n"
                self.assertIn(f"status {status}\n", self.ended(code + "print('status', os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))"))

    def test_an_ignored_sigterm_does_not_hide_a_later_crash(self) -> None:
        service = self.service("os.kill(os.getpid(), signal.SIGTERM); 1 / 0", before="signal.signal(signal.SIGTERM, signal.SIG_IGN)")
        self.assert_end(service, 1, crash=True)

    def test_sigterm_to_a_fork_does_not_hide_a_later_crash_of_its_parent(self) -> None:
        service = self.service("if not (pid := os.fork()): os.kill(os.getpid(), signal.SIGTERM)\nassert os.waitpid(pid, 0)[1] == signal.SIGTERM; os.abort()")
        self.assert_end(service, -signal.SIGABRT, crash=True)

    def test_sigterm_right_after_a_fork_ends_only_the_new_process(self) -> None:
        # The first hook runs before those of the package.
        before = "os.register_at_fork(after_in_child=lambda: os.kill(os.getpid(), signal.SIGTERM))"
        source = SERVICE.replace("import atexit,", f"import os, signal; {before}\nimport atexit,")
        end = "pid = os.fork() or time.sleep(999)\nassert os.waitpid(pid, 0)[1] == signal.SIGTERM\nos.kill(os.getpid(), signal.SIGKILL)"
        self.assert_end(self.service(end, source=source), -signal.SIGKILL, crash=True)

    def test_sigterm_reaches_the_readers_of_all_configurations(self) -> None:
        self.tool.run("config", "publish", self.tool.file("other.json", 1))
        service = self.service("conclave.config('other', instance='second'); print('opened'); " + SLEEP)
        service.expect("opened")
        wait_until(lambda: "applied" in self.tool.run("config", "status", "other"), HANG_LIMIT_S, "the second report")
        service.terminate()
        self.assert_end(service, -signal.SIGTERM, crash=False)
        wait_until(lambda: "second" in self.names_that_left(), HANG_LIMIT_S, "the second reader to leave")

    def test_a_descriptor_ends_when_the_service_closes_it(self) -> None:
        code = "r, w = os.pipe(); w = os.dup2(w, 50); os.close(r + 1)\nc = conclave.config('checkout'); os.close(w); print('read', os.read(r, 1))"
        self.assertIn("read b''", self.ended(code))


class Statuses(ExitTest):
    def test_status_0_is_no_crash(self) -> None:
        for end in ("sys.exit()", "os._exit(0)", "atexit.register(c.close)", "atexit.register(c.close); sys.exit(0)"):
            with self.subTest(end):
                self.assert_end(self.service(end), 0, crash=False)

    def test_an_exception_or_another_status_is_a_crash(self) -> None:
        for end in ("1 / 0", "sys.exit(1)", "os._exit(1)", "raise SystemExit(1)", "atexit.register(c.close); sys.exit(1)", "with c: sys.exit('bad')"):
            with self.subTest(end):
                self.assert_end(self.service(end), 1, crash=True)

    def test_the_exit_functions_still_work_as_attributes_of_a_class_and_can_be_pickled(self) -> None:
        for function in ("sys.exit", "os._exit", "exit", "quit"):
            for status in (0, 3):
                with self.subTest(function=function, status=status):
                    end = f"import pickle; type('Options', (), dict(end=pickle.loads(pickle.dumps({function}))))().end({status})"
                    self.assert_end(self.service(end), status, crash=status != 0)

    def test_a_caught_exit_does_not_hide_a_later_failure(self) -> None:
        self.assert_end(self.service("try: sys.exit(0)\nexcept SystemExit: exit(1)"), 1, crash=True)

    def test_the_exit_of_a_thread_says_nothing_about_the_process(self) -> None:
        end = "import threading; t = threading.Thread(target=sys.exit); t.start(); t.join(); raise SystemExit(1)"
        self.assert_end(self.service(end), 1, crash=True)
