"""Runs the user's own programs beside the cluster, and records their output and their exits."""

import collections
import contextlib
import os
import re
import signal
import subprocess
import threading
from typing import IO, Callable, Mapping, Sequence

from chaos.evidence import Life, Line
from chaos.scenario import ZOOKEEPER_PLACE, ZOOKEEPER_VARIABLE, ProgramSpec, ScenarioError

LINES_MAX = 100_000  # kept of each stream of each copy, the latest ones
CHARACTERS_MAX = 32 << 20  # likewise
LINE_MAX = 4 << 20  # longer lines are split
RESTART_AFTER_S = 0.5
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


class Program:
    """One copy. It leads a process group, which ends with it. Started by the main thread only: the kernel kills it when the
    thread that started it ends."""

    def __init__(self, name: str, command: Sequence[str], environment: Mapping[str, str], directory: str,
                 clock: Callable[[], float]):
        self.name = name
        self.on_start: Callable[[int], None] | None = None  # see cluster.links.ClientProgram
        self._command = command
        self._environment = environment
        self._clock = clock
        self._process: subprocess.Popen[str] | None = None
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
            self._end(self._process.returncode)
        return self._started_s is not None

    def has_exited_for(self, seconds: float) -> bool:
        return not self.is_running() and self._clock() - self._ended[-1].to_s > seconds

    def start(self) -> None:
        if self.is_running():
            return
        if self.on_start is not None:
            self.on_start(0)
        started_s = self._clock()
        self._process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *self._command], env=os.environ | self._environment, encoding="utf-8",
            errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
        self._started_s = started_s
        if self.on_start is not None:
            self.on_start(self.pid)
        self._readers = [threading.Thread(target=output.read, args=(stream,), daemon=True)
                         for output, stream in ((self._output, self._process.stdout), (self._errors, self._process.stderr))]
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

    def _end(self, status: int | None) -> None:
        """Kills what is left of the group, as a service manager does, and reads the rest of its output."""
        assert self._process is not None and self._started_s is not None
        self.signal(signal.SIGKILL)
        self._process.wait()
        for reader in self._readers:
            reader.join(READ_WITHIN_S)
        self._ended.append(Life(self._started_s, self._clock(), status))
        self._started_s = None


class Programs:
    """All copies of a scenario's programs. A context manager: entering starts them, leaving kills them."""

    def __init__(self, specs: Sequence[ProgramSpec], environment: Mapping[str, str], directory: str, clock: Callable[[], float]):
        self.copies: list[Program] = []
        self.restarted = {name for spec in specs if spec.restart for name in spec.names()}
        zookeeper = environment.get(ZOOKEEPER_VARIABLE) or os.environ.get(ZOOKEEPER_VARIABLE) or ""
        for spec in specs:
            if not zookeeper and spec.mentions(ZOOKEEPER_PLACE):
                raise ScenarioError(f"program {spec.name}: cannot fill in {{zookeeper}}: the cluster has no {ZOOKEEPER_VARIABLE}")
            for number, name in enumerate(spec.names(), 1):
                places = {"{endpoints}": environment["CONCLAVE_ENDPOINTS"], "{zookeeper}": zookeeper, "{name}": name, "{number}": str(number)}
                own = {variable: _filled(value, places) for variable, value in spec.env.items()}
                self.copies.append(Program(name, [_filled(word, places) for word in spec.command],
                                           {**environment, "CONCLAVE_PROGRAM": name, "PYTHONUNBUFFERED": "1", **own}, directory, clock))

    def __enter__(self) -> "Programs":
        try:
            for program in self.copies:
                program.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for program in self.copies:
            program.kill()

    def look_after(self, down: set[str]) -> None:
        """Records exits, and restarts the copies that are to be restarted. `down` are those that a fault keeps down."""
        for program in self.copies:
            if program.has_exited_for(RESTART_AFTER_S) and program.name in self.restarted - down:
                program.start()


def _filled(text: str, places: Mapping[str, str]) -> str:
    """Replaces the placeholders, but not a shell's ${name}."""
    return re.sub(r"(?<!\$)\{\w+\}", lambda match: places.get(match[0], match[0]), text)
