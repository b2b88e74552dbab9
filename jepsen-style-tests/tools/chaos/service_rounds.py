"""The rounds of faults that put a user's service to the test. Random faults alone rarely outlast a lease, or hit a leader or a request."""

import dataclasses
from typing import Collection, Iterator, Sequence

from chaos.dice import Dice
from chaos.kinds import KINDS, LEADER, LEADING_COPY, OTHER_COPIES, STANDBY_COPIES, USED_MEMBER, listed
from chaos.leader_probe import PARENT, LeaderProbe
from chaos.liveness import Cache
from chaos.properties import ELECTIONS, OF_COPIES
from chaos.registry import Registry
from chaos.scenario import Scenario
from chaos.schedule import SHORTEST_S, Fault
from chaos.traffic import Step

FOR_S = 1.5  # for a fault that outlasts a lease: how long it goes on after that
FAIL_OVER_S = 5.0  # how long a writer may need to leave a partitioned member
LONG_OUTAGE_S = 45.0
# A client that doubles its delay returns up to one outage late, and gRPC's usual keepalives need 40 s to find a dead connection.
SLOW_RETURN_S = 75.0
BLACKHOLE_S = 2.0  # the relay waits this long for a connection
STEPS_MAX = 12
LOSING = "lose-program-answers"


@dataclasses.dataclass(frozen=True)
class Round:
    """Faults whose times are relative to the start of the round. The calm round has none."""

    name: str
    faults: Sequence[Fault] = ()
    is_last: bool = False  # it can leave copies waiting for minutes, so no ordinary round follows on its cluster
    is_random: bool = False
    step: Step | None = None  # the request at which it injects

    @property
    def length_s(self) -> float:
        return max((fault.end_s for fault in self.faults), default=0.0)


CALM = Round("learn the requests")


def _round(name: str, *faults: Fault, is_last: bool = False, step: Step | None = None) -> Round:
    return Round(name, [dataclasses.replace(fault, settle=True) for fault in faults], is_last, step=step)


def _possible(rounds: Sequence[Round], kinds: Collection[str]) -> list[Round]:
    return [one for one in rounds if all(fault.kind in kinds and fault.members for fault in one.faults)]


def _can_fail_over(scenario: Scenario, kinds: Collection[str]) -> bool:
    return "pause-program" in kinds and any(isinstance(wanted, ELECTIONS) for wanted in scenario.properties)


def _with_fail_over(first: Round, role: str, scenario: Scenario, kinds: Collection[str]) -> Round:
    """Returns the round, followed by a pause of the role's copies if the service has an election. A fault that leaves a copy unable to
    take over shows no damage until that copy is needed. A grace period moves to the pause, which then need not wait for it."""
    if not _can_fail_over(scenario, kinds):
        return first
    grace_s = max(fault.grace_s for fault in first.faults)
    pause = Fault("pause-program", first.length_s + SHORTEST_S, SHORTEST_S, (role,), past_lease=True, settle=True, grace_s=grace_s)
    return dataclasses.replace(first, faults=[*(dataclasses.replace(fault, settle=not grace_s) for fault in first.faults), pause])


def _all_for(kind: str, scenario: Scenario) -> tuple[str, ...]:
    return tuple(KINDS[kind].targets(scenario.programs))


