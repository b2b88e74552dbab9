"""The base class of the listener's tests that use unittest."""

import pathlib
import tempfile
import unittest
from collections.abc import Callable
from typing import Any, TypeVar

from cluster import HANG_LIMIT_S, Member, wait_until
from e2e.support.ctl import run_ctl
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import Wire

T = TypeVar("T")


class ListenerTest(unittest.TestCase):
    """After `start`, `cluster` runs until the test ends, and `member` is its first member."""

    def start(self, *flags: str, size: int = 1, **options: Any) -> None:
        self.cluster = self.enterContext(ListeningCluster(size, flags=flags, **options))
        self.member = self.cluster.members[0]
        self.address = self.cluster.address(self.member)

    def session(self, member: Member | None = None, **handshake_fields: Any) -> Wire:
        wire = self.cluster.session(member or self.member, **handshake_fields)
        self.addCleanup(wire.drop)
        return wire

    def resume(self, wire: Wire, member: Member | None = None) -> Wire:
        resumed = self.cluster.resume(wire, member or self.member)
        self.addCleanup(resumed.drop)
        return resumed

    def restart(self, *flags: str) -> None:
        """Restarts the only member with more flags, and blocks until it is healthy."""
        self.assertEqual(self.member.terminate(), 0)
        self.member.cluster_flags = [*self.member.cluster_flags, *flags]
        self.cluster.start()

    def ctl(self, *words: str, fails: bool = False) -> str:
        """Runs conclavectl against the first member. Returns its output, or with `fails` its error."""
        done = run_ctl(f"--endpoints={self.member.client_url}", *words, check=not fails)
        self.assertEqual(done.returncode != 0, fails, f"{words}: {done.stdout}")
        return done.stderr if fails else done.stdout

    def log(self) -> str:
        return pathlib.Path(self.member.log_path).read_text()

    def assert_logs(self, text: str) -> None:
        """Waits for the text, because another thread of the member writes the log."""
        self.eventually(lambda: text in self.log(), f"the log to contain {text!r}")

    def file(self, text: str) -> pathlib.Path:
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "file"
        path.write_text(text)
        return path

    def eventually(self, condition: Callable[[], T], what: str) -> T:
        return wait_until(condition, HANG_LIMIT_S, what)
