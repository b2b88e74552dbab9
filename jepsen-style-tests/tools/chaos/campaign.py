"""The rounds of one run, and which cluster plays which. It only decides, and `pool` starts the clusters."""

import dataclasses
import itertools
import math
from typing import Any, Callable, Collection, Iterator, Sequence

from chaos.evidence import Outcome
from chaos.kinds import KINDS, listed
from chaos.run import REST_MIN_S, Progress
from chaos.scenario import Scenario
from chaos.schedule import OUTAGE_FROM_S, draw, random_rounds_s, rounds_of
from chaos.service import EXPIRY_SHOWS_S
from chaos.service_rounds import CALM, Round, blind_rounds, chosen_steps, request_rounds, service_rounds

NAME = "all rounds were played"
CALM_TAKES_S = 4.0
FIRST_ROUNDS = 2  # of the service, before those at the writes that its properties check
SEED_STRIDE = 1_000_003  # between the draws of one run, so that they differ from those of the next runs


@dataclasses.dataclass(eq=False)
class Seat:
    """What a campaign knows about one of its clusters."""

    used_s: float  # of the time limit, which counts faults and rests, but no waits for leases
    rounds: list[Round] = dataclasses.field(default_factory=list)
    since_s: float | None = None  # when the last round was dealt, while it goes on


