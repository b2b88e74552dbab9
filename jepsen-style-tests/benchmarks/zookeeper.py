"""Compares Conclave's ZooKeeper listener with Debian's Apache ZooKeeper: three members each, synced writes, the same client.

    rates    requests per second and server CPU time of creates, sets and gets, in alternating rounds after a warm-up
    cost     server CPU time of a create and of an etcd put on the same Conclave cluster (needs no Java)
    memory   memory per member after --nodes creates

Server CPU time is the sum of all members, and includes the background work that follows a load. A failed request aborts the run.

    python3 -m benchmarks.zookeeper
    python3 -m benchmarks.zookeeper --task memory --nodes 100000
"""

import argparse
import contextlib
import dataclasses
import json
import pathlib
import statistics
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Sequence

from benchmarks import add_programs
from benchmarks.measure import cpu_s
from benchmarks.zookeeper_ensemble import ensemble, live_heap_bytes
from cluster import Binary
from e2e.support.zookeeper.listening import ListeningCluster

MEMBERS = 3
MIB = 1 << 20
NAME = "--key-size=8"
PATH_BYTES = len("/conclave-bench/run-0000000000/00000000")
# Creates come last, because every ZooKeeper snapshot writes the whole tree and would slow the other loads.
LOADS = {"set": ("--op=zk-set", NAME, "--filled"), "get": ("--op=zk-get", NAME, "--filled"), "create": ("--op=zk-create", NAME)}
IDLE_CORES = 0.15
IDLE_WINDOW_S = 0.2
SETTLE_LIMIT_S = 2.0


@dataclasses.dataclass(frozen=True)
class Shape:
    """The requests in flight over all connections, and the number of connections."""

    in_flight: int
    connections: int

    @classmethod
    def parse(cls, text: str) -> "Shape":
        in_flight, connections = text.split("/")
        return cls(int(in_flight), int(connections))

    def __str__(self) -> str:
        return f"{self.in_flight}/{self.connections}"


FILL_SHAPE = Shape(1500, MEMBERS)


@dataclasses.dataclass(frozen=True)
class Servers:
    name: str
    endpoints: str
    pids: Sequence[int]

    def settle(self) -> None:
        """Blocks until the servers are nearly idle, or for SETTLE_LIMIT_S."""
        for _ in range(round(SETTLE_LIMIT_S / IDLE_WINDOW_S)):
            before = cpu_s(self.pids)
            time.sleep(IDLE_WINDOW_S)
            if cpu_s(self.pids) - before < IDLE_CORES * IDLE_WINDOW_S:
                return


@dataclasses.dataclass(frozen=True)
class Figures:
    per_second: float
    server_us: float
    client_us: float
    p99_ms: float

    @classmethod
    def median(cls, rounds: Iterable["Figures"]) -> "Figures":
        return cls(*map(statistics.median, zip(*map(dataclasses.astuple, rounds), strict=True)))


@contextlib.contextmanager
def conclave(options: argparse.Namespace) -> Iterator[tuple[Servers, Servers]]:
    """Yields one cluster twice: with its ZooKeeper endpoints, and with its etcd endpoints."""
    with ListeningCluster(MEMBERS, Binary.of(options.server)) as cluster:
        servers = Servers("Conclave", cluster.connect_string, [member.pid for member in cluster.members])
        yield servers, dataclasses.replace(servers, endpoints=",".join(cluster.endpoints))


@contextlib.contextmanager
def zookeeper(options: argparse.Namespace) -> Iterator[Servers]:
    with ensemble(MEMBERS, options.java_option) as (connect_string, pids):
        yield Servers("ZooKeeper", connect_string, pids)


def run(options: argparse.Namespace, servers: Servers, shape: Shape, label: str, *load: str) -> Figures:
    """Runs conclave-bench, waits for the servers to settle, and logs the figures. Raises CalledProcessError or RuntimeError."""
    command = [
        options.bench,
        "--json",
        f"--endpoints={servers.endpoints}",
        f"--outstanding={shape.in_flight}",
        f"--connections={shape.connections}",
        f"--value-size={options.value_size}",
        "--random-values",
        "--warm-up=0",
        "--timeout=60",
        *load,
    ]
    before = cpu_s(servers.pids)
    report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
    if report["first_error"]:
        raise RuntimeError(f"{label}: {report['errors']} requests to {servers.name} failed, the first with: {report['first_error']}")
    servers.settle()
    figures = Figures(
        report["ops_per_s"], 1e6 * (cpu_s(servers.pids) - before) / report["operations"], report["client_cpu_us_per_op"], report["latency_us"]["p99"] / 1000
    )
    print(
        f"{label} {shape} {servers.name}: {figures.per_second:,.0f}/s, server {figures.server_us:.1f} µs, client {figures.client_us:.1f} µs",
        file=sys.stderr,
        flush=True,
    )
    return figures


def alternate(options: argparse.Namespace, shape: Shape, loads: Sequence[tuple[str, Servers, Sequence[str]]]) -> list[Figures]:
    """Runs the labelled loads in turn, so that a slow period of the machine affects all, and returns the medians of each."""
    rounds = [
        [run(options, servers, shape, label, *load, f"--duration={options.seconds}", f"--seed={number + 1}") for label, servers, load in loads]
        for number in range(options.rounds)
    ]
    return [Figures.median(column) for column in zip(*rounds, strict=True)]


