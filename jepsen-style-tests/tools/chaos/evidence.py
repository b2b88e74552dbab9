"""The record of a user's service during a run. Properties are judged from it alone, so a saved one can be judged again.

All times are seconds since the start of the run.
"""

import bisect
import collections
import dataclasses
import itertools
import re
from typing import Any, Mapping, NamedTuple, Sequence

Interval = tuple[float, float]
Line = tuple[float, str]


@dataclasses.dataclass(frozen=True)
class Write:
    """A change of a key, at the time when the store reported it. `value` is None for a deletion."""

    at_s: float
    revision: int
    value: str | None


@dataclasses.dataclass(frozen=True)
class Life:
    """One process of a copy. `status` is None unless the process exited by itself."""

    from_s: float
    to_s: float
    status: int | None = None


class Answer(NamedTuple):
    """The result of one probe that asked a copy whether it leads."""

    asked_s: float
    answered_s: float
    leads: bool


@dataclasses.dataclass(frozen=True)
class Keys:
    """One key, or all keys with a prefix."""

    text: str
    is_prefix: bool = False

    def __contains__(self, key: str) -> bool:
        return key.startswith(self.text) if self.is_prefix else key == self.text

    def covers(self, other: "Keys") -> bool:
        return other.text in self and (self.is_prefix or not other.is_prefix)


