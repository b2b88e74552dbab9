"""The service's side of docs/internals/line-protocols.md, for one child process."""

from __future__ import annotations

import collections
import contextlib
import fcntl
import itertools
import logging
import math
import mmap
import os
import signal
import socket
from _queue import SimpleQueue  # gevent replaces the one in `queue`
from collections.abc import Mapping, Sequence
from urllib.parse import unquote_to_bytes

from . import _native
from ._errors import Lost, OutcomeUnknown, Rejected
from ._waiting import Steps, Waiters, now, until
from ._workers import SharedRecord

LOG = logging.getLogger("conclave")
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


def _may_have_writer(descriptor: int) -> bool:
    """The kernel grants a read lease only on a file without writers, and only to its owner."""
    try:
        fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    except OSError:
        return True
    return False


class MemberLine:
    """Carries the `members` line from one child to the next."""

    latest = b""


class Forks:
    """Finds the processes that were forked in earlier terms. They may do a later term's work, but do not map its record."""

    def __init__(self) -> None:
        self._records: list[int] = []
        self._lost_count = False

    def track(self, path: bytes) -> None:
        """Remembers the lease record of a term. Raises OSError."""
        self._records.append(os.open(path, os.O_RDONLY | os.O_CLOEXEC))

    def lose_count(self) -> None:
        """Notes a term without a mapped record, whose forks cannot be found."""
        self._lost_count = True

    def are_alive(self) -> bool:
        """Returns true if a process still maps one of those records, or if that is unknown."""
        for record in self._records.copy():
            if not _may_have_writer(record):
                with contextlib.suppress(ValueError, OSError):  # another thread was first, or the service has closed it
                    self._records.remove(record)
                    os.close(record)
        return bool(self._records) or self._lost_count


