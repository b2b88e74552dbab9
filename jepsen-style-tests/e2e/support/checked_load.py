"""Runs conclave-chaos-clients, which puts a cluster under load and then checks the history."""

import json
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any, Self

from cluster import HANG_LIMIT_S, wait_until


class Clients:
    """The program under load. A context manager: leaving kills it."""

    def __init__(self, program: str, endpoints: Sequence[str], workloads: str, rate: int):
        self._process = subprocess.Popen(
            [program, "--endpoints", ",".join(endpoints), "--workloads", workloads, "--rate", str(rate)],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self._lines: list[dict[str, Any]] = []

    def __enter__(self) -> Self:
        first = self._next_line()
        assert first["is"] == "started", first
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    def _next_line(self) -> dict[str, Any]:
        assert self._process.stdout is not None
        self._lines.append(json.loads(self._process.stdout.readline()))
        return self._lines[-1]

    def _read_until(self, holds: Callable[[dict[str, Any]], bool], what: str) -> None:
        """Reads lines up to one for which `holds` is true. The program prints at least one a second."""
        wait_until(lambda: holds(self._next_line()), HANG_LIMIT_S, what, every_s=0)

    def await_answers(self) -> None:
        """Blocks until the program reports, from now on, a second in which calls were answered."""
        now_s = time.monotonic()
        self._read_until(lambda line: line["is"] == "second" and line["at_s"] > now_s and line["ok"] > 0, "answered calls")

    def finish(self) -> tuple[int, list[dict[str, Any]]]:
        """The exit status and all lines."""
        print("finish", file=self._process.stdin, flush=True)
        self._read_until(lambda line: line["is"] == "end", "the verdicts")
        return self._process.wait(HANG_LIMIT_S), self._lines


def verdicts_of(lines: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Returns the verdicts among the lines."""
    return [line for line in lines if line["is"] == "verdict"]
