"""Properties that a user's service may violate during a fault, but only for a limited time once no fault is in force."""

import bisect
import collections
import dataclasses
import itertools
import json
import math
import re
from typing import Iterable, Iterator, Protocol, Sequence

from chaos.evidence import Evidence, Interval, Keys, Line, Outcome, reached_by, shortened
from chaos.overload import AMPLE_S
from chaos.safety import count_during

IN_FLIGHT_S = 0.5  # a write so soon after a heal may have been sent during the fault
ISOLATING = ("partition", "pause")  # a client can stay connected to a member with such a fault
NO_CALM = "no heal was followed by enough time without faults"


class Limit(Protocol):
    """A property with a time limit."""

    @property
    def within(self) -> float:
        """The longest lapse that is allowed without faults."""

    @property
    def minority(self) -> bool:
        """True if the limit also applies during faults of a minority of the members."""


@dataclasses.dataclass(frozen=True)
class Lapse:
    """A time in which a property did not hold."""

    from_s: float
    to_s: float
    text: str
    copies: Sequence[str] = ()
    events: Sequence[Line] = ()
    is_stuck: bool = False  # the service made other progress meanwhile, so it was not merely slow


def long_calms(evidence: Evidence, within: float) -> list[Interval]:
    return [calm for calm in evidence.tested_calms() if calm[1] - calm[0] >= within]


def no_calm(evidence: Evidence) -> str:
    return NO_CALM if evidence.tested_calms() or not evidence.calms else "no fault was healed" + evidence.missed_hint()


def _dropped_output(evidence: Evidence, copies: Sequence[str], checked: int, unit: str) -> Outcome | None:
    copy = next((copy for copy in copies if copy in evidence.truncated), None)
    if copy is None:
        return None
    return Outcome(
        "UNKNOWN",
        f"{copy} printed too much, so the time before {evidence.lines[copy][0][0]:.0f} s was not checked; print less often, or use a shorter --time",
        checked,
        unit,
    )


def _misses(lapse: Lapse, calms: Sequence[Interval], within: float) -> list[Interval]:
    """Returns the parts of the lapse that lasted too long without a fault."""
    if lapse.to_s - lapse.from_s < within:
        return []
    parts = [(max(healed_s, lapse.from_s), min(until_s, lapse.to_s)) for healed_s, until_s in calms]
    return [(from_s, to_s) for from_s, to_s in parts if to_s > from_s and to_s - from_s >= within]


def _limited(evidence: Evidence, limit: Limit) -> list[Interval]:
    """Returns the times in which the limit applies."""
    return sorted([evidence.lead_in, *evidence.calms, *(times for times, _ in evidence.minority_rounds() if limit.minority)])


def _is_restart(miss: Interval, evidence: Evidence, within: float) -> bool:
    """Returns true if a copy restarted in time after an exit, and the miss is no longer than its start explains."""
    return miss[1] - miss[0] < within + evidence.startup_s and any(
        miss[0] <= life.from_s <= miss[0] + within for lives in evidence.lives.values() for life in lives[1:]
    )


def first_violation(lapses: Iterable[Lapse], evidence: Evidence, limit: Limit, checked: int, unit: str) -> Outcome | None:
    """Reports the first lapse that lasted too long. No overload excuses a lapse of AMPLE_S without faults."""
    limited, within = _limited(evidence, limit), limit.within
    late = [(lapse, misses) for lapse in lapses if (misses := [miss for miss in _misses(lapse, limited, within) if not _is_restart(miss, evidence, within)])]
    if not late:
        return None
    is_stuck = any(lapse.is_stuck or sum(to_s - from_s for from_s, to_s in misses) >= AMPLE_S for lapse, misses in late)
    lapse, from_s = min(((lapse, misses[0][0]) for lapse, misses in late), key=lambda one: one[1])
    is_calm = any(healed_s <= from_s < until_s for healed_s, until_s in (evidence.lead_in, *evidence.calms))
    when = "without a fault" if is_calm else "during a fault of a minority of the members"
    return Outcome(
        "FAIL",
        f"{lapse.text} for more than {within:g} s {when}, from {from_s:.1f} s on",
        checked,
        unit,
        from_s + within,
        lapse.copies,
        lapse.events,
        () if is_stuck else sorted({miss for _, misses in late for miss in misses}),
    )


