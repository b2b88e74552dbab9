"""Runs conclave-crash-load beside a cluster, kills members, and reads every acknowledged write back."""

import json
import os
import signal
import statistics
import subprocess
import time
from typing import Any, Callable

import grpc

from chaos.load import compared
from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.programs import find_beside
from e2e.support import rpc
from e2e.support.gaps import JournalTail, longest_gap_us

REJOIN_WITHIN_S = 120
WRITES_BETWEEN_KILLS = 500
VERIFY_WITHIN_S = 600


def now_us() -> int:
    """The monotonic clock that the journal's times are of."""
    return time.monotonic_ns() // 1000


class CrashTest:
    """One run over one cluster with its load."""

    def __init__(self, cluster: Cluster, load: str, load_flags: tuple[str, ...] = ()):
        self._cluster = cluster
        self._load_program = load
        self._journal_path = os.path.join(cluster.directory, "journal")
        self._journal = JournalTail(self._journal_path)
        self._windows: list[tuple[str, int, int]] = []
        self._happened: list[tuple[str, str, int, int]] = []  # kind, text that names members or means all, from and to
        # Of a member that is down every call would fail first.
        running = [member.client_address for member in cluster.members if member.is_running()]
        endpoints = ",".join(running)
        self._load = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", load, "write", endpoints, self._journal_path, *load_flags], stdout=subprocess.PIPE, text=True
        )

    def close(self) -> None:
        self._load.kill()
        self._load.wait()
        self._load.stdout.close()
        self._journal.close()

    def _await_writes(self, since_us: int, count: int) -> None:
        def resumed() -> bool:
            assert self._load.poll() is None, "the load has ended"
            return self._journal.acknowledged_since(since_us) >= count

        wait_until(resumed, HANG_LIMIT_S, f"{count} acknowledged writes")

    def _await_rejoined(self, member: Member) -> None:
        """The member has applied what the leader had when it was asked."""
        goal = rpc.status_or_none(self._cluster.leader(HANG_LIMIT_S).client_address).raftAppliedIndex

        def caught_up() -> bool:
            status = rpc.status_or_none(member.client_address)
            return status is not None and status.raftAppliedIndex >= goal

        wait_until(caught_up, REJOIN_WITHIN_S, f"{member.name} applied up to {goal}")

    def stop_leader(self, label: str) -> None:
        """The leader is asked to end and does."""

        def terminate(leader: Member) -> None:
            status = leader.terminate()
            # etcd ends itself by the signal that it was sent.
            assert status == 0 or self._cluster.binary.kind == "etcd", f"exit status {status} after SIGTERM"

        self._lose_leader(label, "stopped", terminate)

    def kill_leader(self, label: str) -> None:
        """The leader dies."""
        self._lose_leader(label, "killed", Member.kill)

    def _lose_leader(self, label: str, how: str, end: Callable[[Member], None]) -> None:
        """The leader ends, writes go on, it comes back."""
        self._await_writes(now_us(), WRITES_BETWEEN_KILLS)
        leader = self._cluster.leader()
        began = now_us()
        end(leader)
        self._cluster.leader(HANG_LIMIT_S)
        self._await_writes(now_us(), 1)
        resumed = now_us()
        leader.start()
        leader.wait_healthy(REJOIN_WITHIN_S)
        self._await_rejoined(leader)
        self._report(label, f"leader {leader.name} {how}", began, resumed)

    def kill_all(self, label: str) -> None:
        """All members die at once and come back."""
        self._await_writes(now_us(), WRITES_BETWEEN_KILLS)
        began = now_us()
        self._cluster.kill()
        self._cluster.start(REJOIN_WITHIN_S)
        self._await_writes(now_us(), 1)
        resumed = now_us()
        for member in self._cluster.members:
            self._await_rejoined(member)
        self._report(label, "all members killed", began, resumed)

    def exchange(self, label: str, member: Member, binary: Binary) -> None:
        """The member ends and comes back as another program on the same data."""
        self._await_writes(now_us(), WRITES_BETWEEN_KILLS)
        began = now_us()
        status = member.terminate()
        assert status == 0, f"exit status {status} after SIGTERM"
        member.binary = binary
        member.start()
        member.wait_healthy(REJOIN_WITHIN_S)
        self._await_rejoined(member)
        self._await_writes(now_us(), 1)
        self._report(label, f"{member.name} exchanged", began, now_us())

    def retries_succeeded(self, since_us: int, within_s: float, load: dict) -> bool:
        """Whether each write that was tried since then got through in time, failed attempts included; `load` is what
        stop_load returned."""
        longest_s = max(self._journal.longest_trying_us(since_us) / 1e6, load["still_trying_for_ms"] / 1e3)
        print(f"exchange: a write that had failed took up to {longest_s:.2f} s to succeed, {within_s:g} are allowed")
        return longest_s <= within_s

    def _report(self, label: str, who: str, began_us: int, resumed_us: int) -> None:
        self._journal.read()
        gap = longest_gap_us(self._journal.times_us, began_us, resumed_us)
        self._windows.append((label.split()[0], gap, now_us() - began_us))
        self._happened.append((who.split()[-1], who, began_us, resumed_us))
        print(f"{label}: {who}; no write acknowledged for {gap / 1000:.0f} ms; all well again after {(now_us() - began_us) / 1000:.0f} ms", flush=True)

    @staticmethod
    def _answers_fresh(member: Member, fence: bytes, timeout_s: float = HANG_LIMIT_S) -> bool:
        """Whether the member answers a linearizable read; it must never answer one with less than the fence."""
        try:
            with rpc.Connection(member.client_address) as connection:
                pairs = connection.call("KV.Range", key=b"fence", timeout_s=timeout_s).kvs
        except grpc.RpcError:
            return False
        assert [pair.value for pair in pairs] == [fence], f"{member.name} answers {pairs}, after {fence!r} was written"
        return True

    def stop_load(self) -> dict:
        """Ends the load; what it says it did."""
        self._load.send_signal(signal.SIGTERM)
        said, _ = self._load.communicate(timeout=HANG_LIMIT_S)
        return json.loads(said)

    def verify(self) -> bool:
        """Whether everything acknowledged can be read back, and the members agree."""
        read_back, same = self._read_back(), self._compare()
        if same["verdict"] != "PASS":
            print(f"{same['name']}: {same['verdict']}: {same['explanation']}")
        return read_back and same["verdict"] == "PASS"

    def judge(self, trial: Trial) -> dict:
        """Ends the load and returns what it says it did; the trial gets the verdicts, and what happened when."""
        load = self.stop_load()
        trial.clients_did(self._journal.seconds())
        everybody = [member.name for member in self._cluster.members]
        for kind, text, from_us, to_us in self._happened:
            hit = [name for name in everybody if name in text.split()]
            trial.happened_to(hit or everybody, kind, text, from_us / 1e6, to_us / 1e6)
        trial.check("each acknowledged write is read back through each member", self._read_back(), "", load["acknowledged"], "writes")
        trial.add(self._compare())
        return load

    def _read_back(self) -> bool:
        """Whether each member has everything acknowledged, linearizably and in its own state."""
        for member in self._cluster.members:
            self._await_rejoined(member)
        command = [self._load_program, "verify", ",".join(self._cluster.endpoints), self._journal_path]
        return subprocess.run(command, timeout=VERIFY_WITHIN_S).returncode == 0

    def _compare(self) -> dict[str, Any]:
        return compared(find_beside(self._load_program, "conclave-chaos-clients"), {member.name: member.client_address for member in self._cluster.members})

    def summary(self, kind: str) -> dict:
        """Of the rounds of one kind, in milliseconds."""
        gaps = [gap / 1000 for which, gap, _ in self._windows if which == kind]
        rejoined = [whole / 1000 for which, _, whole in self._windows if which == kind]
        if not gaps:
            return {"rounds": 0}
        return {
            "rounds": len(gaps),
            "gap_ms": {"median": statistics.median(gaps), "worst": max(gaps), "each": gaps},
            "well_again_ms": {"median": statistics.median(rejoined), "worst": max(rejoined)},
        }
