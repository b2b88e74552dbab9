"""Waits until a user's service is up, so that neither faults nor time limits begin while it starts."""

import re
from typing import Callable, Sequence

from chaos.crashes import LOOP_EXITS
from chaos.evidence import Outcome, shortened
from chaos.machine import Machine
from chaos.places import Places
from chaos.probes import Probe
from chaos.target import Refused

NAME = "restarted programs become ready"
START_MAX_S = 60.0  # without a `ready` condition
LOOK_EVERY_S = 0.1


class Readiness:
    """A copy is up when it meets its `ready` condition. Copies without one are up when the service works, and after a restart they get
    as much time as that first start took. `wait` lets time pass."""

    def __init__(self, copies: Sequence[Machine], places: Places, clock: Callable[[], float], wait: Callable[[float], None]):
        self.startup_s = 0.0
        self._copies = copies
        self._probes = {copy.name: Probe(ready.run, ready.line, copy, places) for copy in copies if (ready := copy.spec.ready) and ready.run}
        self._clock = clock
        self._wait = wait
        self._awaited: dict[str, float] = {}  # by copy, the start of the last process that was waited for
        self._restarts = 0
        self._failure: Outcome | None = None

    def wait_for_start(self, missing: Callable[[], str]) -> str:
        """Blocks until the service is up, and returns "". `missing` says what the properties still wait for, and its text is returned
        if that does not happen. Raises Refused if a `ready` condition is not met."""
        began_s = self._clock()
        for copy in self._copies:
            if why := self._wait_for(copy):
                raise Refused(why)
        deadline_s = self._clock() + START_MAX_S
        while not all(copy.spec.ready for copy in self._copies) and (why := missing()):
            if self._clock() > deadline_s or any(map(_is_gone, self._copies)) or all(len(copy.lives) > LOOP_EXITS for copy in self._copies):
                return why
            self._wait(LOOK_EVERY_S)
        self.startup_s = self._clock() - began_s
        return ""

    def wait_for_restarts(self) -> None:
        """Blocks until the copies that have restarted are up again."""
        for copy, started_s in [(copy, copy.lives[-1].from_s) for copy in self._copies]:
            if copy.spec.ready is None:
                self._wait(started_s + self.startup_s - self._clock())
            elif started_s != self._awaited.get(copy.name) and self._failure is None:
                self._restarts += 1
                if why := self._wait_for(copy):
                    self._failure = Outcome("FAIL", why, self._restarts, "restarts", self._clock(), [copy.name])

    def outcomes(self) -> list[Outcome]:
        """Returns the verdict on the restarts of copies with a `ready` condition, if there were any."""
        return [self._failure or Outcome("PASS", "", self._restarts, "restarts")] if self._restarts else []

    def _wait_for(self, copy: Machine) -> str:
        """Returns the reason if the copy does not meet its condition in time."""
        ready, probe, began_s = copy.spec.ready, self._probes.get(copy.name), self._clock()
        while ready is not None:
            started_s = self._awaited[copy.name] = copy.lives[-1].from_s
            if probe.ask() if probe else any(at_s >= started_s and re.search(ready.line, text) for at_s, text in (*copy.lines, *copy.errors)):
                break
            if _is_gone(copy) or self._clock() > began_s + ready.within:
                why = "it has exited" if _is_gone(copy) else f"its probe gave {probe.said}" if probe else f"no line matches {ready.line}"
                error = "".join(f"; its last error was: {shortened(text)}" for _, text in copy.errors[-1:])
                return f"{copy.name} is not ready after {self._clock() - began_s:.0f} s: {why}{error}"
            self._wait(LOOK_EVERY_S)
        return ""


def _is_gone(copy: Machine) -> bool:
    return not copy.spec.restart and not copy.is_hit_at_start and not copy.is_running()
