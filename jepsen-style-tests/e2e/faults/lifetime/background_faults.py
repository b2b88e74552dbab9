"""Injects the usual faults while an operator is at work, and restarts servers as systemd does."""

import dataclasses
import math
import signal
import time
from collections.abc import Sequence

from chaos.dice import Dice
from chaos.kinds import KINDS, Hit, Kind
from chaos.programs import Program
from chaos.run import last_words
from chaos.trial import Trial
from e2e.faults.lifetime.machines import Fleet, Machine

# Kills count several times, because they are the most common fault. Clients are never killed, because they must last the whole run.
DRAWN = (
    "kill",
    "kill",
    "kill",
    "pause",
    "partition",
    "partition",
    "cut",
    "delay",
    "slow",
    "lose",
    "cut-clients",
    "delay-clients",
    "reset",
    "lose-answers",
    "slow-disk",
    "fail-disk",
    "power-loss",
    "power-loss",
    "clock",
    "pause-program",
    "cut-program",
    "disconnect-program",
)
FAULTS_PER_STEP = 4
FIRST_AFTER_S = (0.0, 2.0)
LASTS_S = (1.0, 5.0)
CALM_S = (2.0, 7.0)
RESTART_AFTER_S = 1.0


@dataclasses.dataclass(frozen=True)
class _InForce:
    kind: Kind
    hit: Hit
    from_s: float
    to_s: float


class BackgroundFaults:
    """One fault at a time. Only the main thread may use this, and it must call `tick` often. Times are those of the monotonic clock."""

    def __init__(self, trial: Trial, fleet: Fleet):
        self.programs: Sequence[Program] = ()
        self.exits: list[tuple[float, str]] = []  # of servers that no fault explains, on the trial's clock
        self.healed_s = 0.0
        self._trial = trial
        self._fleet = fleet
        self._dice = Dice(trial.seed)
        self._left = 0
        self._next_s = math.inf
        self._in_force: _InForce | None = None
        self._full_disk: Machine | None = None
        self._restart_at: dict[str, float] = {}

    @property
    def is_calm(self) -> bool:
        return self._in_force is None

    def begin(self, seed: int) -> None:
        """Begins a series of faults. Each has its own seed, so that its faults do not depend on the length of earlier ones."""
        self._dice = Dice(seed)
        self._left = FAULTS_PER_STEP
        self._next_s = time.monotonic() + self._dice.between(*FIRST_AFTER_S)

    def begin_no_more(self) -> None:
        """Ends the series. A fault that is in force lasts for its time."""
        self._left = 0

    def fill_disk(self, machine: Machine | None) -> None:
        """Keeps this machine's disk full, also through heals. None frees it."""
        self._full_disk = machine
        self._heal()

    def note_crash(self, machine: Machine) -> None:
        """Records an exit by a signal that nobody has sent. No fault excuses that."""
        if machine.exit_status < 0 and -machine.exit_status not in (signal.SIGKILL, signal.SIGTERM):
            self.exits.append((self._trial.clock(), last_words(machine)))

    def tick(self) -> None:
        self._restart_exited()
        now = time.monotonic()
        if self._in_force is not None and now >= self._in_force.to_s:
            self._heal()
        elif self._in_force is None and self._left and now >= self._next_s:
            self._left -= 1
            self._inject(KINDS[self._dice.pick(DRAWN)])

    def _inject(self, kind: Kind) -> None:
        dice = self._dice
        everybody = self.programs if kind.hits == "program" else [machine for machine in self._fleet.switched_on() if machine.is_running()]
        count = {"pair": 2, "side": len(everybody) // 2, "any": dice.pick((1, 2, len(everybody)))}.get(kind.hits, 1)
        if len(everybody) < max(count, 2):
            return
        targets = dice.some(everybody, count)
        leader = self._fleet.leader_now()
        if dice.chance(0.5) and leader in everybody and leader not in targets:
            targets[0] = leader
        others = [machine for machine in self._fleet.members if machine not in targets and (kind.hits == "program" or machine.is_on)]
        hit = Hit(self._fleet.faults, targets, others, dice.pick(kind.amounts), kind.may_be_one_way and dice.chance(1 / 3))
        now = time.monotonic()
        self._in_force = _InForce(kind, hit, now, now + dice.between(*LASTS_S))
        self._trial.happened(f"  {kind.tells(hit)}")
        kind.begin(hit)

    def _heal(self) -> None:
        if (fault := self._in_force) is not None:
            if fault.kind.hits == "program" and fault.kind.end is not None:
                fault.kind.end(fault.hit)
            self._trial.happened_to([target.name for target in fault.hit.targets], fault.kind.name, fault.kind.tells(fault.hit), fault.from_s, time.monotonic())
        for machine in self._fleet.switched_on():
            if not machine.is_running():
                self.note_crash(machine)
        self._fleet.faults.heal()
        if self._full_disk is not None:
            self._fleet.faults.full_disk(self._full_disk)
        self._in_force = None
        self._restart_at.clear()
        self.healed_s = time.monotonic()
        self._next_s = self.healed_s + self._dice.between(*CALM_S)

    def _restart_exited(self) -> None:
        fault = self._in_force
        held_down = fault.hit.targets if fault is not None and (fault.kind.name == "kill" or fault.kind.ends_member) else ()
        for machine in self._fleet.switched_on():
            if machine.is_running() or machine in held_down:
                self._restart_at.pop(machine.name, None)
            elif machine.name not in self._restart_at:
                self._restart_at[machine.name] = time.monotonic() + RESTART_AFTER_S
                self._trial.happened(f"  {machine.name} exited with status {machine.exit_status}")
                if machine is self._full_disk:
                    self.note_crash(machine)
                else:
                    self.exits.append((self._trial.clock(), last_words(machine)))
            elif time.monotonic() >= self._restart_at[machine.name]:
                del self._restart_at[machine.name]
                machine.start()
