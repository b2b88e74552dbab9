"""The rows whose load comes from etcd's Go client: their clusters, their figures, and the program in go_load/."""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from benchmarks.rows import Figure, Row
from benchmarks.slow_sync import delay_syncs
from cluster import Binary, Cluster, Member
from cluster.links import Links
from cluster.ports import reserve_ports
from e2e import REPOSITORY

SOURCES = pathlib.Path(__file__).with_name("go_load")
PROGRAM = REPOSITORY / "build/go_load/go_load"
NEWEST_ETCD = REPOSITORY / "jepsen-style-tests/e2e/compat/differential/newest_etcd.py"
SERVER_FLAGS = ("--quota-backend-bytes=8000000000", "--log-level=error")
LOAD_LIMIT_S = 360


@dataclasses.dataclass(frozen=True)
class GoRow(Row):
    """A row that runs the load of the same name in go_load/loads.go."""

    kind: str = "go"
    sync_ms: int = 0  # added to each sync
    round_trip_ms: int = 0  # added to each round trip between members; even, because the relay delays by whole milliseconds


def _cost(key: str, unit: str, at_most: float | None = None, ratio: float | None = None) -> Figure:
    return Figure(key, unit, lower_is_better=True, at_most=at_most, ratio_at_least=ratio)


def _figures(rate: float | None = None, cpu: float | None = None) -> tuple[Figure, ...]:
    return (
        Figure("ops_per_s", "/s", ratio_at_least=rate),
        _cost("server_cpu_us_per_op", "us CPU", ratio=cpu),
        _cost("p50_ms", "ms p50"),
        _cost("p99_ms", "ms p99"),
    )


def _zones(name: str, rate: float | None = None) -> GoRow:
    return GoRow(name, 3, _figures(rate), sync_ms=2, round_trip_ms=2)


def _regions(name: str, members: int = 3, trips: float | None = None) -> GoRow:
    return GoRow(name, members, (*_figures(), _cost("p50_trips", "trips p50", trips), _cost("p99_trips", "trips p99")), round_trip_ms=60)


def _local(name: str, members: int = 1, rate: float | None = None, cpu: float | None = None) -> GoRow:
    return GoRow(name, members, (*_figures(rate, cpu), _cost("stall_ms", "ms stall"), _cost("peak_mib", "MiB peak")))


GO_ROWS = (
    _zones("zones-put-1"),
    _zones("zones-put-16", rate=2.25),
    _zones("zones-put-500", rate=3.5),
    _zones("zones-get-16", rate=1.9),
    _regions("regions-put-64"),
    _regions("regions-put-large"),
    _regions("regions-get-16", trips=1.15),
    _regions("regions-follower-get-16", trips=1.15),
    _regions("regions-follower-get-16-5", members=5, trips=2.15),
    _local("kubernetes-update", members=3, cpu=6),
    _local("list-pages"),
    _local("list-pages-past"),
    _local("get-past-hot-key"),
    _local("keys-only", cpu=3),
    _local("newest-key"),
    _local("queue"),
    _local("lock-200", members=3, rate=4),
    _local("lock-aged"),
    _local("watch-resume"),
    _local("watch-prefixes"),
    _local("sessions", members=3),
    _local("delete-prefix"),
    GoRow("lease-expiry", 3, (_cost("late_s", "s late", at_most=10), Figure("write_percent", "% of writes", at_least=50))),
)


def has_go() -> bool:
    """Returns true if a go command of any version is installed."""
    return shutil.which("go") is not None


def build() -> str:
    """Builds the load program, and returns its path. Raises OSError or CalledProcessError."""
    go = subprocess.check_output([sys.executable, NEWEST_ETCD, "go"], text=True).strip()
    environment = {name: value for name, value in os.environ.items() if name != "GOROOT"} | {"GOTOOLCHAIN": "local"}
    subprocess.run([go, "build", "-buildvcs=false", "-o", PROGRAM, "."], cwd=SOURCES, env=environment, stdout=sys.stderr, check=True)
    return str(PROGRAM)


@contextlib.contextmanager
def delayed_cluster(row: GoRow, binary: Binary, relay: str) -> Iterator[Cluster]:
    """Runs the row's cluster with its delays. Clients connect directly. `relay` is conclave-links.

    Cluster(links=True) does not fit, because it also intercepts disk calls, in a different way for each server."""
    with contextlib.ExitStack() as stack:
        links = None
        if row.round_trip_ms:
            links = stack.enter_context(contextlib.closing(Links(relay, "/dev/stderr")))

        def prepare(member: Member) -> None:
            if row.sync_ms:
                delay_syncs(member, row.sync_ms)
            if links is not None:
                for_clients, for_peers = ports = reserve_ports(2)
                for port in ports:
                    stack.callback(port.release)
                links.stand_before(member, for_clients.number, for_peers.number)

        cluster = stack.enter_context(Cluster(binary, row.members, flags=SERVER_FLAGS, prepare=prepare))
        if links is not None:
            for source, target in itertools.permutations(cluster.members, 2):
                links.change(source.name, target.name, delay_ms=row.round_trip_ms // 2)
        yield cluster


def with_derived_figures(row: GoRow, result: dict[str, Any]) -> dict[str, Any]:
    """Returns the program's result with latencies in round trips, and with a text for an expiry that reached its time limit."""
    derived: dict[str, Any] = {}
    if row.round_trip_ms:
        derived |= {f"{percentile}_trips": result[f"{percentile}_ms"] / row.round_trip_ms for percentile in ("p50", "p99")}
    if result.get("leases_left"):
        derived["late_s_text"] = f"{result['leases_left']:,} left after {result['late_s']:.0f} s"
    return result | derived


def measure(row: GoRow, binary: Binary, program: str, relay: str, seconds: float | None) -> dict[str, Any]:
    """Runs the row on a fresh cluster, and returns its figures. Raises SubprocessError if the load fails or takes too long."""
    with delayed_cluster(row, binary, relay) as cluster:
        leader = cluster.leader()
        follower = next((member for member in cluster.members if member is not leader), leader)
        command = [
            "setpriv",
            "--pdeathsig",
            "KILL",
            "--",
            program,
            f"-load={row.name}",
            f"-seconds={seconds or 0}",
            f"-leader={leader.client_address}",
            f"-follower={follower.client_address}",
            f"-server-pids={','.join(str(member.pid) for member in cluster.members)}",
        ]
        result = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=LOAD_LIMIT_S).stdout)
        if cluster.leader() is not leader:
            raise RuntimeError("the leader changed during the load")
    return with_derived_figures(row, result)
