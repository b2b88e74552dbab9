"""The property for service registries: the keys of dead copies vanish, and those of live copies return."""

import dataclasses
import math
from typing import Iterator, NamedTuple, Sequence

from chaos.evidence import Evidence, Keys, Line, Outcome, named_in, shortened
from chaos.liveness import Lapse, conclusion, first_violation, long_calms
from chaos.overload import AMPLE_S
from chaos.safety import SILENCING
from chaos.take_over import LEASE_ASSUMED_S

KILLING = ("kill-program", "power-loss-program")


class Entry(NamedTuple):
    """A key from its creation to its deletion. `copy` is None if its owner is unknown."""

    from_s: float
    to_s: float
    key: str
    copy: str | None


@dataclasses.dataclass(frozen=True)
class Registry:
    """Without faults each copy has a key below the prefix, and the keys of a dead copy vanish with its lease."""

    program: str
    prefix: str
    within: float = 5.0
    lease: float = 0.0  # how long a key outlives its copy, if the leases in the store do not show that
    minority: bool = False
    name = "the registry lists the live copies"

    def vanish_s(self, store_lease_s: float) -> float:
        """Returns how long a key may outlive its copy."""
        return (self.lease or store_lease_s or LEASE_ASSUMED_S) + self.within

    def entries(self, evidence: Evidence) -> list[Entry]:
        """Returns the entries in the order of their start. A key belongs to the copy that it or its value names, or else to its last writer.
        The parent of another key is an entry only if its own key names a copy."""
        copies = evidence.copies_of(self.program)
        ended: list[Entry] = []
        present: dict[str, Entry] = {}
        for key, write in evidence.writes_of(Keys(self.prefix, is_prefix=True)):
            old = present.get(key)
            writer = evidence.writer_of(write)
            owner = named_in(f"{key} {write.value}", copies) or writer or (old.copy if old else None)
            if old is not None and (write.value is None or owner != old.copy):
                ended.append(present.pop(key)._replace(to_s=write.at_s))
            if write.value is not None:
                present.setdefault(key, Entry(write.at_s, math.inf, key, owner))
        entries = [entry for entry in (*ended, *present.values()) if entry.copy in (None, *copies)]
        parents = {entry.key[:end] for entry in entries for end, sign in enumerate(entry.key[:-1]) if sign == "/"}
        own = (entry for entry in entries if entry.key.rstrip("/") not in parents or named_in(entry.key.removeprefix(self.prefix), copies))
        return sorted(own, key=lambda entry: entry.from_s)

    def registered(self, evidence: Evidence) -> set[str | None]:
        """Returns the copies that have a key at the end of the record."""
        return {entry.copy for entry in self.entries(evidence) if entry.to_s == math.inf}

    def holds(self, evidence: Evidence, _since_s: float) -> bool:
        """Returns true if all copies have a key at the end of the record."""
        return self.registered(evidence) >= set(evidence.copies_of(self.program))

    def judge(self, evidence: Evidence) -> Outcome:
        entries = self.entries(evidence)
        checked = len(entries)
        if not entries:
            return Outcome("UNKNOWN", f"no copy has written a key below {self.prefix}{evidence.error_hint()}", 0, "registrations")
        kills = [(times, fault["members"]) for times, fault in evidence.lone_faults(KILLING)]
        deaths = [(times, entry) for times, hit in kills for entry in entries if entry.copy in hit and entry.from_s <= times[0] < entry.to_s]
        lapses = [lapse for copy in evidence.copies_of(self.program) for lapse in self._absences(copy, entries)]
        if violation := self._outlived(deaths, evidence, checked) or first_violation(lapses, evidence, self, checked, "registrations"):
            return violation
        if unowned := [entry.key for entry in entries if entry.copy is None and entry.to_s == math.inf]:
            return Outcome("UNKNOWN", f"the copy of {shortened(unowned[0])} is unknown; put {{name}} into the key or its value", checked, "registrations")
        vanished = sum(entry.to_s <= to_s for (_, to_s), entry in deaths)
        last_check_s = max((healed_s for healed_s, _ in long_calms(evidence, self.within)), default=-1.0)
        returned = sum(
            any(from_s <= entry.to_s <= to_s and from_s < last_check_s for from_s, to_s in evidence.faults_of(SILENCING, [entry.copy or ""]))
            for entry in entries
        )
        outcome = Outcome.if_tested(
            f"{vanished} vanished after a kill, {returned} returned after an expiry",
            checked,
            "registrations",
            vanished="" if vanished else "no copy was killed for longer than its lease",
            returned="" if returned else "no copy was paused or cut off for longer than its lease" + evidence.missed_hint(SILENCING),
        )
        return conclusion(outcome, evidence, self)

    def _absences(self, copy: str, entries: Sequence[Entry]) -> Iterator[Lapse]:
        """A key of an unknown owner may be that of any copy."""
        since_s = 0.0
        events: list[Line] = []
        for entry in [*(entry for entry in entries if entry.copy in (copy, None)), Entry(math.inf, math.inf, "", None)]:
            if entry.from_s > since_s:
                yield Lapse(since_s, entry.from_s, f"{copy} had no key", [copy], events)
            if entry.to_s > since_s:
                since_s, events = entry.to_s, [(entry.to_s, f"{shortened(entry.key)} was deleted")]

    def _outlived(self, deaths: Sequence[tuple[tuple[float, float], Entry]], evidence: Evidence, checked: int) -> Outcome | None:
        limit_s = self.vanish_s(evidence.lease_s)
        for (from_s, to_s), entry in deaths:
            if (until_s := min(to_s, entry.to_s)) - from_s >= limit_s:
                return Outcome(
                    "FAIL",
                    f"{shortened(entry.key)} outlived {entry.copy} by more than {limit_s:g} s",
                    checked,
                    "registrations",
                    from_s + limit_s,
                    [entry.copy or ""],
                    [(entry.from_s, f"{entry.copy} registered as {shortened(entry.key)}"), (from_s, f"{entry.copy} was killed")],
                    [] if until_s - from_s >= limit_s + AMPLE_S else [(from_s, until_s)],
                )
        return None
