"""The user's service beside a cluster: its programs, the record of their writes, and the verdicts on both."""

import contextlib
import math
import re
import time
from typing import Any, Callable, Mapping, Sequence

from cluster import HANG_LIMIT_S

from chaos import crashes, readiness, sharing
from chaos.aim import Aim, Leadership
from chaos.calms import Calms, seldom
from chaos.evidence import Evidence, Keys
from chaos.leader_probe import LeaderProbe
from chaos.liveness import IN_FLIGHT_S, Agrees, Cache, Recovers
from chaos.machine import Machine
from chaos.overload import AMPLE_S
from chaos.places import Places
from chaos.probes import ProbedLeadership
from chaos.properties import OF_COPIES, Command, Property, judge_all, keys_of
from chaos.reach import Reach
from chaos.registry import KILLING, Registry
from chaos.safety import NoLostUpdate, OneLeader
from chaos.scenario import LEASE_MAX_S, ProgramSpec
from chaos.schedule import Fault
from chaos.service_summary import store_state, summarize
from chaos.take_over import DISABLING
from chaos.target import Target
from chaos.traffic import Step, Traffic
from chaos.witness import Witness

CATCH_UP_S = 2.0  # before a compaction, and before a run stops early
RESTART_AFTER_S = 0.5
EXPIRY_SHOWS_S = 2.0  # after its TTL, the loss of a lease has had its effect
REQUEST_WITHIN_S = 12.0  # for a request of a work loop, which has recurred in a shorter calm round
OTHERS_WITHIN_S = 5.0  # after a lease, for a write of another copy while one is paused at a request
LEASELESS_S = 4.0  # a fault of a service without leases outlasts the usual timeouts of requests instead
MISSED_MIN = 5  # keys that were put, and that were deleted, because a later change of the same key hides a missed one
MISSED_WITHIN_S = 20.0
DELETES_WITHIN_S = 5.0  # or else the service deletes nothing
CALM_S = (3.0, 10.0)  # the shortest and the longest calm round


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
        self._target = target
        self._began_at = time.time()
        self._store: dict[str, Any] | None = None  # its state at the first violation
        self._calms = Calms(properties, self, clock)
        relay = target.faults if programs and target.faults is not None and target.faults.why_not("cut_program") is None else None
        with contextlib.ExitStack() as stack:
            self._witness = stack.enter_context(Witness(self._addresses, filter(None, map(keys_of, properties)), clock))
            self._began_s = clock()
            self._places = places = stack.enter_context(contextlib.closing(Places(programs, target.environment, target.directory, relay)))
            self._filled = {word: places.filled(word) for wanted in properties if isinstance(wanted, Command) for word in wanted.run}
            self.copies = [
                stack.enter_context(contextlib.closing(Machine(name, spec, places, target.environment, target.directory, clock)))
                for spec in programs
                for name in spec.names()
            ]
            self._readiness = readiness.Readiness(self.copies, places, clock, wait)
            self.reach = Reach(relay, self.copies, self._has_written)
            self._traffic = Traffic(relay, {copy.name: copy.spec.name for copy in self.copies}, list(filter(None, map(keys_of, properties))))
            for copy in self.copies:
                copy.start()
            self._leaderships = [
                stack.enter_context(Leadership(wanted, self._witness, self._addresses, self.copies, self._writer_of))
                for wanted in properties
                if isinstance(wanted, OneLeader)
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
        self._traffic.collect()
        for copy in self.copies:
            if copy.has_exited_for(RESTART_AFTER_S) and (copy.spec.restart or copy.is_hit_at_start) and copy.name not in down:
                copy.is_hit_at_start = False
                copy.start()

    def shared_resource(self, directory: str | None) -> str:
        """Returns what the programs use that their twins on another cluster would use too, or "". With the scenario's `directory`, it also
        looks for files that have changed."""
        own = ",".join([*self._addresses, *self._target.endpoints, self._target.zookeeper])
        ports = {*map(int, re.findall(r":(\d+)(?=,|$)", own)), *self._places.ports()}
        return sharing.shared_resource(self.copies, self._target.directory, ports, self._began_at, directory)

    def rivals_of(self, names: Sequence[str]) -> list[str]:
        """Returns the other copies of these copies' programs, unless the service does not use the store, or one of these leads."""
        programs = {copy.spec.name for copy in self.copies if copy.name in names}
        rivals = [copy.name for copy in self.copies if copy.spec.name in programs and copy.name not in names]
        return rivals if self.aim.known_leader() not in names and self.reach.uses_store() else []

    def _writer_of(self, revision: int) -> str | None:
        if self._traffic.writer_of(revision) is None:
            self._traffic.collect()
        return self._traffic.writer_of(revision)

    def recorded_revision(self) -> int | None:
        """Returns the revision up to which the store can be compacted without a gap in the record, or None if any will do."""
        return min((revision or 0 for revision in self._witness.catch_up(CATCH_UP_S).values()), default=None)

    # ---- The course of a run. ----

    def wait_until_up(self, say: Callable[[str], None]) -> bool:
        """Blocks until faults can begin, and returns true if the service is up. Raises Refused if a program does not meet its `ready` condition."""
        if self.copies:
            say("waiting until the service is up")
        if missing := self._readiness.wait_for_start(lambda: next(filter(None, map(self._missing, self._properties)), "")):
            say(f"the service is not up: {missing}. If it needs more time, give its programs a `ready` condition")
        self._calms.up()
        if self.copies and (lease_s := self.aim.lease_s()):  # read now, because a service that dies has no lease later
            say(f"faults and recoveries wait for leases of {lease_s:g} s, which makes the run longer; `lease-max` in a scenario limits that")
        return not missing

    def calm_round(self) -> Callable[[], bool]:
        """Returns a function that says whether the programs have had time to repeat their requests, including the renewals of their leases."""
        all_keys = list(filter(None, map(keys_of, self._properties)))
        from_s = math.inf  # when all of them had been written; a `ready` condition can be met long before

        def is_over() -> bool:
            nonlocal from_s
            if all(map(self._has_written, all_keys)) or self._clock() > self._calms.up_s + readiness.START_MAX_S:
                from_s = min(from_s, self._clock())
            took_s = self._clock() - from_s
            least_s = min(max(CALM_S[0], self.aim.lease_s() * 2 / 3 + 1), CALM_S[1])
            return took_s >= CALM_S[1] or (took_s >= least_s and all(step.recurs for step in self.steps() if step.is_watched and step.changed))

        return is_over

    def steps(self) -> list[Step]:
        """Returns the different requests of the programs so far."""
        return self._traffic.steps({write.revision for writes in self._witness.writes().values() for write in writes})

    def expiry_s(self) -> float:
        """Returns how long after a heal the loss of a lease can show."""
        lease_s = self.aim.lease_s()
        return lease_s + EXPIRY_SHOWS_S if lease_s else 0.0

    def request_within_s(self, after_restart: bool) -> float:
        """Returns how long a fault waits for its request. After a restart, the leases of the previous processes have to expire first."""
        return max(REQUEST_WITHIN_S, self.expiry_s() + 2 * self._readiness.startup_s + CALM_S[0] if after_restart else 0.0)

    def outlived(self, fault: Fault, hit: set[str], down: set[str], is_outage: bool) -> Callable[[], bool] | None:
        """To be called just before a fault with `past_lease` begins. Returns a function that says whether the fault has lasted long enough for
        the properties to judge it, or None if there is nothing to wait for."""
        began_s = self._clock()
        needs_successor = fault.kind in DISABLING and self.reach.uses_store()
        successor_s = self._within_s() + fault.grace_s + self._readiness.startup_s if needs_successor else None
        conditions = list(filter(None, [self.aim.lease_outlived(hit, down, is_outage, successor_s)]))
        if not conditions and self.reach.uses_store():
            conditions.append(lambda: self._clock() >= began_s + LEASELESS_S)
        if fault.past_changes:
            conditions.append(self.has_missed_changes())
        for wanted in self._properties:
            if isinstance(wanted, Registry) and fault.kind in KILLING:
                conditions.append(self._vanished(wanted, hit))
            if isinstance(wanted, (OneLeader, NoLostUpdate)) and fault.request and len(self.copies) > 1:
                conditions.append(self._written(wanted.key, began_s + IN_FLIGHT_S, began_s + self.aim.lease_s() + OTHERS_WITHIN_S))
        return (lambda: all(condition() for condition in conditions)) if conditions else None

    def has_missed_changes(self) -> Callable[[], bool]:
        """Returns a function that says whether several keys of each cache have been put since now, and deleted if the service deletes any."""
        began_s = self._clock()

        def has_missed(wanted: Cache) -> bool:
            histories = [writes for key, writes in self._witness.writes().items() if key.startswith(wanted.prefix)]
            cached = [writes for writes in histories if [write.value for write in writes if write.at_s <= began_s][-1:] not in ([], [None])]
            put = sum(writes[-1].at_s > began_s and writes[-1].value is not None for writes in histories)
            deletes = any(write.value is None for writes in histories for write in writes) or self._clock() < began_s + DELETES_WITHIN_S
            deleted = sum(writes[-1].value is None for writes in cached)
            return put >= min(MISSED_MIN, len(histories)) and (deleted >= min(MISSED_MIN, len(cached)) or not deletes)

        caches = [wanted for wanted in self._properties if isinstance(wanted, Cache)]
        return seldom(lambda: self._clock() > began_s + MISSED_WITHIN_S or all(map(has_missed, caches)), self._clock)

    def _vanished(self, wanted: Registry, hit: set[str]) -> Callable[[], bool]:
        deadline_s = self._clock() + wanted.vanish_s(self.aim.lease_s()) + AMPLE_S
        return seldom(lambda: self._clock() > deadline_s or hit.isdisjoint(wanted.registered(self.present())), self._clock)

    def _written(self, key: str, since_s: float, deadline_s: float) -> Callable[[], bool]:
        return lambda: self._clock() > deadline_s or any(write.at_s > since_s for write in self._witness.latest(key, 1))

    def broken(self) -> None:
        """Ends the time without faults."""
        self._calms.broken()
        for copy in self.copies:
            copy.is_hit_at_start &= not copy.is_running()

    def healed(self, grace_s: float = 0.0) -> None:
        """Blocks until restarted copies are up, and then begins a time without faults. With `grace_s` it begins only when the service is
        back, or after that time."""
        self._readiness.wait_for_restarts()
        self._calms.healed(grace_s)

    def settling(self, extends: Callable[[float, float], bool] = lambda _since_s, _now_s: False) -> Callable[[], bool]:
        """Returns a function that says whether the last heal can be judged. `extends` can put off the time limits."""
        return self._calms.settling(self.expiry_s(), self._readiness.startup_s, extends) if self.copies or self._properties else lambda: True

    def works(self, wanted: Property, since_s: float, healed_s: float) -> bool:
        """Returns true if the service has shown since then that it works, or if the property has no time limit."""
        if isinstance(wanted, Recovers):
            writes = self._witness.latest(wanted.key, 2)
            return any(write.value is not None and write.at_s >= since_s and wanted.proves_recovery(write.at_s, healed_s) for write in writes)
        if isinstance(wanted, LeaderProbe):
            return self._probed[wanted.program].has_leader_since(since_s)
        return not isinstance(wanted, OF_COPIES) or wanted.holds(self.present(), since_s)

    def _within_s(self) -> float:
        return max((wanted.within for wanted in self._properties), default=0.0)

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
        if isinstance(wanted, Registry) and None not in (registered := wanted.registered(self.present())):
            missing = (copy.name for copy in self.copies if copy.spec.name == wanted.program and copy.name not in registered)
            return next((f"{name} has no key below {wanted.prefix}" for name in missing), "")
        keys = keys_of(wanted)
        return "" if keys is None or self._has_written(keys) else f"{keys.text} has not been written"

    # ---- Verdicts. ----

    def record(self, faults: Sequence[Mapping[str, Any]]) -> Evidence:
        """Waits until all present writes are recorded, and returns the record."""
        end_s = self._clock()
        return self._evidence(faults, self._catch_up(HANG_LIMIT_S), end_s)

    def judge(self, faults: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
        """Returns the verdicts as the result has them."""
        if not self._properties and not self.copies:
            return []
        self.evidence = self.record(faults)
        found = judge_all(self._properties, self.evidence) + self._judge_programs(self.evidence, self.aim.lease_s(), True)
        if any(verdict["verdict"] == "FAIL" for verdict in found):
            self._save_store()
        self.summary = summarize(self._properties, self.evidence, found) | {"store": self._store}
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
        if (name := first(self._catch_up(CATCH_UP_S), self.aim.lease_s())) is not None:
            self._save_store()
        return name

    def _save_store(self) -> None:
        self._store = self._store or store_state(self._addresses, self._clock(), self._writer_of)

    def present(self) -> Evidence:
        """Returns the record so far, without the faults. It may be behind the store."""
        return self._evidence((), self._witness.complete(), self._clock())

    def _judge_programs(self, evidence: Evidence, lease_s: float, is_final: bool) -> list[dict[str, Any]]:
        exits = crashes.judge_exits(evidence, {copy.name for copy in self.copies if copy.spec.restart}, lease_s, is_final)
        return [exits.to_dict(crashes.NAME), *(outcome.to_dict(readiness.NAME) for outcome in self._readiness.outcomes())]

    def _catch_up(self, within_s: float) -> list[Keys]:
        return [keys for keys, revision in self._witness.catch_up(within_s).items() if revision is not None]

    def _evidence(self, faults: Sequence[Mapping[str, Any]], recorded: Sequence[Keys], end_s: float) -> Evidence:
        lives = {copy.name: copy.lives for copy in self.copies}
        lead_in, *calms = self._calms.until(end_s)
        writes = self._witness.writes()
        self._traffic.collect()
        writers = {write.revision: copy for of_key in writes.values() for write in of_key if (copy := self._traffic.writer_of(write.revision))}
        return Evidence(
            writes,
            {copy.name: copy.lines for copy in self.copies},
            calms,
            self._environment,
            faults,
            recorded,
            {copy.name: copy.errors for copy in self.copies},
            lives,
            {one.wanted.key: dict(one.owners) for one in self._leaderships},
            [copy.name for copy in self.copies if copy.is_truncated],
            unanswered=sorted(filter(self._traffic.is_unanswered, writers)),
            lead_in=lead_in,
            startup_s=self._readiness.startup_s,
            voters=self._voters,
            answers={copy: list(answers) for probed in self._probed.values() for copy, answers in probed.answers.items()},
            filled=self._filled,
            writers=writers,
            lease_s=self.aim.longest_seen_s,
            within_s=self._within_s(),
            end_s=end_s,
        )
