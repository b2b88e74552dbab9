"""The times without faults, in which the time limits of a user's service apply, and when each of them has lasted long enough."""

import math
from typing import Callable, Protocol, Sequence

from chaos.evidence import Evidence, Interval
from chaos.leader_probe import LeaderProbe
from chaos.liveness import Recovers
from chaos.properties import OF_COPIES, Property, judge_all

LOOK_EVERY_S = 0.2  # at most, for conditions that read the whole record
LOOK_SHARE_MAX = 0.1  # of the time, likewise
LIMITED = (Recovers, LeaderProbe, *OF_COPIES)  # the properties with a time limit


def seldom(condition: Callable[[], bool], clock: Callable[[], float]) -> Callable[[], bool]:
    """Returns a costly condition as one that is false between its evaluations."""
    next_s = 0.0

    def is_met() -> bool:
        nonlocal next_s
        if (began_s := clock()) < next_s:
            return False
        result = condition()
        next_s = began_s + (0.0 if result else max(LOOK_EVERY_S, (clock() - began_s) / LOOK_SHARE_MAX))
        return result

    return is_met


class Observed(Protocol):
    """The service that has the calms."""

    def present(self) -> Evidence:
        """Returns the record so far."""

    def works(self, wanted: Property, since_s: float, healed_s: float) -> bool:
        """Returns true if the service has shown since then that it works, or if the property has no time limit."""


class Calms:
    """The first calm begins when the service is up, and the others after a heal. After a heal with a grace period, the calm is due at the
    end of that period, and `settling` brings it forward once the service is back."""

    def __init__(self, properties: Sequence[Property], service: Observed, clock: Callable[[], float]):
        self.up_s = 0.0
        self._properties = properties
        self._service = service
        self._clock = clock
        self._calms: list[Interval] = [(0.0, 0.0)]
        self._healed_s: float | None = None  # the last time

    def until(self, end_s: float) -> list[Interval]:
        """Returns all calms, beginning with the one before the first fault."""
        return [(min(from_s, end_s), min(to_s, end_s)) for from_s, to_s in self._calms]

    def up(self) -> None:
        self.up_s = self._clock()
        self._calms[0] = self.up_s, math.inf

    def broken(self) -> None:
        """Ends the last calm, unless it has ended already."""
        self._calms[-1] = self.until(self._clock())[-1]

    def healed(self, grace_s: float) -> None:
        self._healed_s = self._clock()
        self._calms.append((self._healed_s + grace_s, math.inf))

    def settling(self, expiry_s: float, startup_s: float, extends: Callable[[float, float], bool]) -> Callable[[], bool]:
        """Returns a function that says whether the last heal can be judged. Damage can show as late as `expiry_s` after a heal, so
        the service must work after that time, or else miss its time limit. `extends` can put off that limit."""
        if self._healed_s is None:
            return lambda: True
        healed_s: float = self._healed_s
        expired_s = healed_s + expiry_s
        since_s = max(expired_s, self._clock())

        def is_settled(wanted: Property) -> bool:
            if not isinstance(wanted, LIMITED):
                return self._clock() >= expired_s + wanted.within
            calm_s = self._calms[-1][0]
            from_s = max(since_s, calm_s, expired_s + wanted.proof_s if isinstance(wanted, LeaderProbe) else 0.0)
            if self._service.works(wanted, from_s, calm_s):
                return not isinstance(wanted, OF_COPIES) or self._clock() >= calm_s + wanted.within
            return self._clock() > from_s + wanted.within + startup_s and not extends(from_s, self._clock())

        def is_over() -> bool:
            if self._clock() < self._calms[-1][0]:
                if not all(self._service.works(wanted, since_s, healed_s) for wanted in self._properties):
                    return False
                self._end_grace(healed_s)
            return all(map(is_settled, self._properties))

        is_over_now = seldom(is_over, self._clock)
        return lambda: self._clock() >= expired_s and is_over_now()

    def _end_grace(self, healed_s: float) -> None:
        """Begins the calm at the heal if the service has needed no grace, and otherwise now."""
        self._calms[-1] = healed_s, math.inf
        verdicts = judge_all([wanted for wanted in self._properties if isinstance(wanted, LIMITED)], self._service.present())
        if any(verdict["verdict"] == "FAIL" for verdict in verdicts):
            self._calms[-1] = self._clock(), math.inf
