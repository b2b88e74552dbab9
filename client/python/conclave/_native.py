"""Threads, sockets and processes of the operating system, also after gevent or eventlet has patched the standard library.

A green thread would miss pings while the service computes, and a forked copy of it would take the child's messages.
"""

from __future__ import annotations

import _socket
import _thread
import contextlib
import errno
import fcntl
import os
import posix
import shutil
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence


def start_thread(function: Callable[[], None]) -> None:
    """Starts a daemon thread, which must not use `logging` or other code with locks that may be patched."""
    start = _thread.start_new_thread
    if gevent := sys.modules.get("gevent.monkey"):
        start = gevent.get_original("_thread", "start_new_thread")
    if (eventlet := sys.modules.get("eventlet.patcher")) and eventlet.is_monkey_patched("thread"):
        start = eventlet.original("_thread").start_new_thread
    start(function, ())


def _above_standard_streams(end: _socket.socket) -> _socket.socket:
    """Renumbers a socket. In place of a closed standard stream, it would send the service's output to the child."""
    with contextlib.closing(end):
        moved = _socket.socket(fileno=fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 3))
    moved.setblocking(True)  # despite socket.setdefaulttimeout
    return moved


def _has_standard_error() -> bool:
    with contextlib.suppress(OSError):
        return os.get_inheritable(2)
    return False


def locate(program: str, environment: Mapping[str, str]) -> str:
    """Returns the path of an executable program, or raises OSError."""
    if path := shutil.which(program, path=environment.get("PATH")):
        return path
    code = errno.EACCES if "/" in program and os.path.exists(program) else errno.ENOENT
    raise OSError(code, os.strerror(code), program)


@contextlib.contextmanager
def child_streams() -> Iterator[tuple[_socket.socket, list[tuple[object, ...]]]]:
    """Yields a socket, and the file actions that connect a child's input and output to it. An OSError closes the socket."""
    ours, theirs = map(_above_standard_streams, _socket.socketpair())
    files: list[tuple[object, ...]] = [(os.POSIX_SPAWN_DUP2, theirs.fileno(), number) for number in (0, 1)]
    if not _has_standard_error():
        files.append((os.POSIX_SPAWN_OPEN, 2, os.devnull, os.O_RDWR, 0))
    try:
        yield ours, files
    except OSError:
        ours.close()
        raise
    finally:
        theirs.close()


def spawn(command: Sequence[str], environment: Mapping[str, str]) -> tuple[int, _socket.socket]:
    """Starts a child. Returns its process ID and the socket to its input and output, or raises OSError."""
    program = locate(command[0], environment)
    with child_streams() as (ours, files):
        # The signals stay pending until the child can handle them.
        return posix.posix_spawn(program, list(command), environment, file_actions=files, setsigmask=(signal.SIGINT, signal.SIGTERM)), ours


def read_lines(source: _socket.socket) -> Iterator[bytes]:
    """Yields each complete line without its LF. Raises OSError."""
    parts: list[bytes] = []
    while data := source.recv(1 << 16):
        *ends, rest = data.split(b"\n")
        for end in ends:
            yield b"".join([*parts, end])
            parts.clear()
        parts.append(rest)


def reap(pid: int) -> bool:
    """Waits for the child, which the service may have reaped. Returns true if it is known that SIGKILL ended it."""
    with contextlib.suppress(ChildProcessError):
        return posix.waitpid(pid, 0)[1] == signal.SIGKILL
    return False
