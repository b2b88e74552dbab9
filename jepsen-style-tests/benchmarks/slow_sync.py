"""Runs a program with a delay before each fsync and fdatasync.

    python3 -m benchmarks.slow_sync MILLISECONDS PROGRAM [ARGUMENT ...]

A seccomp filter passes only these two calls to a child process, so every server pays the same for each sync and nothing for other calls.
A preloaded library misses the calls of a Go program. strace stops a thread at every call until the thread's first sync, which slows
a server that syncs on dedicated threads. The test clusters' interceptor checks its delays only every 5 ms.
"""

import collections
import contextlib
import os
import platform
import select
import signal
import socket
import sys
import time
from collections.abc import Iterator, Sequence
from fcntl import ioctl

from cluster import Member, interceptor
from e2e import REPOSITORY
from e2e.support.children import children_of


def delay_syncs(member: Member, delay_ms: int) -> None:
    """Makes the member start under this program."""
    member.wrapper = (sys.executable, "-B", "-m", "benchmarks.slow_sync", str(delay_ms))
    member.environment = {"PYTHONPATH": str(REPOSITORY / "jepsen-style-tests")}


@contextlib.contextmanager
def stalled_syncs(members: Sequence[Member]) -> Iterator[None]:
    """Holds all syncs of members that run under this program, by pausing the child processes that let them continue."""
    supervisors = [pid for member in members if member.is_running() for pid in children_of(member.pid)]
    try:
        for pid in supervisors:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in supervisors:
            with contextlib.suppress(ProcessLookupError):  # its member has exited
                os.kill(pid, signal.SIGCONT)


def _supervise(listener: int, delay_s: float) -> None:
    """Lets each call continue after the delay. Returns when the program has exited."""
    waiting: collections.deque[tuple[float, int]] = collections.deque()
    poll = select.poll()
    poll.register(listener, select.POLLIN)
    while True:
        # poll() rounds its timeout up to a millisecond, and select() does not report the hang-up.
        select.select([listener], [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)
        with contextlib.suppress(FileNotFoundError):  # the calling thread was interrupted or killed
            for _, events in poll.poll(0):
                if events & select.POLLHUP:
                    return
                call = bytearray(interceptor.CALL.size)
                ioctl(listener, interceptor.RECEIVE, call)
                waiting.append((time.monotonic() + delay_s, interceptor.CALL.unpack(call)[0]))
            while waiting and waiting[0][0] <= time.monotonic():
                ioctl(listener, interceptor.SEND, interceptor.ANSWER.pack(waiting.popleft()[1], 0, 0, interceptor.GO_ON))


def main(delay_ms: float, command: Sequence[str]) -> None:
    """Replaces this process with the command, so that the program keeps its process ID."""
    seccomp, fsync, fdatasync, *_ = interceptor.NUMBERS[platform.machine()]
    here, there = socket.socketpair()
    if os.fork() == 0:
        there.close()
        _, (listener,), _, _ = socket.recv_fds(here, 1, 1)
        _supervise(listener, delay_ms / 1000)
        os._exit(0)
    here.close()
    socket.send_fds(there, [b"!"], [interceptor._ask_about(seccomp, (fsync, fdatasync))])
    os.execvp(command[0], list(command))


if __name__ == "__main__":
    main(float(sys.argv[1]), sys.argv[2:])
