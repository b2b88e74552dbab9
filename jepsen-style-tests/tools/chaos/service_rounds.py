"""The rounds of faults that put a user's service to the test. Random faults alone rarely outlast a lease or hit the leader."""

from typing import Collection

from chaos.dice import Dice
from chaos.kinds import LEADER, LEADING_COPY
from chaos.liveness import Agrees, Cache
from chaos.safety import OneLeader
from chaos.scenario import Scenario
from chaos.schedule import Fault

FOR_S = 1.5  # for a fault that outlasts a lease: how long it goes on after that


def service_rounds(seed: int, scenario: Scenario, kinds: Collection[str]) -> list[list[Fault]]:
    """Returns the rounds that can be made of these kinds, the most important first. Times are relative to the start of a round."""
    dice = Dice(seed)
    everybody = tuple(name for program in scenario.programs for name in program.names())
    readers = {wanted.program for wanted in scenario.properties if isinstance(wanted, (Agrees, Cache))}
    leaders = sum(isinstance(wanted, OneLeader) for wanted in scenario.properties)

    def half() -> tuple[str, ...]:
        """The other copies keep writing, so that the ones that are hit have something to miss."""
        return tuple(name for program in scenario.programs if not readers or program.name in readers
                     for name in sorted(dice.some(program.names(), (program.copies + 1) // 2)))

    leases = [[Fault(kind, 0, FOR_S, (LEADING_COPY,) if leaders else half(), past_lease=True)]
              for kind in ("pause-program", "cut-program", "kill-program") for _ in range(max(1, leaders))]
    connections = [
        [Fault("disconnect-program", 0, FOR_S, half())],
        [Fault("disconnect-program", 0, FOR_S + 1, half()), Fault("compact", FOR_S, 0.5, (LEADER,))],
        [Fault("lose-program-answers", 0, FOR_S, everybody)],
    ]
    rounds = leases + connections if leaders else connections + leases
    return [faults for faults in rounds if everybody and all(fault.kind in kinds for fault in faults)]
