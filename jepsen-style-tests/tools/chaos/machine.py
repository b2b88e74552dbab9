"""Runs each copy of a user's program like a machine: faults reach all its processes, its disk and its clock."""

import contextlib
import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
from typing import Callable, Mapping

from cluster.faults import ENDS_WITHIN_S
from cluster.power_loss import roll_back, untracked_files
from cluster.preload import LIBRARY, Preload
from cluster.programs import find_beside, find_own

from chaos import reaper
from chaos.places import Places
from chaos.programs import Process, Program
from chaos.scenario import ProgramSpec


class _FirstProcess:
    """The Process that a reaper starts. Raises OSError if the reaper has exited."""

    def __init__(self, channel: socket.socket):
        self._channel = channel
        self._status: int | None = None
        reads, writes = zip(os.pipe(), os.pipe(), strict=True)
        self.stdout, self.stderr = (os.fdopen(read, encoding="utf-8", errors="replace") for read in reads)
        socket.send_fds(channel, [b"s"], writes)
        for write in writes:
            os.close(write)
        self.pid = self._receive()

    def poll(self) -> int | None:
        readable = select.poll()
        readable.register(self._channel, select.POLLIN)
        return self.wait() if readable.poll(0) else self._status

    def wait(self) -> int:
        if self._status is None:
            self._status = self._receive()
        return self._status

    def _receive(self) -> int:
        if message := self._channel.recv(32):
            return int(message)
        raise OSError("cannot control a program: the process that started it has exited")


class Machine(Program):
    """A copy with all its descendants, in any session. `close` kills them, and so does the exit of this process."""

    def __init__(self, name: str, spec: ProgramSpec, places: Places, environment: Mapping[str, str], directory: str, clock: Callable[[], float]):
        self.spec = spec
        own = {variable: places.filled(value, name) for variable, value in spec.env.items()}
        endpoints = {variable: places.endpoints(name) for variable in ("CONCLAVE_ENDPOINTS", "ETCDCTL_ENDPOINTS") if variable in environment}
        self.environment = {**environment, **endpoints, "CONCLAVE_PROGRAM": name, "PYTHONUNBUFFERED": "1", **own}
        super().__init__(name, [places.filled(word, name) for word in spec.command], self.environment, directory, clock)
        self.is_paused = False
        self._data_dir = places.data_dir(name)
        self._may_exit = False
        self.is_hit_at_start = False  # by a fault at one of its first requests, so it may exit instead of retrying
        self.untracked: list[str] = []  # the files that the last power loss could not roll back
        self._roll_backs = self._rolled_back_ns = 0
        library = find_own(LIBRARY) or find_beside(sys.argv[0], LIBRARY) if spec.preload else None
        self.preload = Preload(library, f"{self._data_dir}.faults", self._data_dir)
        self._channel, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._reaper = subprocess.Popen(
                [sys.executable, "-I", "-S", reaper.__file__, str(theirs.fileno())],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                text=True,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        assert self._reaper.stdin is not None
        with self._reaper.stdin as orders:
            json.dump([self._command, os.environ | self.environment | (self.preload.environment if spec.preload else {})], orders)

    def close(self) -> None:
        self._channel.close()
        self._reaper.wait()
        self.preload.close()

    @property
    def pid(self) -> int:
        """The reaper's pid, which stays the same when the copy restarts."""
        return self._reaper.pid

    def signal(self, number: int) -> None:
        """Pauses, resumes or kills all processes. Raises OSError if one escapes."""
        self.is_paused = number == signal.SIGSTOP
        if escaped := reaper.signal_all(self.pid, number):
            raise OSError(f"cannot signal process {min(escaped)} of {self.name}: it runs as another user, or hangs in the kernel")

    def kill_parent(self) -> None:
        """Kills only the first process. Its descendants keep running, and stay part of the copy."""
        if self.is_running() and self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._process.pid, signal.SIGKILL)
            self._record_end(None)

    def lose_power(self) -> None:
        """Kills the copy and discards the data that it has not synced. Raises OSError if that data could not be tracked."""
        self.kill()
        self.preload.check_journal()
        self.untracked = untracked_files(self._data_dir, self.preload.journal, self._rolled_back_ns)
        self._roll_backs += not self.untracked and os.path.isdir(self.preload.journal) and bool(os.listdir(self.preload.journal))
        roll_back(self._data_dir, self.preload.journal)
        self._rolled_back_ns = time.time_ns()

    def break_disk(self, is_full: bool = False, fails: bool = False) -> None:
        """Makes writes fail until `repair_disk`. An exit in that time counts as part of the fault."""
        self._may_exit = self.is_running()
        self.preload.set_disk(is_full=is_full, fails=fails)

    def repair_disk(self) -> None:
        """Ends the fault, and restarts the copy if it has exited."""
        self.preload.set_disk(is_full=False, fails=False)
        time.sleep(ENDS_WITHIN_S)
        self.start()
        self._may_exit = False

    def hits(self) -> dict[str, int]:
        """Returns how often each kind of disk and clock fault has affected the copy."""
        return {f"{fault}-program": count for fault, count in (self.preload.hits() | {"power-loss": self._roll_backs}).items()}

    def _spawn(self) -> Process:
        return _FirstProcess(self._channel)

    def _record_end(self, status: int | None) -> None:
        super()._record_end(None if self._may_exit or self.is_hit_at_start else status)