def _half(dice: Dice, scenario: Scenario) -> tuple[str, ...]:
    """The other copies keep writing, so that the ones that are hit have something to miss."""
    readers = {wanted.program for wanted in scenario.properties if isinstance(wanted, OF_COPIES)}
    programs = [program for program in scenario.programs if program.faults and (not readers or program.name in readers)]
    return tuple(name for program in programs for name in sorted(dice.some(program.names(), (program.copies + 1) // 2)))


def service_rounds(seed: int, scenario: Scenario, kinds: Collection[str], members: Sequence[str]) -> list[Round]:
    """Returns the rounds that need no knowledge of the requests and can be made of these kinds, the most important first."""
    dice = Dice(seed)
    leaders = sum(isinstance(wanted, ELECTIONS) for wanted in scenario.properties)
    has_registry = any(isinstance(wanted, Registry) for wanted in scenario.properties)
    overlap_s = max((wanted.proof_s for wanted in scenario.properties if isinstance(wanted, LeaderProbe)), default=0.0)
    minority_s = max((wanted.within for wanted in scenario.properties if getattr(wanted, "minority", False)), default=0.0)

    def depose(verb: str, kind: str, for_s: float = FOR_S) -> list[Round]:
        targets = [(LEADING_COPY,)] * leaders + ([_half(dice, scenario)] if has_registry or not leaders else [])
        return [
            _round(f"{verb} {'the leading copy' if hit == (LEADING_COPY,) else listed(hit)}", Fault(kind, 0, for_s, hit, past_lease=True)) for hit in targets
        ]

    def then(role: str, *rounds: Round) -> list[Round]:
        return [_with_fail_over(one, role, scenario, kinds) for one in rounds]

    silencing = "cut-program" if "cut-program" in kinds else "pause-program"
    standbys = [_round("let the leases of the standbys expire", Fault(silencing, 0, FOR_S, (STANDBY_COPIES,), past_lease=True))] * leaders
    has_standbys = leaders and len(_all_for(silencing, scenario)) > 1
    leases = [
        *(depose("pause", "pause-program") if leaders else []),
        *then(LEADING_COPY, *(standbys if has_standbys else [])),
        *then(OTHER_COPIES, *depose("silence", silencing, FOR_S + overlap_s)),
        *then(LEADING_COPY, _round("stop the store for longer than a lease", Fault("kill", 0, FOR_S, tuple(members), past_lease=True))),
        *depose("kill", "kill-program"),
        *depose("partition", "partition-program", FOR_S + overlap_s),
        *depose("kill the first process of", PARENT, FOR_S + overlap_s),
        *(_round(f"{kind} a member that is in use", Fault(kind, 0, FOR_S + overlap_s, (USED_MEMBER,), past_lease=True)) for kind in ("partition", "pause")),
    ]
    has_readers = any(isinstance(wanted, OF_COPIES) for wanted in scenario.properties)
    has_cache = any(isinstance(wanted, Cache) for wanted in scenario.properties)
    absent = (STANDBY_COPIES,) if has_standbys and not has_readers else _half(dice, scenario)
    away = Fault("disconnect-program", 0, FOR_S + 1, absent, past_changes=has_cache)
    connections = [
        _round("disconnect copies", Fault("disconnect-program", 0, FOR_S, _half(dice, scenario), past_changes=has_cache)),
        *then(LEADING_COPY, _round("compact while copies are disconnected", away, Fault("compact", FOR_S, 0.5, (LEADER,)))),
    ]
    # A client can use several members at once, for example one for its watch and one for its lease.
    minorities = [
        _round(f"{kind} {member}", Fault(kind, 0, minority_s + FAIL_OVER_S, (member,))) for kind in ("partition", "pause") for member in members if minority_s
    ]
    machines = [
        _round(kind.name, Fault(kind.name, 0, FOR_S, copies if kind.name == "power-loss-program" else tuple(dice.some(copies, 1)), kind.amounts[-1]))
        for kind in KINDS.values()
        if kind.needs_preload and (copies := _all_for(kind.name, scenario))
    ]
    silenced = (LEADING_COPY,) if leaders and not has_readers else _half(dice, scenario)
    outage = Fault("kill", 0, LONG_OUTAGE_S, tuple(members), grace_s=SLOW_RETURN_S)
    lasts = [
        *then(LEADING_COPY, _round(f"stop the store for {LONG_OUTAGE_S:g} s", outage, is_last=True)),
        _round("let connections die silently", Fault("blackhole-program", 0, BLACKHOLE_S, silenced, grace_s=SLOW_RETURN_S), is_last=True),
    ]
    needs_connections = not leaders or has_cache
    rounds = [*leases[:leaders], *connections, *minorities, *leases[leaders:]] if needs_connections else [*leases, *minorities, *connections]
    return _possible([*rounds, *machines, *lasts], kinds) if scenario.programs else []


def blind_rounds(seed: int, scenario: Scenario, kinds: Collection[str]) -> list[Round]:
    """Returns the rounds that stand in for those of `request_rounds` if no request is known."""
    rounds = [_round("lose all answers", Fault(LOSING, 0, FOR_S, _all_for(LOSING, scenario)))]
    if not any(isinstance(wanted, ELECTIONS) for wanted in scenario.properties):
        rounds.insert(0, _round("pause copies", Fault("pause-program", 0, FOR_S, _half(Dice(seed), scenario), past_lease=True)))
    return _possible(rounds, kinds)


def chosen_steps(steps: Sequence[Step], scenario: Scenario) -> tuple[list[Step], list[Step]]:
    """Returns the requests to inject at, the most important first, and those that exceed the limit."""
    targets = {program.name for program in scenario.programs if program.faults}
    ranked = sorted((step for step in steps if step.program in targets), key=lambda step: (not step.is_watched, not step.changed, not step.recurs))
    return ranked[:STEPS_MAX], ranked[STEPS_MAX:]


def _rounds_at(step: Step, name: str, scenario: Scenario, kinds: Collection[str]) -> Iterator[Round]:
    """A kill after a read equals one after the previous write. An etcd client discards an answer that is past its deadline, so a pause after
    a read shows less than one before the next request. A ZooKeeper client instead loses that next request with its session."""
    (copies,) = (tuple(program.names()) for program in scenario.programs if program.name == step.program)
    has_cache = any(isinstance(wanted, Cache) and wanted.program == step.program for wanted in scenario.properties)
    after = Fault(LOSING, 0, SHORTEST_S, copies, after=step.pattern, changed=step.changed, restart=not step.recurs)
    pause_after = dataclasses.replace(after, kind="pause-program", past_lease=True, past_changes=has_cache)
    pause_before = dataclasses.replace(pause_after, before=step.pattern, after="", changed=False)
    has_key = " " in step.pattern

    def tested(verb: str, fault: Fault) -> Round:
        """The rounds for the leader cover a pause in its work."""
        first = _round(f"{verb} {name}", fault, step=step)
        return first if fault.past_lease and step.is_watched else _with_fail_over(first, OTHER_COPIES, scenario, kinds)

    if has_key:
        yield _round(f"pause before {name}", pause_before, step=step)
    if has_key and not step.is_watched and len(copies) > 1 and _can_fail_over(scenario, kinds):
        # The leader goes away between two requests of a standby, which then has to take over.
        others = Fault("pause-program", SHORTEST_S / 2, FOR_S, (OTHER_COPIES,), past_lease=True)
        yield _round(f"pause all copies before {name}", dataclasses.replace(pause_before, past_lease=False), others, step=step)
    yield tested("lose the answer to", after)
    if step.changed or step.pattern == "LeaseGrant" or (has_key and step.pattern[0].islower()):
        yield tested("pause after", pause_after)
    if step.changed:
        yield _round(f"kill after {name}", dataclasses.replace(after, kind="kill-program"), step=step)


def request_rounds(steps: Sequence[Step], scenario: Scenario, kinds: Collection[str]) -> list[Round]:
    """Returns the rounds for each request, each schedule only once."""
    changing = {(step.program, step.pattern) for step in steps if step.changed}
    rounds: dict[tuple[Fault, ...], Round] = {}
    for step in steps:
        is_failure = not step.changed and (step.program, step.pattern) in changing
        name = f"{'a failing ' if is_failure else ''}{step.pattern} of {step.program}{'' if step.recurs else ' after a restart'}"
        for one in _rounds_at(step, name, scenario, kinds):
            rounds.setdefault(tuple(one.faults), one)
    return _possible(list(rounds.values()), kinds)
