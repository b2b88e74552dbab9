"""Keeps a value current in one process: the service's side of the configuration protocol in docs/internals/line-protocols.md."""

from __future__ import annotations

import contextlib
import enum
import math
import os
import threading
import time
from urllib.parse import quote

from . import _servers
from ._errors import Error
from ._reader import Command, Reader, record_server_signals
from ._term import LOG
from ._value import NO_VALUE, Stale, Value
from ._waiting import Waiters, has_green_threads, now, until

RESTART_DELAY = 5.0  # a service manager also stops the child when it stops the service
CLOSE_TIMEOUT = 5.0
FIRST_READ_TIMEOUT = 4.0  # the child waits 3 s for a server
FIRST_READ_TIMEOUT_IN_OUTAGE = 0.25  # for a process whose parent was stale at the fork, within OUTAGE_MEMORY of it
OUTAGE_MEMORY = 5.0
CALLBACK_TIMEOUT = 30.0  # as the child's limit, after which the instance is failing
CALLBACK_GRACE = 0.5
OPENING_TIMEOUT = 1.0
OLD_READER_OPENING_TIME = 0.25  # a child with protocol version 1 may still be opening when it sends the first `check`
QUIET_TIME = 0.05  # after this time without a message, the child has no further version queued
YIELD_TIME = 0.001


class Phase(enum.Enum):
    """The life of a Follower.

    The process that opens a configuration gets its first value in the calling thread, and goes from NEW to FOLLOWING.
    A forked process goes through CATCHING_UP, in which reads wait for the first result of its own reader.
    uWSGI's master must have no thread, so it stays PARKED. Its reader remains until a worker has one, to count a crash during the import.
    """

    NEW = enum.auto()
    CATCHING_UP = enum.auto()
    FOLLOWING = enum.auto()
    PARKED = enum.auto()
    CLOSED = enum.auto()


