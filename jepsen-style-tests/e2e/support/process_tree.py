"""Signals all processes of a service, as a service manager or a container runtime does."""

import contextlib
import os
import pathlib
import select
import signal

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.pidfd import pidfd_open

# Runs a command as PID 1 of a namespace. The command is the only child of this wrapper.
CONTAINER = ("unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child")


def _read(path: str) -> bytes:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return pathlib.Path(path).read_bytes()
    return b""


def _status(pid: object) -> list[bytes]:
    """Returns the state, the parent and further fields of a process or thread."""
    return _read(f"/proc/{pid}/stat").rpartition(b")")[2].split() or [b"X", b"0"]


def tree_of(root: int) -> list[int]:
    """Returns the process, its descendants with parents first, and then its failover watcher, which is an orphan."""
    parents = {int(pid): int(_status(pid)[1]) for pid in os.listdir("/proc") if pid.isdigit()}
    tree = [root]
    for known in tree:
        tree += [pid for pid, parent in parents.items() if parent == known]
    return tree + [pid for pid in parents if pid not in tree and _read(f"/proc/{pid}/cmdline") == b"conclave-watch\0watch-process\0%d\0" % root]


def signal_all(pids: list[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def _is_frozen(pid: int) -> bool:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return all(_status(thread)[0] not in b"RS" for thread in os.listdir(f"/proc/{pid}/task"))
    return True


def freeze(pids: list[int]) -> None:
    """Stops the processes one after another, so that a parent cannot resume its child."""
    for pid in pids:
        signal_all([pid], signal.SIGSTOP)
        wait_until(lambda pid=pid: _is_frozen(pid), HANG_LIMIT_S, f"process {pid} to stop", 0.002)


def kill_together(pids: list[int]) -> None:
    """Kills the processes so that none can react to the death of another. Blocks until all have exited."""
    freeze(pids)
    for pid in reversed(pids):
        with contextlib.suppress(ProcessLookupError), open(pidfd_open(pid), "rb", buffering=0) as process:
            os.kill(pid, signal.SIGKILL)
            assert select.select([process], [], [], HANG_LIMIT_S)[0], f"process {pid} survives SIGKILL"
