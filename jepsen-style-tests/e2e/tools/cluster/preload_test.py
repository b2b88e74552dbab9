"""Tests of what makes bad disks and clocks: the preloaded library, and the interceptor of system calls. This interpreter stands in
for a member.

    python3 -m e2e preload_test [--timing]

The option --timing adds upper bounds on how long calls take.
"""

import os
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S, interceptor, wait_until
from cluster.preload import Preload
from e2e.support.settings import FAULTS_LIBRARY, TIMING

TRIES = 20
ROUNDING_S = 0.001

# Runs what it is told, line by line, and answers with the value.
VICTIM = """
import ctypes, errno, os, sys, time
libc = ctypes.CDLL(None, use_errno=True)

def took(work):
    began = time.clock_gettime_ns(time.CLOCK_MONOTONIC)
    work()
    return (time.clock_gettime_ns(time.CLOCK_MONOTONIC) - began) / 1e9

def failure(work):
    try:
        work()
    except OSError as why:
        return errno.errorcode[why.errno]

def wait_until(seconds, clock=None):
    # A condition variable that nobody signals.
    condition, mutex = (ctypes.create_string_buffer(64) for _ in range(2))
    when = (ctypes.c_long * 2)(int(seconds), int(seconds % 1 * 1e9))
    libc.pthread_mutex_lock(mutex)
    waits = (libc.pthread_cond_timedwait, (condition, mutex, when)) if clock is None else (
        libc.pthread_cond_clockwait, (condition, mutex, clock, when))
    assert waits[0](*waits[1]) == errno.ETIMEDOUT

os.chdir(sys.argv[1])
for line in sys.stdin:
    print(repr(eval(line)), flush=True)
"""


class VictimTest(unittest.TestCase):
    """Starts a victim on a disk of its own."""

    wrapper: tuple[str, ...] = ()

    def setUp(self) -> None:
        self._directory = tempfile.TemporaryDirectory()
        self._disk = os.path.join(self._directory.name, "disk")
        os.mkdir(self._disk)
        self._preload = Preload(FAULTS_LIBRARY, os.path.join(self._directory.name, "control"), self._disk)
        self._victim = subprocess.Popen(
            [*self.wrapper, sys.executable, "-c", VICTIM, self._disk],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            bufsize=1,
            env=os.environ | self._preload.environment,
        )
        self._ask("f := os.open('file', os.O_RDWR | os.O_CREAT)")

    def tearDown(self) -> None:
        self._victim.communicate()
        self._preload.close()
        self._directory.cleanup()

    def _ask(self, expression: str):
        """Its value in the victim."""
        self._victim.stdin.write(f"({expression})\n")
        return eval(self._victim.stdout.readline())

    def _assert_takes_less(self, limit_s: float, work: str) -> None:
        """Checks the fastest of several runs against the limit with --timing, and one run against the hang limit without."""
        tries, limit_s = (TRIES, limit_s) if TIMING else (1, HANG_LIMIT_S)
        self.assertTrue(any(self._ask(f"took(lambda: {work})") < limit_s for _ in range(tries)), f"{work} takes {limit_s} s or more")

    def _assert_ahead(self, clock: str, offset_s: float) -> None:
        """Checks that the victim's reading of a clock, less the offset, lies between two readings of this process."""
        before, seen, after = getattr(time, clock)(), self._ask(f"time.{clock}()"), getattr(time, clock)()
        self.assertTrue(before - ROUNDING_S <= seen - offset_s <= after + ROUNDING_S, (before, seen, after))

    def _is_asleep(self) -> bool:
        with open(f"/proc/{self._victim.pid}/stat", encoding="utf-8") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "S"


