"""Schedules: which faults come when, and whom they hit. A pure function of a seed, or a file."""

import dataclasses
import itertools
import json
from typing import Any, Collection, Iterable, Mapping, Sequence

from chaos.dice import Dice
from chaos.kinds import FOLLOWERS, KINDS, LEADER, LEADING_COPY, OTHER_COPIES, STANDBY_COPIES, USED_MEMBER, Kind
from chaos.yaml_text import parse_yaml

LEAD_IN_S = 1.0  # load without faults, at first
ROUNDS_S = (1.0, 2.0, 4.0, 8.0)  # how long faults last together
RANDOM_ROUNDS, ROUND_S = 3, 4.0
SHORTEST_S = 0.5
FAULTS_AT_ONCE = (1, 1, 1, 2, 2, 3)
OUTAGE, OUTAGE_FROM_S = "power-loss", 30.0  # a schedule of this length has a power loss of all members
# What the relay does at a request, by the kind of the fault and whether it comes before the request.
TRAPS = {
    ("pause-program", True): "hold-request",
    ("kill-program", True): "hold-request",
    ("pause-program", False): "hold-answer",
    ("kill-program", False): "hold-answer",
    ("lose-program-answers", False): "lose-answer",
}


@dataclasses.dataclass(frozen=True)
class Fault:
    """`members` are names, or "leader", "follower1", ..., "leading-copy": those are decided when it happens. With `past_lease`, a
    fault first lasts until the service's leases have expired, and then for `for_s`. With `settle`, the next round waits until the
    service has outlived its leases without faults. Time limits apply only once the service is back, or `grace_s` after the heal.
    With `past_changes`, it first lasts until the caches have missed changes of each kind.

    With `before` or `after`, the fault waits for a request of that name, and hits the one of `members` that sends it. With `changed`,
    only a request that changes the store counts. `restart` first restarts the members, so that they repeat their first requests."""

    kind: str
    at_s: float
    for_s: float
    members: tuple[str, ...]
    amount: float = 0.0
    one_way: bool = False
    past_lease: bool = False
    settle: bool = False
    grace_s: float = 0.0
    before: str = ""
    after: str = ""
    changed: bool = False
    restart: bool = False
    past_changes: bool = False

    @property
    def request(self) -> str:
        return self.before or self.after

    @property
    def end_s(self) -> float:
        return self.at_s + self.for_s

    def to_dict(self) -> dict[str, Any]:
        """Only what differs from the defaults."""
        fields = {field.name: value for field in dataclasses.fields(self) if (value := getattr(self, field.name)) != field.default}
        return fields | {"members": list(self.members)}

    @staticmethod
    def of(fields: Any, members: Sequence[str], programs: Sequence[str]) -> "Fault":
        """Of what a file says; raises ValueError."""
        expected = [field.name for field in dataclasses.fields(Fault)]
        if not isinstance(fields, dict) or not fields.keys() <= set(expected):
            raise ValueError(f"invalid fault {fields} (expected {', '.join(expected[:4])}, and optionally {', '.join(expected[4:])})")
        kind = KINDS.get(fields.get("kind", ""))
        if kind is None:
            raise ValueError(f"unknown kind of fault {fields.get('kind')!r} (expected one of {', '.join(KINDS)})")
        names = fields.get("members")
        known = {*programs} if kind.hits == "program" else {*members, LEADER, *FOLLOWERS[: len(members) - 1]}
        if programs:
            known |= {LEADING_COPY, OTHER_COPIES, STANDBY_COPIES} if kind.hits == "program" else {USED_MEMBER}
        if not isinstance(names, list) or not names or not set(names) <= known:
            raise ValueError(f"{kind.name}: members are {names} (expected a list of {', '.join(sorted(known))})")
        if (kind.hits == "pair" and len(names) != 2) or (kind.hits == "side" and len(names) >= len(members)):
            raise ValueError(f"{kind.name}: cannot hit {len(names)} of {len(members)} members")
        try:
            fault = Fault(
                kind.name,
                float(fields["at_s"]),
                float(fields["for_s"]),
                tuple(names),
                float(fields.get("amount", kind.amounts[0])),
                bool(fields.get("one_way", False)),
                bool(fields.get("past_lease", False)),
                bool(fields.get("settle", False)),
                float(fields.get("grace_s", 0)),
                str(fields.get("before", "")),
                str(fields.get("after", "")),
                bool(fields.get("changed", False)),
                bool(fields.get("restart", False)),
                bool(fields.get("past_changes", False)),
            )
        except (KeyError, TypeError, ValueError) as error:
            raise ValueError(f"{kind.name}: needs at_s and for_s, in seconds ({error!r})") from None
        if not (0 <= fault.at_s < 1e6 and 0 < fault.for_s < 1e6 and 0 <= fault.grace_s < 1e6):
            raise ValueError(f"{kind.name}: invalid timing: at {fault.at_s:g} s for {fault.for_s:g} s")
        if fault.past_lease and not programs:
            raise ValueError(f"{kind.name}: past_lease needs a run with your programs")
        if fault.request and ((kind.name, bool(fault.before)) not in TRAPS or (fault.before and fault.after)):
            raise ValueError(f"{kind.name}: only pause-program and kill-program take `before` or `after`, and lose-program-answers takes `after`")
        if (fault.changed and not fault.after) or (fault.restart and not fault.request):
            raise ValueError(f"{kind.name}: `changed` needs `after`, and `restart` needs `before` or `after`")
        return fault


