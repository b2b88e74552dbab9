"""Checks the histories that span restores. Every function is pure, and all times are seconds since the start of the run."""

import bisect
import collections
import dataclasses
import math
import statistics
from collections.abc import Sequence

from chaos.evidence import Interval, Line, Outcome

GROWTH_MAX = 1.5
SAMPLES_MIN = 5  # in a quarter


@dataclasses.dataclass(frozen=True)
class Rollback:
    """A restore or a recovery. The old cluster had stopped by `stopped_s`, and the new one started after it."""

    kept_until_s: float  # the new cluster must have every write that was acknowledged before
    stopped_s: float
    undone_from_s: float = math.inf  # it must have no write that began between this and `stopped_s`

    def may_undo(self, called_s: float, acknowledged_s: float) -> bool:
        return acknowledged_s >= self.kept_until_s and called_s <= self.stopped_s


@dataclasses.dataclass(frozen=True)
class Operation:
    """A write of `number` to a key, or a read that found it. `returned_s` is infinite if a write was not acknowledged."""

    key: str
    number: int
    called_s: float
    returned_s: float


def outcome(violations: Sequence[Line], checked: int, unit: str) -> Outcome:
    """Returns FAIL with the violations, or UNKNOWN if nothing was checked."""
    if violations:
        return Outcome("FAIL", f"violations: {len(violations)}", checked, unit, at_s=min(violations)[0], events=sorted(violations))
    return Outcome("PASS", "", checked, unit) if checked else Outcome("UNKNOWN", f"there were no {unit}", 0, unit)


def _must_survive(operations: Sequence[Operation], rollbacks: Sequence[Rollback]) -> list[Operation]:
    return [one for one in operations if one.returned_s < math.inf and not any(back.may_undo(one.called_s, one.returned_s) for back in rollbacks)]


def check_ledger(writes: Sequence[Operation], reads: Sequence[Operation], rollbacks: Sequence[Rollback]) -> Outcome:
    """Checks keys whose numbers only rise. The writes are those of one client, in their order."""
    surviving = collections.defaultdict(list)
    for write in _must_survive(writes, rollbacks):
        surviving[write.key].append(write)
    written = {(write.key, write.number): write for write in writes}
    violations = []
    for read in reads:
        count = bisect.bisect_left(surviving[read.key], read.called_s, key=lambda write: write.returned_s)
        source = written.get((read.key, read.number))
        if count and (latest := surviving[read.key][count - 1]).number > read.number:
            violations.append((read.returned_s, f"{read.key} has {read.number}, but {latest.number} was acknowledged at {latest.returned_s:.3f} s"))
        elif source is None or source.called_s > read.returned_s:
            violations.append((read.returned_s, f"{read.key} has {read.number}, which was not written"))
        elif any(back.undone_from_s < source.called_s < back.stopped_s < read.called_s for back in rollbacks):
            violations.append((read.returned_s, f"{read.key} has {read.number} from {source.called_s:.3f} s, which is after the restored time"))
    return outcome(violations, len(reads), "reads")


def check_tokens(writes: Sequence[Operation]) -> Outcome:
    """Checks that no fenced write succeeds after one with a higher token, which is its number. No rollback excuses that."""
    ended = sorted(writes, key=lambda write: write.returned_s)
    violations, highest, position = [], None, 0
    for write in sorted(writes, key=lambda one: one.called_s):
        while position < len(ended) and ended[position].returned_s < write.called_s:
            highest = ended[position] if highest is None or ended[position].number > highest.number else highest
            position += 1
        if highest is not None and write.number < highest.number:
            violations.append((write.called_s, f"{write.key} wrote with token {write.number}, after {highest.key} had with {highest.number}"))
    return outcome(violations, len(writes), "fenced writes")


def check_queue(added: Sequence[Operation], seen: set[str], taken: Sequence[Operation], empty_s: float, rollbacks: Sequence[Rollback]) -> Outcome:
    """Checks a queue whose items are keys. Consumers have seen `seen`, and found the queue empty in a read that began at `empty_s`."""
    due = [item for item in _must_survive(added, rollbacks) if item.returned_s < empty_s]
    violations = [(item.returned_s, f"{item.key} was queued, but no consumer got it") for item in due if item.key not in seen]
    gone: dict[str, Operation] = {}
    for take in sorted(_must_survive(taken, rollbacks), key=lambda one: one.returned_s):
        if gone.setdefault(take.key, take) is not take:
            violations.append((take.returned_s, f"{take.key} was taken at {gone[take.key].returned_s:.3f} s, and again"))
    return outcome(violations, len(due), "items")


def check_growth(samples: Sequence[tuple[float, float]], span: Interval, left_out: Sequence[Interval], unit: str) -> Outcome:
    """Compares the median of the last quarter of the span with that of the second."""

    def quarter(number: int) -> list[float]:
        from_s, to_s = (span[0] + (span[1] - span[0]) * edge / 4 for edge in (number - 1, number))
        return [value for at_s, value in samples if from_s <= at_s < to_s and not any(begin <= at_s <= end for begin, end in left_out)]

    second, last = quarter(2), quarter(4)
    if min(len(second), len(last)) < SAMPLES_MIN:
        return Outcome("UNKNOWN", f"a quarter of the run has fewer than {SAMPLES_MIN} samples", 0, "samples")
    before, after = statistics.median(second), statistics.median(last)
    return Outcome("PASS" if after <= GROWTH_MAX * before else "FAIL", f"from {before:.0f} to {after:.0f} {unit}", len(second) + len(last), "samples")


def check_growth_with_gaps(samples: Sequence[tuple[float, float]], span: Interval, left_out: Sequence[Interval], unit: str) -> Outcome:
    """Like check_growth, but takes the quarters of the samples, because a gap can cover a whole quarter of the span."""
    values = [value for at_s, value in samples if span[0] <= at_s < span[1] and not any(begin <= at_s <= end for begin, end in left_out)]
    return check_growth(list(enumerate(values)), (0, len(values)), (), unit)
