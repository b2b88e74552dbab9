"""The service's side of docs/reference/api.md, for one child process."""

from __future__ import annotations

import collections
import contextlib
import fcntl
import itertools
import math
import os
import queue
import signal
import socket
import subprocess
import threading
from collections.abc import Mapping, Sequence
from urllib.parse import unquote_to_bytes

from ._errors import Lost, OutcomeUnknown, Rejected
from ._waiting import Steps, Waiters, now, until

LINE_BYTES_MAX = 8 << 20
REQUESTS_MAX = 4  # further callers wait, so that a pong never queues behind much data


def milliseconds(seconds: float, what: str) -> int:
    """Rounds a duration up. Raises ValueError if it is out of range."""
    if not 0 <= seconds <= 1e9:
        raise ValueError(f"{what} must be between 0 and 1e9 seconds, not {seconds}")
    return math.ceil(seconds * 1000)


def _encode(field: str | bytes) -> bytes:
    data = field.encode() if isinstance(field, str) else bytes(memoryview(field))
    return data.replace(b"%", b"%25").replace(b" ", b"%20").replace(b"\r", b"%0D").replace(b"\n", b"%0A")


def _text(field: bytes) -> str:
    return unquote_to_bytes(field).decode(errors="surrogateescape")


def _above_standard_streams(end: socket.socket) -> socket.socket:
    """Renumbers a socket. In place of a closed standard stream, it would send the service's output to the child."""
    with end:
        moved = socket.socket(fileno=fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 3))
    moved.setblocking(True)  # despite socket.setdefaulttimeout
    return moved


def _standard_error() -> int | None:
    with contextlib.suppress(OSError):
        if os.get_inheritable(2):
            return None
    return subprocess.DEVNULL


class MemberLine:
    """Carries the `members` line from one child to the next."""

    latest = b""