@dataclasses.dataclass(frozen=True)
class Schedule:
    """The faults of a run of so many seconds, in the order of their beginning."""

    seconds: float
    faults: tuple[Fault, ...]

    def to_text(self, indent: int | None = None) -> str:
        """JSON, with one fault a line if it is to be indented."""
        faults = [json.dumps(fault.to_dict()) for fault in self.faults]
        between, edge = (", ", "") if indent is None else (",\n" + " " * indent, "\n")
        inner = between.join(faults) if indent is None else " " * indent + between.join(faults)
        return f'{{"seconds": {self.seconds:g}, "faults": [{edge}{inner if faults else ""}{edge}]}}'

    @staticmethod
    def parse(text: str | bytes, members: Sequence[str], programs: Sequence[str] = ()) -> "Schedule":
        """Of JSON or YAML; raises ValueError."""
        try:
            fields = parse_yaml(text)
        except ValueError as error:
            raise ValueError(f"the schedule is not valid YAML: {error}") from None
        if not isinstance(fields, dict) or not fields.keys() <= {"seconds", "faults"} or not isinstance(fields.get("faults"), list):
            raise ValueError("a schedule needs `seconds` and a list of `faults`")
        faults = sorted((Fault.of(fault, members, programs) for fault in fields["faults"]), key=lambda fault: fault.at_s)
        if any(later.at_s < fault.end_s for fault, later in itertools.pairwise(fault for fault in faults if fault.request)):
            raise ValueError("faults with `before` or `after` cannot overlap each other")
        last_s = max((fault.end_s for fault in faults), default=0.0)
        seconds = fields.get("seconds", last_s + LEAD_IN_S)
        if not isinstance(seconds, (int, float)) or seconds < last_s:
            raise ValueError(f"the schedule's seconds are {seconds}, its last fault ends after {last_s:g}")
        return Schedule(float(seconds), tuple(faults))


class _Deck:
    """Deals every kind once before any comes again, so that short runs see many."""

    def __init__(self, dice: Dice, kinds: Sequence[Kind]):
        self._dice = dice
        self._kinds = kinds
        self._left: list[Kind] = []

    def deal(self, beside: bool, among: Collection[str] = ()) -> Kind | None:
        """With `beside` none that must be alone, which may leave nothing. Unless `among` is empty, only one of those."""
        for refill in (False, True):
            self._left += self._dice.some(self._kinds, len(self._kinds)) if refill or not self._left else []
            for kind in self._left:
                if not (beside and kind.alone) and (not among or kind.name in among):
                    self._left.remove(kind)
                    return kind
        return None


def _with_outage(faults: list[Fault], members: Sequence[str]) -> list[Fault]:
    """Returns the faults with a power loss of all members, which is the only fault that is sure to expose a missing sync.
    Widens the first power loss, or adds one for the duration of another fault."""
    losses = [fault for fault in faults if fault.kind == OUTAGE]
    if any(len(loss.members) == len(members) for loss in losses):
        return faults
    if losses:
        return [dataclasses.replace(fault, members=tuple(members)) if fault is losses[0] else fault for fault in faults]
    hosts = [fault for fault in faults if not KINDS[fault.kind].alone and KINDS[fault.kind].hits != "program" and not fault.settle]
    host = min(reversed(hosts), key=lambda fault: fault.for_s, default=None)
    return faults if host is None else [*faults, Fault(OUTAGE, host.at_s, host.for_s, tuple(members))]


