"""Runs the operations of `scripts/benchmark --maintenance` on one server."""

import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Collection, Iterator

import grpc
from benchmarks.compaction import current_revision
from benchmarks.measure import cpu_s
from benchmarks.sized import SERVER_FLAGS
from benchmarks.stress_run import DIES_WITH_PARENT
from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.cluster import member_id
from cluster.programs import find_beside
from e2e.support import rpc
from e2e.support.ctl import tool_environment

OPERATIONS = ("load", "save", "restart", "replace", "overwrite", "restore")  # in the order in which they run
FLAGS = (*SERVER_FLAGS, "--strict-reconfig-check=false")  # the check rejects membership changes for 5 s after a restart
WRITERS = 4
TXN_PUTS_MAX = 100
TXN_BYTES_MAX = 400_000
RANDOM_BYTES = 16 << 20  # far more than the window of a compressor
BYSTANDER_PAUSE_S = 0.005
POLL_S = 0.02
WARM_UP_S = 0.2
IDLE_S = 0.5
IDLE_CORES_MAX = 0.1

Figures = dict[str, float]  # "seconds", "stall_ms", "peak_mib" and "p99_ms", where they apply


@dataclasses.dataclass(frozen=True)
class Settings:
    """The size of the store, and the options with which it is measured."""

    keys: int
    value_bytes: int
    operations: Collection[str]
    bench: str
    rate: int  # background puts a second, or 0
    baseline_s: float
    timeout_s: float  # of one operation


def _peak_mib(pid: int) -> float:
    """Returns the largest resident size of a child process, or 0 if it has exited."""
    found = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) / 1024 if found else 0


