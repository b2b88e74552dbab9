"""`conclavectl elect run` and `lock run` against a cluster of real servers.

    python3 -m e2e ctl_run [--timing] [unittest's arguments]

Whatever is killed or stopped, the command must exit and the next holder must get a higher token. --timing also checks that
the command exits before its lease expires, so that two commands never run at once.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.ctl import LONG_TTL_S, pause, tool_environment, wait_unlocked
from e2e.support.settings import CTL, SERVER, TIMING

TTL_S = 5
RENEWED_TTL_S = 20  # long enough to survive a stall
LONG_TTL = f"--ttl={LONG_TTL_S}"

# Two of them must never run at once: each line of the file is a begin, a sign of life or an end. Each keeps a
# file of its own locked until it exits.
COMMAND = """
import fcntl, os, signal, sys, time
path, name, on_term = sys.argv[1:]
fcntl.flock(os.open(f"{path}.{name}", os.O_RDONLY | os.O_CREAT), fcntl.LOCK_SH)
out = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
def say(what):
    os.write(out, f"{name} {what}\\n".encode())
signal.signal(signal.SIGTERM, signal.SIG_IGN if on_term == "ignore" else signal.SIG_DFL)
say("begins " + os.environ["CONCLAVE_FENCE"])
while True:
    say("runs")
    time.sleep(0.01)
