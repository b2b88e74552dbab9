"""Runs a program beside the cluster, and records its output and its exits."""

import collections
import contextlib
import os
import signal
import subprocess
import threading
from typing import IO, Any, Callable, Mapping, Protocol, Sequence

from chaos.evidence import Life, Line

LINES_MAX = 100_000  # kept of each stream of each copy, the latest ones
CHARACTERS_MAX = 32 << 20  # likewise
LINE_MAX = 4 << 20  # longer lines are split
READ_WITHIN_S = 0.25  # for the rest of the output; a process that has left the group may keep a pipe open


class _Output:
    """The latest lines of one stream, with their times."""

    def __init__(self, clock: Callable[[], float], log_path: str):
        self._clock = clock
        self._log_path = log_path
        self._lock = threading.Lock()
        self._lines: collections.deque[Line] = collections.deque()
        self._characters = 0
        self.is_truncated = False

    def lines(self) -> list[Line]:
        with self._lock:
            return list(self._lines)

    def read(self, stream: IO[str]) -> None:
        """Blocks until the stream ends. The first CHARACTERS_MAX of the log file are written too, for `--keep`."""
        with stream, open(self._log_path, "a", encoding="utf-8", buffering=1) as log:
            while line := stream.readline(LINE_MAX):
                if log.tell() < CHARACTERS_MAX:
                    log.write(line)
                self._add(line.rstrip("\n"))

    def _add(self, line: str) -> None:
        with self._lock:
            self._lines.append((self._clock(), line))
            self._characters += len(line)
            while len(self._lines) > LINES_MAX or self._characters > CHARACTERS_MAX:
                self._characters -= len(self._lines.popleft()[1])
                self.is_truncated = True


class Process(Protocol):
    """The part of subprocess.Popen that a Program uses."""

    pid: int
    stdout: Any
    stderr: Any

    def poll(self) -> int | None: ...

    def wait(self) -> int: ...


class Program:
    """A process. It leads a process group, which ends with it. Started by the main thread only: the kernel kills it when the
    thread that started it ends."""

    def __init__(self, name: str, command: Sequence[str], environment: Mapping[str, str], directory: str, clock: Callable[[], float]):
        self.name = name
        self.on_start: Callable[[int], None] | None = None  # see cluster.links.ClientProgram
        self._command = ["setpriv", "--pdeathsig", "KILL", "--", *command]
        self._environment = environment
        self._clock = clock
        self._process: Process | None = None
        self._readers: list[threading.Thread] = []
        self._output, self._errors = (_Output(clock, os.path.join(directory, f"{name}.log")) for _ in range(2))
        self._ended: list[Life] = []
        self._started_s: float | None = None  # of the process whose end is not recorded yet

    @property
    def pid(self) -> int:
        assert self._process is not None, f"{self.name} was never started"
        return self._process.pid

    @property
    def lines(self) -> list[Line]:
        return self._output.lines()

    @property
    def is_truncated(self) -> bool:
        """Whether the earliest of its `lines` were dropped."""
        return self._output.is_truncated

    @property
    def errors(self) -> list[Line]:
        return self._errors.lines()

    @property
    def lives(self) -> list[Life]:
        """All its processes, the running one until now."""
        running = [Life(self._started_s, self._clock())] if self.is_running() and self._started_s is not None else []
        return self._ended + running

    def is_running(self) -> bool:
        """Also records an exit."""
        if self._process is not None and self._started_s is not None and self._process.poll() is not None:
            self._end(self._process.wait())
        return self._started_s is not None

    def has_exited_for(self, seconds: float) -> bool:
        return not self.is_running() and self._clock() - self._ended[-1].to_s > seconds

    def start(self) -> None:
        if self.is_running():
            return
        started_s = self._clock()
        self._process = self._spawn()
        self._started_s = started_s
        self._readers = [
            threading.Thread(target=output.read, args=(stream,), daemon=True)
            for output, stream in ((self._output, self._process.stdout), (self._errors, self._process.stderr))
        ]
        for reader in self._readers:
            reader.start()

    def signal(self, number: int) -> None:
        """Sends the signal to its whole process group."""
        if self._process is not None and self._started_s is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, number)

    def kill(self) -> None:
        if self.is_running():
            self._end(None)

    def pause(self) -> None:
        self.signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def _spawn(self) -> Process:
        if self.on_start is not None:
            self.on_start(0)
        process = subprocess.Popen(
            self._command,
            env=os.environ | self._environment,
            encoding="utf-8",
            errors="replace",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
        if self.on_start is not None:
            self.on_start(process.pid)
        return process

    def _end(self, status: int | None) -> None:
        """Kills what is left of the group, as a service manager does."""
        self.signal(signal.SIGKILL)
        self._record_end(status)

    def _record_end(self, status: int | None) -> None:
        """Waits for the process to exit, and reads the rest of its output."""
        assert self._process is not None and self._started_s is not None
        self._process.wait()
        for reader in self._readers:
            reader.join(READ_WITHIN_S)
        self._ended.append(Life(self._started_s, self._clock(), status))
        self._started_s = None
