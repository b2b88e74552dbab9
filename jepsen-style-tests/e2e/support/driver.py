"""Runs conclave-client-driver, a process that uses the client library and prints a line for each result."""

import select
import signal
import subprocess

from cluster import HANG_LIMIT_S, Cluster

LONG_TTL = "1000"  # seconds; longer than the test, so the lease needs no renewal


class Driver:
    """A process that uses the library. A context manager: leaving kills it."""

    def __init__(self, program: str, cluster: Cluster, mode: str, *arguments: str, user: str = ""):
        endpoints = user + ",".join(cluster.endpoints)
        self._process = subprocess.Popen([program, mode, endpoints, *arguments], text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self) -> "Driver":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def line(self, begins: str) -> list[str]:
        """The words of the next line, which must begin so."""
        assert self._process.stdout is not None
        signal.alarm(HANG_LIMIT_S)
        words = self._process.stdout.readline().split()
        signal.alarm(0)
        assert words and words[0] == begins, f"wanted {begins}, got {words}"
        return words

    def has_said(self, within_s: float) -> bool:
        """Whether there is a line to be read; waits for it so long."""
        return bool(select.select([self._process.stdout], [], [], within_s)[0])

    def say(self, command: str) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(command + "\n")
        self._process.stdin.flush()

    def progress(self, operations: int) -> None:
        """Blocks until every thread of the driver's load has completed so many more operations."""
        self.say(f"progress {operations}")
        self.line("progressed")

    def finish(self, begins: str) -> dict[str, int]:
        """Stops the driver's load and returns its counters by name."""
        self.say("finish")
        words = self.line(begins)
        words = words[len(words) % 2 :]
        return dict(zip(words[::2], map(int, words[1::2]), strict=True))

    def signal(self, number: int) -> None:
        self._process.send_signal(number)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
