"""The child process `conclavectl config reader`."""

from __future__ import annotations

import contextlib
import fcntl
import os
import signal
import socket
import termios
from collections import deque
from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import unquote

from . import _native, _servers, _sigterm
from ._errors import Error
from ._program import start_error

UNATTENDED_INTERVAL_MS = 24 * 3600 * 1000
TIMER_INTERVAL_MIN_MS = 2000  # twice the period of uWSGI's timer


def record_server_signals() -> None:
    """Records the signals that stop a worker of uWSGI, which skips Python's exit handlers during a request. It installs its handlers late."""
    if _servers.uwsgi() and _servers.uwsgi().worker_id() != 0 and (record := _sigterm.stop_record()):
        with contextlib.suppress(OSError):
            record.record_handled(signal.SIGINT)
            record.record_handled(signal.SIGTERM)


def _record_to_watch() -> _sigterm.StopRecord | None:
    """Returns the stop record if a signal can end this process without Python's exit handlers."""
    if not _servers.is_uwsgi_master() and (record := _sigterm.stop_record()):
        with contextlib.suppress(OSError):  # there is no place for its file
            if record.record_fatal_sigterm() or _servers.uwsgi():
                return record
    return None


class Command(NamedTuple):
    """How to start a reader."""

    program: str
    flags: Mapping[str, str | None]
    name: str
    environment: Mapping[str, str]
    health_interval_ms: int

    def words(self) -> list[str]:
        """Returns the command line, with time limits that the calling process can meet."""
        flags, interval_ms = dict(self.flags), self.health_interval_ms
        if _servers.is_uwsgi_master() or (_servers.starves_threads() and not _servers.has_uwsgi_timer()):
            # It may not answer for a long time. Its report then stays `trying`, and does not become `failing`.
            flags["--exec-timeout"], interval_ms = "0", UNATTENDED_INTERVAL_MS
        elif _servers.starves_threads():
            interval_ms = max(interval_ms, TIMER_INTERVAL_MIN_MS)
        flags["--health-interval"] = f"{interval_ms}ms"
        return [self.program, "config", "reader", *(f"{flag}={text}" for flag, text in flags.items() if text is not None), "--", self.name]


class Reader:
    """One child. Under gevent its socket is cooperative, because the callbacks need a green thread."""

    def __init__(self, command: Command) -> None:
        words, environment = command.words(), command.environment
        self._lifeline: int | None = None
        try:
            if record := _record_to_watch():
                words[0] = _native.locate(words[0], environment)
                with _native.child_streams() as (native, files):
                    self._pid, self._lifeline = record.spawn_watched(words, environment, files, native.fileno())
            else:
                self._pid, native = _native.spawn(words, environment)
        except OSError as error:
            raise start_error(error) from error
        self._owner = os.getpid()
        self._socket = socket.socket(socket.AF_UNIX, fileno=native.detach())
        self._socket.settimeout(None)
        self._lines: deque[bytes] = deque()
        self._partial_line = bytearray()
        self._awaits_input = False

    def receive(self) -> list[str]:
        """Returns the fields of the next message. Raises Error when the child fails or exits."""
        with contextlib.suppress(OSError):
            while not self._lines and self._read():
                pass
        if not self._lines:
            raise Error("conclavectl exited, or is older than this package; see standard error")
        fields = [unquote(field) for field in self._lines.popleft().decode().split(" ")]
        if fields[0] == "error":
            raise Error(fields[1])
        return fields

    def is_idle(self) -> bool:
        """Returns true if the thread that calls `receive` has handled all messages."""
        return not self._has_input() and self._awaits_input

    def send(self, line: str) -> None:
        """Writes a line. `receive` reports a child that has gone."""
        with contextlib.suppress(OSError):
            self._socket.sendall(line.encode() + b"\n", socket.MSG_NOSIGNAL)

    def end_input(self) -> None:
        """Makes the child exit."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)

    def release(self) -> None:
        """Closes this process's descriptors. In a forked process, that leaves the child to the parent."""
        self._socket.close()
        lifeline, self._lifeline = self._lifeline, None
        if lifeline is not None:
            os.close(lifeline)

    def stop(self) -> None:
        """Ends a child whose messages no thread receives, in good order."""
        self.send("close")
        self.end_input()
        with contextlib.suppress(Error):
            while self._owner == os.getpid():
                self.receive()
        self.reap()

    def reap(self) -> None:
        """Makes the child exit, and waits for that if this process has started it."""
        self.end_input()
        self.release()
        if self._owner == os.getpid():
            _native.reap(self._pid)

    def _has_input(self) -> bool:
        """Returns true if the child has sent something that `receive` has not returned."""
        if self._lines:
            return True
        try:
            return any(fcntl.ioctl(self._socket.fileno(), termios.FIONREAD, bytes(4)))
        except (OSError, ValueError):  # the socket is closed
            return False

    def _read(self) -> bool:
        # The data stays in the socket until this thread has the GIL again, so that `is_idle` cannot miss it.
        self._awaits_input = True
        try:
            self._socket.recv(1, socket.MSG_PEEK)
        finally:
            self._awaits_input = False
        data = self._socket.recv(1 << 16)
        self._partial_line += data
        if b"\n" in data:
            *lines, rest = bytes(self._partial_line).split(b"\n")
            self._lines.extend(lines)
            self._partial_line = bytearray(rest)
        return bool(data)
