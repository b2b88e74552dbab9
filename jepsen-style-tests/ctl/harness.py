"""Command line, environment and waits that the tests of conclavectl share."""

import argparse
import fcntl
import os
import signal
import subprocess
import sys
import unittest

from cluster import HANG_LIMIT_S, wait_until

# Longer than any test, so a lease with this TTL needs no renewal.
LONG_TTL_S = 1000

OPTIONS = argparse.Namespace()


def tool_environment() -> dict[str, str]:
    """Returns an environment without the user's settings, in which conclavectl times out only after the hang limit."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "CONCLAVE_"))}
    return inherited | {"ETCDCTL_COMMAND_TIMEOUT": f"{HANG_LIMIT_S}s", "ETCDCTL_DIAL_TIMEOUT": f"{HANG_LIMIT_S}s"}


def pause(process: subprocess.Popen) -> None:
    """Sends SIGSTOP and blocks until all threads of the process have stopped."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def wait_unlocked(path: str) -> None:
    """Blocks until every process that holds an flock on the file has exited. Raises TimeoutError."""
    def is_unlocked() -> bool:
        with open(path, "rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
        return True
    wait_until(is_unlocked, HANG_LIMIT_S, "the command and its children to exit")


def main(*programs: str) -> None:
    """Parses the paths of `programs` and --timing into OPTIONS, then runs the tests.

    --timing also runs the methods whose names begin with `timing_`. Other arguments go to unittest.
    """
    parser = argparse.ArgumentParser()
    for program in programs:
        parser.add_argument(program, type=os.path.abspath, **({"required": True} if program.startswith("--") else {}))
    parser.add_argument("--timing", action="store_true", help="also check latencies; needs an idle machine")
    _, rest = parser.parse_known_args(namespace=OPTIONS)
    loader = unittest.TestLoader()
    if OPTIONS.timing:
        loader.testMethodPrefix = ("test_", "timing_")
    unittest.main(argv=[sys.argv[0], *rest], testLoader=loader, verbosity=2)
