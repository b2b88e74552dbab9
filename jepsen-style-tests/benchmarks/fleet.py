"""The rows of a fleet: thousands of quiet clients on three members with mutual TLS."""

import contextlib
import dataclasses
import os
import pathlib
import statistics
import time
from collections.abc import Iterator, Sequence
from typing import Any

from benchmarks.production import secured_cluster
from benchmarks.rows import Figure, Row
from cluster import Authority, Binary, Cluster, Tls
from e2e.support.fleet import SETTLE_S, Command, Sessions, running_fleet

IDLE_S = 10
CHANGES = 9
CHANGE_BYTES = 20_000
SIZES = (250, 375, 500, 750, 1000, 1250, 1500, 2000, 3000, 4000)


@dataclasses.dataclass(frozen=True)
class FleetRow(Row):
    """A row whose `kind` is "costs", "largest" or "restart"."""

    instances: int = 0
    needs_go: bool = True  # false: the instances use the C++ client


FLEET_ROWS = (
    FleetRow(
        "fleet-4000",
        3,
        (
            Figure("connect_ms", "ms CPU to join", lower_is_better=True, ratio_at_least=3),
            Figure("core_percent", "% of a core", lower_is_better=True, ratio_at_least=4),
            Figure("connection_kib", "KiB", lower_is_better=True, ratio_at_least=5),
            Figure("change_ms", "ms per change", lower_is_better=True, ratio_at_least=4),
            Figure("lost_with_leader", "sessions lost", lower_is_better=True, at_most=0),
        ),
        kind="costs",
        instances=4000,
    ),
    FleetRow("fleet-largest", 3, (Figure("instances", "instances", ratio_at_least=2),), kind="largest"),
    FleetRow(
        "fleet-cpp-1500",
        3,
        (Figure("lost", "sessions lost", lower_is_better=True, at_most=0), Figure("doubted", "in doubt", lower_is_better=True)),
        kind="restart",
        instances=1500,
        needs_go=False,
    ),
)


@contextlib.contextmanager
def _cluster_without_users(binary: Binary, members: int) -> Iterator[tuple[Cluster, Tls]]:
    def make_tls(directory: str) -> Tls:
        authority = Authority(os.path.join(directory, "authority"))
        return Tls(authority.cert, authority.issue(), authority.issue("instance"))

    with Cluster(binary, members, tls=make_tls, flags=("--log-level=error",)) as cluster:
        tls = cluster.leader().client_tls
        assert tls is not None
        yield cluster, tls


def _usage(cluster: Cluster) -> tuple[float, float]:
    """Returns the CPU seconds and the resident KiB of all members."""
    stats = [pathlib.Path(f"/proc/{member.pid}/stat").read_text().rpartition(")")[2].split() for member in cluster.members]
    return (
        sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK"),
        sum(int(fields[21]) for fields in stats) * os.sysconf("SC_PAGESIZE") / 1024,
    )


def _costs(cluster: Cluster, fleet: Command, instances: int) -> dict[str, Any]:
    connections = instances * len(cluster.members)  # etcd's client connects to every member
    cpu_empty, memory_empty = _usage(cluster)
    fleet("join", instances)
    fleet("wait", 2)
    cpu_joined, _ = _usage(cluster)
    fleet("wait", IDLE_S)
    cpu_idle, _ = _usage(cluster)
    seconds = []
    for _ in range(CHANGES):
        began = time.monotonic()
        before = fleet("change", CHANGE_BYTES)
        seconds.append(time.monotonic() - began)
    _, memory = _usage(cluster)
    leader = cluster.leader()
    leader.kill()
    leader.start()
    return {
        "connect_ms": (cpu_joined - cpu_empty) * 1000 / connections,
        "core_percent": (cpu_idle - cpu_joined) * 100 / IDLE_S,
        "connection_kib": (memory - memory_empty) / connections,
        "change_ms": statistics.median(seconds) * 1000,
        "lost_with_leader": fleet("wait", SETTLE_S).lost - before.lost,
    }


def _join_and_restart(cluster: Cluster, fleet: Command, added: int) -> Sessions:
    fleet("join", added)
    fleet("wait", 2)
    cluster.kill()
    for member in cluster.members:
        member.start()
    return fleet("wait", SETTLE_S)


def _largest(cluster: Cluster, fleet: Command) -> int:
    survived = 0
    for size in SIZES:
        if _join_and_restart(cluster, fleet, size - survived).lost:
            break
        survived = size
    return survived


def measure(row: FleetRow, binary: Binary, program: Sequence[str]) -> dict[str, Any]:
    """Runs the row on a fresh cluster, and returns its figures. Raises RuntimeError if the fleet's program fails."""
    start = _cluster_without_users if row.needs_go else secured_cluster
    with start(binary, row.members) as (cluster, user), running_fleet(program, cluster, user) as fleet:
        if row.kind == "costs":
            return _costs(cluster, fleet, row.instances)
        if row.kind == "largest":
            return {"instances": _largest(cluster, fleet)}
        _join_and_restart(cluster, fleet, row.instances)
        return fleet("change", 1)._asdict()  # a client learns of a lost session only when it has reconnected