def conclusion(outcome: Outcome, evidence: Evidence, limit: Limit, changes_s: Sequence[float] | None = None) -> Outcome:
    """Returns the outcome of `Outcome.if_tested`, as UNKNOWN if the limit applies to faults of a minority, but none could have exceeded it.
    With the sorted times of the changes that a cache follows, there must have been a change to miss behind each partitioned or paused member."""
    if not limit.minority:
        return outcome
    tests = [
        (fault, (fault["from_s"], fault["to_s"] - limit.within))
        for _, faults in evidence.minority_rounds()
        for fault in faults
        if reached_by(fault) and fault["to_s"] - fault["from_s"] > limit.within
    ]
    tested = [fault for fault, early in tests if changes_s is None or count_during(changes_s, [(early[0] + IN_FLIGHT_S, max(early))]) > 0]
    for fault, _ in tests:
        if fault["kind"] in ISOLATING and all(one["members"] != fault["members"] for one in tested):
            why = f"no key changed early in the {fault['kind']} of {' and '.join(fault['members'])}; the writer must switch to another member"
            return dataclasses.replace(outcome, verdict="UNKNOWN", explanation=why, lacks=())
    if tested:
        return outcome
    why = f"no fault of a minority of the members reached the service for {limit.within:g} s"
    return dataclasses.replace(outcome, verdict="UNKNOWN", explanation=why, lacks=(*outcome.lacks, "minority"))


@dataclasses.dataclass(frozen=True)
class Recovers:
    """Without faults, the service keeps writing the key: no gap is longer than the time limit."""

    key: str
    within: float = 5.0
    minority: bool = False
    name = "the service returns"

    def proves_recovery(self, written_s: float, healed_s: float) -> bool:
        return written_s >= healed_s + min(IN_FLIGHT_S, self.within / 2)

    def judge(self, evidence: Evidence) -> Outcome:
        times_s = [write.at_s for write in evidence.writes.get(self.key, ()) if write.value is not None] + [math.inf]
        waits = [(calm, times_s[bisect.bisect_left(times_s, calm[0])]) for calm in evidence.calms]
        lapses = (Lapse(from_s, to_s, "no write") for from_s, to_s in itertools.pairwise([0.0, *times_s]))
        if violation := first_violation(lapses, evidence, self, len(waits), "heals"):
            return violation
        tested = evidence.tested_calms()
        took = [at_s - calm[0] for calm, at_s in waits if at_s <= calm[1] and calm in tested]
        if waits and waits[-1][1] < math.inf and not self.proves_recovery(times_s[-2], waits[-1][0][0]):
            return Outcome("UNKNOWN", "the writes stopped right after the last heal, so they may have been sent before it", len(took), "heals")
        outcome = Outcome.if_tested(f"{max(took, default=0):.2f} s at most", len(took), "heals", calm="" if took else no_calm(evidence))
        return conclusion(outcome, evidence, self)


