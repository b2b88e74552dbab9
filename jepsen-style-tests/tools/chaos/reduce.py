"""Makes a schedule that fails shorter, by trying parts of it."""

import dataclasses
from typing import Callable, Sequence

from chaos.schedule import SHORTEST_S, Fault, Schedule, rounds_of, tightened


class Reducer:
    """`fails` runs a schedule and says whether it still fails; `has_time_for` whether there is time for a run of so many
    seconds. A failure that needs luck may not show in a try: what is left has failed, but may not be the least."""

    def __init__(self, fails: Callable[[Schedule], bool], has_time_for: Callable[[float], bool], rest_s: float):
        self._fails = fails
        self._has_time_for = has_time_for
        self._rest_s = rest_s
        self.tries = 0

    def reduce(self, schedule: Schedule, ends_at_violation: bool = False) -> Schedule:
        """The shortest schedule found to fail: perhaps the given one. If it `ends_at_violation`, its last rounds are the likely cause."""
        rounds = rounds_of(schedule.faults) if ends_at_violation else []
        suffixes = ([fault for faults in rounds[-count:] for fault in faults] for count in (1, 2) if count < len(rounds))
        schedule = next(filter(None, (self._try(schedule, faults) for faults in suffixes)), schedule)
        part = max(1, len(schedule.faults) // 2)
        while schedule.faults:
            shorter = self._without_parts(schedule, part)
            if part == 1 and shorter is schedule:
                break
            schedule, part = shorter, max(1, part // 2)
        for position in range(len(schedule.faults)):
            schedule = self._with_shorter(schedule, position)
        return schedule

    def _try(self, schedule: Schedule, faults: Sequence[Fault]) -> Schedule | None:
        """The schedule with these faults alone if it fails."""
        candidate = tightened(schedule, faults, self._rest_s)
        if not self._has_time_for(candidate.seconds):
            return None
        self.tries += 1
        return candidate if self._fails(candidate) else None

    def _without_parts(self, schedule: Schedule, part: int) -> Schedule:
        position = 0
        while position < len(schedule.faults):
            faults = schedule.faults[:position] + schedule.faults[position + part :]
            shorter = self._try(schedule, faults)
            if shorter is None:
                position += part
            else:
                schedule = shorter
        return schedule

    def _with_shorter(self, schedule: Schedule, position: int) -> Schedule:
        while (fault := schedule.faults[position]).for_s >= 2 * SHORTEST_S and not fault.request:
            half = dataclasses.replace(fault, for_s=round(fault.for_s / 2, 3))
            shorter = self._try(schedule, (*schedule.faults[:position], half, *schedule.faults[position + 1 :]))
            if shorter is None:
                break
            schedule = shorter
        return schedule