@dataclasses.dataclass(frozen=True)
class Evidence:
    writes: Mapping[str, Sequence[Write]]  # by key
    lines: Mapping[str, Sequence[Line]]  # standard output, by copy
    calms: Sequence[Interval]  # from each heal to the next fault or the end
    environment: Mapping[str, str]  # for commands; not saved
    faults: Sequence[Mapping[str, Any]] = ()  # as the result has them
    recorded: Sequence[Keys] = ()  # the keys whose writes are complete
    errors: Mapping[str, Sequence[Line]] = dataclasses.field(default_factory=dict)  # standard error, by copy
    lives: Mapping[str, Sequence[Life]] = dataclasses.field(default_factory=dict)  # by copy
    leaders: Mapping[str, Mapping[int, str]] = dataclasses.field(default_factory=dict)  # by key, the copy of each known token
    truncated: Sequence[str] = ()  # the copies whose earliest lines were dropped
    unanswered: Sequence[int] = ()  # the revisions of writes that were seen in requests whose answers were lost
    lead_in: Interval = (0.0, 0.0)  # from when the service was up to the first fault or the end
    startup_s: float = 0.0  # how long its first start took
    voters: int = 0
    answers: Mapping[str, Sequence[Answer]] = dataclasses.field(default_factory=dict)  # by copy
    filled: Mapping[str, str] = dataclasses.field(default_factory=dict)  # the words of commands, without placeholders; not saved
    writers: Mapping[int, str] | None = None  # by revision, the copy that the relay saw write it; None in records of earlier releases
    lease_s: float = 0.0  # the longest TTL in the store
    within_s: float = 0.0  # the longest time limit of all properties
    end_s: float = 0.0

    def copies_of(self, program: str) -> list[str]:
        return [name for name in self.lines if re.fullmatch(re.escape(program) + r"(-\d+)?", name)]

    def writer_of(self, write: Write) -> str | None:
        return (self.writers or {}).get(write.revision)

    def lone_faults(self, kinds: Sequence[str]) -> list[tuple[Interval, Mapping[str, Any]]]:
        """Returns the faults of these kinds, each with the time at its end in which no other fault was in force, if there is any."""
        times = [(fault["from_s"], self.end_s if fault["to_s"] is None else fault["to_s"]) for fault in self.faults]
        found = []
        for fault, own in zip(self.faults, times, strict=True):
            if fault["kind"] in kinds:
                from_s = max([own[0], *(other[1] for other in times if other is not own and overlap_s(own, other))])
                found += [((from_s, own[1]), fault)] if from_s < own[1] else []
        return found

    def with_output_of(self, copies: Sequence[str]) -> "Evidence":
        """Returns the record without the faults and calms for which the output of these copies was dropped."""
        from_s = max((self.lines[copy][0][0] for copy in copies if copy in self.truncated), default=0.0)
        return dataclasses.replace(
            self,
            faults=[fault for fault in self.faults if fault["from_s"] >= from_s],
            lead_in=(max(self.lead_in[0], from_s), max(self.lead_in[1], from_s)),
            calms=[(max(healed_s, from_s), until_s) for healed_s, until_s in self.calms if until_s > from_s],
        )

    def writes_of(self, keys: Keys) -> list[tuple[str, Write]]:
        """Returns the keys with their writes, in the order of revisions."""
        found = [(key, write) for key, writes in self.writes.items() if key in keys for write in writes]
        return sorted(found, key=lambda one: one[1].revision)

    def faults_of(self, kinds: Sequence[str], copies: Sequence[str] | None = None) -> list[Interval]:
        """Returns when faults of these kinds were in force and reached a copy; with `copies`, one of those."""
        return [
            (fault["from_s"], fault["to_s"])
            for fault in self.faults
            if fault["kind"] in kinds and fault["to_s"] is not None and any(copies is None or copy in copies for copy in reached_by(fault))
        ]

    def tested_calms(self) -> list[Interval]:
        """Returns the calms, but not those after a round of faults that all reached nothing."""
        tested, faults = [], collections.deque(sorted(self.faults, key=lambda fault: float(fault["from_s"])))
        for calm in self.calms:
            effects = []
            while faults and faults[0]["from_s"] <= calm[0]:
                effects.append(reached_by(faults.popleft()))
            if not effects or any(effects):
                tested.append(calm)
        return tested

    def minority_rounds(self) -> list[tuple[Interval, list[Mapping[str, Any]]]]:
        """Returns the healed rounds that hit no copy and only a minority of the members, with their faults. A full disk can raise an alarm
        that stops all writes, so it does not count."""
        rounds, heals_s = [], [healed_s for healed_s, _ in self.calms]
        for number, group in itertools.groupby(self.faults, lambda fault: bisect.bisect(heals_s, fault["from_s"] + 0.001)):
            faults = list(group)
            hit = {name for fault in faults for name in fault["members"]}
            if number < len(heals_s) and 2 * len(hit) < self.voters and hit.isdisjoint(self.lines) and all(fault["kind"] != "full-disk" for fault in faults):
                rounds.append(((max(faults[0]["from_s"], self.lead_in[1]), max(fault["to_s"] for fault in faults)), faults))
        return rounds

    def error_hint(self) -> str:
        """Returns the end of an explanation with the programs' last line of standard error, or "" if there is none."""
        last = sorted((lines[-1], copy) for copy, lines in self.errors.items() if lines)
        return "".join(f"; the last error of {copy} was: {shortened(text)}" for (_, text), copy in last[-1:])

    def missed_hint(self, kinds: Sequence[str] | None = None) -> str:
        """Returns the end of an explanation if faults of these kinds, or of any kind, reached nothing. Otherwise returns ""."""
        missed = sorted({fault["kind"] for fault in self.faults if (kinds is None or fault["kind"] in kinds) and not reached_by(fault)})
        return f"; {' and '.join(missed)} had no effect, because the copies were idle or did not use the given addresses" if missed else ""

    def to_dict(self) -> dict[str, Any]:
        return {
            "format": 1,
            "lines": self.lines,
            "errors": self.errors,
            "calms": self.calms,
            "faults": self.faults,
            "truncated": self.truncated,
            "writes": {key: [dataclasses.astuple(write) for write in writes] for key, writes in self.writes.items()},
            "recorded": [dataclasses.astuple(keys) for keys in self.recorded],
            "lives": {copy: [dataclasses.astuple(life) for life in lives] for copy, lives in self.lives.items()},
            "leaders": {key: list(copies.items()) for key, copies in self.leaders.items()},
            "unanswered": self.unanswered,
            "lead_in": self.lead_in,
            "startup_s": self.startup_s,
            "voters": self.voters,
            "answers": self.answers,
            "writers": None if self.writers is None else list(self.writers.items()),
            "lease_s": self.lease_s,
            "within_s": self.within_s,
            "end_s": self.end_s,
        }

    @staticmethod
    def from_dict(fields: Any) -> "Evidence":
        """Reads the result of `to_dict`. Raises ValueError."""

        def lines(name: str) -> dict[str, list[Line]]:
            return {copy: [(float(at_s), str(text)) for at_s, text in said] for copy, said in fields[name].items()}

        try:
            if fields["format"] != 1:
                raise ValueError(f"unknown format {fields['format']!r}")
            up_s, broken_s = fields.get("lead_in", (0, 0))
            return Evidence(
                {key: [Write(*write) for write in writes] for key, writes in fields["writes"].items()},
                lines("lines"),
                [(float(begin), float(end)) for begin, end in fields["calms"]],
                {},
                list(fields["faults"]),
                [Keys(*keys) for keys in fields["recorded"]],
                lines("errors"),
                {copy: [Life(*life) for life in lives] for copy, lives in fields["lives"].items()},
                {key: dict(copies) for key, copies in fields["leaders"].items()},
                list(fields["truncated"]),
                list(fields.get("unanswered", ())),
                (float(up_s), float(broken_s)),
                float(fields.get("startup_s", 0)),
                int(fields.get("voters", 0)),
                {copy: [Answer(*answer) for answer in answers] for copy, answers in fields.get("answers", {}).items()},
                writers=None if fields.get("writers") is None else dict(fields["writers"]),
                lease_s=float(fields.get("lease_s", 0)),
                within_s=float(fields.get("within_s", 0)),
                end_s=float(fields.get("end_s", 0)),
            )
        except (AttributeError, KeyError, TypeError, ValueError) as error:
            raise ValueError(f"the record of the service is corrupt: {error!r}") from None


