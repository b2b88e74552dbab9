"""The rounds of faults that put a user's service to the test. Random faults alone rarely outlast a lease or hit the leader."""

import dataclasses
from typing import Collection, Sequence

from chaos.dice import Dice
from chaos.kinds import KINDS, LEADER, LEADING_COPY, STANDBY_COPIES, USED_MEMBER
from chaos.leader_probe import PARENT, LeaderProbe
from chaos.liveness import Agrees, Cache
from chaos.properties import ELECTIONS
from chaos.safety import AtMostOnce
from chaos.scenario import Scenario
from chaos.schedule import Fault

FOR_S = 1.5  # for a fault that outlasts a lease: how long it goes on after that
FAIL_OVER_S = 5.0  # how long a writer may need to leave a partitioned member


def service_rounds(seed: int, scenario: Scenario, kinds: Collection[str], members: Sequence[str]) -> list[list[Fault]]:
    """Returns the rounds that can be made of these kinds, the most important first. Times are relative to the start of a round."""
    dice = Dice(seed)
    programs = [program for program in scenario.programs if program.faults]
    readers = {wanted.program for wanted in scenario.properties if isinstance(wanted, (Agrees, Cache))}
    leaders = sum(isinstance(wanted, ELECTIONS) for wanted in scenario.properties)
    overlap_s = max((wanted.proof_s for wanted in scenario.properties if isinstance(wanted, LeaderProbe)), default=0.0)
    minority_s = max((wanted.within for wanted in scenario.properties if getattr(wanted, "minority", False)), default=0.0)

    def half() -> tuple[str, ...]:
        """The other copies keep writing, so that the ones that are hit have something to miss."""
        return tuple(
            name for program in programs if not readers or program.name in readers for name in sorted(dice.some(program.names(), (program.copies + 1) // 2))
        )

    def depose(kind: str, for_s: float = FOR_S) -> list[list[Fault]]:
        return [[Fault(kind, 0, for_s, (LEADING_COPY,) if leaders else half(), past_lease=True)] for _ in range(max(1, leaders))] if programs else []

    def all_for(kind: str) -> tuple[str, ...]:
        return tuple(KINDS[kind].targets(scenario.programs))

    silencing = "cut-program" if "cut-program" in kinds else "pause-program"
    standbys = [[Fault(silencing, 0, FOR_S, (STANDBY_COPIES,), past_lease=True)]] * leaders if len(all_for(silencing)) > 1 else []
    leases = [
        *depose("pause-program"),
        *standbys,
        *depose(silencing, FOR_S + overlap_s),
        [Fault("kill", 0, FOR_S, tuple(members), past_lease=True)],
        *depose("kill-program"),
        *depose("partition-program", FOR_S + overlap_s),
        *depose(PARENT, FOR_S + overlap_s),
        [Fault("partition", 0, FOR_S, (USED_MEMBER,), past_lease=True)],
    ]
    connections = [
        [Fault("disconnect-program", 0, FOR_S, half())],
        [Fault("disconnect-program", 0, FOR_S + 1, half()), Fault("compact", FOR_S, 0.5, (LEADER,))],
        [Fault("lose-program-answers", 0, FOR_S, all_for("lose-program-answers"))],
    ]
    # A client can use several members at once, for example one for its watch and one for its lease.
    minorities = [[Fault("partition", 0, minority_s + FAIL_OVER_S, (member,))] for member in members if minority_s]
    machines = [
        [Fault(kind.name, 0, FOR_S, all_for(kind.name) if kind.name == "power-loss-program" else tuple(dice.some(all_for(kind.name), 1)), kind.amounts[-1])]
        for kind in KINDS.values()
        if kind.needs_preload and all_for(kind.name)
    ]
    # A short run must still have the rounds without which a property cannot pass.
    needs_connections = not leaders or any(isinstance(wanted, (AtMostOnce, Cache)) for wanted in scenario.properties)
    rounds = [*leases[:leaders], *connections, *minorities, *leases[leaders:]] if needs_connections else [*leases, *minorities, *connections]
    return [
        [dataclasses.replace(fault, settle=True) for fault in faults]
        for faults in (*rounds, *machines)
        if scenario.programs and all(fault.kind in kinds and fault.members for fault in faults)
    ]
