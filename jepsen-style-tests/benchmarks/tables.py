"""Formats results as Markdown tables for the performance page. They show no targets."""

from collections.abc import Iterable, Sequence

from benchmarks.go_client import GoRow
from benchmarks.judge import Verdict
from benchmarks.rows import Row

RATE, CPU = "ops_per_s", "server_cpu_us_per_op"
SMALL, SIZED, DELAYED, WORKLOADS = "256-byte values", "Large values and large stores", "Zones and regions", "Workloads of etcd's Go client"
# The figures that each group's table shows after the rate and the CPU time.
COLUMNS = {
    SMALL: (),
    SIZED: ("longest_gap_ms", "device_bytes_per_value_byte"),
    DELAYED: ("p50_ms", "p99_ms", "p50_trips", "p99_trips"),
    WORKLOADS: ("p99_ms", "stall_ms"),
}
HEADINGS = {
    RATE: "Per second",
    CPU: "Server CPU, µs",
    "longest_gap_ms": "Longest gap, ms",
    "device_bytes_per_value_byte": "Device bytes per value byte",
    "p50_ms": "p50, ms",
    "p99_ms": "p99, ms",
    "p50_trips": "p50, round trips",
    "p99_trips": "p99, round trips",
    "stall_ms": "Stall, ms",
    "p50_us": "Median latency, µs",
    "device_bytes_per_op": "Device bytes per put",
    "seconds": "Time, s",
    "gap_median_ms": "Median failover, ms",
    "gap_worst_ms": "Worst failover, ms",
    "core_percent": "CPU, % of a core",
    "late_s": "Delay of the last deletion, s",
    "write_percent": "Other writes, % of their earlier rate",
    "connect_ms": "CPU for a new connection, ms",
    "connection_kib": "Memory for a connection, KiB",
    "change_ms": "A change reaches all, ms",
    "lost_with_leader": "Sessions lost when the leader restarts",
    "instances": "Largest fleet that survives a restart of all members",
    "lost": "Sessions lost when all members restart",
    "doubted": "Sessions in doubt meanwhile",
}


def group_of(row: Row) -> str:
    """Returns the title of the row's table."""
    if isinstance(row, GoRow):
        return DELAYED if row.round_trip_ms else WORKLOADS
    return SIZED if row.dataset else SMALL


def format_ratio(ratio: float | None) -> str:
    """Returns the ratio with about two significant digits, or an empty string."""
    return "" if ratio is None else f"{ratio:,.{0 if ratio >= 9.95 else 1 if ratio >= 0.995 else 2}f}x"


def _number(value: float | None) -> str:
    return "-" if value is None else f"{value:,.0f}" if value >= 99.95 else f"{value:#.3g}"


def _both(verdict: Verdict) -> list[str]:
    return [verdict.ours_text or _number(verdict.ours), verdict.theirs_text or _number(verdict.theirs)]


def _table(title: str, headings: Sequence[str], lines: Iterable[Sequence[str]]) -> str:
    body = "".join(f"| {' | '.join(cells)} |\n" for cells in lines)
    return f"### {title}\n\n| {' | '.join(headings)} |\n{'|---' * len(headings)}|\n{body}"


def markdown_tables(rows: Sequence[Row], verdicts: Iterable[Verdict]) -> str:
    """Returns a table for each group of rows with a rate, and one table for the figures of the other rows."""
    by_row: dict[str, dict[str, Verdict]] = {}
    for verdict in verdicts:
        by_row.setdefault(verdict.row, {})[verdict.figure.key] = verdict
    tables = []
    for group, columns in COLUMNS.items():
        lines = []
        for row in rows:
            if group_of(row) == group and RATE in (figures := by_row.get(row.name, {})):
                compared = [cell for key in (RATE, CPU) for cell in (" / ".join(_both(figures[key])), format_ratio(figures[key].ratio))]
                lines.append([f"`{row.name}`", *compared, *(" / ".join(_both(figures[key])) if key in figures else "" for key in columns)])
        if lines:
            tables.append(_table(group, ["Row", HEADINGS[RATE], "Ratio", HEADINGS[CPU], "Ratio", *(HEADINGS[key] for key in columns)], lines))
    others = [
        [f"`{name}`", HEADINGS[key], *_both(verdict), format_ratio(verdict.ratio)]
        for name, figures in by_row.items()
        if RATE not in figures
        for key, verdict in figures.items()
    ]
    if others:
        tables.append(_table("Other measurements", ["Row", "Measurement", "Conclave", "etcd", "Ratio"], others))
    return "\n".join(["A pair of figures is Conclave / etcd. A ratio above 1x is in Conclave's favour.\n", *tables])
