"""The environment and the waits that the tests of conclavectl share."""

import fcntl
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from collections.abc import Mapping

from cluster import HANG_LIMIT_S, Cluster, Member, wait_until
from e2e.support.settings import CTL

# Longer than any test, so a lease with this TTL needs no renewal.
LONG_TTL_S = 1000


def tool_environment() -> dict[str, str]:
    """Returns an environment without the user's settings, in which conclavectl times out only after the hang limit."""
    inherited = {
        name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "CONCLAVE_")) or name == "CONCLAVE_IO_LANES"
    }  # for servers that a script starts
    return inherited | {"ETCDCTL_COMMAND_TIMEOUT": f"{HANG_LIMIT_S}s", "ETCDCTL_DIAL_TIMEOUT": f"{HANG_LIMIT_S}s"}


def run_ctl(*arguments: object, stdin: str = "", environment: Mapping[str, str] | None = None, check: bool = True) -> "subprocess.CompletedProcess[str]":
    """Runs conclavectl without the user's contexts. With `check`, it must succeed."""
    done = subprocess.run(
        [CTL, *map(str, arguments)],
        input=stdin,
        text=True,
        capture_output=True,
        timeout=HANG_LIMIT_S,
        check=False,
        env={**tool_environment(), "XDG_CONFIG_HOME": "/nonexistent", **(environment or {})},
    )
    assert not check or done.returncode == 0, f"{arguments}: {done.stderr}"
    return done


def restore_flags(member: Member) -> list[str]:
    """Returns the flags with which a restore creates the member's data directory."""
    cluster = [flag for flag in member.cluster_flags if flag.startswith(("--initial-cluster=", "--initial-cluster-token="))]
    return [f"--name={member.name}", f"--data-dir={member.data_dir}", f"--initial-advertise-peer-urls={member.peer_url}", *cluster]


def restore_snapshot(member: Member, path: object, *flags: str) -> str:
    """Replaces the data of a cluster's only member with a snapshot file, and starts the member. Returns the notes of the restore."""
    member.kill()
    shutil.rmtree(member.data_dir)
    done = run_ctl("snapshot", "restore", path, *restore_flags(member), *flags)
    member.start()
    member.wait_healthy()
    return done.stderr


def pause(process: subprocess.Popen) -> None:
    """Sends SIGSTOP and blocks until all threads of the process have stopped."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def take_identity(member: Member, cluster: Cluster) -> None:
    """Gives a single member the member ID and cluster ID of another one, as default flags do. Call it before the first start."""
    member.peer_address = cluster.members[0].peer_address
    member.cluster_flags = cluster.members[0].cluster_flags


def is_unlocked(path: str) -> bool:
    """Returns true if no process holds an flock on the file."""
    with open(path, "rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


def wait_unlocked(path: str) -> None:
    """Blocks until every process that holds an flock on the file has exited. Raises TimeoutError."""
    wait_until(lambda: is_unlocked(path), HANG_LIMIT_S, "the command and its children to exit")


class Started(subprocess.Popen):
    """A process whose output can be read while it runs."""

    def __init__(self, command: list[str], environment: dict[str, str]):
        self._output = tempfile.TemporaryFile("a+b")
        super().__init__(command, env=environment, stdin=subprocess.DEVNULL, stdout=self._output, stderr=self._output)

    def output(self) -> str:
        return os.pread(self._output.fileno(), 1 << 20, 0).decode()

    def expect(self, text: str, count: int = 1) -> None:
        """Blocks until the output contains the text `count` times. Fails if the process exits before that."""
        wait_until(lambda: self.poll() is not None or self.output().count(text) >= count, HANG_LIMIT_S, text)
        assert self.output().count(text) >= count, f"exited with {self.returncode} without {text!r}: {self.output()}"

    def close(self) -> None:
        self.kill()
        self.wait()
        self._output.close()


class ToolTest(unittest.TestCase):
    """A test that runs conclavectl with `environment`."""

    environment: dict[str, str]

    def ctl(self, *arguments: str, wrapper: tuple[str, ...] = ()) -> subprocess.CompletedProcess:
        return subprocess.run([*wrapper, CTL, *arguments], env=self.environment, text=True, capture_output=True, timeout=HANG_LIMIT_S, stdin=subprocess.DEVNULL)

    def start(self, *arguments: str, wrapper: tuple[str, ...] = ()) -> Started:
        process = Started([*wrapper, CTL, *arguments], self.environment)
        self.addCleanup(process.close)
        return process
