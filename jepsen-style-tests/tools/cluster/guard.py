"""Cleans up after a test that was killed: a process that outlives it removes the cluster's directory, with all that is mounted
there, and kills every program that has the variable CONCLAVE_CLUSTER_OF with this directory in its environment.

    guard.py DIRECTORY

It waits for the end of its standard input, which only the test holds open.
"""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time

VARIABLE = "CONCLAVE_CLUSTER_OF"
GONE_WITHIN_S = 120.0
# One scan of /proc can miss a process that forks or calls exec meanwhile.
EMPTY_SCANS = 3


class Guard:
    """Watches over a directory until close(), which is to be called when the directory is gone."""

    def __init__(self, directory: str):
        # Without this process's environment: another guard might look for it there.
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", __file__, directory],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            cwd="/",
            env={"PATH": os.environ.get("PATH", os.defpath)},
        )
        self._process.wait()

    def close(self) -> None:
        assert self._process.stdin is not None and self._process.stdout is not None
        self._process.stdin.close()
        self._process.stdout.read()  # ends when it does
        self._process.stdout.close()


def _unmount_below(directory: str) -> None:
    with open("/proc/self/mounts", encoding="utf-8") as mounts:
        paths = [line.split()[1] for line in mounts]
    for path in paths:
        if path.startswith(directory + "/"):
            # Nothing that waits for a frozen disk can end.
            subprocess.run(["fsfreeze", "--unfreeze", path], stderr=subprocess.DEVNULL, check=False)
            subprocess.run(["umount", "--lazy", path], stderr=subprocess.DEVNULL, check=False)


def _is_in_exec(process: pathlib.Path) -> bool:
    """Returns true while the process has its new memory, but no code and no environment yet."""
    fields = (process / "stat").read_bytes().rpartition(b")")[2].split()
    memory_bytes, code_address = int(fields[20]), int(fields[23])
    return memory_bytes > 0 and code_address == 0


def _kill_programs_of(directory: str) -> bool:
    """Returns true if it found a program, or a process whose environment cannot be read yet."""
    variable = os.fsencode(f"{VARIABLE}={directory}")
    found = False
    for name in filter(str.isdigit, os.listdir("/proc")):
        process = pathlib.Path("/proc", name)
        with contextlib.suppress(OSError):
            environment = (process / "environ").read_bytes()
            if variable in environment.split(b"\0"):
                os.kill(int(name), signal.SIGKILL)
                found = True
            elif not environment and _is_in_exec(process):
                found = True
    return found


def main(directory: str) -> None:
    # Whoever ends a test with all its children must not find this one among them.
    if os.fork() != 0:
        os._exit(0)
    sys.stdin.read()
    if not os.path.exists(directory):
        return
    deadline = time.monotonic() + GONE_WITHIN_S
    empty_scans = 0
    # Its members end at the same time, and write until then.
    while (os.path.exists(directory) or empty_scans < EMPTY_SCANS) and time.monotonic() < deadline:
        empty_scans = 0 if _kill_programs_of(directory) else empty_scans + 1
        _unmount_below(directory)
        shutil.rmtree(directory, ignore_errors=True)
        time.sleep(0.01)


if __name__ == "__main__":
    main(sys.argv[1])
