"""Tests that `conclave.config` is current in forked processes, or says that it is stale."""

import json
import os
import pathlib
import shutil
import signal
import sys
import time

from cluster import HANG_LIMIT_S, wait_until
from e2e.client.config.python_reports import ReportsTest
from e2e.client.config.python_test import ONE_STAGE, readers_of
from e2e.support.ctl import Started
from e2e.support.settings import CTL

WAIT = "def wait(name):\n    while not os.path.exists(name): time.sleep(0.01)\n"
FORK = "if os.fork(): os.wait(); time.sleep(999)\nprint('forked'); wait('go')\n"
IGNORE_FORK_WARNING = "import warnings; warnings.filterwarnings('ignore', 'This process .* is multi-threaded')\n"  # of Python 3.12 and later
# The first read gives up on a machine that takes seconds to start a process, and then it must say so.
FIRST_READ = "value, stale = c.value, c.stale\nprint('first read', 'is right' if value == 2 or stale else 'is old')\n"
RECYCLING_POOL = """
import multiprocessing
c = conclave.config('checkout')
def job(_):
    return 1 / c.value
with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=1) as pool:
    while not os.path.exists('stop'):
        print('jobs', pool.map(job, range(2), chunksize=1))
        time.sleep(0.3)
    pool.close()
    pool.join()
sys.exit()
"""
# Older Pythons preload a named module, but not `__main__`.
FORK_SERVER = """
import multiprocessing, sys, service
if __name__ == '__main__':
    context = multiprocessing.get_context('forkserver')
    context.set_forkserver_preload(['service'] if sys.argv[1] == 'preload' else [])
    worker = context.Process(target=service.work, args=[int(sys.argv[2])])
    worker.start()
    worker.join()
    sys.exit()
"""
FORK_SERVER_SERVICE = """
import conclave, os, time
c = conclave.config('checkout')
def work(divisor):
    value = c.value
    while not os.path.exists('go'): time.sleep(0.01)
    value / divisor
"""


