"""A temporary directory, ports and processes for an outside program. None of them outlives the test."""

import contextlib
import functools
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from cluster.guard import VARIABLE, Guard
from cluster.ports import reserve_ports
from e2e import SKIPPED
from e2e.support.packages import UnavailableError

DEPENDENCIES = pathlib.Path(__file__).with_name("packages")  # a folder for each program that is fetched
LOG_TAIL_CHARACTERS = 5000


def skips_if_unavailable(main: Callable[..., int | None]) -> Callable[..., int | None]:
    """Makes a test's `main` report a skip when it raises UnavailableError."""

    @functools.wraps(main)
    def wrapped(*arguments: Any) -> int | None:
        try:
            return main(*arguments)
        except UnavailableError as error:
            print(f"SKIPPED: {main.__module__}: {error}")
            return SKIPPED

    return wrapped


class Workspace(contextlib.ExitStack):
    """A context manager: leaving kills the processes and removes the directory. After an exception it prints the end of each log."""

    def __enter__(self) -> "Workspace":
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="conclave-test-program-"))
        # The guard removes the directory, and kills the processes that the programs have detached.
        self.callback(Guard(str(self.directory)).close)
        self.push(self._print_logs)
        return self

    def _print_logs(self, failure: type[BaseException] | None, *_: object) -> None:
        if failure is not None:
            for log in sorted(self.directory.glob("*.log")):
                print(f"-- the end of {log.name}:\n{log.read_text(errors='replace')[-LOG_TAIL_CHARACTERS:]}", file=sys.stderr)

    def ports(self, count: int) -> list[int]:
        """Reserves free loopback ports."""
        reserved = reserve_ports(count)
        for port in reserved:
            self.callback(port.release)
        return [port.number for port in reserved]

    def start(self, name: str, command: Sequence[str], environment: Mapping[str, str] | None = None, **options: Any) -> subprocess.Popen:
        """Starts a process in the directory, with its output in NAME.log. `options` are those of Popen."""
        with open(self.directory / f"{name}.log", "ab") as log:
            process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", *command],
                cwd=self.directory,
                text=True,
                start_new_session=True,
                env={**os.environ, **(environment or {}), VARIABLE: str(self.directory)},
                **{"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **options},
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text(errors="replace")
