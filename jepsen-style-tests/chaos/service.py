"""The user's service beside a cluster: its programs, what the store tells of their writes, and the verdicts on both."""

import contextlib
from typing import Any, Callable, Mapping, Sequence

from cluster import HANG_LIMIT_S

from chaos.programs import Program, Programs
from chaos.properties import Evidence, Property, judge
from chaos.scenario import ProgramSpec
from chaos.witness import Witness


class Service:
    """Without programs and properties it does nothing. A context manager: entering starts the programs, leaving kills them."""

    def __init__(self, programs: Sequence[ProgramSpec], properties: Sequence[Property], addresses: Sequence[str],
                 environment: Mapping[str, str], directory: str, clock: Callable[[], float]):
        self._properties = properties
        self._environment = environment
        self._clock = clock
        self._witness = Witness(addresses, {wanted.key for wanted in properties if hasattr(wanted, "key")}, clock)
        self._programs = Programs(programs, environment, directory, clock)
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> "Service":
        with contextlib.ExitStack() as stack:
            stack.enter_context(self._witness)
            stack.enter_context(self._programs)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @property
    def copies(self) -> list[Program]:
        return self._programs.copies

    def look_after(self, down: set[str]) -> None:
        """Starts again who ended without a fault, or notes it. `down` are those that a fault keeps down."""
        self._programs.look_after(down)

    def is_settled(self, healed_s: float) -> bool:
        """Whether the properties have what they wait for: their key is written again, or else all of their time is over."""
        for wanted in self._properties:
            key = getattr(wanted, "key", None)
            if wanted.within > 0 and not (self._witness.is_written_since(key, healed_s) if key is not None
                                          else self._clock() >= healed_s + wanted.within):
                return False
        return True

    def judge(self, calms: Sequence[tuple[float, float]]) -> list[dict[str, Any]]:
        """The verdicts as the result has them; `calms` are the times from a heal to the next fault or the end."""
        if not self._properties and not self.copies:
            return []
        told_all = self._witness.catch_up(HANG_LIMIT_S)
        evidence = Evidence({key: self._witness.writes(key) for key in self._witness.keys},
                            {program.name: list(program.lines) for program in self.copies}, calms, self._environment)
        found = [judge(wanted, evidence) for wanted in self._properties]
        ended = self._programs.ended
        found.append({"name": "programs end only by faults", "verdict": "FAIL" if ended else "PASS",
                      "explanation": "\n".join(ended), "checked": len(self.copies), "unit": "programs"})
        if not told_all:
            found.append({"name": "the store tells all writes", "verdict": "UNKNOWN", "checked": 0, "unit": "keys",
                          "explanation": "its history was compacted, or did not come in time"})
        return found