class Term:
    """One campaign and its leadership. Two threads do all I/O, so a paused child blocks no caller and an interrupt tears no line."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str], waiters: Waiters, members: MemberLine, watchdog: float, forks: Forks) -> None:
        self.waiters = waiters
        self.token = 0
        self.fence = ""
        self.error = ""
        self._members = members
        self._owner = os.getpid()
        self._stop_at = self._deadline = math.inf
        self.version = b""
        self._stop_cause = ""
        self._stepping_down = False
        self._take_within = 0.0
        self._answers_until = math.inf  # from the election on, only `take` removes this limit
        self._forks = forks
        self._finishing = self._resigned = self._warned_of_fork = self._ended = self._exited = False
        self._ids = itertools.count(1)
        self._answers: dict[bytes, list[bytes]] = {}
        self._watchdog: collections.deque[int] = collections.deque(maxlen=1)  # the latest timeout, until it is sent
        if watchdog:
            self._watchdog.append(milliseconds(watchdog, "watchdog"))  # the child arms it at the election
        self._pings: collections.deque[None] = collections.deque(maxlen=1)  # a ping that waits for its answer
        self._outgoing: SimpleQueue[bytes] = SimpleQueue()
        self._writer_done: SimpleQueue[None] = SimpleQueue()
        self._record: mmap.mmap | None = None  # shows other processes that the work may still run
        self._shared_record: SharedRecord | None = None
        variables = {"CONCLAVE_ELECTION_PROTOCOL": "3", "CONCLAVE_MAY_FORK": "1"}
        self.child_pid, self._socket = _native.spawn(command, {**environment, **variables})

    def start(self, take_within: float) -> None:
        """Begins to answer the child. After an election, the answers continue for `take_within`, and once `take` is called."""
        self._take_within = take_within
        self._outgoing.put(self._members.latest)
        _native.start_thread(self._write)
        _native.start_thread(self._read)

    def take(self) -> None:
        """Lets the lease be renewed, because the service has learned of its election. A hung service never calls this."""
        self._answers_until = math.inf
        self._answer_ping()

    def deadline(self) -> float:
        """Returns the end of the leadership, or 0 if this process does not lead."""
        if now() >= self._deadline or os.getpid() != self._owner:
            self._ended = True
        return self._deadline if self.token and not self._ended else 0.0

    def should_stop(self) -> bool:
        """Returns true once the campaign or the work must stop, and from then on."""
        return self.is_expiring() or self._finishing

    def request_stop(self, cause: str) -> None:
        """Makes should_stop true, and ends the renewals."""
        if not self._resigned:
            self._stop_cause = self._stop_cause or cause
        self.waiters.notify()

    def finish(self) -> None:
        """Makes should_stop true. The renewals continue for the grace period."""
        self._finishing = True
        self.waiters.notify()

    def log_end(self, name: str, error: object) -> None:
        """Logs why the leadership ends. Call it after `resign`, because a log can block."""
        if not self.token or os.getpid() != self._owner:
            return
        failure = self._stop_cause or (f"the work raised {error!r}" if isinstance(error, Exception) else "")
        failure = failure or ("a step-down was requested" if self._stepping_down else "")
        cause = failure or ("the service is shutting down" if self._finishing else "the work has ended")
        LOG.log(logging.WARNING if failure else logging.INFO, "the term of %r with token %d ended: %s", name, self.token, cause)

    def is_expiring(self) -> bool:
        """Returns true once the lease is no longer renewed."""
        if not self._stop_cause and not self._resigned and now() >= self._stop_at:
            self._stop_cause = "the lease was not renewed in time"
        return bool(self._stop_cause) or self._ended or os.getpid() != self._owner

    def must_give_way(self) -> bool:
        """Returns true once the term must end although the process continues."""
        return self.is_expiring() or self._stepping_down

    def reset_watchdog(self, timeout: float) -> None:
        """Queues a watchdog line. The writer sends only the latest, so a tight loop cannot flood the child."""
        if os.getpid() != self._owner and not self._warned_of_fork:
            self._warned_of_fork = True
            LOG.warning("reset_watchdog has no effect in a forked process; call it in the process that leads")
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

    def abandon(self) -> bool:
        """Ends the term as a crash would: the child waits for forked processes and the failover delay. Returns false if it cannot."""
        if os.getpid() != self._owner or not self.token or self.version != b"3":
            return False
        self.is_expiring()  # records a missed renewal
        self._ended = self._resigned = True
        self._close_record()
        self._outgoing.put(b"unmapped\ncrashed\n")
        self.waiters.notify()
        return True

    def resign(self, timeout: float) -> Steps[None]:
        """Ends the term and waits for the child to exit. Kills it after the timeout, and the TTL then applies."""
        if os.getpid() != self._owner:
            return
        self.is_expiring()  # records a missed renewal
        self._ended = self._resigned = True
        self._outgoing.put(b"resign\n")
        self.waiters.notify()
        if not (yield from until(lambda: self._exited, now() + timeout)):
            with contextlib.suppress(OSError):
                os.kill(self.child_pid, signal.SIGKILL)
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
            yield from until(lambda: self._exited, now() + timeout)
        self._close_record()
        self._forks.are_alive()  # closes the record unless a forked process maps it

    def _write(self) -> None:
        with contextlib.suppress(OSError):  # the socket is shut down
            while True:
                self._socket.sendall(self._outgoing.get(), socket.MSG_NOSIGNAL)
                if self._watchdog:
                    self._socket.sendall(b"watchdog %d\n" % self._watchdog.pop(), socket.MSG_NOSIGNAL)
        self._writer_done.put(None)

    def _read(self) -> None:
        with contextlib.suppress(OSError):
            for line in _native.read_lines(self._socket):
                if line.startswith(b"members "):
                    self._members.latest = line + b"\n"
                self._handle(line.rstrip(b"\r").split(b" ") + [b""] * 4)
                self.waiters.notify()
        with contextlib.suppress(OSError):  # the service may have closed the descriptor
            self._socket.shutdown(socket.SHUT_RDWR)
        self._outgoing.put(b"\n")  # cannot be sent, which ends the writer
        self._writer_done.get()
        with contextlib.suppress(OSError):
            self._socket.close()
        if not _native.reap(self.child_pid) and not self.version:
            self._fail("conclavectl failed to start; see standard error")
        self._exited = True
        self.request_stop("conclavectl exited")

    def _fail(self, error: str) -> None:
        self.error = self.error or error
        self._ended = True
        self.request_stop(error)

    def _answer_ping(self) -> None:
        if now() < self._answers_until and not self.is_expiring():
            with contextlib.suppress(IndexError):  # there is none, or another thread has answered it
                self._pings.pop()
                self._outgoing.put(b"finishing\n" if self._finishing and self.version != b"1" else b"pong\n")

    def _map_record(self, path: bytes) -> None:
        with contextlib.suppress(OSError, ValueError), open(path, "r+b") as record:
            has_earlier_forks = self._forks.are_alive()
            self._forks.track(path)
            self._shared_record = SharedRecord(record.fileno())
            self._record = mmap.mmap(record.fileno(), 1)
            if not has_earlier_forks:
                # The writer could be too late for a service that crashes at its election. It has only sent short lines so far.
                self._socket.sendall(b"mapped\n", socket.MSG_NOSIGNAL)

    def _close_record(self) -> None:
        if self._shared_record:
            self._shared_record.release()
        if self._record:
            self._record.close()
        self._record = self._shared_record = None

    def _handle(self, fields: list[bytes]) -> None:
        kind = fields[0]
        if kind == b"error":
            self._fail(_text(fields[1]) or "conclavectl failed")
        elif not self.version:
            self.version = fields[1]
            if kind != b"ready" or self.version not in (b"1", b"2", b"3"):
                self._fail("conclavectl does not speak protocol version 1, 2 or 3")
        elif kind == b"record":
            self._map_record(unquote_to_bytes(fields[1]))
        elif kind == b"ping":
            self._pings.append(None)
            self._answer_ping()
        elif kind == b"leading" and not self.is_expiring() and all(map(bytes.isdigit, fields[1:4])):
            self._stop_at, self._deadline = int(fields[2]) / 1000, int(fields[3]) / 1000
            self.fence = _text(fields[4])
            if not self.token:
                self._answers_until = now() + self._take_within
                if self._record is None:
                    self._forks.lose_count()
            self.token = int(fields[1])  # last, because other threads take it as the start of the leadership
        elif kind in (b"ok", b"failed"):
            self._answers.pop(fields[1], []).extend(fields)
        elif kind == b"finish":
            self._stepping_down = self._stepping_down or fields[1] == b"step-down"
            self._finishing = True
        elif kind == b"stop":
            self.request_stop(_text(fields[1]) or "conclavectl requested a stop")
        elif kind == b"ended":
            self._ended = True
            self.request_stop("its key was deleted, its lease expired or the cluster was restored")
