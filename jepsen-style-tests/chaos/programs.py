"""The user's own programs, beside the cluster."""

import collections
import os
import signal
import subprocess
import threading
import time
from typing import Callable, Mapping, Sequence

from chaos.scenario import ProgramSpec

LINES_MAX = 100_000  # of each copy
RESTART_AFTER_S = 0.5
STOPS_WITHIN_S = 5.0


class Program:
    """One copy. It leads a process group, which ends with it. Started by the main thread only: the kernel kills it when the
    thread that started it ends."""

    def __init__(self, name: str, command: Sequence[str], environment: Mapping[str, str], directory: str,
                 clock: Callable[[], float]):
        self.name = name
        self._command = command
        self._environment = environment
        self._log_path = os.path.join(directory, f"{name}.log")
        self._clock = clock
        self._process: subprocess.Popen[str] | None = None
        self._reader: threading.Thread | None = None
        self.on_start: Callable[[int], None] | None = None  # see cluster.links.ClientProgram
        self.lines: collections.deque[tuple[float, str]] = collections.deque(maxlen=LINES_MAX)

    @property
    def pid(self) -> int:
        assert self._process is not None, f"{self.name} was never started"
        return self._process.pid

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def start(self) -> None:
        if self.is_running():
            return
        self._finish_reading()
        if self.on_start is not None:
            self.on_start(0)
        with open(self._log_path, "ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", *self._command], env=os.environ | self._environment, text=True,
                errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, start_new_session=True)
        if self.on_start is not None:
            self.on_start(self.pid)
        self._reader = threading.Thread(target=self._read, args=(self._process,), daemon=True)
        self._reader.start()

    def signal(self, number: int) -> None:
        """To all of its group, as far as there is any."""
        if self._process is not None:
            try:
                os.killpg(self._process.pid, number)
            except ProcessLookupError:
                pass

    def kill(self) -> None:
        self.signal(signal.SIGKILL)
        if self._process is not None:
            self._process.wait()

    def pause(self) -> None:
        self.signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def close(self) -> None:
        self.kill()
        self._finish_reading()

    def last_words(self) -> str:
        """How it ended, and the end of its standard error."""
        assert self._process is not None, f"{self.name} was never started"
        with open(self._log_path, encoding="utf-8", errors="replace") as log:
            return f"{self.name} ended with status {self._process.returncode}: {''.join(log.readlines()[-5:]).strip()}"

    def _finish_reading(self) -> None:
        if self._reader is not None:
            self._reader.join(STOPS_WITHIN_S)

    def _read(self, process: "subprocess.Popen[str]") -> None:
        assert process.stdout is not None
        with process.stdout:
            for line in process.stdout:
                self.lines.append((self._clock(), line.rstrip("\n")))


class Programs:
    """All copies of a scenario's programs. A context manager: entering starts them, leaving kills them."""

    def __init__(self, specs: Sequence[ProgramSpec], environment: Mapping[str, str], directory: str, clock: Callable[[], float]):
        self.copies: list[Program] = []
        self._restarted: dict[str, bool] = {}
        self._ended_s: dict[str, float] = {}
        self.ended: list[str] = []  # the last words of those that should have gone on
        for spec in specs:
            for number, name in enumerate(spec.names(), 1):
                places = {"{endpoints}": environment["CONCLAVE_ENDPOINTS"], "{name}": name, "{number}": str(number)}
                command = list(spec.command)
                for place, value in places.items():
                    command = [word.replace(place, value) for word in command]
                self.copies.append(Program(name, command, {**environment, "CONCLAVE_PROGRAM": name}, directory, clock))
                self._restarted[name] = spec.restart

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
            program.signal(signal.SIGKILL)
        for program in self.copies:
            program.close()

    def look_after(self, down: set[str]) -> None:
        """Starts again who ended without a fault, or notes it. `down` are those that a fault keeps down."""
        for program in self.copies:
            if program.name in down or program.is_running():
                self._ended_s.pop(program.name, None)
            elif program.name not in self._ended_s:
                self._ended_s[program.name] = time.monotonic()
                if not self._restarted[program.name]:
                    self.ended.append(program.last_words())
            elif self._restarted[program.name] and time.monotonic() - self._ended_s[program.name] > RESTART_AFTER_S:
                program.start()