class PreloadTest(VictimTest):
    def test_slow_syncs(self) -> None:
        self._assert_takes_less(0.05, "os.fdatasync(f)")
        self._preload.set_disk(sync_takes_s=0.1)
        self.assertGreaterEqual(self._ask("took(lambda: os.fdatasync(f))"), 0.1)
        self._preload.set_disk(sync_takes_s=1000)
        self._assert_takes_less(0.05, "os.write(f, b'x')")
        self._ask("print(None, flush=True) or took(lambda: os.fsync(f))")  # answers once before the sync, and once after it
        wait_until(self._is_asleep, HANG_LIMIT_S, "the victim waits in its sync")
        self._preload.heal()
        self.assertLess(float(self._victim.stdout.readline()), HANG_LIMIT_S)

    def test_full_disk(self) -> None:
        self._ask("os.pwrite(f, bytes(1 << 20), 0)")
        self._preload.set_disk(is_full=True)
        self.assertIsNone(self._ask("failure(lambda: os.pwrite(f, b'in place', 4096))"))
        self.assertEqual(self._ask("failure(lambda: os.pwrite(f, b'growth', 1 << 20))"), "ENOSPC")
        self.assertEqual(self._ask("os.statvfs('.').f_bavail"), 0)
        other = os.path.join(self._directory.name, "elsewhere")
        self.assertIsNone(self._ask(f"failure(lambda: os.write(os.open({other!r}, os.O_CREAT | os.O_WRONLY), b'x'))"))
        # What is given back can be used again.
        self._ask("os.ftruncate(f, 1 << 19)")
        self.assertEqual(self._ask("os.statvfs('.').f_bavail * os.statvfs('.').f_frsize"), 1 << 19)
        self.assertIsNone(self._ask("failure(lambda: os.pwrite(f, bytes(1000), 1 << 19))"))
        self._preload.heal()
        self.assertIsNone(self._ask("failure(lambda: os.pwrite(f, b'growth', 1 << 20))"))

    def test_failing_disk(self) -> None:
        self._preload.set_disk(fails=True)
        self.assertEqual(self._ask("failure(lambda: os.write(f, b'x'))"), "EIO")
        self.assertEqual(self._ask("failure(lambda: os.fdatasync(f))"), "EIO")

    def test_wall_clock(self) -> None:
        self._preload.set_clock(3600, 1)
        self._assert_ahead("time", 3600)
        self._assert_ahead("monotonic", 0)
        self.assertGreater(self._ask("took(lambda: wait_until(time.time() + 0.1))"), 0.02)
        self._assert_takes_less(0.18, "wait_until(time.time() + 0.1)")
        self._preload.set_clock(-3600, 1)
        self._assert_ahead("time", -3600)
        self._preload.heal()
        self._assert_ahead("time", 0)

    def test_rate(self) -> None:
        latest = self._ask("time.monotonic()")
        for rate, wait_s, waits in (
            (4, 0.4, "wait_until(time.time() + 0.4)"),
            (0.25, 0.05, "wait_until(time.monotonic() + 0.05, 1)"),
            (4, 0.4, "time.sleep(0.4)"),
            (1, 0.1, "time.sleep(0.1)"),
        ):
            self._preload.set_clock(0, rate)
            # The victim reads its clock twice, each time between two readings of this process.
            outer_began, first, inner_began = time.monotonic(), self._ask("time.monotonic()"), time.monotonic()
            self.assertGreaterEqual(self._ask(f"took(lambda: {waits})"), wait_s - ROUNDING_S, waits)
            inner_s, last, outer_s = time.monotonic() - inner_began, self._ask("time.monotonic()"), time.monotonic() - outer_began
            self.assertTrue(inner_s - ROUNDING_S <= (last - first) / rate <= outer_s + ROUNDING_S, (rate, inner_s, last - first, outer_s))
            self._assert_takes_less(1.5 * wait_s, waits)
            self.assertGreaterEqual(first, latest)
            latest = last


class InterceptorTest(VictimTest):
    wrapper = interceptor.WRAPPER

    @classmethod
    def setUpClass(cls) -> None:
        if (reason := interceptor.why_not()) is not None:
            raise unittest.SkipTest(reason)

    def test_disks(self) -> None:
        self.assertIsNone(self._ask("failure(lambda: os.pwrite(f, bytes(8192), 0))"))
        self._preload.set_disk(sync_takes_s=0.1)
        self.assertGreaterEqual(self._ask("took(lambda: os.fdatasync(f))"), 0.1)
        self._preload.set_disk(sync_takes_s=0, is_full=True)
        self.assertIsNone(self._ask("failure(lambda: os.pwrite(f, b'in place', 100))"))
        self.assertEqual(self._ask("failure(lambda: os.pwrite(f, b'growth', 8192))"), "ENOSPC")
        self.assertEqual(self._ask("failure(lambda: os.posix_fallocate(f, 0, 100000))"), "ENOSPC")
        self._preload.set_disk(is_full=False, fails=True)
        self.assertEqual(self._ask("failure(lambda: os.fsync(f))"), "EIO")
        self._preload.heal()
        self.assertIsNone(self._ask("failure(lambda: os.posix_fallocate(f, 0, 100000) or os.fsync(f))"))
