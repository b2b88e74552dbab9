"""The ancestor of all processes of one copy. It adopts orphans, so that not even a daemon can leave the copy, and it needs no root.

    reaper.py SOCKET

Standard input holds the command and its environment as JSON. Each message on the socket brings two descriptors for output, and starts
the command. The reaper answers with the pid, and later with the exit status. When the socket closes, it kills all its descendants.
"""

import collections
import contextlib
import ctypes
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time

PR_SET_CHILD_SUBREAPER = 36
SIGNAL_WITHIN_S = 60.0  # a process stops only when it next gets a CPU
NOT_RUNNING = "TtZD"  # the parent of a stopped vfork child stays in state D


def descendants(root: int) -> dict[int, str]:
    """Returns the state of each descendant by its pid, parents first."""
    children: dict[int, dict[int, str]] = collections.defaultdict(dict)
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError), open(f"/proc/{name}/stat", "rb") as stat:
            state, parent = stat.read().rpartition(b")")[2].split()[:2]
            children[int(parent)][int(name)] = state.decode()
    found: dict[int, str] = {}
    parents = [root]
    while parents:
        below = children.pop(parents.pop(), {})
        found |= below
        parents += below
    return found


def _send(pids: list[int], number: int) -> set[int]:
    """Returns the processes that cannot be signalled, because they belong to another user."""
    denied = set()
    for pid in pids:
        try:
            os.kill(pid, number)
        except PermissionError:
            denied.add(pid)
        except ProcessLookupError:
            pass
    return denied


def signal_all(root: int, number: int) -> set[int]:
    """Sends SIGSTOP, SIGCONT or SIGKILL to all descendants, and waits for the effect. Returns the processes that escaped.

    Parents stop first and continue last, and all stop before any is killed. So no process sees what happens to another."""
    if number == signal.SIGCONT:
        return _send(list(reversed(descendants(root))), number)
    stops = number == signal.SIGSTOP
    denied = set() if stops else signal_all(root, signal.SIGSTOP)
    signalled: set[int] = set()
    deadline = time.monotonic() + SIGNAL_WITHIN_S

    def find_left() -> list[int]:
        return [pid for pid, state in descendants(root).items() if pid not in denied and not (stops and pid in signalled and state in NOT_RUNNING)]

    # A scan misses both a process that forks and is reaped while it runs, and that child. The next scan finds the child.
    while left := find_left() or find_left():
        if time.monotonic() > deadline:
            break
        denied |= _send(left if stops else left[::-1], number)
        signalled.update(left)
        time.sleep(0.001)
    return denied | set(left)


def main(channel: socket.socket) -> None:
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("cannot become a subreaper")
    if not (orders := sys.stdin.read()):
        return  # the run was aborted meanwhile
    command, environment = json.loads(orders)
    first = 0

    def reap(*_: object) -> None:
        nonlocal first
        with contextlib.suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == first:
                    first = 0
                    with contextlib.suppress(ConnectionError):
                        channel.send(b"%d" % os.waitstatus_to_exitcode(ended[1]))

    signal.signal(signal.SIGCHLD, reap)
    try:
        while outputs := socket.recv_fds(channel, 1, 2)[1]:
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
            # Not posix_spawn, with which conda-forge's Python cannot start a session.
            child = subprocess.Popen(
                command,
                executable=shutil.which(command[0]),
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=outputs[0],
                stderr=outputs[1],
                start_new_session=True,
                preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_SETMASK, []),
            )
            child.returncode = 0  # so that only `reap` waits for it
            first = child.pid
            channel.send(b"%d" % first)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCHLD])
            for output in outputs:
                os.close(output)
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCHLD])
        signal_all(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    with contextlib.suppress(ConnectionError):
        main(socket.socket(fileno=int(sys.argv[1])))
