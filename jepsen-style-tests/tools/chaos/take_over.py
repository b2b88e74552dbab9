"""The rule that another copy takes over from a leader that is paused, cut off or killed. Both properties of elections apply it."""

import bisect
import re
from typing import Protocol, Sequence

from chaos.evidence import Evidence, Outcome, reached_by
from chaos.overload import AMPLE_S

DISABLING = ("pause-program", "cut-program", "disconnect-program", "kill-program", "power-loss-program")
LEASE_ASSUMED_S = 15.0  # of a service that uses no lease of the store
TAKE_OVER_MIN_S = 10.0  # for a successor, once the lease has expired
CLAIMS_FOR_S = 1.0  # at each end of a fault, a write of the old leader can arrive


class Election(Protocol):
    @property
    def lease(self) -> float:
        """How long a leadership outlives its process, or 0 if the store's leases show that."""

    @property
    def within(self) -> float:
        """The longest time without a leader that is allowed without faults."""


def take_over_s(lease_s: float, within_s: float, startup_s: float) -> float:
    """Returns how long a successor may need from the start of a fault. A standby that polls can notice the expiry a whole TTL late."""
    return lease_s + max(TAKE_OVER_MIN_S, lease_s, within_s) + startup_s


def _program_of(copy: str) -> str:
    return re.sub(r"-\d+$", "", copy)


def _has_successor(leader: str, hit: Sequence[str], evidence: Evidence) -> bool:
    """Returns true if a healthy copy could take over. Copies that elect a leader without the store need a majority of their own."""
    copies = evidence.copies_of(_program_of(leader))
    healthy = len(set(copies) - set(hit))
    return healthy > 0 if evidence.lease_s or evidence.writes else 2 * healthy > len(copies)


def missed_take_over(signs: Sequence[tuple[float, str | None]], evidence: Evidence, election: Election, checked: int, unit: str) -> Outcome | None:
    """Reports the first fault of a leader in which no copy led for too long. `signs` are the sorted times at which a copy wrote or answered
    as the leader, with that copy if it is known."""
    if evidence.writers is None and not election.lease:
        return None  # earlier releases did not record the lease
    lease_s = election.lease or evidence.lease_s or LEASE_ASSUMED_S
    for (from_s, to_s), fault in evidence.lone_faults(DISABLING):
        hit = reached_by(fault)
        limit_s = take_over_s(lease_s, max(election.within, evidence.within_s) + fault.get("grace_s", 0.0), evidence.startup_s)
        position = bisect.bisect(signs, from_s + CLAIMS_FOR_S, key=lambda sign: sign[0])
        led_s, leader = signs[position - 1] if position else (0.0, None)
        if leader is None or not hit or not _has_successor(leader, hit, evidence):
            continue
        has_restarted = any(led_s < life.from_s <= from_s for life in evidence.lives.get(leader, ()))
        if leader not in hit and not has_restarted:
            continue
        # A copy that is cut off may claim to lead until it notices that its lease has expired.
        later = [(at_s, copy) for at_s, copy in signs[position:] if at_s < to_s]
        until_s = next((at_s for at_s, copy in later if copy != leader or leader not in hit), to_s)
        if until_s - from_s < limit_s or any(copy == leader and from_s + limit_s < at_s < to_s - CLAIMS_FOR_S for at_s, copy in later):
            continue
        healthy = [copy for copy in evidence.copies_of(_program_of(leader)) if copy not in hit]
        assumed = "" if election.lease or evidence.lease_s else "; the store has no lease, so set `lease` if yours is longer"
        return Outcome(
            "FAIL",
            f"no other copy took over from {leader} within {limit_s:.0f} s, with a lease of {lease_s:g} s{assumed}",
            checked,
            unit,
            from_s + limit_s,
            healthy,
            [(led_s, f"{leader} led"), (from_s, f"{' and '.join(healthy)} and all members were healthy from here on")],
            [] if until_s - from_s >= limit_s + AMPLE_S else [(from_s + lease_s, until_s)],
        )
    return None
