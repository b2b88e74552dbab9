"""Runs one condition of `scripts/benchmark --stress` on one server, and counts the harm that its clients see."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import select
import signal
import subprocess
import threading
import time
from collections.abc import Iterator

from benchmarks.conditions import Condition
from benchmarks.go_client import SERVER_FLAGS
from benchmarks.slow_sync import delay_syncs, stalled_syncs
from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.links import CLIENTS, Links
from cluster.member import POLL_TIMEOUT_S
from cluster.status import status_of

INTERRUPT_AFTER_S = 5
AFTERMATH_S = 10  # the TTL: the load lasts at least this much longer than the interruptions
SHARE_PERIOD_S = 0.4
RESTART_PAUSE_S = 2
FIRST_TERM_WITHIN_S = 20
DIES_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL", "--")


@dataclasses.dataclass(frozen=True)
class Programs:
    """The paths of the programs that run beside the server."""

    go_load: str
    ctl: str
    relay: str


@dataclasses.dataclass(frozen=True)
class Harm:
    """The result of one run."""

    elections: int  # the rise of the Raft term
    exits: int
    puts: int
    failed_puts: int
    gap_s: float
    lost_sessions: int
    lost_watches: int
    kept_term: bool  # of `conclavectl elect run`


class StressedCluster:
    """Three members under a condition. They run until `stack` is closed."""

    def __init__(self, condition: Condition, binary: Binary, relay: str, stack: contextlib.ExitStack):
        self._condition = condition
        self._pausing = threading.Lock()  # keeps `share` from ending a freeze
        self._links = stack.enter_context(contextlib.closing(Links(relay, "/dev/stderr")))
        self.cluster = Cluster(binary, 3, flags=SERVER_FLAGS, prepare=self._prepare)
        self.exits = 0
        stack.enter_context(self.cluster)

    def _prepare(self, member: Member) -> None:
        condition = self._condition
        if condition.sync or condition.stall:
            delay_syncs(member, round(condition.sync * 1000))
        self._links.stand_before(member, *self.cluster.reserve(2))
        for peer in self.cluster.members:
            if peer is not member:
                self._links.change(member.name, peer.name, delay_ms=round(condition.trip * 500), bytes_per_s=condition.mbit * 1_000_000 // 8 // 2)
        for source, target in ((CLIENTS, member.name), (member.name, CLIENTS)):
            self._links.change(source, target, delay_ms=round(condition.client * 500))

    def term(self) -> int:
        """Blocks until a member reports its Raft term, and returns the highest one. Raises TimeoutError."""

        def highest() -> int:
            return max((status.term for member in self.cluster.members if (status := status_of(member, POLL_TIMEOUT_S))), default=0)

        return wait_until(highest, HANG_LIMIT_S, "a member to report its term")

    def limit_share(self, ended: threading.Event) -> None:
        """Pauses the members periodically until `ended` is set."""
        running_s = SHARE_PERIOD_S * self._condition.share / 100
        while self._condition.share < 100 and not ended.wait(running_s):
            self._pause(SHARE_PERIOD_S - running_s)

    def interrupt(self) -> None:
        """Runs the condition's interruptions, one after the other."""
        condition = self._condition
        if condition.silence:
            self._set_cut(True)
            time.sleep(condition.silence)
            self._set_cut(False)
        if condition.freeze:
            self._pause(condition.freeze)
        if condition.stall:
            with stalled_syncs(self.cluster.members):
                time.sleep(condition.stall)
        if condition.restart:
            self.restart_exited()
            for member in self.cluster.members:
                member.terminate()
                member.start()
                member.wait_healthy()
                time.sleep(RESTART_PAUSE_S)

    def restart_exited(self) -> None:
        """Counts and starts the members that have exited by themselves."""
        for member in itertools.filterfalse(Member.is_running, self.cluster.members):
            self.exits += 1
            member.start()

    def _set_cut(self, cut: bool) -> None:
        for source, target in itertools.permutations(self.cluster.members, 2):
            self._links.change(source.name, target.name, cut=cut)

    def _pause(self, seconds: float) -> None:
        with self._pausing:
            for member in self.cluster.members:
                member.send_signal(signal.SIGSTOP)
            time.sleep(seconds)
            for member in self.cluster.members:
                member.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def _running(*command: str) -> Iterator["subprocess.Popen[str]"]:
    """Runs a client with its default settings, and kills it at the end."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "CONCLAVE_"))}
    environment["XDG_CONFIG_HOME"] = "/nonexistent"
    with subprocess.Popen([*DIES_WITH_PARENT, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as process:
        try:
            yield process
        finally:
            process.kill()


def _await_sessions(clients: "subprocess.Popen[str]") -> None:
    assert clients.stdout is not None
    if not select.select([clients.stdout], [], [], HANG_LIMIT_S)[0] or not clients.stdout.readline():
        raise RuntimeError("the Go clients could not open their sessions")


def _load(stressed: StressedCluster, clients: "subprocess.Popen[str]", seconds: float) -> None:
    """Starts the puts, and blocks until the condition has run its course."""
    print("start", file=clients.stdin, flush=True)
    ends_at = time.monotonic() + seconds
    ended = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        limiter = pool.submit(stressed.limit_share, ended)
        try:
            time.sleep(INTERRUPT_AFTER_S)
            stressed.interrupt()
            time.sleep(max(AFTERMATH_S, ends_at - time.monotonic()))
        finally:
            ended.set()
        limiter.result()


def measure(condition: Condition, binary: Binary, programs: Programs, seconds: float) -> Harm:
    """Runs the condition on a fresh cluster. Call it on the main thread.

    Raises MemberFailed, OSError, RuntimeError or SubprocessError if the cluster or its clients do not start or finish."""
    with contextlib.ExitStack() as stack:
        stressed = StressedCluster(condition, binary, programs.relay, stack)
        endpoints = ",".join(stressed.cluster.client_endpoints)
        terms = pathlib.Path(stressed.cluster.directory, "terms")  # gets a line for each term of the service
        service = ("sh", "-c", 'echo >>"$0"; exec sleep 86400', str(terms))
        candidate = stack.enter_context(_running(programs.ctl, f"--endpoints={endpoints}", "elect", "run", "stress", "--", *service))
        clients = stack.enter_context(_running(programs.go_load, "stress", endpoints, *map(str, condition.importers)))
        _await_sessions(clients)
        with contextlib.suppress(TimeoutError):  # a candidate that never leads is a result
            wait_until(lambda: terms.exists() or candidate.poll() is not None, FIRST_TERM_WITHIN_S, "the service to lead")
        first_term = stressed.term()

        _load(stressed, clients, seconds)
        stressed.restart_exited()
        output, _ = clients.communicate(timeout=3 * HANG_LIMIT_S)
        if clients.returncode != 0:
            raise RuntimeError(f"the Go clients exited with status {clients.returncode}")
        kept_term = candidate.poll() is None and terms.exists() and terms.read_text() == "\n"
        return Harm(elections=stressed.term() - first_term, exits=stressed.exits, kept_term=kept_term, **json.loads(output))