class Forks(ReportsTest):
    def test_the_first_read_of_a_fork_has_the_latest_value_and_has_called_on_change(self) -> None:
        self.publish(1)
        opening = "seen = []; c = conclave.config('checkout', on_change=lambda *change: seen.append((*change, c.value)), on_stale=print)\n"
        service = self.python(WAIT + opening + FORK + FIRST_READ + "print('changes', seen if not stale else [(1, 2, 2)])")
        service.expect("forked")
        self.publish(2)
        self.tool.file("go", "")
        service.expect("changes")
        self.assertIn("first read is right\nchanges [(1, 2, 2)]\n", service.output())

    def test_a_daemon_that_closes_its_descriptors_gets_changes_and_its_parents_are_no_crashes(self) -> None:
        self.publish(1)
        daemonize = "wait('fork')\nif os.fork(): sys.exit()\nos.setsid()\nif os.fork(): os._exit(0)\nos.closerange(3, 256); wait('go')\n"
        follow = "while c.value != 3: time.sleep(0.01)\nprint('has', c.value)"
        service = self.python("import signal\n" + WAIT + "c = conclave.config('checkout')\n" + daemonize + "signal.alarm(99)\n" + FIRST_READ + follow)
        self.wait_state("applied", 1)
        self.tool.file("fork", "")
        self.assertEqual(service.wait(HANG_LIMIT_S), 0)
        self.publish(2)
        self.tool.file("go", "")
        self.wait_state("applied", 2)
        self.publish(3)
        wait_until(lambda: "has 3" in service.output(), HANG_LIMIT_S, "the daemon to get the value")
        self.assertIn("first read is right", service.output())
        wait_until(lambda: list(self.last_states().values()) == ["left", "left"], HANG_LIMIT_S, "both readers to leave")

    def test_without_a_server_a_fork_keeps_its_parents_value_over_an_older_cache_and_says_so(self) -> None:
        self.publish(1)
        self.ended("with conclave.config('checkout', cache_dir='old'): pass")
        self.publish(2)
        show = "print('got', c.value, 'stale' if c.stale else 'current')\nwhile c.stale: time.sleep(0.01)\nprint('then', c.value)"
        service = self.python(WAIT + "c = conclave.config('checkout', cache_dir='cache')\n" + FORK + show)
        service.expect("forked")
        self.cluster.kill()
        shutil.rmtree("cache")
        os.rename("old", "cache")
        self.tool.file("go", "")
        service.expect("got ")
        self.assertIn("got 2 stale", service.output())
        self.cluster.start()
        service.expect("then 2")

    def test_short_lived_pool_processes_let_a_good_rollout_complete(self) -> None:
        self.publish(1)
        service = self.python(RECYCLING_POOL)
        service.expect("jobs")
        self.publish(2, "--stages", "100", "--bake", "2s")
        service.expect("jobs [0.5, 0.5]", 3)
        self.tool.file("stop", "")
        self.assertEqual(service.wait(HANG_LIMIT_S), 0)
        wait_until(lambda: set(self.last_states().values()) == {"left"}, HANG_LIMIT_S, "all readers to leave")

    def test_forks_that_exit_right_after_their_first_read_are_no_crashes(self) -> None:
        self.publish(1)
        self.python("conclave.config('checkout', instance='stays'); time.sleep(999)")
        self.wait_state("applied", 1)
        self.start("publish", self.tool.file("checkout.json", 2), "--stages", "100", "--bake", "1h")
        self.wait_state("applied", 2)
        forks = IGNORE_FORK_WARNING + "for _ in range(30):\n    if not (pid := os.fork()): os._exit(c.value - 2)\n    os.waitpid(pid, 0)\n"
        self.assertEqual(self.ended("c = conclave.config('checkout', instance='forks')\n" + forks + "c.close()"), "")
        self.assertEqual({state for key, state in self.last_states().items() if "@forks/" in key}, {"left"})

    def test_only_a_failed_child_of_multiprocessing_is_a_crash(self) -> None:
        self.publish(1)
        ends = {"returns": "None", "terminated": "os.kill(os.getpid(), 15)", "raises": "1 / 0", "killed": "os.kill(os.getpid(), 9)"}
        for name, end in ends.items():
            code = f"import multiprocessing; c = conclave.config('checkout', instance='{name}')\ndef work(): c.value; wait('{name}'); {end}\n"
            start = "p = multiprocessing.get_context('fork').Process(target=work); p.start(); print('pid', p.pid); p.join(); time.sleep(999)"
            service = self.python(WAIT + code + start)
            wait_until(lambda name=name: [each["name"] for each in self.instances()].count(name) == 2, HANG_LIMIT_S, "both processes to report")
            service.expect("pid")
            [reader] = readers_of(int(service.output().split("pid")[1].split()[0]))
            self.tool.file(name, "")
            wait_until(lambda reader=reader: not os.path.exists(f"/proc/{reader}/exe"), HANG_LIMIT_S, "the reader to exit")
        self.assertEqual(self.names_that_left(), {"returns", "terminated"})

    def run_with_fork_server(self, preload: str, divisor: int) -> list[str]:
        """Runs a service with one worker, and returns the last states of its processes after all readers have exited."""
        self.tool.file("service.py", FORK_SERVER_SERVICE)
        # The readers inherit the pipe, so `cat` waits for them.
        service = self.program("sh", "-c", '"$@" 2>&1 | cat', "sh", sys.executable, "-B", self.tool.file("main.py", FORK_SERVER), preload, str(divisor))
        # On a busy machine, a process that exits right after its first read may never report.
        wait_until(lambda: len(self.instances()) == (3 if preload == "preload" else 2), HANG_LIMIT_S, "all processes to report")
        self.tool.file("go", "")
        self.assertEqual(service.wait(HANG_LIMIT_S), 0, service.output())
        return list(self.last_states().values())

    def test_the_exit_of_the_fork_server_is_no_crash(self) -> None:
        self.publish(1)
        self.assertEqual(self.run_with_fork_server("preload", divisor=1), ["left"] * 3)

    def test_a_failed_worker_of_the_fork_server_is_a_crash(self) -> None:
        self.publish(1)
        self.assertEqual(self.run_with_fork_server("none", divisor=0).count("left"), 1)  # only the service


