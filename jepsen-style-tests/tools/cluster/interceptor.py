"""Runs a program whose disk can be made slow, full or bad although it makes its system calls itself, as those in Go do: the kernel
asks a process beside it about each call that syncs a file or makes one grow (seccomp's notifications, Linux 5.5).

    interceptor.py PROGRAM [ARGUMENT ...]

What the disk is like stands in the same file as for the preloaded library (preload.py).
"""

import contextlib
import ctypes
import errno
import functools
import os
import platform
import select
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from fcntl import ioctl

PR_SET_NO_NEW_PRIVS = 38
SET_MODE_FILTER, NEW_LISTENER, WAIT_KILLABLE = 1, 1 << 3, 1 << 5
RETURN_ASK, RETURN_ALLOW = 0x7FC00000, 0x7FFF0000
# Of BPF: load a word, skip if equal, return.
LOAD, SKIP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06

RECEIVE, SEND, SET_FLAGS = 0xC0502100, 0xC0182101, 0x40082104
WAKE_IN_TURN = 1  # the two sides share a processor, as they take turns anyway: Linux 6.6
CALL = struct.Struct("=QIIiIQ6Q")  # id, thread, flags, number, processor, where, arguments
ANSWER = struct.Struct("=QqiI")  # id, value, error, flags
GO_ON = 1

LOOK_EVERY_MS = 5  # how often slow calls are looked after
BLOCK_BYTES = 512  # of st_blocks
TRIAL_WITHIN_S = 60  # as HANG_LIMIT_S: this file also runs as a script, outside the package

# The numbers of seccomp, fsync, fdatasync, pwrite64 and fallocate.
NUMBERS = {"x86_64": (317, 74, 75, 18, 285), "aarch64": (277, 82, 83, 68, 47)}

# Stands before the command of the program.
WRAPPER = (sys.executable, "-S", __file__)


@functools.cache
def why_not() -> str | None:
    """The reason why no program can be run this way here; None if it can."""
    if platform.machine() not in NUMBERS:
        return f"the system call numbers are unknown for {platform.machine()}"
    trial = subprocess.run([*WRAPPER, "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=TRIAL_WITHIN_S)
    return None if trial.returncode == 0 else f"this system does not allow intercepting system calls: {trial.stderr.strip()}"


def _ask_about(seccomp: int, calls: Sequence[int]) -> int:
    """From now on the kernel asks about these calls of this process, and of what it becomes, at the descriptor returned."""
    steps = [(LOAD, 0, 0, 0)]
    steps += [(SKIP_IF_EQUAL, len(calls) - i, 0, number) for i, number in enumerate(calls)]
    steps += [(RETURN, 0, 0, RETURN_ALLOW), (RETURN, 0, 0, RETURN_ASK)]
    instructions = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    header = ctypes.create_string_buffer(struct.pack("HxxxxxxQ", len(steps), ctypes.addressof(instructions)))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    # Without WAIT_KILLABLE, which Linux 5.19 brought, a signal makes a slow call begin again.
    for flags in (NEW_LISTENER | WAIT_KILLABLE, NEW_LISTENER):
        listener = int(libc.syscall(seccomp, SET_MODE_FILTER, flags, header))
        if listener >= 0:
            return listener
    sys.exit(f"seccomp: {os.strerror(ctypes.get_errno())}")


class Supervisor:
    """Answers the kernel until the program has ended."""

    def __init__(self, listener: int, syncs: Sequence[int], pwrite: int):
        # This is preload.py beside this script, which must start quickly. mypy finds the folder of the same name instead.
        from preload import SettingsReader  # type: ignore[attr-defined]

        self._listener = listener
        self._syncs = syncs
        self._pwrite = pwrite
        self._directory = os.environ.get("PRELOADED_FAULTS_DIRECTORY", "")
        self._reader = SettingsReader(os.environ["PRELOADED_FAULTS"]) if self._directory else None
        self._waiting: dict[int, float] = {}  # syncs, by when they came

    def run(self) -> None:
        with contextlib.suppress(OSError):
            ioctl(self._listener, SET_FLAGS, WAKE_IN_TURN)
        poll = select.poll()
        poll.register(self._listener, select.POLLIN)
        while True:
            for _, events in poll.poll(LOOK_EVERY_MS if self._waiting else None):
                if events & select.POLLHUP:
                    return
                self._take_one()
            self._finish_syncs()

    def _take_one(self) -> None:
        buffer = bytearray(CALL.size)
        try:
            ioctl(self._listener, RECEIVE, buffer)
        except FileNotFoundError:
            return  # its thread has gone
        call, thread, _, number, _, _, *arguments = CALL.unpack(buffer)
        settings = self._reader.read() if self._reader is not None else None
        if settings is None or not settings.disk_is_faulty or not self._is_on_disk(thread, arguments[0]):
            self._answer(call, 0)
        elif number in self._syncs:
            self._waiting[call] = time.monotonic()
        elif settings.disk_fails:
            self._answer(call, errno.EIO)
        else:
            # Room that is there is taken again; fallocate is for more.
            end = arguments[2] + arguments[3] if number == self._pwrite else sys.maxsize
            grows = settings.disk_is_full and end > self._allocated(thread, arguments[0])
            self._answer(call, errno.ENOSPC if grows else 0)

    def _finish_syncs(self) -> None:
        if not self._waiting or self._reader is None:
            return
        settings, now = self._reader.read(), time.monotonic()
        for call, since in list(self._waiting.items()):
            if now - since >= settings.sync_takes_ns / 1e9:
                del self._waiting[call]
                self._answer(call, errno.EIO if settings.disk_fails else 0)

    def _is_on_disk(self, thread: int, descriptor: int) -> bool:
        try:
            return os.readlink(f"/proc/{thread}/fd/{descriptor}").startswith(self._directory + "/")
        except OSError:
            return False

    @staticmethod
    def _allocated(thread: int, descriptor: int) -> int:
        try:
            return os.stat(f"/proc/{thread}/fd/{descriptor}").st_blocks * BLOCK_BYTES
        except OSError:
            return sys.maxsize

    def _answer(self, call: int, error: int) -> None:
        try:
            ioctl(self._listener, SEND, ANSWER.pack(call, 0, -error, 0 if error else GO_ON))
        except FileNotFoundError:
            pass  # a signal took the thread out of the call


def main(command: Sequence[str]) -> None:
    seccomp, *calls = NUMBERS[platform.machine()]
    here, there = socket.socketpair()
    # The program keeps the number of this process, by which it is paused and killed.
    if os.fork() == 0:
        there.close()
        _, (listener,), _, _ = socket.recv_fds(here, 1, 1)
        here.close()
        Supervisor(listener, calls[:2], calls[2]).run()
        os._exit(0)
    here.close()
    socket.send_fds(there, [b"!"], [_ask_about(seccomp, calls)])
    os.execvp(command[0], list(command))


if __name__ == "__main__":
    main(sys.argv[1:])
