"""Counts the harm that clients see while three members are slow, busy or briefly interrupted, on Conclave and on etcd."""

import argparse
import functools
import math
import multiprocessing
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence

from benchmarks import add_programs, go_client, suite
from benchmarks.conditions import SYNTAX, USUAL, Condition, parse_condition
from benchmarks.stress_run import AFTERMATH_S, INTERRUPT_AFTER_S, Harm, Programs, measure
from cluster import Binary, MemberFailed
from cluster.links import RELAY
from cluster.programs import find_beside

SECONDS_MIN = INTERRUPT_AFTER_S + AFTERMATH_S
COLUMNS: dict[str, Callable[[Harm], str]] = {
    "Elections": lambda harm: str(harm.elections),
    "Exits": lambda harm: str(harm.exits),
    "Failed puts": lambda harm: f"{harm.failed_puts:,} of {harm.puts:,}" if harm.failed_puts else "0",
    "Longest gap, s": lambda harm: f"{harm.gap_s:.1f}",
    "Go sessions lost": lambda harm: str(harm.lost_sessions),
    "Watches lost": lambda harm: str(harm.lost_watches),
    "Term of `elect run`": lambda harm: "kept" if harm.kept_term else "lost",
}


def format_table(rows: Sequence[tuple[Condition, Sequence[Harm | None]]]) -> str:
    """Returns a Markdown table in which each cell has one figure for each server. A run that failed is None, and shows as "?"."""
    lines = [f"| Condition | {' | '.join(COLUMNS)} |", "|---" * (1 + len(COLUMNS)) + "|"]
    for condition, harms in rows:
        cells = (" / ".join("?" if harm is None else figure(harm) for harm in harms) for figure in COLUMNS.values())
        lines.append(f"| `{condition.text}` | {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/benchmark", description=__doc__, epilog=SYNTAX, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stress", action="store_true", help="selects this benchmark")
    parser.add_argument("conditions", nargs="*", metavar="CONDITION", help=f"default: {' '.join(USUAL)}")
    add_programs(parser)
    parser.add_argument("--reference", default="etcd", metavar="PROGRAM", help="the server to compare with (default: etcd)")
    parser.add_argument("--no-reference", action="store_true", help="measure only the server under test")
    parser.add_argument("--seconds", type=float, default=30, help=f"length of a load, at least {SECONDS_MIN} (default: 30)")
    parser.add_argument("--jobs", type=int, default=3, help="clusters that run at the same time (default: 3)")
    parser.add_argument("--markdown", metavar="FILE", help="also write the table to this file")
    options = parser.parse_intermixed_args(arguments)
    if options.jobs < 1 or not SECONDS_MIN <= options.seconds < math.inf:
        parser.error(f"--jobs must be at least 1, and --seconds at least {SECONDS_MIN}")
    try:
        options.conditions = [parse_condition(text) for text in options.conditions or USUAL]
    except ValueError as error:
        parser.error(str(error))
    return options


def _run(programs: Programs, seconds: float, condition: Condition, binary: Binary) -> Harm | None:
    try:
        harm = measure(condition, binary, programs, seconds)
    except (MemberFailed, OSError, RuntimeError, subprocess.SubprocessError) as error:
        print(f"{condition.text} on {binary.kind}: FAILED: {error}", file=sys.stderr, flush=True)
        return None
    finally:
        # The pool ends its workers with SIGTERM. A worker that is about to block would not run the cluster's handler.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    print(f"{condition.text} on {binary.kind}: {harm}", file=sys.stderr, flush=True)
    return harm


def main(arguments: Sequence[str]) -> int:
    options = parse(arguments)
    try:
        binaries = [Binary.of(name) for name in (options.server, *(() if options.no_reference else (options.reference,)))]
        ctl, relay = (find_beside(binaries[0].path, name) for name in ("conclavectl", RELAY))
        if not go_client.has_go():
            raise FileNotFoundError("Go is not installed (apt-get install golang-go)")
        programs = Programs(go_client.build(), ctl, relay)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot measure: {error}")
    runs = [(condition, binary) for condition in options.conditions for binary in binaries]
    # Processes instead of threads, because a cluster needs a main thread.
    with multiprocessing.get_context("fork").Pool(min(options.jobs, len(runs))) as pool:
        harms = pool.starmap(functools.partial(_run, programs, options.seconds), runs, chunksize=1)
    servers = len(binaries)
    table = format_table([(condition, harms[i * servers : (i + 1) * servers]) for i, condition in enumerate(options.conditions)])
    print(f"Figures of {' / '.join(binary.path for binary in binaries)}\n\n{table}", end="")
    if options.markdown:
        suite.write(options.markdown, table)
    return 1 if None in harms else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