"""

CLUSTER: Cluster


def setUpModule() -> None:  # noqa: N802, unittest's name
    global CLUSTER
    CLUSTER = Cluster(Binary.of(SERVER), 3)
    CLUSTER.__enter__()


def tearDownModule() -> None:  # noqa: N802, unittest's name
    CLUSTER.__exit__(None, None, None)


class RunTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="conclave-run-")
        self.addCleanup(directory.cleanup)
        self.log = os.path.join(directory.name, "log")
        self.environment = tool_environment()
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(CLUSTER.endpoints)

    def start(self, *arguments: str, **how: object) -> subprocess.Popen:
        process = subprocess.Popen([CTL, *arguments], env=self.environment, text=True, start_new_session=True, **{"stdin": subprocess.DEVNULL, **how})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess:
        return subprocess.run([CTL, *arguments], env=self.environment, text=True, capture_output=True, timeout=HANG_LIMIT_S, stdin=subprocess.DEVNULL)

    def start_runner(self, how: str, name: str, runner: str, ttl_s: int = LONG_TTL_S, on_term: str = "ignore") -> subprocess.Popen:
        """Starts `lock run` or `elect run` with COMMAND."""
        return self.start(how, "run", "--ttl", str(ttl_s), name, "--", sys.executable, "-c", COMMAND, self.log, runner, on_term)

    def start_two(self, how: str, name: str, **first_options) -> subprocess.Popen:
        """Starts a holder and a waiter, and returns the holder."""
        first = self.start_runner(how, name, "first", **first_options)
        self.wait_for("first begins")
        self.start_runner(how, name, "second", on_term="exit")
        wait_until(lambda: set(self.keys(name)) - {self.first_key()}, HANG_LIMIT_S, "the second to wait for the lock")
        return first

    def keys(self, name: str) -> list[str]:
        return self.ctl("get", "--prefix", name + "/", "--keys-only").stdout.split()

    def first_key(self) -> str:
        return self.lines()[0].removeprefix("first begins ").split("@")[0]

    def lines(self) -> list[str]:
        if not os.path.exists(self.log):
            return []
        with open(self.log, encoding="ascii") as stream:
            return stream.read().splitlines()

    def wait_for(self, text: str) -> None:
        wait_until(lambda: any(line.startswith(text) for line in self.lines()), HANG_LIMIT_S, text)

    def check_handed_over(self) -> None:
        """Checks that the first command exits and the second runs. With --timing they must not overlap."""
        self.wait_for("second begins")
        wait_unlocked(self.log + ".first")
        lines = self.lines()
        if TIMING:
            begins = next(i for i, line in enumerate(lines) if line.startswith("second begins"))
            self.assertEqual([line for line in lines[begins:] if line.startswith("first")], [])
        tokens = [int(line.split("@")[-1]) for line in lines if " begins " in line]
        self.assertLess(tokens[0], tokens[1])

    # ---- the command is all that counts ----

    def test_status_and_environment(self) -> None:
        done = self.ctl("lock", "run", LONG_TTL, "env", "--", "sh", "-c", "env; exit 7")
        self.assertEqual((done.returncode, done.stderr), (7, ""))
        variables = dict(line.split("=", 1) for line in done.stdout.splitlines() if "=" in line)
        self.assertRegex(variables["CONCLAVE_FENCE"], r"^env/[0-9a-f]+@\d+$")
        key, token = variables["CONCLAVE_FENCE"].split("@")
        self.assertEqual(variables["ETCD_LOCK_KEY"], key)
        self.assertGreaterEqual(int(variables["ETCD_LOCK_REV"]), int(token))
        self.assertEqual(self.ctl("get", "--prefix", "env/").stdout, "")  # released at once

    def test_election_shows_its_value(self) -> None:
        process = self.start("elect", "run", LONG_TTL, "--value", "host7", "boss", "--", sys.executable, "-c", COMMAND, self.log, "first", "exit")
        self.wait_for("first begins")
        self.assertEqual(self.ctl("get", "--prefix", "boss/", "--print-value-only").stdout, "host7\n")
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(HANG_LIMIT_S), 128 + signal.SIGTERM)

    def test_interrupted_while_it_waits(self) -> None:
        self.start("lock", "run", LONG_TTL, "taken", "--", "sleep", "1000")
        wait_until(lambda: self.ctl("get", "--prefix", "taken/", "--keys-only").stdout, HANG_LIMIT_S, "the lock's key")
        waiting = self.start("lock", "run", LONG_TTL, "taken", "--", "true")
        count = "get --prefix taken/ --count-only -w fields".split()
        wait_until(lambda: re.search(r'"Count" : 2', self.ctl(*count).stdout), HANG_LIMIT_S, "two in the queue")
        waiting.send_signal(signal.SIGINT)
        self.assertEqual(waiting.wait(HANG_LIMIT_S), 128 + signal.SIGINT)
        wait_until(lambda: re.search(r'"Count" : 1', self.ctl(*count).stdout), HANG_LIMIT_S, "one in the queue")

    def test_lock_run_renews_its_lease(self) -> None:
        self.start_runner("lock", "renewed", "first", RENEWED_TTL_S, on_term="exit")
        self.wait_for("first begins")
        lease = self.first_key().removeprefix("renewed/")
        begun = time.monotonic()

        def is_renewed() -> bool:
            at_most = RENEWED_TTL_S - (time.monotonic() - begun)  # without a renewal
            said = self.ctl("lease", "timetolive", lease).stdout
            self.assertNotIn("expired", said)
            return any(int(left) > at_most + 1 for left in re.findall(r"remaining\((\d+)s\)", said))

        wait_until(is_renewed, HANG_LIMIT_S, "a renewal", every_s=0.25)

    def test_keep_alive_renews_again_and_again(self) -> None:
        lease = self.ctl("lease", "grant", str(RENEWED_TTL_S)).stdout.split()[1]
        with open(self.log, "w", encoding="ascii") as log:
            self.start("lease", "keep-alive", lease, stdout=log)
        renewal = f"lease {lease} keepalived with TTL({RENEWED_TTL_S})"
        wait_until(lambda: self.lines().count(renewal) >= 2, HANG_LIMIT_S, "a second renewal")

    # ---- something dies ----

    def test_tool_is_killed(self) -> None:
        first = self.start_two("lock", "killed", ttl_s=TTL_S)
        first.kill()
        self.check_handed_over()

    def test_command_of_a_killed_tool_exits_while_the_lock_is_held(self) -> None:
        first = self.start_two("lock", "held", on_term="exit")
        first.kill()
        wait_unlocked(self.log + ".first")
        self.assertIn(self.first_key(), self.keys("held"))
        self.assertEqual([line for line in self.lines() if line.startswith("second")], [])
        self.ctl("del", self.first_key())
        self.check_handed_over()

    def test_tool_is_stopped_for_longer_than_the_ttl(self) -> None:
        first = self.start_two("elect", "stopped", ttl_s=TTL_S)
        pause(first)
        self.check_handed_over()
        first.send_signal(signal.SIGCONT)
        self.assertEqual(first.wait(HANG_LIMIT_S), 5)

    def test_key_is_deleted(self) -> None:
        first = self.start_two("lock", "deleted")
        self.assertEqual(self.ctl("del", self.first_key()).stdout, "1\n")
        self.assertEqual(first.wait(HANG_LIMIT_S), 5)
        self.wait_for("second begins")

    def test_leader_of_the_store_is_killed(self) -> None:
        process = self.start_runner("lock", "steady", "first", TTL_S if TIMING else LONG_TTL_S, on_term="exit")
        self.wait_for("first begins")
        leader = CLUSTER.leader()
        leader.kill()
        wait_until(lambda: CLUSTER.leader() is not leader, HANG_LIMIT_S, "another leader")
        if TIMING:
            time.sleep(2 * TTL_S)  # only renewals at the new leader keep the lock for this long
        leader.start()
        leader.wait_healthy(HANG_LIMIT_S)
        self.assertEqual(self.keys("steady"), [self.first_key()])
        self.assertIsNone(process.poll())
        runs = len(self.lines())
        wait_until(lambda: len(self.lines()) > runs, HANG_LIMIT_S, "the command to run on")
        self.assertEqual(sum(" begins " in line for line in self.lines()), 1)
