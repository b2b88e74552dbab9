"""Selects rows, measures them on each server in turn, and saves and loads the results."""

import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from benchmarks import fleet, go_client
from benchmarks.fleet import FLEET_ROWS, FleetRow
from benchmarks.go_client import GO_ROWS, GoRow
from benchmarks.judge import Verdict, judge
from benchmarks.measure import Runner
from benchmarks.rows import ROWS, Row
from cluster import Binary
from cluster.links import RELAY
from cluster.programs import find_beside

Run = dict[str, Any]  # the figures of one measurement by their keys, or only "failure"
Results = dict[str, dict[str, list[Run]]]  # by row and server; the server under test comes first

ALL_ROWS: tuple[Row, ...] = (*ROWS, *GO_ROWS, *FLEET_ROWS)

# The rows of the performance page, with the length of each load in seconds. None is the load's default.
PAGE: dict[str, float | None] = {
    **dict.fromkeys(("put-1-64", "put-3-64", "get-3-64", "txn-3-64", "put-1-1", "put-3-1", "watch-1000-8", "keepalive-10000", "production-put-3-64"), 3),
    "kill-leader": None,
    **dict.fromkeys(("put-256b-1", "put-4k-3", "put-32k-1", "range-4k-scattered-1"), 8),
    **dict.fromkeys(
        (
            "zones-put-16",
            "zones-put-500",
            "zones-get-16",
            "regions-get-16",
            "regions-follower-get-16",
            "regions-follower-get-16-5",
            "kubernetes-update",
            "list-pages-past",
            "get-past-hot-key",
            "keys-only",
            "newest-key",
            "queue",
            "lock-200",
            "lock-aged",
            "watch-resume",
            "delete-prefix",
            "lease-expiry",
        )
    ),
}
PAGE_KILLS = 3
MAJOR_FAULTS_MAX = 5000  # in one load; more of them affect the rate


def select(names: Sequence[str], page: bool) -> list[Row]:
    """Returns the named rows. Without names, returns the page's rows or all of them."""
    return [row for row in ALL_ROWS if (row.name in names if names else not page or row.name in PAGE)]


def prepare_go_rows(rows: Sequence[Row]) -> tuple[list[Row], str]:
    """Returns the rows that can run here, and the Go load program if they need it. Prints which rows it skips, and why."""
    go_rows = [row.name for row in rows if isinstance(row, GoRow) or (isinstance(row, FleetRow) and row.needs_go)]
    if not go_rows:
        return list(rows), ""
    reason = "Go is not installed (apt-get install golang-go)"
    if go_client.has_go():
        try:
            return list(rows), go_client.build()
        except (OSError, subprocess.CalledProcessError) as error:
            reason = f"cannot build their load program: {error}"
    print(f"skipping the rows of etcd's Go client ({', '.join(go_rows)}): {reason}", file=sys.stderr)
    return [row for row in rows if row.name not in go_rows], ""


@dataclasses.dataclass(frozen=True)
class Settings:
    """The programs and options with which rows are measured. `seconds` and `kills` override the defaults, also those of `page`."""

    server: str
    bench: str
    go_load: str
    links: str | None
    seconds: float | None
    kills: int | None
    page: bool
    html: str | None

    def measure(self, row: Row, binary: Binary) -> Run:
        """Runs the row once on a fresh cluster, and returns its figures."""
        seconds = self.seconds or (PAGE.get(row.name) if self.page else None)
        if isinstance(row, FleetRow):
            return fleet.measure(row, binary, [self.go_load, "fleet"] if row.needs_go else [find_beside(self.server, "conclave-fleet")])
        if isinstance(row, GoRow):
            relay = (self.links or find_beside(self.server, RELAY)) if row.round_trip_ms else ""
            return go_client.measure(row, binary, self.go_load, relay, seconds)
        return Runner(self.bench, seconds, self.kills or (PAGE_KILLS if self.page else 20), self.html).measure(row, binary)


def _summary(row: Row, run: Run) -> str:
    if "failure" in run:
        return f"FAILED: {run['failure']}"
    said = ", ".join(run.get(f"{figure.key}_text") or f"{run.get(figure.key) or 0:,.4g} {figure.unit}" for figure in row.figures)
    return said + (f" (client: {client_us:,.4g} us CPU)" if (client_us := run.get("client_cpu_us_per_op")) else "")


def measure_rows(rows: Iterable[Row], binaries: Sequence[Binary], runs: int, measure: Callable[[Row, Binary], Run], path: str | None) -> Results:
    """Measures the rows, and saves all results to `path` after each row. A measurement that raises is recorded as a failure.

    The servers take turns, so that a slow minute of the machine affects both."""
    names = [binary.kind if i == 0 or binary.kind != binaries[0].kind else "reference" for i, binary in enumerate(binaries)]
    results: Results = {}
    for row in rows:
        results[row.name] = {name: [] for name in names}
        for number in range(1, runs + 1):
            for name, binary in zip(names, binaries, strict=True):
                began = time.monotonic()
                try:
                    run = measure(row, binary)
                except Exception as error:  # the other rows are still worth measuring
                    run = {"failure": f"{type(error).__name__}: {error}"}
                results[row.name][name].append(run)
                print(f"{row.name} {number}/{runs} {name}: {_summary(row, run)} [{time.monotonic() - began:.0f} s]", file=sys.stderr, flush=True)
        if path:
            write(path, json.dumps(results, indent=1))
    return results


def write(path: str, text: str) -> None:
    """Replaces the file in one step, and creates its directory if necessary. Raises OSError."""
    new = pathlib.Path(f"{path}.new")
    new.parent.mkdir(parents=True, exist_ok=True)
    new.write_text(text, encoding="utf-8")
    os.replace(new, path)


def load(paths: Iterable[str]) -> Results:
    """Returns the saved results. A row in a later file replaces the same row of an earlier one. Raises OSError or ValueError."""
    results: Results = {}
    for path in paths:
        saved = json.loads(pathlib.Path(path).read_text(encoding="utf-8"))
        if not isinstance(saved, dict) or not all(isinstance(servers, dict) and servers for servers in saved.values()):
            raise ValueError(f"{path} was not written by --json")
        results |= saved
    return results


def verdicts_of(rows: Iterable[Row], results: Results) -> list[Verdict]:
    """Returns a verdict for each figure of the rows that have results."""
    verdicts = []
    for row in rows:
        if row.name in results:
            ours, *theirs = results[row.name].values()
            verdicts += judge(row, ours, theirs[0] if theirs else [])
    return verdicts


def problems_of(rows: Iterable[Row], results: Results) -> tuple[list[str], list[str]]:
    """Returns a line for each failed measurement of the rows, and a line for each one whose figures are in doubt."""
    runs = [(f"{row.name} {server}", run) for row in rows for server, runs in results.get(row.name, {}).items() for run in runs]
    failures = [f"{name} failed: {run['failure']}" for name, run in runs if "failure" in run]
    warnings = [f"{name}: {run['errors']} calls failed, the first with: {run['first_error']}" for name, run in runs if run.get("errors")]
    warnings += [
        f"{name}: {run['major_faults']:,} major page faults, so part of the store was not in the page cache"
        for name, run in runs
        if run.get("major_faults", 0) > MAJOR_FAULTS_MAX
    ]
    return failures, warnings