@dataclasses.dataclass(frozen=True)
class Agrees:
    """After each heal, the last lines of all copies match the pattern, and its groups find the same text in all of them."""

    program: str
    line: str
    within: float = 5.0
    minority: bool = False
    name = "all copies agree"

    def judge(self, evidence: Evidence) -> Outcome:
        copies = evidence.copies_of(self.program)
        evidence = evidence.with_output_of(copies)
        checked = len(long_calms(evidence, self.within)) * len(copies)
        if violation := first_violation(self._lapses(evidence, copies), evidence, self, checked, "last lines"):
            return violation
        if dropped := _dropped_output(evidence, copies, checked, "last lines"):
            return dropped
        if len(copies) == 1 and re.compile(self.line).groups:
            return Outcome("UNKNOWN", "there is only one copy, so nothing was compared", checked, "last lines")
        return conclusion(Outcome.if_tested("", checked, "last lines", calm="" if checked else no_calm(evidence)), evidence, self)

    def holds(self, evidence: Evidence, _since_s: float) -> bool:
        """Returns true if the copies agree at the end of the record."""
        answers = set()
        for copy in evidence.copies_of(self.program):
            last = [text for at_s, text in evidence.lines[copy][-1:] if at_s >= evidence.lives[copy][-1].from_s]
            answers.add(self._answer(last[0] if last else None))
        return len(answers) == 1 and None not in answers

    def _answer(self, text: str | None) -> tuple[str, ...] | None:
        match = re.search(self.line, text) if text is not None else None
        return None if match is None else match.groups() or (match[0],)

    def _lapses(self, evidence: Evidence, copies: Sequence[str]) -> Iterator[Lapse]:
        """A process that has just started has no answer, whatever the previous one printed."""
        changes: list[tuple[float, str, str | None]] = [(life.from_s, copy, None) for copy in copies for life in evidence.lives.get(copy, ())]
        changes += [(at_s, copy, text) for copy in copies for at_s, text in evidence.lines[copy]]
        limited = _limited(evidence, self)
        changes += [(until_s, "", None) for _, until_s in limited]  # to report the lines at the end of a calm
        last: dict[str, tuple[float, str | None]] = dict.fromkeys(copies, (0.0, None))
        answers = {copy: self._answer(None) for copy in copies}
        counts = collections.Counter(answers.values())
        since_s: float | None = 0.0
        lapse = None
        for at_s, copy, text in sorted(changes, key=lambda change: change[0]):
            if since_s is not None and lapse is None and _misses(Lapse(since_s, at_s, ""), limited, self.within):
                lapse = self._describe(since_s, at_s, last, answers)
            if copy:
                counts[answers[copy]] -= 1
                last[copy], answers[copy] = (at_s, text), self._answer(text)
                counts[answers[copy]] += 1
            if counts[None] or counts[answers[copies[0]]] < len(copies):
                since_s = at_s if since_s is None else since_s
                continue
            if lapse is not None:
                yield dataclasses.replace(lapse, to_s=at_s)
            since_s = lapse = None
        if lapse is not None:
            yield dataclasses.replace(lapse, to_s=math.inf)

    def _describe(self, from_s: float, to_s: float, last: dict[str, tuple[float, str | None]], answers: dict[str, tuple[str, ...] | None]) -> Lapse:
        silent = [copy for copy, answer in answers.items() if answer is None]
        copies = silent or list({answer: copy for copy, answer in reversed(answers.items())}.values())[::-1]
        text = f"the last line of {silent[0]} did not match" if silent else f"{copies[0]} and {copies[1]} disagreed"
        return Lapse(from_s, to_s, text, copies, [(last[copy][0], f"{copy}: {shortened(last[copy][1] or '(no output)')}") for copy in copies[:5]])


