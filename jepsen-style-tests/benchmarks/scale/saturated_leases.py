"""Saturates three members with 32 KiB puts under revision compaction, while clients renew leases with a TTL of 2 s.

The leader must not change and no lease may expire.

    python3 -m benchmarks.scale.saturated_leases
"""

import argparse
import concurrent.futures
import contextlib
import json
import subprocess
import sys
import threading
import time
from typing import Any, Iterator

import grpc

from benchmarks.compaction import Compactor
from benchmarks.scale.figures import Figure
from benchmarks.scale.one_member import add_common, add_number, run_row
from benchmarks.sized import SERVER_FLAGS, Dataset, compaction_period_s
from cluster import HANG_LIMIT_S, Binary, Cluster, Member
from e2e.support import rpc

TTL_S = 2
RENEW_EVERY_S = TTL_S / 3  # as etcd's clients do
RECONNECT_AFTER_S = 0.05


class LeaseHolder:
    """While entered, holds leases with one key each, and renews them on one stream to one member."""

    def __init__(self, member: Member, leases: int):
        self._connection = rpc.Connection(member.client_address)
        self._keys = [f"lease/{member.name}/{index}".encode() for index in range(leases)]
        self._renewed_at: dict[int, float] = {}
        self._stopped = threading.Event()
        self._thread = concurrent.futures.ThreadPoolExecutor(1)
        self.longest_interval_s = 0.0  # between two acknowledged renewals of a lease

    def __enter__(self) -> "LeaseHolder":
        self._running = self._thread.submit(self._renew)
        try:
            for key in self._keys:
                lease = self._connection.call("Lease.LeaseGrant", TTL=TTL_S)
                assert lease.TTL == TTL_S, f"the server granted a TTL of {lease.TTL} s instead of {TTL_S} s"
                self._renewed_at[lease.ID] = time.monotonic()
                self._connection.call("KV.Put", key=key, lease=lease.ID)
        except BaseException:
            self._stop()
            raise
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self._stop()
        if failure is None:
            self._running.result()

    def _stop(self) -> None:
        self._stopped.set()
        self._connection.close()
        self._thread.shutdown()

    def _requests(self) -> Iterator[Any]:
        while not self._stopped.is_set():
            for lease in list(self._renewed_at):
                yield rpc.request_of("Lease.LeaseKeepAlive", ID=lease)
            self._stopped.wait(RENEW_EVERY_S)

    def _renew(self) -> None:
        while not self._stopped.wait(RECONNECT_AFTER_S):
            try:
                for response in self._connection.stream("Lease.LeaseKeepAlive", self._requests(), timeout_s=24 * 3600):
                    if response.TTL > 0:
                        now = time.monotonic()
                        self.longest_interval_s = max(self.longest_interval_s, now - self._renewed_at[response.ID])
                        self._renewed_at[response.ID] = now
            except grpc.RpcError as error:
                if error.code() not in rpc.INTERRUPTED and not self._stopped.is_set():
                    raise

    def count_expired(self) -> int:
        """Returns how many of the leases have lost their key."""
        return sum(not self._connection.call_until_served("KV.Range", key=key).kvs for key in self._keys)


def leader_changes(cluster: Cluster) -> list[int]:
    """Returns how many leader changes each member has seen."""
    return [member.metric("etcd_server_leader_changes_seen_total") for member in cluster.members]


def saturate(options: argparse.Namespace, cluster: Cluster, dataset: Dataset) -> list[Figure]:
    """Sends puts to all members under compaction, and returns the figures of that load."""
    command = [
        options.bench,
        "--json",
        f"--endpoints={','.join(cluster.endpoints)}",
        *dataset.arguments(),
        "--op=put",
        f"--outstanding={options.outstanding}",
        "--warm-up=0",
        f"--duration={options.seconds}",
        f"--timeout={HANG_LIMIT_S}",
    ]
    with Compactor(cluster.endpoints[0], compaction_period_s(options.seconds)) as compactor:
        report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
    if report["errors"]:
        print(f"the first put that failed: {report['first_error']}", flush=True)
    return [
        Figure("puts", report["ops_per_s"], "/s"),
        Figure("failed puts", report["errors"], "calls", at_most=0),
        Figure("longest gap between puts", report["longest_gap_ms"], "ms"),
        Figure("compactions", compactor.compactions, "calls", at_least=2),
    ]


def measure(options: argparse.Namespace) -> list[Figure]:
    """Runs the scenario and returns its figures."""
    dataset = Dataset(options.keys, options.value_size)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(Binary.of(options.server), 3, options.keep, SERVER_FLAGS, options.directory))
        cluster.leader()
        before = leader_changes(cluster)
        holders = [stack.enter_context(LeaseHolder(member, options.leases)) for member in cluster.members]
        dataset.fill(options.bench, cluster.endpoints)
        figures = saturate(options, cluster, dataset)
        expired = sum(holder.count_expired() for holder in holders)
        changes = max(after - earlier for after, earlier in zip(leader_changes(cluster), before, strict=True))
    return [
        *figures,
        Figure("longest time between successful renewals", max(holder.longest_interval_s for holder in holders), "s"),
        Figure("expired leases", expired, "leases", at_most=0),
        Figure("leader changes", changes, "changes", at_most=0),
    ]


def add_options(parser: argparse.ArgumentParser) -> None:
    add_common(parser)
    add_number(parser, "--seconds", 120.0, "duration of the puts, after all keys are loaded")
    add_number(parser, "--keys", 20_000, "number of keys that are overwritten")
    add_number(parser, "--value-size", 32 * 1024, "bytes of a value")
    add_number(parser, "--outstanding", 64, "puts in flight")
    add_number(parser, "--leases", 10, "leases that are renewed through each member")


def main(options: argparse.Namespace) -> int:
    return run_row("saturated-leases", measure, options)


if __name__ == "__main__":
    command_line = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(command_line)
    sys.exit(main(command_line.parse_args()))
