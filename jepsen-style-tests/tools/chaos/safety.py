"""Properties that the writes of a user's service must never violate."""

import bisect
import dataclasses
import itertools
import re
from typing import Sequence

from chaos.evidence import Evidence, Interval, Keys, Line, Outcome, Write, shortened
from chaos.take_over import missed_take_over

SILENCING = ("pause-program", "cut-program", "disconnect-program")  # a leader can survive the loss of its lease in these
DEPOSING = (*SILENCING, "partition-program")
LOSING = "lose-program-answers"


def number_in(pattern: str, value: str | None) -> int | None:
    """Returns the number that the pattern's first group finds in a value."""
    match = re.search(pattern, value) if value is not None else None
    return int(match[1]) if match and re.fullmatch(r"-?[0-9]{1,100}", match[1] or "") else None


def numbered(pattern: str, writes: Sequence[Write]) -> list[tuple[Write, int]]:
    """Returns the writes that have a number, with that number."""
    return [(write, number) for write in writes if (number := number_in(pattern, write.value)) is not None]


def _unreadable(pattern: str, writes: Sequence[Write], evidence: Evidence) -> str:
    """Explains why some writes could not be checked, or returns "". The key may have another value before the first number."""
    values = [write.value for write in writes if write.value is not None]
    if not values:
        return "the key was never written" + evidence.error_hint()
    checked = list(itertools.dropwhile(lambda value: number_in(pattern, value) is None, values)) or values
    odd = [value for value in checked if number_in(pattern, value) is None]
    return f"the pattern {pattern} finds no number in {len(odd)} values, such as {shortened(odd[0])!r}" if odd else ""


def _shown(key: str, write: Write, copy: str | None = None) -> Line:
    return write.at_s, f"revision {write.revision}: {key} = {shortened(write.value or '')}" + (f" ({copy})" if copy else "")


def count_during(times_s: Sequence[float], faults: Sequence[Interval]) -> int:
    """Returns how many of the sorted times are within the faults."""
    return sum(bisect.bisect_right(times_s, to_s) - bisect.bisect_left(times_s, from_s) for from_s, to_s in faults)


def _count_unanswered(writes: Sequence[Write], evidence: Evidence) -> int:
    """Returns how many of the writes have lost their answers. Earlier releases did not decode requests, so in their records a write also
    counts if it happened during a fault that hit all copies."""
    of_all = [fault for fault in evidence.faults if "reached" not in fault or set(fault["members"]) >= evidence.lines.keys()]
    losses = dataclasses.replace(evidence, faults=of_all).faults_of([LOSING]) if evidence.writers is None else []
    seen = set(evidence.unanswered)
    return sum(write.revision in seen or any(from_s <= write.at_s <= to_s for from_s, to_s in losses) for write in writes)


def _came_back(copy: str, replaced_s: float, last_write_s: float, evidence: Evidence) -> bool:
    """Returns whether one process of the copy was silenced when it was replaced, and outlived that fault."""
    return any(
        life.from_s <= from_s <= replaced_s <= to_s < last_write_s and to_s <= life.to_s
        for from_s, to_s in evidence.faults_of(DEPOSING, [copy])
        for life in evidence.lives.get(copy, ())
    )


