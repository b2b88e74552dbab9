"""The user's service beside a cluster: its programs, the record of their writes, and the verdicts on both."""

import contextlib
import dataclasses
import math
import re
from typing import Any, Callable, Mapping, Sequence

from cluster import HANG_LIMIT_S

from chaos import crashes, readiness
from chaos.aim import Aim, Leadership
from chaos.evidence import Evidence, Interval, Keys
from chaos.leader_probe import LeaderProbe
from chaos.liveness import Agrees, Cache, Recovers
from chaos.machine import Machine
from chaos.places import Places
from chaos.probes import ProbedLeadership
from chaos.properties import Command, Property, judge_all, keys_of
from chaos.reach import Reach
from chaos.safety import OneLeader
from chaos.scenario import LEASE_MAX_S, ProgramSpec
from chaos.service_summary import summarize
from chaos.target import Target
from chaos.witness import Witness

CATCH_UP_S = 2.0  # before a compaction, and before a run stops early
RESTART_AFTER_S = 0.5
EXPIRY_SHOWS_S = 2.0  # after its TTL, the loss of a lease has had its effect


class Service:
    """Starts the programs at once, and `close` kills them. Without programs and properties it does nothing.
    `wait` lets time pass, and calls `look_after` meanwhile."""

    def __init__(
        self,
        programs: Sequence[ProgramSpec],
        properties: Sequence[Property],
        target: Target,
        voters: int,
        clock: Callable[[], float],
        wait: Callable[[float], None],
        lease_max_s: float = LEASE_MAX_S,
    ):
        self.evidence: Evidence | None = None  # set by `judge`
        self.summary: dict[str, Any] | None = None  # likewise; the field `service` of the result
        self._addresses = list(target.addresses.values())
        self._environment = target.environment
        self._properties = properties
        self._voters = voters
        self._clock = clock
        self._calms: list[Interval] = [(0.0, 0.0)]  # the first one begins when the service is up, and the others after a heal
        relay = target.faults if programs and target.faults is not None and target.faults.why_not("cut_program") is None else None
        with contextlib.ExitStack() as stack:
            self._witness = stack.enter_context(Witness(self._addresses, filter(None, map(keys_of, properties)), clock))
            self._began_s = clock()
            places = stack.enter_context(contextlib.closing(Places(programs, target.environment, target.directory, relay)))
            self._filled = {word: places.filled(word) for wanted in properties if isinstance(wanted, Command) for word in wanted.run}
            self.copies = [
                stack.enter_context(contextlib.closing(Machine(name, spec, places, target.environment, target.directory, clock)))
                for spec in programs
                for name in spec.names()
            ]
            self._readiness = readiness.Readiness(self.copies, places, clock, wait)
            self.reach = Reach(relay, self.copies, self._has_written)
            for copy in self.copies:
                copy.start()
            self._leaderships = [
                stack.enter_context(Leadership(wanted, self._witness, self._addresses, self.copies)) for wanted in properties if isinstance(wanted, OneLeader)
            ]
            self._probed = {
                wanted.program: stack.enter_context(ProbedLeadership(wanted, self.copies, places, clock))
                for wanted in properties
                if isinstance(wanted, LeaderProbe)
            }
            self.aim = Aim([*self._leaderships, *self._probed.values()], self._addresses, [copy for copy in self.copies if copy.spec.faults], lease_max_s)
            self.close = stack.pop_all().close

    def look_after(self, down: set[str]) -> None:
        """Records exits, and restarts the copies that are to be restarted. `down` are those that a fault keeps down."""
        for copy in self.copies:
            if copy.has_exited_for(RESTART_AFTER_S) and copy.spec.restart and copy.name not in down:
                copy.start()

    def recorded_revision(self) -> int | None:
        """Returns the revision up to which the store can be compacted without a gap in the record, or None if any will do."""
        return min((revision or 0 for revision in self._witness.catch_up(CATCH_UP_S).values()), default=None)

    # ---- The course of a run. ----

    def wait_until_up(self, say: Callable[[str], None]) -> None:
        """Blocks until faults can begin. Raises Refused if a program does not meet its `ready` condition."""
        if self.copies:
            say("waiting until the service is up")
        if missing := self._readiness.wait_for_start(lambda: next(filter(None, map(self._missing, self._properties)), "")):
            say(f"the service is not up: {missing}. If it needs more time, give its programs a `ready` condition")
        self._calms[0] = self._clock(), math.inf
        if self.copies and (lease_s := self.aim.lease_s()):  # read now, because a service that dies has no lease later
            say(f"faults and recoveries wait for leases of {lease_s:g} s, which makes the run longer; `lease-max` in a scenario limits that")

    def broken(self) -> None:
        """Ends the time without faults."""
        self._calms[-1] = self._calms[-1][0], self._clock()

    def healed(self) -> None:
        """Blocks until restarted copies are up, and then begins a time without faults."""
        self._readiness.wait_for_restarts()
        self._calms.append((self._clock(), math.inf))

    def settling(self, extends: Callable[[float, float], bool] = lambda _since_s, _now_s: False) -> Callable[[], bool]:
        """Returns a function that says whether the last heal can be judged. Damage can show as late as one lease TTL after a heal, so
        the service must work after that time, or else miss its time limit. `extends` can put off that limit."""
        if len(self._calms) < 2 or not (self.copies or self._properties):
            return lambda: True
        healed_s, lease_s = self._calms[-1][0], self.aim.lease_s()
        expired_s = healed_s + (lease_s + EXPIRY_SHOWS_S if lease_s else 0.0)
        since_s = max(expired_s, self._clock())

        def is_settled(wanted: Property) -> bool:
            from_s = since_s
            if isinstance(wanted, Recovers):
                works = any(
                    write.value is not None and write.at_s >= from_s and wanted.proves_recovery(write.at_s, healed_s)
                    for write in self._witness.latest(wanted.key, 2)
                )
            elif isinstance(wanted, LeaderProbe):
                from_s = max(since_s, expired_s + wanted.proof_s)
                works = self._probed[wanted.program].has_leader_since(from_s)
            else:
                return self._clock() >= expired_s + wanted.within
            return works or (self._clock() > from_s + wanted.within + self._readiness.startup_s and not extends(from_s, self._clock()))

        return lambda: self._clock() >= expired_s and all(map(is_settled, self._properties))

    def _has_written(self, keys: Keys | None = None) -> bool:
        return any(last.at_s > self._began_s for key, (last,) in self._witness.writes(last=1).items() if keys is None or key in keys)

    def _missing(self, wanted: Property) -> str:
        """Returns the sign of life that the property still waits for, or ""."""
        if isinstance(wanted, LeaderProbe):
            probed = self._probed[wanted.program]
            return "" if probed.token() else f"no copy leads, and the probe gave {probed.probes[0].said}"
        if isinstance(wanted, (Agrees, Cache)):
            return next(
                (
                    f"{copy.name} has printed no line that matches {wanted.line}"
                    for copy in self.copies
                    if copy.spec.name == wanted.program and not any(re.search(wanted.line, text) for _, text in copy.lines)
                ),
                "",
            )
        keys = keys_of(wanted)
        return "" if keys is None or self._has_written(keys) else f"{keys.text} has not been written"

    # ---- Verdicts. ----

    def record(self, faults: Sequence[Mapping[str, Any]]) -> Evidence:
        """Waits until all present writes are recorded, and returns the record."""
        end_s = self._clock()
        evidence = self._evidence(faults, self._catch_up(HANG_LIMIT_S), end_s)
        return dataclasses.replace(evidence, unanswered=self.reach.unanswered(evidence.writes))

    def judge(self, faults: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
        """Returns the verdicts as the result has them."""
        if not self._properties and not self.copies:
            return []
        self.evidence = self.record(faults)
        found = judge_all(self._properties, self.evidence) + self._judge_programs(self.evidence, self.aim.lease_s(), True)
        self.summary = summarize(self._properties, self.evidence, found)
        return found

    def violation(self, faults: Sequence[Mapping[str, Any]], fails: Callable[[dict[str, Any]], bool]) -> str | None:
        """Returns the name of a check that has failed so far, while the run goes on. `fails` decides on each verdict. Runs no command."""
        end_s = self._clock()

        def first(recorded: Sequence[Keys], lease_s: float) -> str | None:
            evidence = self._evidence(faults, recorded, end_s)
            found = judge_all([wanted for wanted in self._properties if not isinstance(wanted, Command)], evidence)
            return next((str(verdict["name"]) for verdict in found + self._judge_programs(evidence, lease_s, False) if fails(verdict)), None)

        if first(self._witness.complete(), 0.0) is None:
            return None
        # The record may only be behind the store. Asking the store can block, so it is done only now.
        return first(self._catch_up(CATCH_UP_S), self.aim.lease_s())

    def _judge_programs(self, evidence: Evidence, lease_s: float, is_final: bool) -> list[dict[str, Any]]:
        exits = crashes.judge_exits(evidence, {copy.name for copy in self.copies if copy.spec.restart}, lease_s, is_final)
        return [exits.to_dict(crashes.NAME), *(outcome.to_dict(readiness.NAME) for outcome in self._readiness.outcomes())]

    def _catch_up(self, within_s: float) -> list[Keys]:
        return [keys for keys, revision in self._witness.catch_up(within_s).items() if revision is not None]

    def _evidence(self, faults: Sequence[Mapping[str, Any]], recorded: Sequence[Keys], end_s: float) -> Evidence:
        lives = {copy.name: copy.lives for copy in self.copies}
        lead_in, *calms = [(from_s, min(to_s, end_s)) for from_s, to_s in self._calms]
        return Evidence(
            self._witness.writes(),
            {copy.name: copy.lines for copy in self.copies},
            calms,
            self._environment,
            faults,
            recorded,
            {copy.name: copy.errors for copy in self.copies},
            lives,
            {one.wanted.key: dict(one.owners) for one in self._leaderships},
            [copy.name for copy in self.copies if copy.is_truncated],
            lead_in=lead_in,
            startup_s=self._readiness.startup_s,
            voters=self._voters,
            answers={copy: list(answers) for probed in self._probed.values() for copy, answers in probed.answers.items()},
            filled=self._filled,
        )
