"""Times the operations that an operator waits for on a full store of three members, on Conclave and on etcd."""

import argparse
import functools
import math
import statistics
import subprocess
import sys
from collections.abc import Sequence

import grpc
from benchmarks import add_programs, suite
from benchmarks.maintenance_run import OPERATIONS, Figures, Settings, find_tools, measure
from cluster import Binary, MemberFailed
from cluster.programs import find_beside

SIZES = ((2_000_000, 256), (250_000, 8_000))  # keys, and bytes of a value
VALUE_BYTES_MAX = 1_000_000  # below the default limit of a request
COLUMNS = {"seconds": ("Seconds", ".2f"), "stall_ms": ("Slowest write, ms", ",.0f"), "peak_mib": ("Peak memory, MiB", ",.0f")}
P99_COLUMN = {"p99_ms": ("Background p99, ms", ",.1f")}

Results = dict[str, list[Figures]]  # the runs of one server, by operation


def format_table(servers: Sequence[Results], runs: int, rate: int) -> str:
    """Returns a Markdown table in which each cell has the median of each server. An operation that lacks a run shows as "?"."""
    columns = COLUMNS | (P99_COLUMN if rate else {})
    rows = [["Operation", *(title for title, _ in columns.values()), *(["Times as fast"] if len(servers) == 2 else [])]]
    for name in dict.fromkeys(name for results in servers for name in results):
        measured = [results.get(name, []) for results in servers]
        medians = [{key: statistics.median(run[key] for run in each) for key in each[0]} if len(each) == runs else {} for each in measured]
        row = [name]
        for key, (_, style) in columns.items():
            applies = any(key in run for each in measured for run in each)
            row.append(" / ".join(format(each[key], style) if each else "?" for each in medians) if applies else "")
        if len(servers) == 2:
            row.append(f"{medians[1]['seconds'] / medians[0]['seconds']:.2f}" if all("seconds" in each for each in medians) else "")
        rows.append(row)
    lines = [f"| {' | '.join(row)} |" for row in rows]
    return "\n".join([lines[0], "|---" * len(rows[0]) + "|", *lines[1:]]) + "\n"


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/benchmark", description=__doc__)
    parser.add_argument("--maintenance", action="store_true", help="selects this benchmark")
    parser.add_argument("operations", nargs="*", metavar="OPERATION", help=f"default: {' '.join(OPERATIONS)}; load always runs, and restore needs save")
    add_programs(parser)
    parser.add_argument("--bench", metavar="PROGRAM", help="the load generator of --rate (default: conclave-bench beside the server)")
    parser.add_argument("--reference", default="etcd", metavar="PROGRAM", help="the server to compare with (default: etcd)")
    parser.add_argument("--no-reference", action="store_true", help="measure only the server under test")
    parser.add_argument("--keys", type=int, metavar="N", help=f"with --value-bytes (default: {', then '.join(f'{n:,} x {b:,} B' for n, b in SIZES)})")
    parser.add_argument("--value-bytes", type=int, metavar="B", help="with --keys")
    parser.add_argument("--rate", type=int, default=0, metavar="R", help="background puts a second during save, replace and a baseline (default: none)")
    parser.add_argument("--seconds", type=float, default=10, help="length of the baseline of --rate (default: 10)")
    parser.add_argument("--runs", type=int, default=1, help="on each server; the table has the medians (default: 1)")
    parser.add_argument("--timeout", type=float, default=900, metavar="SECONDS", help="time limit of one operation (default: 900)")
    parser.add_argument("--markdown", metavar="FILE", help="also write the tables to this file")
    options = parser.parse_intermixed_args(arguments)
    for name in options.operations:
        if name not in OPERATIONS:
            parser.error(f"unknown operation {name!r}; choose from {', '.join(OPERATIONS)}")
    if (options.keys is None) != (options.value_bytes is None):
        parser.error("--keys and --value-bytes must be given together")
    if options.keys is not None and (options.keys < 2 or not 1 <= options.value_bytes <= VALUE_BYTES_MAX):
        parser.error(f"--keys must be at least 2, and --value-bytes from 1 to {VALUE_BYTES_MAX:,}")
    if options.rate < 0 or options.runs < 1 or not 0 < options.seconds < options.timeout < math.inf:
        parser.error("--rate must be at least 0, --runs at least 1, and --seconds between 0 and --timeout")
    return options


def _record(results: Results, label: str, name: str, figures: Figures) -> None:
    results.setdefault(name, []).append(figures)
    print(f"{label} {name}: {', '.join(f'{key} {value:.2f}' for key, value in sorted(figures.items()))}", file=sys.stderr, flush=True)


def main(arguments: Sequence[str]) -> int:
    options = parse(arguments)
    try:
        binaries = [Binary.of(name) for name in (options.server, *(() if options.no_reference else (options.reference,)))]
        for binary in binaries:
            find_tools(binary)
        bench = (options.bench or find_beside(binaries[0].path, "conclave-bench")) if options.rate else ""
    except FileNotFoundError as error:
        sys.exit(f"cannot measure: {error}")
    text, failed = f"Figures of {' / '.join(binary.path for binary in binaries)}\n", False
    for keys, value_bytes in SIZES if options.keys is None else [(options.keys, options.value_bytes)]:
        settings = Settings(keys, value_bytes, options.operations or OPERATIONS, bench, options.rate, options.seconds, options.timeout)
        size = f"{keys:,} x {value_bytes:,} B"
        servers: list[Results] = [{} for _ in binaries]
        for number in range(1, options.runs + 1):
            for binary, results in zip(binaries, servers, strict=True):  # in turns, so that a slow minute of the machine affects both
                label = f"{size} {number}/{options.runs} {binary.kind}"
                try:
                    measure(binary, settings, functools.partial(_record, results, label))
                except (MemberFailed, OSError, RuntimeError, subprocess.SubprocessError, grpc.RpcError) as error:
                    print(f"{label}: FAILED: {error}", file=sys.stderr, flush=True)
                    failed = True
        background = f", with {options.rate:,} background puts a second" if options.rate else ""
        text += f"\n{size}{background}\n\n{format_table(servers, options.runs, options.rate)}"
    print(text, end="")
    if options.markdown:
        suite.write(options.markdown, text)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