class Term:
    """One campaign and its leadership. Two threads do all I/O, so a paused child blocks no caller and an interrupt tears no line."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str], waiters: Waiters, members: MemberLine) -> None:
        self.waiters = waiters
        self.token = 0
        self.fence = ""
        self.error = ""
        self._members = members
        self._owner = os.getpid()
        self._stop_at = self._deadline = math.inf
        self._ready = self._stopping = self._ended = self._exited = False
        self._ids = itertools.count(1)
        self._answers: dict[bytes, list[bytes]] = {}
        self._watchdog: collections.deque[int] = collections.deque(maxlen=1)  # the latest timeout, until it is sent
        self._outgoing: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        self._socket, theirs = map(_above_standard_streams, socket.socketpair())
        with theirs:
            try:
                self._child = subprocess.Popen(command, env=environment, stdin=theirs.fileno(), stdout=theirs.fileno(),
                                               stderr=_standard_error(), start_new_session=True)
            except OSError:
                self._socket.close()
                raise
        self.child_pid = self._child.pid

    def start(self) -> None:
        """Begins to answer the child."""
        self._outgoing.put(self._members.latest)
        threading.Thread(target=self._read, name="conclave-read", daemon=True).start()

    def deadline(self) -> float:
        """Returns the end of the leadership, or 0 if this process does not lead."""
        if now() >= self._deadline or os.getpid() != self._owner:
            self._ended = True
        return self._deadline if self.token and not self._ended else 0.0

    def should_stop(self) -> bool:
        """Returns true once the campaign or the work must stop, and from then on."""
        if self._ended or now() >= self._stop_at or os.getpid() != self._owner:
            self._stopping = True
        return self._stopping

    def request_stop(self) -> None:
        """Makes should_stop true."""
        self._stopping = True
        self.waiters.notify()

    def reset_watchdog(self, timeout: float) -> None:
        """Queues a watchdog line. The writer sends only the latest, so a tight loop cannot flood the child."""
        self._watchdog.append(milliseconds(timeout, "the watchdog's timeout"))
        if self._outgoing.empty():
            self._outgoing.put(b"")

    def wait(self, timeout: float | None) -> Steps[bool]:
        """Waits for should_stop, and returns it."""
        limit = math.inf if timeout is None else now() + timeout
        while not self.should_stop() and now() < limit:
            yield min(limit, self._stop_at)
        return self.should_stop()

    def request(self, verb: str, *fields: str | bytes) -> Steps[tuple[int, bytes | None]]:
        """Returns the revision and the value of the answer. Raises RequestError."""
        number = b"%d" % next(self._ids)
        line = b" ".join([verb.encode(), number, *map(_encode, fields)]) + b"\n"
        failure = f"cannot {verb} {fields[0][:100]!r}"
        if len(line) > LINE_BYTES_MAX:
            raise Rejected(f"{failure}: the request exceeds 8 MiB")
        while self.deadline() and not self._exited and len(self._answers) >= REQUESTS_MAX:
            yield self._deadline
        if not self.deadline() or self._exited:
            raise Lost(f"{failure}: {self.error or 'the leadership has ended'}")
        answer = self._answers[number] = []
        self._outgoing.put(line)
        while self.deadline() and not self._exited and not answer:
            yield self._deadline
        if not answer:
            raise OutcomeUnknown(f"{failure}: the leadership ended without an answer; the request may have been applied")
        if answer[0] == b"failed":
            raise {b"lost": Lost, b"rejected": Rejected}.get(answer[2], OutcomeUnknown)(f"{failure}: {_text(answer[3])}")
        revision = int(answer[2])
        return revision, unquote_to_bytes(answer[3]) if revision else None

    def resign(self, timeout: float) -> Steps[None]:
        """Ends the term and waits for the child to exit. Kills it after the timeout, and the TTL then applies."""
        if os.getpid() != self._owner:
            return
        self._ended = True
        self._outgoing.put(b"resign\n")
        self.waiters.notify()
        if not (yield from until(lambda: self._exited, now() + timeout)):
            self._child.kill()
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
            yield from until(lambda: self._exited, now() + timeout)

    def _write(self) -> None:
        with contextlib.suppress(OSError):  # the socket is shut down
            while True:
                self._socket.sendall(self._outgoing.get(), socket.MSG_NOSIGNAL)
                if self._watchdog:
                    self._socket.sendall(b"watchdog %d\n" % self._watchdog.pop(), socket.MSG_NOSIGNAL)

    def _read(self) -> None:
        writer = threading.Thread(target=self._write, name="conclave-write", daemon=True)
        writer.start()
        with contextlib.suppress(OSError), self._socket.makefile("rb") as lines:
            for line in lines:
                if line.endswith(b"\n"):  # otherwise the child died within the line
                    if line.startswith(b"members "):
                        self._members.latest = line
                    self._handle(line.rstrip(b"\r\n").split(b" ") + [b""] * 4)
                    self.waiters.notify()
        self._socket.shutdown(socket.SHUT_RDWR)
        self._outgoing.put(b"\n")  # cannot be sent, which ends the writer
        writer.join()
        self._socket.close()
        if self._child.wait() != -signal.SIGKILL and not self._ready:
            self._fail("conclavectl failed to start; see standard error")
        self._exited = True
        self.request_stop()

    def _fail(self, error: str) -> None:
        self.error = self.error or error
        self._ended = True

    def _handle(self, fields: list[bytes]) -> None:
        kind = fields[0]
        if kind == b"error":
            self._fail(_text(fields[1]) or "conclavectl failed")
        elif not self._ready:
            self._ready = True
            if fields[:2] != [b"ready", b"1"]:
                self._fail("conclavectl does not speak protocol version 1")
        elif kind == b"ping" and not self.should_stop():
            self._outgoing.put(b"pong\n")
        elif kind == b"leading" and not self.should_stop() and all(map(bytes.isdigit, fields[1:4])):
            self._stop_at, self._deadline = int(fields[2]) / 1000, int(fields[3]) / 1000
            self.fence = _text(fields[4])
            self.token = int(fields[1])  # last, because other threads take it as the start of the leadership
        elif kind in (b"ok", b"failed"):
            self._answers.pop(fields[1], []).extend(fields)
        elif kind == b"stop":
            self._stopping = True
        elif kind == b"ended":
            self._ended = True