class Campaign:
    """Without `limit_s` it deals all rounds for the service, and a few random ones. With it, it leaves out the rounds that do not fit, or
    adds random ones until the time is over. `clock` counts from the start of the run."""

    def __init__(
        self, seed: int, scenario: Scenario, kinds: Sequence[str], members: Sequence[str], rest_s: float, limit_s: float | None, clock: Callable[[], float]
    ):
        self.played = 0
        self.lease_s = 0.0
        self.untried: list[str] = []  # the requests beyond the limit
        self._seed, self._scenario, self._kinds, self._members = seed, scenario, kinds, members
        self._rest_s, self._limit_s, self._clock = rest_s, limit_s, clock
        self._draws = self._drawn()
        self._extra: list[Round] = []  # random rounds that fill the time
        self._pending = [CALM, *service_rounds(seed, scenario, kinds, members), *next(self._draws)]
        self._seats: list[Seat] = []
        self._missed: list[Round] = []
        self._cut_short: list[Round] = []
        self._used_s = 0.0  # by the cluster that got the last ordinary round
        self._took_s = self._expected_s = 0.0  # of the rounds so far

    def afresh(self) -> "Campaign":
        """Returns the same campaign before its first round."""
        return Campaign(self._seed, self._scenario, self._kinds, self._members, self._rest_s, self._limit_s, self._clock)

    def _drawn(self) -> Iterator[list[Round]]:
        copies = [name for program in self._scenario.programs for name in program.names()]
        targets = {name: KINDS[name].targets(self._scenario.programs) for name in self._kinds}
        seconds = max(OUTAGE_FROM_S, random_rounds_s(self._rest_s))
        for seed in itertools.count(self._seed, SEED_STRIDE):
            yield [
                Round(
                    f"random: {listed(list(dict.fromkeys(fault.kind for fault in faults)))}",
                    [dataclasses.replace(fault, at_s=round(fault.at_s - faults[0].at_s, 3), settle=True) for fault in faults],
                    is_random=True,
                )
                for faults in rounds_of(draw(seed, seconds, self._members, self._kinds, self._rest_s, copies, targets=targets).faults)
            ]

    # ---- Dealing. ----

    def seat(self) -> Seat:
        """Adds a cluster."""
        self._seats.append(Seat(self._used_s))
        return self._seats[-1]

    @property
    def is_learning(self) -> bool:
        """True until the calm round has added the rounds for the requests."""
        return CALM in self._pending or any(seat.since_s is not None and seat.rounds[-1] is CALM for seat in self._seats)

    def open_rounds(self) -> int:
        """Returns how many rounds a new cluster could get."""
        return sum(self._fits(one, self._used_s) for one in self._pending) + self._has_time_left()

    def deal(self, seat: Seat, is_parallel: bool) -> Round | None:
        """Returns the cluster's next round, or None if there is none for it. In parallel, the longest round starts first on a cluster that
        ends after it. A single cluster plays such rounds at the end."""
        has_played_last = any(one.is_last for one in seat.rounds)
        fitting = [one for one in self._pending if self._fits(one, seat.used_s) and (not has_played_last or (one.is_last and not is_parallel))]
        lasts, ordinary = [one for one in fitting if one.is_last], [one for one in fitting if not one.is_last]
        if not ordinary and not has_played_last and self._has_time_left():
            self._extra = self._extra or next(self._draws)
            ordinary = self._extra[:1]
        # The other clusters need their first rounds soon, because those find the most common mistakes.
        begins_early = is_parallel and lasts and (lasts[0].length_s > CALM_TAKES_S or self.played + len(self._busy()) > len(lasts) + 2)
        chosen = next(iter([*lasts, *ordinary] if begins_early else [*ordinary, *lasts]), None)
        if chosen is not None:
            source = self._pending if any(one is chosen for one in self._pending) else self._extra
            source[:] = [one for one in source if one is not chosen]
            seat.used_s += chosen.length_s + self._rest_s if chosen.faults and source is self._pending else 0.0
            self._used_s = self._used_s if chosen.is_last and is_parallel else seat.used_s
            seat.rounds.append(chosen)
            seat.since_s = self._clock()
        return chosen

    def finish_round(self, seat: Seat, progress: Progress) -> Round | None:
        """Takes the report of a cluster, and returns the round that it has finished, if any."""
        self.lease_s = max(self.lease_s, progress.lease_s)
        if seat.since_s is None:
            return None
        finished = seat.rounds[-1]
        self.played += 1
        self._took_s += self._clock() - seat.since_s
        self._expected_s += self._cost_s(finished)
        seat.since_s = None
        if finished is CALM:
            self._learn(progress)
        elif progress.has_missed:
            self._miss(finished)
        return finished

    def replay(self, seat: Seat) -> None:
        """Makes the rounds of a cluster pending again, because its result does not count."""
        again = [one for one in seat.rounds if not one.is_random and (one is not CALM or seat.since_s is not None and one is seat.rounds[-1])]
        self.played -= len(seat.rounds) - (seat.since_s is not None)
        self._pending[:0] = again
        self._used_s = max(0.0, self._used_s - sum(one.length_s + self._rest_s for one in again))
        self._seats.remove(seat)

    def leave(self, seat: Seat) -> None:
        """Takes the end of a cluster whose result counts."""
        if seat.since_s is not None:
            self._cut_short.append(seat.rounds[-1])
            seat.since_s = None

    def _learn(self, progress: Progress) -> None:
        steps, untried = chosen_steps(progress.steps, self._scenario)
        self.untried = [step.pattern for step in untried]
        rounds = request_rounds(steps, self._scenario, self._kinds) if steps else blind_rounds(self._seed, self._scenario, self._kinds)
        urgent = [one for one in rounds if one.step is None or (one.step.is_watched and one.step.recurs and one.step.changed)]
        directed, random = [one for one in self._pending if not one.is_random], [one for one in self._pending if one.is_random]
        self._pending = [*directed[:FIRST_ROUNDS], *urgent, *directed[FIRST_ROUNDS:], *(one for one in rounds if one not in urgent), *random]

    def _miss(self, missed: Round) -> None:
        """A request of the work loop gets a second chance after a restart. One that a restart does not repeat belongs to the first start only."""
        assert missed.step is not None
        if not missed.faults[0].restart:
            self._pending.insert(0, dataclasses.replace(missed, faults=[dataclasses.replace(missed.faults[0], restart=True), *missed.faults[1:]]))
            return
        dropped = [missed, *(one for one in self._pending if one.step == missed.step)]
        self._pending = [one for one in self._pending if one not in dropped]
        self._missed += dropped if missed.step.recurs and missed.step.is_watched and missed.step.changed else []

    def _fits(self, one: Round, used_s: float) -> bool:
        reserved_s = sum(other.length_s + self._rest_s for other in self._pending if not other.is_random) if one.is_random else 0.0
        return self._limit_s is None or one is CALM or used_s + reserved_s + one.length_s <= self._limit_s

    def _has_time_left(self) -> bool:
        needed_s = sum(self._cost_s(one) for one in self._pending if one.is_last)
        can_draw = any(KINDS[kind].is_drawn for kind in self._kinds)
        return can_draw and self._limit_s is not None and not self.is_learning and self._clock() + needed_s + self._rest_s < self._limit_s

    def _busy(self) -> list[Seat]:
        return [seat for seat in self._seats if seat.since_s is not None]

    # ---- Progress. ----

    def _cost_s(self, one: Round) -> float:
        heals = len(rounds_of(one.faults))
        leases = heals + sum(fault.past_lease + fault.restart for fault in one.faults)
        return one.length_s + leases * self.lease_s + heals * (EXPIRY_SHOWS_S if self.lease_s else REST_MIN_S) if one.faults else CALM_TAKES_S

    def planned(self) -> int:
        """Returns the number of rounds that are known so far."""
        return self.played + len(self._busy()) + sum(self._fits(one, self._used_s) for one in self._pending)

    def left_s(self, clusters: int) -> float:
        """Estimates the remaining time with this many clusters, corrected by the time that the rounds so far have taken."""
        pace = (self._took_s + CALM_TAKES_S * 5) / (self._expected_s + CALM_TAKES_S * 5)
        running = [max(0.0, pace * self._cost_s(seat.rounds[-1]) - (self._clock() - (seat.since_s or 0.0))) for seat in self._busy()]
        waiting = [pace * self._cost_s(one) for one in self._pending if self._fits(one, self._used_s)]
        return max(*running, *waiting, sum((*running, *waiting)) / max(1, clusters), (self._limit_s or 0.0) - self._clock(), 0.0)

    def verdict(self) -> dict[str, Any]:
        """Returns the check that no round for the service was left out, as the result has it."""
        reasons = []
        left_out = [one for one in self._pending if not one.is_random]
        if self._cut_short:
            reasons.append(f"a cluster stopped for a violation that did not stand, so these rounds are missing: {_names([*self._cut_short, *left_out])}")
        elif left_out:
            played = [one for seat in self._seats for one in seat.rounds if one.faults and not one.is_random]
            needed_s = sum(one.length_s + self._rest_s for one in (*played, *left_out))
            reasons.append(f"--time left no time for these rounds; leave it out, or give up to {math.ceil(needed_s)}s: {_names(left_out)}")
        if missed := _names(self._missed):
            reasons.append(f"the request of these rounds did not come: {missed}")
        untried = f"no fault at the requests {listed(self.untried)}" if self.untried else ""
        return Outcome("UNKNOWN" if reasons else "PASS", "\n".join(reasons) or untried, self.played, "rounds").to_dict(NAME)


def _names(rounds: Collection[Round]) -> str:
    return "; ".join(dict.fromkeys(one.name for one in rounds))