def print_table(headings: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    print("|", " | ".join(headings), "|")
    print("|---" * len(headings) + "|")
    for row in rows:
        print("|", " | ".join(map(str, row)), "|")
    print(flush=True)


def rates(options: argparse.Namespace) -> None:
    rows = []
    with conclave(options) as (ours, _), zookeeper(options) as theirs:
        for servers in (ours, theirs):
            run(options, servers, FILL_SHAPE, "prepare", "--op=zk-get", NAME, "--ops=10000")
        for name, load in LOADS.items():
            # Sets come first, and their warm-up compiles most of the code that creates use.
            warm_up_s = options.warm_up if name == "set" else options.warm_up / 4
            run(options, theirs, options.shapes[-1], f"warm-up {name}", *load, f"--duration={warm_up_s}")
            for shape in options.shapes:
                our, their = alternate(options, shape, [(name, ours, load), (name, theirs, load)])
                rows.append(
                    (
                        name,
                        shape,
                        f"{our.per_second:,.0f}",
                        f"{their.per_second:,.0f}",
                        f"{our.per_second / their.per_second:.2f}",
                        f"{our.server_us:.1f}",
                        f"{their.server_us:.1f}",
                        f"{our.p99_ms:.1f}",
                        f"{their.p99_ms:.1f}",
                        f"{our.client_us:.1f}",
                    )
                )
    print_table(
        (
            "Request",
            "In flight/connections",
            "Conclave, per second",
            "ZooKeeper, per second",
            "Ratio (target: 2 or more)",
            "Conclave CPU, µs",
            "ZooKeeper CPU, µs",
            "Conclave p99, ms",
            "ZooKeeper p99, ms",
            "Client CPU on Conclave, µs",
        ),
        rows,
    )


def cost(options: argparse.Namespace) -> None:
    put = ("--op=put", f"--key-size={PATH_BYTES}")
    with conclave(options) as (tree, keys):
        loads = [
            ("create", tree, LOADS["create"]),
            ("put of a new key", keys, (*put, "--key-space=1000000000")),
            ("put of one of 10,000 keys", keys, (*put, "--key-space=10000")),
        ]
        medians = alternate(options, options.shapes[0], loads)
    print_table(
        (f"Request, {options.shapes[0].in_flight} in flight", "Per second", "Server CPU, µs", "Cost of a create in these (target: 3 puts or fewer)"),
        [
            (label, f"{figures.per_second:,.0f}", f"{figures.server_us:.1f}", f"{medians[0].server_us / figures.server_us:.2f}")
            for (label, _, _), figures in zip(loads, medians, strict=True)
        ],
    )


def status_bytes(servers: Servers, field: str) -> float:
    """Returns the members' mean of a size in /proc/PID/status."""
    lines = (line for pid in servers.pids for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines())
    return statistics.mean(int(line.split()[1]) * 1024 for line in lines if line.startswith(f"{field}:"))


def fill(options: argparse.Namespace, servers: Servers) -> dict[str, float]:
    """Creates the nodes under one parent, and returns the members' mean sizes in bytes."""
    empty = status_bytes(servers, "VmRSS")
    run(options, servers, FILL_SHAPE, "fill", *LOADS["create"], f"--ops={options.nodes}")
    return {"Resident, empty": empty, "Resident": status_bytes(servers, "VmRSS"), "Resident, peak": status_bytes(servers, "VmHWM")}


def memory(options: argparse.Namespace) -> None:
    with conclave(options) as (servers, _):
        ours = fill(options, servers)
    with zookeeper(options) as servers:
        theirs = fill(options, servers)
        live_heap = statistics.mean(map(live_heap_bytes, servers.pids))
        servers.settle()
        theirs["Resident, against ZooKeeper's after a full GC"] = status_bytes(servers, "VmRSS")
        theirs["Resident, against ZooKeeper's live heap after a full GC"] = live_heap
    sizes = [(row, ours.get(row, ours["Resident"]), size) for row, size in theirs.items()]
    print_table(
        (f"Per member, {options.nodes:,} nodes of {options.value_size} bytes", "Conclave, MiB", "ZooKeeper, MiB", "Ratio (target: 0.25 or less)"),
        [(row, f"{our / MIB:,.0f}", f"{their / MIB:,.0f}", f"{our / their:.2f}") for row, our, their in sizes],
    )


TASKS = {"rates": rates, "cost": cost, "memory": memory}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--task", choices=TASKS, action="append", help="may be repeated (default: all)")
    parser.add_argument(
        "--shapes",
        type=Shape.parse,
        nargs="+",
        default=[Shape(64, 3), Shape(600, 30)],
        metavar="IN_FLIGHT/CONNECTIONS",
        help="the cost task uses the first (default: 64/3 600/30)",
    )
    parser.add_argument("--seconds", type=float, default=1, help="length of one load (default: 1)")
    parser.add_argument("--rounds", type=int, default=3, help="the tables have their medians (default: 3)")
    parser.add_argument("--warm-up", type=float, default=30, help="seconds of sets for ZooKeeper's JIT; gets and creates have a quarter (default: 30)")
    parser.add_argument("--nodes", type=int, default=1_000_000, help="for the memory task (default: 1000000)")
    parser.add_argument("--value-size", type=int, default=100, help="in bytes (default: 100)")
    parser.add_argument("--java-option", action="append", default=[], metavar="OPTION", help="for ZooKeeper, such as --java-option=-Xmx1g")
    options = parser.parse_args()
    for task in options.task or TASKS:
        began = time.monotonic()
        TASKS[task](options)
        print(f"{task}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main())