class Follower:
    """The reader and the thread of one configuration in one process."""

    def __init__(self, value: Value, command: Command) -> None:
        self.pid = os.getpid()
        self.phase = Phase.NEW
        self.is_starved = _servers.starves_threads()
        self._value, self._command = value, command
        self._reader: Reader | None = None
        self._master_reader: Reader | None = None
        self._thread: threading.Thread | None = None
        self._successors: dict[int, Follower] = {}
        self._unstarted = [True]  # its `pop` is atomic, and unlike a lock it is safe across fork
        self._waiters = Waiters()
        self._last_current = time.time()  # the start, or the fork after which this object gets no updates
        self._first_read_limit = now() + FIRST_READ_TIMEOUT
        self._quiet_from = 0.0
        self._is_checking = False
        self._expects_outage = False  # the parent was stale at the fork
        self._handling_since: float | None = None
        self._opening_time = 0.0
        self._open_from = 0.0  # when the reader has finished opening
        self._known_version = value.version  # which an older version from the cache must not replace
        self._reader_is_stale = False
        self._postponed: tuple[int, str] | None = None  # a cached version that is older than the value

    def open(self) -> None:
        """Blocks until there is a value, or raises Error."""
        reader = self._spawn()
        try:
            while (fields := reader.receive())[0] != "unavailable":
                self._handle(reader, fields)
                if fields[0] == "apply":
                    break
            if self._value.current is NO_VALUE:
                raise Error(f"{fields[1]}; there is no cached version and no fallback")
            if fields[0] == "unavailable":
                self._handle(reader, fields)
        except BaseException as error:
            reader.send("close")
            reader.reap()
            if isinstance(error, Error):
                raise Error(f"cannot read {self._value.name!r}: {error}") from None
            raise
        self._value.log_staleness()

    def follow(self) -> None:
        """Continues after `open`."""
        if not _servers.is_uwsgi_master():
            self.phase = Phase.FOLLOWING
            self._start_thread()
            return
        self.phase = Phase.PARKED
        if self._reader and _servers.forks_on_demand():
            self._reader.send("close")

    def is_inherited(self) -> bool:
        """Returns true if the calling process needs the `successor`."""
        return self.pid != os.getpid() or (self.phase is Phase.PARKED and not _servers.is_uwsgi_master())

    def successor(self) -> Follower:
        """Returns the follower of the calling process, which is started but may not have a result yet."""
        follower = self._successors.setdefault(os.getpid(), Follower(self._value, self._command))
        with contextlib.suppress(IndexError):  # another thread has started it
            follower._unstarted.pop()
            follower._catch_up(self)
        return follower

    def after_fork(self) -> None:
        """Runs in a process that Python has forked."""
        if self.phase is not Phase.PARKED:
            if self._reader:
                self._last_current = time.time()
            self._release()

    def wait_until_current(self) -> None:
        """Blocks until the value is current or marked as stale."""
        if self.phase is Phase.PARKED:
            if now() > self._first_read_limit and not self._value.stale:
                self._value.set_stale("uWSGI's master process gets no updates", self._last_current)
            return
        if self._is_in_callback():
            return
        if self.phase in (Phase.NEW, Phase.CATCHING_UP):
            if not self._waiters.run(until(lambda: self.phase not in (Phase.NEW, Phase.CATCHING_UP), self._first_read_limit)):
                self._end_catching_up()
                self._value.log_staleness()
            record_server_signals()
        if self.is_starved:
            self.yield_to_thread(for_checks=False)

    def yield_to_thread(self, *, for_checks: bool) -> None:
        """Releases the GIL until the thread has handled the reader's messages. Only with `for_checks` does it wait for the health check."""
        limit = now() + FIRST_READ_TIMEOUT
        while (reader := self._reader) and now() < limit:
            if now() >= self._quiet_from and (reader.is_idle() or (self._is_checking and not for_checks)):
                return
            time.sleep(YIELD_TIME)

    def blocked_staleness(self) -> Stale | None:
        """Returns a result while a function of the service keeps the thread from receiving new versions."""
        since = self._handling_since
        if since is None or time.time() - since < CALLBACK_TIMEOUT:
            return None
        return Stale(since, "`validate`, `on_change` or `on_stale` does not return")

    def close(self, *, orderly: bool, exiting: bool = False) -> None:
        """Ends the reader, and waits for that. Without `orderly`, rollouts and the cache count a crash. An exit waits only briefly for a callback."""
        # Such a reader has written no report, and waits for a server for seconds.
        is_waiting = self._expects_outage and self._value.stale is not None
        if orderly and not is_waiting and self._reader and self._thread not in (None, threading.current_thread()):
            # A reader that stops while it opens removes its report without `left`, which a rollout counts as a crash.
            limit = now() + OPENING_TIMEOUT
            while now() < min(self._open_from, limit):
                time.sleep(YIELD_TIME)
        self.phase = Phase.CLOSED
        self._waiters.notify()
        if not (reader := self._reader):
            return
        if orderly:
            reader.send("close")
        reader.end_input()
        if not self._thread:
            self._reader = None
            reader.stop()
        elif self._thread is not threading.current_thread() and not is_waiting:
            self._thread.join(CALLBACK_GRACE if exiting and (self._handling_since or self._is_checking) else CLOSE_TIMEOUT)

    def _release(self) -> None:
        """Leaves the readers to the process that has forked this one."""
        for reader in (self._reader, self._master_reader):
            if reader:
                reader.release()
        self._reader = self._master_reader = None

    def _spawn(self) -> Reader:
        self._reader_is_stale, self._postponed = False, None
        self._reader = Reader(self._command)
        return self._reader

    def _catch_up(self, parent: Follower) -> None:
        self.phase = Phase.CATCHING_UP
        if parent.phase is Phase.PARKED:
            # The workers have written the cache since the master got its value.
            self._master_reader, parent._reader, self._known_version = parent._reader, None, 0
        elif parent._reader_is_stale and time.time() - parent._last_current < OUTAGE_MEMORY:
            self._expects_outage = True
            self._first_read_limit = now() + FIRST_READ_TIMEOUT_IN_OUTAGE  # or else each short job would wait for seconds
        since = self._value.stale.since if self._value.stale else parent._last_current
        parent._release()
        self._value.trouble = ""
        self._value.set_stale("this process was forked, and no server has answered its reader yet", since)
        with contextlib.suppress(Error):  # the thread tries again, and reports the error
            self._spawn()
        try:
            self._start_thread()
        except RuntimeError as error:
            self._value.set_stale(f"cannot start the reader's thread: {error}")
            self._value.log_staleness()
            self.close(orderly=True)

    def _start_thread(self) -> None:
        if self.is_starved and not _servers.has_uwsgi_timer():
            LOG.warning("%r is updated only during requests, so an idle worker holds up rollouts; give uWSGI --enable-threads", self._value.name)
        thread = threading.Thread(target=self._run, name=f"conclave {self._value.name}", daemon=True)
        thread.start()
        self._thread = thread

    def _is_in_callback(self) -> bool:
        return threading.current_thread() is self._thread or bool(self._value.health and self._value.health.is_calling())

    def _end_catching_up(self) -> None:
        if self.phase is Phase.CATCHING_UP:
            self.phase = Phase.FOLLOWING
            self._waiters.notify()

    def _run(self) -> None:
        self._thread = threading.current_thread()  # a callback may run before `start` returns
        while os.getpid() == self.pid and (self._reader or self.phase is not Phase.CLOSED):  # a green thread also runs in a forked process
            try:
                self._serve(self._reader or self._spawn())
            except Error as error:
                if os.getpid() == self.pid:
                    self._recover(error)
        while os.getpid() != self.pid and has_green_threads():  # `threading` has forgotten this copy, and would raise at its end
            time.sleep(3600)

    def _serve(self, reader: Reader) -> None:
        """Handles the reader's messages until it raises Error."""
        if self.phase is Phase.CLOSED:
            self.close(orderly=True)
        while True:
            if self.phase is Phase.FOLLOWING:
                self._handling_since = time.time()
                self._value.announce_staleness()
                self._handling_since = None
            fields = reader.receive()
            if self.phase is not Phase.CLOSED:
                self._handling_since = time.time() if fields[0] in ("validate", "apply") else None
                self._handle(reader, fields)
                self._handling_since = None
            if fields[0] in ("validate", "apply"):
                self._quiet_from = now() + QUIET_TIME
            if fields[0] in ("apply", "unavailable"):
                self._end_catching_up()
            if fields[0] in ("check", "unavailable"):  # this process has a report now, or cannot write one
                self._retire_master_reader()
                record_server_signals()

    def _recover(self, error: Error) -> None:
        ended, self._reader, self._known_version = self._reader, None, self._value.version
        if self.phase is not Phase.CLOSED:
            self._value.set_stale(f"the reader is not running, and restarts in {RESTART_DELAY:g} s: {error}")
            self._end_catching_up()
            self._value.announce_staleness()
        if ended:
            ended.reap()
        self._retire_master_reader()
        self._waiters.run(until(lambda: self.phase is Phase.CLOSED, now() + RESTART_DELAY))

    def _retire_master_reader(self) -> None:
        """Ends the reader of uWSGI's master, whose socket all workers have inherited."""
        reader, self._master_reader = self._master_reader, None
        if reader:
            reader.stop()

    def _handle(self, reader: Reader, fields: list[str]) -> None:
        kind, value = fields[0], self._value
        if kind == "ready":
            is_recent = int(fields[1]) >= 2
            self._open_from, self._opening_time = math.inf, 0 if is_recent else OLD_READER_OPENING_TIME
            if value.health and is_recent:
                reader.send("own-check")
        elif kind == "validate":
            self._answer(reader, value.validate(fields[2]))
        elif kind == "apply":
            self._answer(reader, self._apply(int(fields[1]), fields[2]))
        elif kind == "check":
            self._is_checking, self._open_from = True, min(self._open_from, now() + self._opening_time)
            self._answer(reader, value.check())
            self._is_checking = False
        elif kind == "stale":
            self._reader_is_stale = True
            value.set_stale(fields[2], int(fields[1]) / 1000)
        elif kind == "current":
            self._reader_is_stale = False
            if self._postponed:
                self._apply(*self._postponed)
            value.stale = None
        elif kind == "unavailable" and not self._reader_is_stale:
            value.set_stale(fields[1])
        elif kind == "trouble":
            value.set_trouble(fields[1] if len(fields) > 1 else "")

    def _apply(self, version: int, text: str) -> str:
        self._postponed = None
        known_version, self._known_version = self._known_version, 0
        if not self._reader_is_stale:
            self._value.stale = None
        elif version < known_version:
            self._postponed = (version, text)
            return ""
        return self._value.apply(version, text)

    @staticmethod
    def _answer(reader: Reader, failure: str) -> None:
        reader.send("failed " + quote(str(failure)[:2000], errors="replace") if failure else "ok")
