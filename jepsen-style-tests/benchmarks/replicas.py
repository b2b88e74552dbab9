"""Measures what read replicas cost the leader, as CPU time per operation with 0, 2 and 8 replicas of three voters.

Each load has a fixed number of calls in flight. With one call there is no batching, which is the worst case for the leader.

    python3 -m benchmarks.replicas
"""

import argparse
import glob
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

from benchmarks import add_programs
from cluster import Binary
from e2e.support.joining import Node, Nodes

VOTERS = 3
WATCHERS = 1000
IN_FLIGHT = 64


def cpu_us(nodes: Sequence[Node]) -> float:
    """Returns the CPU time of all threads so far. The scheduler's count is more exact than clock ticks."""
    total_ns = 0
    for node in nodes:
        for path in glob.glob(f"/proc/{node.pid}/task/*/schedstat"):
            with open(path, encoding="ascii") as file:
                total_ns += int(file.read().split()[0])
    return total_ns / 1000


def per_operation(groups: Sequence[Sequence[Node]], load: Callable[[], float]) -> list[float]:
    """Returns the CPU time of each group of nodes, divided by the number of operations that `load` returns."""
    before = [cpu_us(group) for group in groups]
    operations = load()
    return [(cpu_us(group) - start) / operations for group, start in zip(groups, before, strict=True)]


def bench(options: argparse.Namespace, via: Sequence[Node], *arguments: str) -> float:
    """Runs conclave-bench, and returns its number of operations."""
    command = [
        options.bench,
        "--json",
        f"--endpoints={','.join(node.client_address for node in via)}",
        f"--duration={options.seconds}",
        "--warm-up=0",
        "--key-space=1000",
        *arguments,
    ]
    report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
    if report["errors"]:
        raise RuntimeError(f"{report['errors']} calls failed, the first with: {report['first_error']}")
    return float(report["operations"])


def measure(options: argparse.Namespace, nodes: Nodes, replicas: Sequence[Node]) -> dict[str, float]:
    """Returns microseconds of CPU time by row. Without replicas, the followers serve the reads and watches."""
    leader = nodes.leader()
    servers = replicas or [node for node in nodes.members[:VOTERS] if node is not leader]
    groups = ([leader], servers)

    def idle() -> float:
        time.sleep(options.seconds)
        return float(options.seconds)

    def run(via: Sequence[Node], in_flight: int, *arguments: str) -> list[float]:
        return per_operation(groups, lambda: bench(options, via, f"--outstanding={in_flight}", *arguments))

    gets = ("--op=range", "--filled")
    busy = IN_FLIGHT * len(servers)
    rows = {}
    rows["Leader, per idle second"], _ = per_operation(groups, idle)
    rows["Leader, per put, 1 in flight"], _ = run([leader], 1, "--op=put")
    rows[f"Leader, per put, {IN_FLIGHT} in flight"], all_servers = run([leader], IN_FLIGHT, "--op=put")
    rows["Leader, per linearizable get, 1 in flight"], _ = run(servers, 1, *gets)
    rows[f"Leader, per linearizable get, {IN_FLIGHT} in flight on each replica"], get = run(servers, busy, *gets)
    rows[f"Leader, per event of {WATCHERS:,} watchers"], event = run(servers, 1, "--op=watch", f"--watchers={WATCHERS}")
    rows["Each replica, per put"] = all_servers / len(servers)
    rows["Replica, per linearizable get"] = get
    _, rows["Replica, per serializable get"] = run(servers, busy, *gets, "--serializable")
    rows["Replica, per watch event"] = event
    if nodes.leader() is not leader:
        raise RuntimeError("the leader changed during the measurement")
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--replicas", type=int, nargs="+", default=[0, 2, 8])
    parser.add_argument("--seconds", type=float, default=5, help="length of one load (default: 5)")
    parser.add_argument("--runs", type=int, default=3, help="the table has their medians (default: 3)")
    options = parser.parse_args()
    counts = sorted(options.replicas)
    columns = []
    flags = (f"--max-replicas={max(counts[-1], 1)}", "--election-timeout=5000")
    with Nodes(VOTERS + counts[-1], size=VOTERS, flags=flags, server=Binary.of(options.server)) as nodes:
        nodes.form()
        for count in counts:
            replicas = nodes.members[VOTERS : VOTERS + count]
            for replica in replicas:
                replica.set_flag("--replica")
            nodes.start(replicas)
            runs = [measure(options, nodes, replicas) for _ in range(options.runs)]
            columns.append({row: statistics.median(run[row] for run in runs) for row in runs[0]})
    print("| CPU time in µs |", " | ".join(f"{count} replicas" for count in counts), "|")
    print("|---" * (1 + len(counts)) + "|")
    for row in columns[0]:
        print(f"| {row} |", " | ".join(f"{float(f'{column[row]:.3g}'):,g}" for column in columns), "|")
    return 0


if __name__ == "__main__":
    sys.exit(main())
