"""Tests `conclave.config`, and the protocol of `config reader` with its examples. Tier 2 runs the class Quick."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY
from e2e.client.config import pages
from e2e.client.config.render_test import ReaderTest
from e2e.support.children import children_of
from e2e.support.ctl import Started
from e2e.support.settings import BIN, CTL

EXAMPLES = REPOSITORY / "client/examples/config"
ONE_STAGE = ("--stages", "100", "--bake", "0s")


def readers_of(pid):
    """Returns the readers of a process, but not those of its forks. A reader may run under a shell."""

    def children_named(parent, name):
        found = []
        for child in children_of(parent):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if pathlib.Path(f"/proc/{child}/comm").read_text() == name + "\n":
                    found.append(child)
        return found

    return [reader for parent in (pid, *children_named(pid, "sh")) for reader in children_named(parent, "conclavectl")]


class ServiceTest(ReaderTest):
    NAME = "checkout"

    def setUp(self):
        super().setUp()
        self.tool.environment |= {"PATH": f"{BIN}:{os.environ['PATH']}", "PYTHONPATH": str(REPOSITORY / "client/python")}

    def program(self, *command):
        process = Started(list(command), self.tool.environment)
        self.addCleanup(process.close)
        return process

    def python(self, code):
        return self.program(sys.executable, "-B", "-c", f"import os, sys, time, conclave; sys.stdout.reconfigure(line_buffering=True)\n{code}")

    def ended(self, code, status=0):
        process = self.python(code)
        self.assertEqual(process.wait(HANG_LIMIT_S), status, process.output())
        return process.output()

    def check_example(self, service):
        service.expect("10 a second")
        self.wait_state("applied", 1)
        self.assertIn("per_second must be above 0", self.publish({"per_second": 0}, *ONE_STAGE, status=1))
        self.publish({"per_second": 20, "text": "100% +\u00e9\n" * 20000}, *ONE_STAGE)
        service.expect("20 a second")
        service.terminate()
        self.program(CTL, "watch", "--prefix", "config.seen/", "--rev", "1").expect('"left"')


class Quick(ServiceTest):
    def test_the_example_of_the_guide(self):
        self.publish({"per_second": 10})
        [code] = pages.blocks(pages.GUIDE, "Reading in Python and other languages", "python")
        self.check_example(self.python(code))

    def test_starts_from_the_cache_then_from_the_fallback(self):
        show = "with conclave.config('checkout', {}) as c: print('got', c.value, c.version)"
        self.assertIn("is not in the store", self.ended(show.format(""), status=1))
        self.assertIn("got None 0", self.ended(show.format("fallback=None")))
        self.publish([1])
        self.assertIn("got [1] 1", self.ended(show.format("cache_dir='cache'")))
        self.publish([2])
        self.assertIn("got [1] 1", self.ended(show.format("cache_dir='cache', validate=lambda value: 2 - value[0]")))
        self.cluster.kill()
        self.assertIn("got [1] 1", self.ended(show.format("cache_dir='cache', env={'ETCDCTL_COMMAND_TIMEOUT': '100ms'}")))

    def test_a_failed_callback_abandons_the_rollout_and_gets_the_old_value(self):
        self.publish(1)
        service = self.python("conclave.config('checkout', on_change=lambda old, new: print(old, 'to', new, 1 / new)); time.sleep(999)")
        self.wait_state("applied", 1)
        self.assertIn("ZeroDivisionError", self.publish(0, *ONE_STAGE, status=1))
        service.expect("0 to 1")

    def test_a_forked_worker_gets_changes_and_does_not_hide_the_death_of_its_parent(self):
        self.publish(1)
        service = self.python(
            "c = conclave.config('checkout'); end = time.time() + 99\nif os.fork(): time.sleep(999)\nprint('forked')\n"
            "while c.value != 2 and time.time() < end: time.sleep(0.01)\nprint('worker has', c.value)"
        )
        service.expect("forked")
        [helper] = readers_of(service.pid)
        service.kill()
        wait_until(lambda: not os.path.exists(f"/proc/{helper}/exe"), HANG_LIMIT_S, "the child to exit")
        self.publish(2)
        wait_until(lambda: "worker has 2" in service.output(), HANG_LIMIT_S, "the worker to get the value")

    def test_a_child_of_multiprocessing_leaves_in_good_order(self):
        self.publish(1)
        self.python(
            "import multiprocessing; c = conclave.config('checkout')\ndef work():\n    while c.value != 2: time.sleep(0.01)\n"
            "multiprocessing.get_context('fork').Process(target=work).start(); time.sleep(999)"
        )
        wait_until(lambda: len(self.instances()) == 2, HANG_LIMIT_S, "both processes to report")
        self.publish(2)
        self.program(CTL, "watch", "--prefix", "config.seen/", "--rev", "1").expect('"left"')

    def test_the_old_value_returns_while_the_health_function_blocks(self):
        self.publish(0)
        service = self.python(
            "seen = [0]\nconclave.config('checkout', health=lambda: time.sleep(seen[-1]), health_retries=1,\n"
            "    on_change=lambda _, new: (seen.append(new), print(seen))); time.sleep(999)"
        )
        self.wait_state("applied", 1)
        self.publish(999, *ONE_STAGE, status=1)
        service.expect("[0, 999, 0]")

    def test_an_unexpected_line_is_an_error(self):
        done = subprocess.run(
            [CTL, "config", "reader", "checkout"], env=self.tool.environment, input="hello\n", text=True, capture_output=True, timeout=HANG_LIMIT_S, check=False
        )
        self.assertRegex(done.stdout, r"(?s)^ready 1\n.*error unexpected%20line")


class Full(ServiceTest):
    def test_two_crashes_bring_back_the_last_good_version(self):
        code = "with conclave.config('checkout', cache_dir='cache') as c: print('got', 1 / c.value); time.sleep({})"
        self.publish(1)
        self.ended(code.format(12))
        self.publish(0)
        self.ended(code.format(0), status=1)
        self.ended(code.format(0), status=1)
        self.assertIn("got 1.0", self.ended(code.format(0)))

    def test_a_killed_child_is_replaced_and_reports_failures(self):
        self.publish(1)
        service = self.python("c = conclave.config('checkout', on_change=lambda *_: c.report_failing('no luck')); time.sleep(999)")
        self.wait_state("applied", 1)
        os.kill(readers_of(service.pid)[0], signal.SIGKILL)
        self.publish(2)
        self.assertIn("no luck", self.wait_state("failing", 2)["reason"])

    def test_threads_that_open_and_close_during_changes_leak_nothing(self):
        self.publish(0)
        service = self.python("""
from concurrent.futures import ThreadPoolExecutor
def once(i):
    with conclave.config('checkout', instance=str(i), fallback=0) as c:
        first = c.value
        time.sleep(i % 5 / 100)
        assert c.value >= first
once(0)  # the process keeps one file for SIGTERM
before = os.listdir('/proc/self/fd')
list(ThreadPoolExecutor(4).map(once, range(200)))
assert os.listdir('/proc/self/fd') == before
os.wait()""")
        for value in range(1, 5000):
            if service.poll() is None:
                self.publish(value)
        service.expect("ChildProcessError")
        self.assertNotIn("reader is not running", service.output())

    def test_go(self):
        self.publish({"per_second": 10})
        subprocess.run(["go", "build", "-o", "settings", EXAMPLES / "settings.go"], check=True)
        self.check_example(self.program("./settings"))

    def test_java(self):
        self.publish({"per_second": 10})
        self.check_example(self.program("java", str(EXAMPLES / "Settings.java")))
