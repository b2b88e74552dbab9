"""The user's service beside a cluster: its programs, the record of their writes, and the verdicts on both."""

import contextlib
import dataclasses
from typing import Any, Callable, Mapping, Sequence

from cluster import HANG_LIMIT_S, Faults

from chaos import crashes
from chaos.aim import Aim, Leadership, longest_lease_s
from chaos.evidence import Evidence, Interval, Keys
from chaos.liveness import Recovers
from chaos.programs import Program, Programs
from chaos.properties import Command, Property, judge_all, keys_of
from chaos.reach import Reach
from chaos.safety import OneLeader
from chaos.scenario import ProgramSpec
from chaos.service_summary import summarize
from chaos.witness import Witness

CATCH_UP_S = 2.0  # before a compaction, and before a run stops early


class Service:
    """Without programs and properties it does nothing. A context manager: entering starts the programs, leaving kills them."""

    def __init__(self, programs: Sequence[ProgramSpec], properties: Sequence[Property], addresses: Sequence[str],
                 environment: Mapping[str, str], directory: str, clock: Callable[[], float], faults: Faults | None = None):
        self.reach = Reach(faults)
        self.evidence: Evidence | None = None  # set by `judge`
        self.summary: dict[str, Any] | None = None  # likewise; the field `service` of the result
        self._properties = properties
        self._addresses = addresses
        self._environment = environment
        self._clock = clock
        self._witness = Witness(addresses, filter(None, map(keys_of, properties)), clock)
        self._programs = Programs(programs, environment, directory, clock)
        self._leaderships = [Leadership(wanted, self._witness, addresses, self.copies) for wanted in properties if isinstance(wanted, OneLeader)]
        self.aim = Aim(self._leaderships, addresses, self.copies)
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> "Service":
        with contextlib.ExitStack() as stack:
            stack.enter_context(self._witness)
            stack.enter_context(self._programs)
            for leadership in self._leaderships:
                stack.enter_context(leadership)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @property
    def copies(self) -> list[Program]:
        return self._programs.copies

    def look_after(self, down: set[str]) -> None:
        """Records exits, and restarts the copies that are to be restarted. `down` are those that a fault keeps down."""
        self._programs.look_after(down)

    def recorded_revision(self) -> int | None:
        """Returns the revision up to which the store can be compacted without a gap in the record, or None if any will do."""
        return min((revision or 0 for revision in self._witness.catch_up(CATCH_UP_S).values()), default=None)

    def is_settled(self, healed_s: float) -> bool:
        """Returns whether the properties can be judged: their key is written again, or else their time limit is over."""
        return all(any(write.value is not None and wanted.proves_recovery(write.at_s, healed_s) for write in self._witness.latest(wanted.key, 2))
                   if isinstance(wanted, Recovers) else self._clock() >= healed_s + wanted.within for wanted in self._properties)

    def judge(self, calms: Sequence[tuple[float, float]], faults: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
        """Returns the verdicts as the result has them. `calms` are the times from a heal to the next fault or the end."""
        if not self._properties and not self.copies:
            return []
        evidence = self._evidence(calms, faults, self._catch_up(HANG_LIMIT_S))
        self.evidence = dataclasses.replace(evidence, unanswered=self.reach.unanswered(evidence.writes))
        found = judge_all(self._properties, self.evidence)
        exits = crashes.judge_exits(self.evidence, self._programs.restarted, longest_lease_s(self._addresses) or 0.0)
        found.append(exits.to_dict(crashes.NAME))
        self.summary = summarize(self._properties, self.evidence, found)
        return found

    def violation(self, calms: Sequence[Interval], faults: Sequence[Mapping[str, Any]], fails: Callable[[dict[str, Any]], bool]) -> str | None:
        """Returns the name of a check that has failed so far, while the run goes on. `fails` decides on each verdict. Runs no command."""
        def first(recorded: Sequence[Keys], lease_s: float) -> str | None:
            evidence = self._evidence(calms, faults, recorded)
            found = judge_all([wanted for wanted in self._properties if not isinstance(wanted, Command)], evidence)
            found.append(crashes.judge_exits(evidence, self._programs.restarted, lease_s, is_final=False).to_dict(crashes.NAME))
            return next((str(verdict["name"]) for verdict in found if fails(verdict)), None)
        if first(self._witness.complete(), 0.0) is None:
            return None
        # The record may only be behind the store. Asking the store can block, so it is done only now.
        return first(self._catch_up(CATCH_UP_S), longest_lease_s(self._addresses) or 0.0)

    def _catch_up(self, within_s: float) -> list[Keys]:
        return [keys for keys, revision in self._witness.catch_up(within_s).items() if revision is not None]

    def _evidence(self, calms: Sequence[Interval], faults: Sequence[Mapping[str, Any]], recorded: Sequence[Keys]) -> Evidence:
        lives = {copy.name: copy.lives for copy in self.copies}
        return Evidence(
            self._witness.writes(), {copy.name: copy.lines for copy in self.copies}, calms, self._environment, faults, recorded,
            {copy.name: copy.errors for copy in self.copies}, lives, {one.wanted.key: dict(one.owners) for one in self._leaderships},
            [copy.name for copy in self.copies if copy.is_truncated])
