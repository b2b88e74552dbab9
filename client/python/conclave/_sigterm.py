"""Tells a reader that SIGTERM, and not a crash, has ended its service.

A handler in Python runs only when the main thread next executes bytecode, so it would delay the death. `faulthandler` has a handler in C
that writes a traceback to a file and then repeats the signal with its previous action. Python still reports the previous action, and any
later handler replaces this one. A shell between the service and conclavectl outlives the service, and sends `close` if that file is not empty.
"""

from __future__ import annotations

import contextlib
import faulthandler
import fcntl
import os
import posix
import signal
import threading
from collections.abc import Iterator, Mapping, Sequence

SHELL = "/bin/sh"
# Its descriptors: 0 and 1 are the reader's end of the socket, 3 ends with the service, 4 is the service's end, and 5 is the file.
WATCHER = """
"$@" <&1 3<&- 4>&- 5>&- &
trap '' HUP INT QUIT PIPE TERM USR1 USR2
exec <&- >&- 2>/dev/null
read -r _ <&3
if [ -s /proc/self/fd/5 ]; then echo close >&4; else exec 4>&-; fi
wait
"""
FIRST_UNUSED_FD = 6
SIGACTION_BYTES_MAX = 512
SPARE_FDS = 64  # for descriptors that other threads open during a spawn


def _renumbered(descriptor: int) -> int:
    """Moves a descriptor above the standard streams and the watcher's numbers."""
    try:
        return fcntl.fcntl(descriptor, fcntl.F_DUPFD_CLOEXEC, FIRST_UNUSED_FD)
    finally:
        os.close(descriptor)


def _anonymous_file() -> int:
    with contextlib.suppress(AttributeError, OSError):  # some builds of Python lack the function
        return os.memfd_create("conclave-sigterm")
    import tempfile  # here, because it is slow to import

    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


class _Actions:
    """The real actions of signals. The module `signal` knows only those that were set through it."""

    def __init__(self) -> None:
        import ctypes  # here, because some builds of Python lack it

        self.get = ctypes.PYFUNCTYPE(ctypes.c_size_t, ctypes.c_int)(("PyOS_getsig", ctypes.pythonapi))
        self._sigaction = ctypes.PyDLL(None).sigaction
        self._buffer = ctypes.create_string_buffer(SIGACTION_BYTES_MAX)

    @contextlib.contextmanager
    def preserved(self, number: int) -> Iterator[None]:
        """Restores the signal's handler, mask and flags after the block."""
        self._sigaction(number, None, self._buffer)
        yield
        self._sigaction(number, self._buffer, None)


class StopRecord:
    """The file in which one process records that a signal has asked it to stop."""

    def __init__(self) -> None:
        self._actions = _Actions()
        self._file: int | None = None
        self._handlers: dict[int, int] = {}  # the address of faulthandler's function for each recorded signal
        self._lock = threading.RLock()  # a signal handler may fork
        self._is_fatal = False  # SIGTERM is recorded on top of its default action
        self._suspended = False

    def record_fatal_sigterm(self) -> bool:
        """Records SIGTERM if it would kill the process. Returns true if it is recorded. Raises OSError."""
        with self._lock:
            if self._actions.get(signal.SIGTERM) == signal.SIG_DFL and os.getpid() != 1:  # the kernel drops it for process 1
                self._register(signal.SIGTERM)
                self._is_fatal = True
            return self._is_recorded(signal.SIGTERM)

    def record_handled(self, number: int) -> None:
        """Records a signal if it has a handler, which the caller knows to end the process. Raises OSError."""
        with self._lock:
            if self._actions.get(number) not in (signal.SIG_DFL, signal.SIG_IGN) and not self._is_recorded(number):
                self._register(number)
                self._is_fatal = self._is_fatal and number != signal.SIGTERM

    def suspend(self) -> None:
        """Restores the default action during a fork, so that a SIGTERM for the new process is not recorded as its parent's."""
        with self._lock:
            if self._is_fatal and self._is_recorded(signal.SIGTERM):
                self._unregister(signal.SIGTERM)
                self._suspended = True

    def resume(self) -> None:
        """Undoes `suspend`."""
        with self._lock:
            if self._suspended:
                self._suspended = False
                self.record_fatal_sigterm()

    def abandon(self) -> None:
        """Restores the signals in a forked process, whose end says nothing about its parent."""
        for number in list(self._handlers):
            self._unregister(number)
        if self._file is not None:
            with contextlib.suppress(OSError):  # a daemon closes all descriptors
                os.close(self._file)

    def spawn_watched(self, command: Sequence[str], environment: Mapping[str, str], files: list[tuple[object, ...]], service_end: int) -> tuple[int, int]:
        """Starts the command under a watcher. Returns the watcher's process ID, and a descriptor whose closing ends it. Raises OSError."""
        with self._lock:
            record = self._open_file()
        watched, lifeline = map(_renumbered, os.pipe())
        socket_copy = _renumbered(os.dup(service_end))
        try:
            passed = [(os.POSIX_SPAWN_DUP2, descriptor, number) for number, descriptor in enumerate((watched, socket_copy, record), start=3)]
            # The service's connections and listening sockets must end when the service closes them.
            end = min(max(map(int, os.listdir("/proc/self/fd"))) + SPARE_FDS, os.sysconf("SC_OPEN_MAX"))
            closed = [(os.POSIX_SPAWN_CLOSE, number) for number in range(FIRST_UNUSED_FD, end)]
            arguments = [SHELL, "-c", WATCHER, "conclave-watcher", *command]
            return posix.posix_spawn(SHELL, arguments, environment, file_actions=[*files, *passed, *closed], setpgroup=0), lifeline
        except OSError:
            os.close(lifeline)
            raise
        finally:
            os.close(watched)
            os.close(socket_copy)

    def _open_file(self) -> int:
        if self._file is None:
            self._file = _renumbered(_anonymous_file())
        return self._file

    def _is_recorded(self, number: int) -> bool:
        return bool(self._actions.get(number) == self._handlers.get(number))

    def _register(self, number: int) -> None:
        if number in self._handlers:
            self._unregister(number)  # or else faulthandler would not install its handler again
        faulthandler.register(number, self._open_file(), all_threads=False, chain=True)
        self._handlers[number] = self._actions.get(number)

    def _unregister(self, number: int) -> None:
        # faulthandler restores the action that it found, also over a later handler.
        with contextlib.nullcontext() if self._is_recorded(number) else self._actions.preserved(number):
            faulthandler.unregister(number)
        del self._handlers[number]


_records: dict[int, StopRecord] = {}  # by process ID


def stop_record() -> StopRecord | None:
    """Returns the record of this process, or None if the system lacks something that it needs."""
    abandon_inherited()
    if not (os.access(SHELL, os.X_OK) and os.path.isdir("/proc/self/fd")):
        return None
    try:
        return _records.get(os.getpid()) or _records.setdefault(os.getpid(), StopRecord())
    except (ImportError, AttributeError):
        return None


def abandon_inherited() -> None:
    """Drops the records of the processes that this one was forked from."""
    for pid in list(_records):
        if pid != os.getpid() and (record := _records.pop(pid, None)):
            record.abandon()


def _before_fork() -> None:
    if record := _records.get(os.getpid()):
        record.suspend()


def _after_fork_in_parent() -> None:
    if record := _records.get(os.getpid()):
        record.resume()


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork_in_parent, after_in_child=abandon_inherited)