@dataclasses.dataclass(frozen=True)
class OneLeader:
    """Each value of the key contains the fencing token of its writer. No lower token follows a higher one, and no two copies share one."""

    key: str
    token: str = r"(\d+)"
    within: float = 0.0
    lease: float = 0.0  # how long a leadership outlives its process, if the leases in the store do not show that
    writer: str = ""  # a pattern for the writer's name, which replaces what the relay has seen
    name = "one leader at a time"

    def leaders(self, evidence: Evidence) -> dict[int, str]:
        """Returns the copy that first wrote each token, as far as that is known."""
        tokens = [] if self.writer else numbered(self.token, evidence.writes.get(self.key, ()))
        return {**evidence.leaders.get(self.key, {}), **{token: copy for write, token in reversed(tokens) if (copy := evidence.writer_of(write))}}

    def judge(self, evidence: Evidence) -> Outcome:
        writes = evidence.writes.get(self.key, ())
        tokens = numbered(self.token, writes)
        leaders = self.leaders(evidence)
        hand_overs = deposed = 0
        for (last, old), (write, new) in itertools.pairwise(tokens):
            if new < old:
                copies = [leaders[token] for token in (new, old) if token in leaders]
                return Outcome(
                    "FAIL",
                    f"{leaders.get(new, 'an old leader')} wrote after it was replaced: token {new} came after token {old}",
                    len(tokens),
                    "writes",
                    write.at_s,
                    copies,
                    [_shown(self.key, last, leaders.get(old)), _shown(self.key, write, leaders.get(new))],
                )
            if new > old and (old not in leaders or leaders[old] != leaders.get(new)):
                hand_overs += 1
                deposed += old in leaders and _came_back(leaders[old], write.at_s, tokens[-1][0].at_s, evidence)
        if shared := self._shared_token(tokens, evidence):
            return shared
        if unreadable := _unreadable(self.token, writes, evidence):
            return Outcome("UNKNOWN", unreadable, len(tokens), "writes")
        signs = [(write.at_s, leaders.get(token)) for write, token in tokens]
        if vacancy := missed_take_over(signs, evidence, self, len(tokens), "writes"):
            return vacancy
        missing = (
            f"{hand_overs} hand-overs, but no leader came back after it was replaced; "
            "that takes pause-program or cut-program on the leading copy, for longer than its lease, and another copy" + evidence.missed_hint(SILENCING)
        )
        if hand_overs and not leaders:
            missing = "the leading copy could not be identified; put {name} into the values of the key, or aim a fault at leading-copy"
        return Outcome.if_tested(f"{hand_overs} hand-overs, {deposed} from a leader that came back", len(tokens), "writes", deposed="" if deposed else missing)

    def _shared_token(self, tokens: Sequence[tuple[Write, int]], evidence: Evidence) -> Outcome | None:
        if self.writer:
            signed = [(write, token, match[1]) for write, token in tokens if (match := re.search(self.writer, write.value or ""))]
        else:
            signed = [(write, token, copy) for write, token in tokens if (copy := evidence.writer_of(write))]
        for (last, old, first), (write, new, second) in itertools.pairwise(signed):
            if old == new and first != second:
                return Outcome(
                    "FAIL",
                    shortened(f"{first} and {second} wrote with the same token {new}"),
                    len(tokens),
                    "writes",
                    write.at_s,
                    [name for name in (first, second) if name in evidence.lines],
                    [_shown(self.key, last, evidence.writer_of(last)), _shown(self.key, write, evidence.writer_of(write))],
                )
        unsigned = len(tokens) - len(signed) if self.writer else 0
        return Outcome("UNKNOWN", f"the pattern {self.writer} finds no writer in {unsigned} values", len(tokens), "writes") if unsigned else None


@dataclasses.dataclass(frozen=True)
class NoLostUpdate:
    """The key is a counter: each value is one more than the one before it."""

    key: str
    number: str = r"(\d+)"
    within: float = 0.0
    name = "no lost update"

    def judge(self, evidence: Evidence) -> Outcome:
        writes = evidence.writes.get(self.key, ())
        numbers = numbered(self.number, writes)
        for (last, before), (write, number) in itertools.pairwise(numbers):
            if number != before + 1:
                return Outcome(
                    "FAIL",
                    f"revision {write.revision}: {number} came after {before}",
                    len(numbers),
                    "updates",
                    write.at_s,
                    list(filter(None, map(evidence.writer_of, (last, write)))),
                    [_shown(self.key, last, evidence.writer_of(last)), _shown(self.key, write, evidence.writer_of(write))],
                )
        if numbers and writes[-1].value is None:
            return Outcome("FAIL", f"revision {writes[-1].revision}: the counter was deleted at {numbers[-1][1]}", len(numbers), "updates", writes[-1].at_s)
        if unreadable := _unreadable(self.number, writes, evidence):
            return Outcome("UNKNOWN", unreadable, len(numbers), "updates")
        is_tested = any(numbers[0][0].at_s < from_s and to_s < numbers[-1][0].at_s for from_s, to_s in evidence.faults_of(SILENCING))
        missing = "no fault paused, cut off or disconnected a copy between two updates" + evidence.missed_hint(SILENCING)
        return Outcome.if_tested("", len(numbers), "updates", silenced="" if is_tested else missing)


@dataclasses.dataclass(frozen=True)
class AtMostOnce:
    """Each value below the prefix contains the ID of a request, and no ID is written twice."""

    prefix: str
    id: str = r"(?s)(.+)"
    within: float = 0.0
    name = "no request is applied twice"

    def judge(self, evidence: Evidence) -> Outcome:
        first: dict[str, tuple[str, Write]] = {}
        without_id = 0
        for key, write in evidence.writes_of(Keys(self.prefix, is_prefix=True)):
            match = re.search(self.id, write.value) if write.value is not None else None
            if match is None or match[1] is None:
                without_id += write.value is not None
                continue
            if match[1] in first:
                return Outcome(
                    "FAIL",
                    f"request {shortened(match[1])!r} was written twice",
                    len(first),
                    "requests",
                    write.at_s,
                    events=[_shown(its_key, one, evidence.writer_of(one)) for its_key, one in (first[match[1]], (key, write))],
                )
            first[match[1]] = key, write
        if not first:
            return Outcome("UNKNOWN", f"the pattern {self.id} finds no ID in any value{evidence.error_hint()}", 0, "requests")
        unanswered = _count_unanswered([write for _, write in first.values()], evidence)
        explanation = f"{unanswered} were applied while answers were lost" + (f"; {without_id} values had no ID" if without_id else "")
        missing = f"no request was applied that lost its answer in a fault {LOSING}{evidence.missed_hint([LOSING])}"
        return Outcome.if_tested(explanation, len(first), "requests", unanswered="" if unanswered else missing)
