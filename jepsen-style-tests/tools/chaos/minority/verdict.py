"""Checks the measurements of one case, and formats those of all cases."""

import dataclasses
import itertools
from collections.abc import Iterable, Sequence

SESSION_S = 10  # the TTL of all leases; a gap of this length is an outage
WAL_MAX_MIB = 48  # the retained log may span two segments, and a third is preallocated
GROWTH_MAX_MIB = 40
OPERATIONS = ("write", "read", "renew", "campaign")


@dataclasses.dataclass(frozen=True, order=True)
class Gap:
    """The longest time in which a member served no operation of one kind."""

    seconds: float
    member: str
    last_error: str = ""


@dataclasses.dataclass
class Measured:
    """The result of one case. Gaps and sizes are those of the worst healthy member, and times are from the monotonic clock."""

    fault: str
    role: str
    text: str = ""
    targets: list[str] = dataclasses.field(default_factory=list)
    from_s: float = 0.0
    to_s: float = 0.0
    gaps: dict[str, Gap] = dataclasses.field(default_factory=dict)  # by operation
    logged_mib: float = 0.0
    wal_mib: float = 0.0
    growth_mib: float = 0.0  # of the resident memory
    return_s: float | None = None  # from the heal until all members served
    errors: list[str] = dataclasses.field(default_factory=list)


def longest_gap_s(successes_s: Iterable[float], from_s: float, to_s: float) -> float:
    """Returns the longest part of the interval without a success, including the parts at its start and end."""
    times_s = [from_s, *sorted(at_s for at_s in successes_s if from_s < at_s < to_s), to_s]
    return max(after - before for before, after in itertools.pairwise(times_s))


def violations(case: Measured, checks_sizes: bool) -> list[str]:
    """Returns the reasons why the case fails."""
    found = [
        f"{gap.member} served no {operation} for {gap.seconds:.1f} s (last error: {gap.last_error or 'none'})"
        for operation, gap in case.gaps.items()
        if gap.seconds >= SESSION_S
    ]
    if checks_sizes and case.wal_mib > WAL_MAX_MIB:
        found.append(f"the WAL of a healthy member reached {case.wal_mib:.0f} MiB (limit: {WAL_MAX_MIB})")
    if checks_sizes and case.growth_mib > GROWTH_MAX_MIB:
        found.append(f"the memory of a healthy member grew by {case.growth_mib:.0f} MiB (limit: {GROWTH_MAX_MIB})")
    is_complete = case.return_s is not None and case.gaps.keys() == set(OPERATIONS)
    return found + (case.errors or ([] if is_complete else ["the case did not finish"]))


def tests_sizes(case: Measured) -> bool:
    """Returns true if a member that retained the whole log would have exceeded both limits."""
    return case.logged_mib > max(WAL_MAX_MIB, GROWTH_MAX_MIB)


def table(cases: Sequence[Measured]) -> str:
    """Returns a Markdown table with a row for each case."""
    rows = [["Fault", "Role", *(f"{name.capitalize()} gap" for name in OPERATIONS), "Return", "Logged", "WAL", "Memory growth"]]
    for case in cases:
        times_s = [*(case.gaps[name].seconds if name in case.gaps else None for name in OPERATIONS), case.return_s]
        rows.append(
            [
                case.fault,
                case.role,
                *("-" if seconds is None else f"{seconds:.2f} s" for seconds in times_s),
                *(f"{mib:.0f} MiB" for mib in (case.logged_mib, case.wal_mib, case.growth_mib)),
            ]
        )
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    rows.insert(1, ["-" * width for width in widths])
    return "\n".join(f"| {' | '.join(map(str.ljust, row, widths))} |" for row in rows)