class Run:
    """The operations on one cluster. Each public method returns figures, and all but `load` need the loaded store."""

    def __init__(self, cluster: Cluster, settings: Settings, saver: str, restorer: str):
        self._cluster = cluster
        self._settings = settings
        self._saver = saver
        self._restorer = restorer
        self._snapshot = os.path.join(cluster.directory, "snapshot.db")
        self._deadline = 0.0
        self._tool_peak_mib = 0.0

    def load(self) -> Figures:
        """Puts all keys."""
        return self._measure(lambda leader: self._write(leader, self._settings.keys))

    def baseline(self) -> Figures:
        """Runs the background load without any operation, once the members have finished compacting the load."""
        pids = [member.pid for member in self._cluster.members]

        def idle() -> bool:
            before = cpu_s(pids)
            time.sleep(IDLE_S)
            return cpu_s(pids) - before < IDLE_S * IDLE_CORES_MAX

        try:
            wait_until(idle, HANG_LIMIT_S, "the members to become idle")
        except TimeoutError as error:
            print(f"the baseline may be too high: {error}", file=sys.stderr)
        figures = self._measure(lambda _: time.sleep(self._settings.baseline_s), self._settings.rate)
        del figures["seconds"]
        return figures

    def save(self) -> Figures:
        """Saves a snapshot of the leader."""
        return self._measure(
            lambda leader: self._run_tool(self._saver, f"--endpoints={leader.client_address}", "snapshot", "save", self._snapshot), self._settings.rate
        )

    def restart(self) -> Figures:
        """Kills a follower, and starts it on its data."""
        follower = self._follower()
        follower.kill()
        return self._measure(lambda _: self._start(follower))

    def replace(self) -> Figures:
        """Replaces a follower with an empty member. The time counts from the start of the new member."""
        old = self._follower()
        old.kill()
        shutil.rmtree(old.data_dir)
        self._cluster.members.remove(old)
        new = self._add_member("replacement", "existing")
        with rpc.Connection(self._leader().client_address) as connection:
            connection.call_until_served("Cluster.MemberRemove", ID=member_id(old.peer_url))
            connection.call_until_served("Cluster.MemberAdd", peerURLs=[new.peer_url])
        return self._measure(lambda _: self._start(new), self._settings.rate)

    def overwrite(self) -> Figures:
        """Puts half of the keys again."""
        return self._measure(lambda leader: self._write(leader, self._settings.keys // 2))

    def restore(self) -> Figures:
        """Kills all members, and restores the saved snapshot as a cluster of one member."""
        self._cluster.kill()
        self._cluster.members.clear()
        member = self._add_member("restored", "new")
        flags = (f"--name={member.name}", f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
        began = time.monotonic()
        self._deadline = began + self._settings.timeout_s
        self._run_tool(self._restorer, "snapshot", "restore", self._snapshot, f"--data-dir={member.data_dir}", *flags)
        self._start(member)
        return {"seconds": time.monotonic() - began, "peak_mib": max(self._tool_peak_mib, _peak_mib(member.pid))}

    def _measure(self, operation: Callable[[Member], None], rate: int = 0) -> Figures:
        """Times the operation, which gets the leader. Then checks the keys of all members."""
        leader = self._leader()
        self._deadline = time.monotonic() + self._settings.timeout_s
        for member in filter(Member.is_running, self._cluster.members):
            pathlib.Path(f"/proc/{member.pid}/clear_refs").write_text("5")  # resets VmHWM
        figures: Figures = {}
        with self._background(leader, rate, figures) if rate else contextlib.nullcontext(), self._bystander(leader, figures):
            began = time.monotonic()
            operation(leader)
            figures["seconds"] = time.monotonic() - began
        for member in self._cluster.members:
            self._check_keys(member)
        return figures | {"peak_mib": max(_peak_mib(member.pid) for member in self._cluster.members)}

    @contextlib.contextmanager
    def _bystander(self, leader: Member, figures: Figures) -> Iterator[None]:
        ended = threading.Event()

        def write() -> None:
            while True:
                began = time.monotonic()
                connection.call_until_served("KV.Put", key=b"bystander", value=b"1")
                figures["stall_ms"] = max(figures.get("stall_ms", 0), 1000 * (time.monotonic() - began))
                if ended.wait(BYSTANDER_PAUSE_S):
                    return

        with rpc.Connection(leader.client_address) as connection, concurrent.futures.ThreadPoolExecutor(1) as pool:
            connection.call_until_served("KV.Range", key=b"bystander")  # connecting is not part of a write
            writer = pool.submit(write)
            try:
                yield
            finally:
                ended.set()
            writer.result()

    @contextlib.contextmanager
    def _background(self, leader: Member, rate: int, figures: Figures) -> Iterator[None]:
        command = [*DIES_WITH_PARENT, self._settings.bench, "--json", "--op=put", f"--endpoints={leader.client_address}", f"--rate={rate}"]
        command += [f"--outstanding={max(8, rate // 10)}", "--key-space=1000", f"--warm-up={WARM_UP_S}", "--duration=1000000", f"--timeout={HANG_LIMIT_S}"]
        with rpc.Connection(leader.client_address) as connection:
            before = current_revision(connection)
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as load:
                try:
                    wait_until(lambda: load.poll() is not None or current_revision(connection) > before, HANG_LIMIT_S, "the first background put")
                    time.sleep(WARM_UP_S)
                    yield
                    load.send_signal(signal.SIGUSR1)
                    output, _ = load.communicate(timeout=2 * HANG_LIMIT_S)
                finally:
                    load.kill()
        if load.returncode != 0:
            raise RuntimeError(f"{self._settings.bench} exited with status {load.returncode}; check that it is built from this checkout")
        report = json.loads(output)
        if report["errors"]:  # the percentiles leave out failed puts
            raise RuntimeError(f"{report['errors']} background puts failed, the first with: {report['first_error']}")
        figures["p99_ms"] = report["latency_us"]["p99"] / 1000

    def _write(self, leader: Member, count: int) -> None:
        size = self._settings.value_bytes
        batch = max(1, min(TXN_PUTS_MAX, TXN_BYTES_MAX // size))
        half = size // 2
        random, zeros = os.urandom(min(RANDOM_BYTES, count * half) + half), bytes(size - half)
        batches = iter(range(0, count, batch))  # shared by the writers
        ended = threading.Event()

        def write() -> None:
            for first in batches:
                txn = rpc.pb.TxnRequest()
                for number in range(first, min(count, first + batch)):
                    put, offset = txn.success.add().request_put, number * half % RANDOM_BYTES
                    put.key = b"/objects/%08x/%d" % (number * 0x9E3779B1 % 2**32, number)  # a multiplicative hash scatters the keys
                    put.value = random[offset : offset + half] + zeros
                connection.call_until_served("KV.Txn", request=txn)
                if ended.is_set():
                    return

        with rpc.Connection(leader.client_address) as connection, concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            try:
                done, late = concurrent.futures.wait([pool.submit(write) for _ in range(WRITERS)], self._left_s(), concurrent.futures.FIRST_EXCEPTION)
            finally:
                ended.set()
        for writer in done:
            writer.result()
        if late:
            raise TimeoutError(f"cannot put {count:,} keys within --timeout")

    def _run_tool(self, *command: str) -> None:
        log = pathlib.Path(self._cluster.directory, "tool.log")
        self._tool_peak_mib = 0
        environment = tool_environment() | {"ETCDCTL_API": "3", "XDG_CONFIG_HOME": "/nonexistent"}
        del environment["ETCDCTL_COMMAND_TIMEOUT"]  # etcdctl would apply it to the whole save
        with log.open("wb") as output, subprocess.Popen([*DIES_WITH_PARENT, *command], stdout=output, stderr=output, env=environment) as tool:

            def exited() -> bool:
                self._tool_peak_mib = max(self._tool_peak_mib, _peak_mib(tool.pid))
                return tool.poll() is not None

            try:
                wait_until(exited, self._left_s(), f"{' '.join(command)} to finish", POLL_S)
            finally:
                tool.kill()
        if tool.returncode != 0:
            raise RuntimeError(f"{' '.join(command)} exited with status {tool.returncode}: {log.read_text()[-2000:]}")

    def _start(self, member: Member) -> None:
        member.start()
        self._check_keys(member)

    def _check_keys(self, member: Member) -> None:
        """Blocks until the member serves a linearizable read, and then checks its count of keys."""

        def serves() -> bool:
            if not member.is_running():
                raise member.failure(f"exited with status {member.exit_status}")
            # A new connection avoids gRPC's backoff, and a short timeout avoids waiting for a read that a starting member has dropped.
            with rpc.Connection(member.client_address) as connection, contextlib.suppress(grpc.RpcError):
                connection.call("KV.Range", timeout_s=0.5, key=b"bystander")
                return True
            return False

        wait_until(serves, self._left_s(), f"{member.name} to serve", POLL_S)
        with rpc.Connection(member.client_address) as connection:
            count = connection.call_until_served("KV.Range", key=b"/objects/", range_end=b"/objects0", count_only=True).count
        if count != self._settings.keys:
            raise RuntimeError(f"{member.name} has {count:,} keys instead of {self._settings.keys:,}")

    def _add_member(self, name: str, state: str) -> Member:
        client_port, peer_port = self._cluster.reserve(2)
        member = Member(self._cluster.binary, name, self._cluster.directory, client_port, peer_port)
        self._cluster.members.append(member)
        listed = ",".join(f"{each.name}={each.peer_url}" for each in self._cluster.members)
        member.cluster_flags = [f"--initial-cluster={listed}", f"--initial-cluster-state={state}", *FLAGS]
        return member

    def _leader(self) -> Member:
        return wait_until(self._cluster.leader_now, HANG_LIMIT_S, "a leader")

    def _follower(self) -> Member:
        leader = self._leader()
        return next(member for member in self._cluster.members if member is not leader)

    def _left_s(self) -> float:
        return max(0, self._deadline - time.monotonic())


def find_tools(binary: Binary) -> tuple[str, str]:
    """Returns the programs that save and restore the server's snapshots. Raises FileNotFoundError."""
    if binary.kind != "etcd":
        return (find_beside(binary.path, "conclavectl"),) * 2
    etcdctl = find_beside(binary.path, "etcdctl")
    etcdutl = os.path.join(os.path.dirname(binary.path), "etcdutl")  # etcd 3.4 has none
    return etcdctl, etcdutl if os.path.isfile(etcdutl) else etcdctl


def measure(binary: Binary, settings: Settings, report: Callable[[str, Figures], None]) -> None:
    """Runs the chosen operations and those that they need on a fresh cluster, and reports each one. Call it on the main thread.

    Raises MemberFailed, OSError, RuntimeError, SubprocessError or grpc.RpcError."""
    chosen = {"load", *settings.operations, *(["save"] if "restore" in settings.operations else [])}
    names = [name for name in OPERATIONS if name in chosen]
    if settings.rate:
        names.insert(1, "baseline")
    with Cluster(binary, 3, flags=FLAGS) as cluster:
        run = Run(cluster, settings, *find_tools(binary))
        for name in names:
            report(name, getattr(run, name)())
