"""Measures Conclave and etcd in turn, row by row, on the same machine and disk, and prints how many times better each
figure is and whether that is what rows.py asks for. Without etcd, Conclave alone.

    python3 -m benchmarks --runs 3
"""

import argparse
import os
import sys

from benchmarks import add_programs, suite
from benchmarks.judge import format_table
from benchmarks.page import write_page
from benchmarks.plot import ratio_plot
from benchmarks.rows import Row
from benchmarks.tables import markdown_tables
from cluster import Binary


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/benchmark", description=__doc__.split("\n\n")[0],
                                     epilog="--stress measures a slow or busy cluster instead, and --maintenance the operations "
                                            "on a full store. Each has its own --help.")
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--links", metavar="PROGRAM", help="the relay that delays round trips (default: conclave-links beside the server)")
    parser.add_argument("--reference", default="etcd", help="the server to compare with (default: etcd, if installed)")
    parser.add_argument("--no-reference", action="store_true", help="measure only the server under test")
    parser.add_argument("--row", action="append", choices=[row.name for row in suite.ALL_ROWS], metavar="ROW",
                        help="may be repeated; default: all of %(choices)s")
    parser.add_argument("--page", action="store_true", help="the rows of the performance page, with short loads")
    parser.add_argument("--runs", type=int, default=1, help="of each row on each server")
    parser.add_argument("--seconds", type=float, help="length of one load (default: 8, 20 for the rows by value size, 3 to 6 with the Go client)")
    parser.add_argument("--kills", type=int, help=f"of the leader, for the failover row (default: 20, or {suite.PAGE_KILLS} with --page)")
    parser.add_argument("--html", metavar="DIR", help="write a page, and one of plots for each load, into this directory")
    parser.add_argument("--json", metavar="FILE", help="write every measurement to this file, after each row")
    parser.add_argument("--svg", metavar="FILE", help="write a plot of the ratios to this file")
    parser.add_argument("--markdown", metavar="FILE", help="write tables without targets to this file")
    parser.add_argument("--from", dest="saved", action="append", metavar="FILE",
                        help="read the results of --json instead of measuring; if repeated, later files replace rows of earlier ones")
    return parser.parse_args()


def references(name: str) -> list[Binary]:
    try:
        return [Binary.of(name)]
    except FileNotFoundError:
        print(f"no {name} here: Conclave alone, no ratios", file=sys.stderr)
        return []


def measure(options: argparse.Namespace, rows: list[Row]) -> suite.Results:
    binaries = [Binary.of(options.server), *([] if options.no_reference else references(options.reference))]
    rows, go_load = suite.prepare_go_rows(rows)
    settings = suite.Settings(binaries[0].path, options.bench, go_load, options.links, options.seconds, options.kills, options.page,
                              options.html)
    return suite.measure_rows(rows, binaries, options.runs, settings.measure, options.json)


def main() -> int:
    options = parse()
    if options.html:
        os.makedirs(options.html, exist_ok=True)
    rows = suite.select(options.row or (), options.page)
    try:
        results = suite.load(options.saved) if options.saved else measure(options, rows)
    except (OSError, ValueError) as error:
        sys.exit(f"cannot {'read the results' if options.saved else 'measure'}: {error}")
    verdicts = suite.verdicts_of(rows, results)
    print(format_table(verdicts))
    failures, warnings = suite.problems_of(rows, results)
    failures += [f"{name} has no results" for name in options.row or () if name not in results]
    if options.html:
        print(f"plots: {write_page(verdicts, options.html)}")
    if options.markdown:
        suite.write(options.markdown, markdown_tables(rows, verdicts))
    if options.svg:
        try:
            suite.write(options.svg, ratio_plot(rows, verdicts))
        except ValueError as error:
            failures.append(f"cannot draw {options.svg}: {error}")
    for line in (*warnings, *failures):
        print(line, file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