@dataclasses.dataclass(frozen=True)
class Cache:
    """Each copy prints its cache of the prefix as a JSON object, and no entry stays out of date for longer than the time limit."""

    program: str
    prefix: str
    line: str = r"^cache (\{.*\})$"
    within: float = 5.0
    minority: bool = False
    name = "the cache equals the store"

    def judge(self, evidence: Evidence) -> Outcome:
        changes = self._changes(evidence)
        copies = evidence.copies_of(self.program)
        evidence = evidence.with_output_of(copies)
        try:
            lapses = [lapse for lapse in self._all_lapses(evidence) if lapse.to_s - lapse.from_s >= self.within]
        except ValueError as error:
            return Outcome("UNKNOWN", str(error), 0, "changes")
        if violation := first_violation(lapses, evidence, self, len(changes), "changes") or _dropped_output(evidence, copies, len(changes), "changes"):
            return violation
        changes_s = sorted(at_s for at_s, _, _ in changes)
        last_check_s = max((healed_s for healed_s, _ in long_calms(evidence, self.within)), default=-1.0)
        missed = count_during(changes_s, [fault for fault in evidence.faults_of(["disconnect-program"], copies) if fault[0] < last_check_s])
        missing = f"no key below {self.prefix} changed during a fault disconnect-program of {self.program}" + evidence.missed_hint(["disconnect-program"])
        outcome = Outcome.if_tested(
            f"{missed} while a copy was disconnected", len(changes), "changes", missed="" if missed else missing if last_check_s >= 0 else no_calm(evidence)
        )
        return conclusion(outcome, evidence, self, changes_s)

    def holds(self, evidence: Evidence, since_s: float) -> bool:
        """Returns true if a key has changed since then, and all caches have caught up with that change."""
        changed_s = next((at_s for at_s, _, _ in self._changes(evidence) if at_s >= since_s), None)
        try:
            return changed_s is not None and not any(lapse.to_s == math.inf and lapse.from_s <= changed_s for lapse in self._all_lapses(evidence))
        except ValueError:
            return False

    def _changes(self, evidence: Evidence) -> list[tuple[float, str, str | None]]:
        return [(write.at_s, key, write.value) for key, write in evidence.writes_of(Keys(self.prefix, is_prefix=True))]

    def _all_lapses(self, evidence: Evidence) -> Iterator[Lapse]:
        """Raises ValueError if a copy's output cannot be read."""
        changes = self._changes(evidence)
        for copy in evidence.copies_of(self.program):
            printed = [(at_s, match[1]) for at_s, text in evidence.lines[copy] if (match := re.search(self.line, text))]
            if not printed:
                raise ValueError(f"{copy} printed no line that matches {self.line}{evidence.error_hint()}")
            known_from_s = printed[0][0] if copy in evidence.truncated else 0.0
            starts_s = [0.0, *(life.from_s for life in evidence.lives.get(copy, ()))]
            printed += [(at_s, "{}") for at_s in starts_s if at_s >= known_from_s]
            try:
                yield from self._lapses(copy, sorted(printed), changes)
            except ValueError as error:
                raise ValueError(f"{copy} printed a cache that is not a JSON object: {error}") from None

    def _parse(self, text: str) -> dict[str, str]:
        """Keys may be printed without the prefix."""
        entries = json.loads(text or "")
        if not isinstance(entries, dict) or not all(isinstance(value, str) for value in entries.values()):
            raise ValueError(f"expected keys with string values, not {shortened(text)}")
        return {key if key.startswith(self.prefix) else self.prefix + key: value for key, value in entries.items()}

    def _lapses(self, copy: str, printed: Sequence[Line], changes: Sequence[tuple[float, str, str | None]]) -> Iterator[Lapse]:
        """An entry is out of date from the moment when the store replaced its value. So a cache that follows a busy key with a short delay is
        never out of date for long, although it may never equal the store."""
        store: dict[str, str | None] = {}
        cache: dict[str, str] = {}
        replaced_s: dict[tuple[str, str | None], float] = {}
        ever_stored = {(key, value) for _, key, value in changes}
        stale: dict[str, Lapse] = {}
        applied_s = 0.0  # when the store got the newest change that the cache has applied

        def end(lapse: Lapse, to_s: float) -> Lapse:
            return dataclasses.replace(lapse, to_s=to_s, is_stuck=applied_s > lapse.from_s + self.within)

        events = [*changes, *((at_s, None, text) for at_s, text in printed)]
        for at_s, key, value in sorted(events, key=lambda event: event[0]):
            if key is None:
                before, cache = cache, self._parse(value or "")
                touched = sorted({key for key, _ in before.items() ^ cache.items()})
                ended = {key: stale.pop(key) for key in touched if key in stale}
                yield from (end(lapse, at_s) for lapse in ended.values())
                applied_s = max([applied_s, *(lapse.from_s for key, lapse in ended.items() if cache.get(key) == store.get(key))])
            else:
                replaced_s[key, store.get(key)], store[key], touched, ended = at_s, value, [key], {}
            for one in touched:
                cached, stored = cache.get(one), store.get(one)
                shown = at_s, f"{one} is {_quoted(stored)} in the store, and {_quoted(cached)} in the cache of {copy}" if cached != stored else ""
                if cached == stored and one in stale:
                    yield end(stale.pop(one), at_s)
                elif cached != stored and one not in stale:
                    # A cache that was up to date may be ahead of the record, with a value that the key has had before.
                    valid_s = replaced_s.get((one, cached), at_s if (one, cached) in ever_stored else 0.0)
                    since_s = max(ended[one].from_s, valid_s) if one in ended else at_s
                    stale[one] = Lapse(max(since_s, printed[0][0]), math.inf, f"{one} was out of date in {copy}", [copy], [shown])
                elif cached != stored:
                    stale[one] = dataclasses.replace(stale[one], events=[stale[one].events[0], shown])
        yield from (end(lapse, math.inf) for lapse in stale.values())


def _quoted(value: str | None) -> str:
    return "absent" if value is None else repr(shortened(value))