@dataclasses.dataclass(frozen=True)
class Outcome:
    """The verdict on one property. `checked` counts `unit`s. The other fields describe a violation."""

    verdict: str
    explanation: str
    checked: int
    unit: str
    at_s: float | None = None
    copies: Sequence[str] = ()
    events: Sequence[Line] = ()  # the writes or lines that prove it
    misses: Sequence[Interval] = ()  # if it is only a missed time limit, which an overloaded machine can cause
    lacks: Sequence[str] = ()  # if it is UNKNOWN only for lack of these tests, which another cluster of the run may supply

    @staticmethod
    def if_tested(explanation: str, checked: int, unit: str, **tests: str) -> "Outcome":
        """Returns the verdict on a record without a violation. Each test is "" if it took place, or else says what is missing."""
        lacks = {test: why for test, why in tests.items() if why}
        return Outcome("UNKNOWN" if lacks else "PASS", next(iter(lacks.values()), explanation), checked, unit, lacks=tuple(lacks))

    def to_dict(self, name: str) -> dict[str, Any]:
        """Returns the verdict as the result has it."""
        found = {"name": name, "verdict": self.verdict, "explanation": self.explanation, "checked": self.checked, "unit": self.unit}
        if self.at_s is not None:
            found |= {
                "at_s": round(self.at_s, 3),
                "copies": list(self.copies),
                "events": [{"at_s": round(at_s, 3), "text": text} for at_s, text in self.events],
            }
        if self.misses:
            found |= {"latency": True, "misses": [{"from_s": round(from_s, 3), "to_s": round(to_s, 3)} for from_s, to_s in self.misses]}
        if self.lacks:
            found["lacks"] = list(self.lacks)
        return found


def reached_by(fault: Mapping[str, Any]) -> Sequence[str]:
    """Returns the members or copies that a fault has affected. With a service, only the effects on it count."""
    return list(fault.get("reached", fault["members"]))


def named_in(text: str, names: Sequence[str]) -> str | None:
    """Returns the name that occurs in the text, if exactly one does."""
    found = [name for name in names if re.search(rf"(?<![^\W_]){re.escape(name)}(?![^\W_]|-\d)", text)]
    return found[0] if len(found) == 1 else None


def overlap_s(first: Interval, second: Interval) -> float:
    return max(0.0, min(first[1], second[1]) - max(first[0], second[0]))


def shortened(text: str, length: int = 200) -> str:
    return text if len(text) <= length else text[:length] + "..."