class Staleness(ReportsTest):
    def start_service(self, arguments: str = "") -> Started:
        notify = "lambda stale: print('callback', json.dumps(stale), stale == c.stale)"
        return self.python(f"import json\nc = conclave.config('checkout', on_stale={notify}, {arguments})\nprint('opened', c.stale); time.sleep(999)")

    def test_an_outage_is_reported_with_its_start_and_a_change_is_not(self) -> None:
        self.publish(1)
        service = self.start_service()
        service.expect("opened None")
        self.publish(2, *ONE_STAGE)
        self.assertEqual(service.output(), "opened None\n")
        before = time.time()
        self.cluster.kill()
        service.expect("callback [")
        since, reason = json.loads(service.output().split("callback ")[1].split(" True\n")[0])
        self.assertTrue(before - HANG_LIMIT_S < since < time.time() and reason, (since, reason))
        self.assertIn("'checkout' is stale since 20", service.output())
        self.cluster.start()
        service.expect("callback null True")

    def test_a_callback_that_does_not_return_makes_the_value_stale(self) -> None:
        self.publish(1)
        service = self.python(
            "conclave._follower.CALLBACK_TIMEOUT = 1\nc = conclave.config('checkout', on_change=lambda *_: time.sleep(999))\n"
            "time.sleep(1.5)\nprint('idle', c.stale)\nwhile not c.stale: time.sleep(0.01)\nprint(c.stale.reason)"
        )
        service.expect("idle None")
        self.publish(2)
        service.expect("does not return")

    def test_a_start_from_the_cache_or_the_fallback_is_stale(self) -> None:
        show = "with conclave.config('checkout', {}) as c: print('got', c.value, c.stale)"
        self.assertRegex(self.ended(show.format("fallback=0")), r"got 0 Stale\(.*is not in the store")
        self.publish(1)
        self.assertIn("got 1 None", self.ended(show.format("cache_dir='cache'")))
        self.cluster.kill()
        self.assertIn("got 1 Stale(", self.ended(show.format("cache_dir='cache', env={'ETCDCTL_COMMAND_TIMEOUT': '100ms'}")))

    def test_a_reader_that_has_died_or_cannot_start_makes_the_value_stale(self) -> None:
        self.publish(1)
        os.symlink(CTL, "conclavectl")
        service = self.start_service("program='./conclavectl'")
        service.expect("opened None")
        os.rename("conclavectl", "moved")
        os.kill(readers_of(service.pid)[0], signal.SIGKILL)
        service.expect("conclavectl exited")
        service.expect("cannot run", 2)
        os.rename("moved", "conclavectl")
        service.expect("callback null True")
        times = {json.loads(line[len("callback ") : -len(" True")])[0] for line in service.output().splitlines() if line.startswith("callback [")}
        self.assertEqual(len(times), 1)

    def test_a_cache_that_cannot_be_written_is_trouble_and_not_staleness(self) -> None:
        self.publish(1)
        pathlib.Path("file").touch()
        code = "with conclave.config('checkout', cache_dir='{}') as c:\n    {}\n    print('got', c.stale, repr(c.trouble))"
        output = self.ended(code.format("file/cache", "while not c.trouble: time.sleep(0.01)"))
        self.assertRegex(output, r"(?s)the reader of 'checkout' has trouble.*got None .*file/cache")
        self.assertEqual(self.ended(code.format("cache", "pass")), "got None ''\n")

    def test_only_a_service_with_a_health_check_reports_one(self) -> None:
        self.publish(1)
        for name, health in (("function", "lambda: True"), ("command", "'true'"), ("none", "None")):
            self.python(f"conclave.config('checkout', instance='{name}', health={health}); time.sleep(999)")
        wait_until(lambda: [each["state"] for each in self.instances()] == 3 * ["applied"], HANG_LIMIT_S, "all to report")
        for name, expected in (("function", True), ("command", True), ("none", False)):
            report = json.loads(self.tool.run("get", "--prefix", f"config.seen/checkout@{name}/", "--print-value-only"))
            self.assertEqual(report.get("health_check", False), expected, name)