def random_rounds_s(rest_s: float) -> float:
    """Returns the time that a default run keeps for random faults, after the rounds for a service."""
    return RANDOM_ROUNDS * (rest_s + ROUND_S)


def draw(
    seed: int,
    seconds: float,
    members: Sequence[str],
    kinds: Iterable[str],
    rest_s: float,
    programs: Sequence[str] = (),
    rounds: Sequence[Sequence[Fault]] = (),
    targets: Mapping[str, Sequence[str]] | None = None,
) -> Schedule:
    """Rounds of one to three faults of these kinds, which must be possible. Each round ends with everything healed, and `rest_s` without faults follow it, in which
    service is to return. The given `rounds` come first, unless they would take up the whole time, and later one of them after every two drawn rounds.
    `targets` are the programs for the kinds that cannot hit all."""
    dice = Dice(seed)
    kinds = [kind for kind in kinds if KINDS[kind].is_drawn]
    deck = _Deck(dice, [KINDS[kind] for kind in kinds])
    faults: list[Fault] = []
    begin = LEAD_IN_S
    opening = list(rounds)
    first_drawn = [kind for kind in kinds if rounds and KINDS[kind].hits != "program" and kind != "compact"]  # the cluster gets a fault too
    later = itertools.cycle([one for given in rounds or [()] for one in ((), (), given)])
    while (longest := seconds - rest_s - begin) >= SHORTEST_S:
        given = opening.pop(0) if opening and (not faults or begin < max(seconds * 0.6, seconds - random_rounds_s(rest_s))) else next(later)
        if given and (length := max(fault.end_s for fault in given)) <= longest:
            faults += [dataclasses.replace(fault, at_s=round(begin + fault.at_s, 3)) for fault in given]
            begin += length + rest_s + dice.between(0, 1)
            continue
        end = begin + min(dice.pick(ROUNDS_S), longest)
        for number in range(dice.pick(FAULTS_AT_ONCE)):
            kind, first_drawn = deck.deal(beside=number > 0, among=first_drawn), []
            if kind is None:
                break
            at = begin if number == 0 else dice.between(begin, end - SHORTEST_S / 2)
            until = dice.between(at + SHORTEST_S / 2, end) if number > 0 and kind.end is not None else end
            faults.append(
                Fault(
                    kind.name,
                    round(at, 3),
                    round(until - at, 3),
                    kind.draw(dice, members, (targets or {}).get(kind.name, programs)),
                    dice.pick(kind.amounts),
                    kind.may_be_one_way and dice.chance(1 / 3),
                )
            )
            if kind.alone:
                break
        begin = end + rest_s + dice.between(0, 1)
    if OUTAGE in kinds and seconds >= OUTAGE_FROM_S:
        faults = _with_outage(faults, members)
    return Schedule(seconds, tuple(sorted(faults, key=lambda fault: fault.at_s)))


def rounds_of(faults: Sequence[Fault]) -> list[list[Fault]]:
    """Splits faults that are sorted by their start wherever none is in force."""
    rounds: list[list[Fault]] = []
    for fault in faults:
        if not rounds or fault.at_s > max(earlier.end_s for earlier in rounds[-1]):
            rounds.append([])
        rounds[-1].append(fault)
    return rounds


def tightened(schedule: Schedule, faults: Sequence[Fault], rest_s: float) -> Schedule:
    """Only these faults of the schedule, without the time in which nothing happens that they leave."""
    moved: list[Fault] = []
    gap_s, end_s = 0.0, 0.0  # how much earlier they come; the end of those so far, as it was
    for fault in sorted(faults, key=lambda fault: fault.at_s):
        if not moved:
            gap_s = max(0.0, fault.at_s - LEAD_IN_S)
        elif fault.at_s > end_s:
            gap_s += max(0.0, fault.at_s - end_s - rest_s)
        moved.append(dataclasses.replace(fault, at_s=round(fault.at_s - gap_s, 3)))
        end_s = max(end_s, fault.end_s)
    seconds = max((fault.end_s for fault in moved), default=LEAD_IN_S) + rest_s
    return Schedule(round(min(seconds, schedule.seconds), 3), tuple(moved))
