"""Carries out a schedule on a cluster, and remembers what was done to whom."""

import contextlib
import dataclasses
import itertools
from typing import Any, Callable, Protocol, Sequence

from cluster import Binary, FaultRefused, Faults

from chaos.kinds import FOLLOWERS, KINDS, LEADER, LEADING_COPY, OTHER_COPIES, STANDBY_COPIES, USED_MEMBER, Hit, Kind, listed
from chaos.schedule import TRAPS, Fault, Schedule
from chaos.service import Service

# They need a process that runs: what is done to one that is down already would be undone too early.
_NEED_RUNNING = ("kill", "pause", "kill-program", "pause-program", "kill-program-parent", "power-loss-program")
LOOK_AT_LEASE_EVERY_S = 0.05


class Listener(Protocol):
    """Who wants to know when the cluster is whole, and when it is not."""

    def broken(self) -> None:
        """A fault begins, and none was in force."""

    def happened(self, text: str) -> None:
        """A fault is in force."""

    def healed(self, disk_was_full: bool) -> None:
        """No fault is in force any more."""


@dataclasses.dataclass
class _Happening:
    """A fault in force: what it hit, and its line in the result."""

    kind: Kind
    hit: Hit
    record: dict[str, Any]
    fault: Fault


def _steps_of(faults: Sequence[Fault], first: int = 0) -> list[tuple[float, bool, int]]:
    """Returns the time, whether it is a start, and the number of each fault. The next step is the last, and ends come before starts."""
    steps = [step for number, fault in enumerate(faults, first) for step in ((fault.at_s, True, number), (fault.end_s, False, number))]
    return sorted(steps, reverse=True)


class Nemesis:
    """`clock` says how many seconds the run has lasted, `leader` which member leads, if any. Without `faults` only programs of
    the user's can be hit. Faults that aim at the leading copy, or outlast a lease, need `service`."""

    def __init__(
        self,
        schedule: Schedule,
        faults: Faults | None,
        members: Sequence[Any],
        programs: Sequence[Any],
        clock: Callable[[], float],
        leader: Callable[[], str | None],
        listener: Listener,
        versions: Sequence[Binary] = (),
    ):
        self._schedule = schedule
        self._faults = faults
        self._members = members
        self._programs = programs
        self._clock = clock
        self._leader = leader
        self._listener = listener
        self._versions = versions
        self._steps = _steps_of(schedule.faults)
        self._behind_s = 0.0  # how late the latest heal was: all that follows is put off by it, so that there is calm in between
        self._numbers = itertools.count(len(schedule.faults))
        self._in_force: dict[int, _Happening] = {}
        self._over: set[int] = set()  # in force, though their time is over
        self._down: set[str] = set()
        self._may_end: set[str] = set()  # members that a fault in force may make end themselves
        self._disk_was_full = False
        self._lease_wait: tuple[float, Callable[[], bool]] | None = None  # since when, and whether it is over
        self._last_hit: list[str] = []  # by the previous fault
        self._has_trap = False  # for the next fault
        self._grace_s = 0.0  # after the next heal
        self._settles = False  # the next round waits for the service
        self.service: Service | None = None
        self.records: list[dict[str, Any]] = []  # as the result has them
        self.skipped = 0  # faults whose target was down already
        self.missed: list[Fault] = []  # whose request did not come

    @property
    def down(self) -> set[str]:
        """Members and programs that a fault keeps down, or may have ended."""
        return self._down | self._may_end

    @property
    def is_broken(self) -> bool:
        return bool(self._in_force)

    @property
    def next_s(self) -> float | None:
        """When there is something to do again."""
        if self._lease_wait is not None:
            return self._clock() + LOOK_AT_LEASE_EVERY_S
        return self._steps[-1][0] + self._behind_s if self._steps else None

    @property
    def end_s(self) -> float:
        """When the schedule is over, as far as is known now. Its time stands still while a fault waits for a lease to expire."""
        return self._clock() + LOOK_AT_LEASE_EVERY_S if self._lease_wait is not None else self._schedule.seconds + self._behind_s

    @property
    def begun(self) -> Schedule:
        """The schedule without the faults that are still to come."""
        waiting = {number for _, begins, number in self._steps if begins}
        return Schedule(self._schedule.seconds, tuple(fault for number, fault in enumerate(self._schedule.faults) if number not in waiting))

    def extend(self, faults: Sequence[Fault], rest_s: float) -> None:
        """Appends a round to a schedule that is over, and begins it now. Its times are relative to its start."""
        first, begin_s = len(self._schedule.faults), self._schedule.seconds
        added = [dataclasses.replace(fault, at_s=round(begin_s + fault.at_s, 3)) for fault in faults]
        self._schedule = Schedule(round(max(fault.end_s for fault in added) + rest_s, 3), (*self._schedule.faults, *added))
        self._steps = _steps_of(added, first)
        self._behind_s = self._clock() - begin_s
        self._settles = False

    def waits_for_lease(self) -> bool:
        """Returns whether a fault still waits for a lease to expire. Postpones the rest of the schedule once it does not."""
        if self._lease_wait is not None and self._lease_wait[1]():
            self.postpone(self._clock() - self._lease_wait[0])
            self._lease_wait = None
        return self._lease_wait is not None

    def postpone(self, seconds: float) -> None:
        """Moves the rest of the schedule, and its end."""
        self._behind_s += seconds

    def advance(self) -> None:
        """Begins and ends what is due."""
        while not self.waits_for_lease() and self.next_s is not None and self.next_s <= self._clock():
            if self._settles and not self._in_force and self.service is not None:
                self._settles, self._lease_wait = False, (self._clock(), self.service.settling())
                continue
            at_s, begins, number = self._steps[-1]
            if begins and self._schedule.faults[number].request and not self._has_trap:
                self._set_trap(self._schedule.faults[number])
                continue
            self._steps.pop()
            if begins and self._has_trap:
                self._begin_at_request(number, self._schedule.faults[number])
            elif begins:
                self._begin(number, self._schedule.faults[number])
            elif number in self._in_force:
                self._end(number)
            if not self._in_force:
                self._behind_s = max(self._behind_s, self._clock() - at_s)

    def begin(self, fault: Fault) -> int | None:
        """Begins one that no schedule has, whatever its times say; returns its number for `end`, or None if all that it was to
        hit are down."""
        number = next(self._numbers)
        self._begin(number, fault)
        return number if number in self._in_force else None

    def end(self, number: int) -> None:
        """Ends what `begin` has begun; what only all can end together goes on until then."""
        self._end(number)

    def heal(self) -> None:
        """Ends everything at once; nothing comes after it."""
        self._steps = []
        self._lease_wait = None
        if self._in_force or self._has_trap:
            self._has_trap = False
            self._heal_all()

    def _set_trap(self, fault: Fault) -> None:
        """Lets the relay wait for the fault's request. The schedule stands still meanwhile."""
        assert self._faults is not None and self.service is not None
        faults, names = self._faults, [name for name in self._resolve(fault.members) if name not in self._down]
        copies = [copy for copy in self._programs if copy.name in names and fault.restart]
        began_s = self._clock()
        if copies and not self._in_force:
            self._broken()
        for copy in copies:
            copy.kill()
        faults.set_trap(names, fault.request, TRAPS[fault.kind, bool(fault.before)], fault.changed)
        for copy in copies:
            copy.start()
        if copies:
            text = f"{listed(names)} restarted"
            self.records.append({"from_s": round(began_s, 3), "to_s": round(self._clock(), 3), "kind": "kill-program", "members": names, "text": text})
            self._listener.happened(text)
        deadline_s = self._clock() + self.service.request_within_s(fault.restart)
        self._has_trap = True
        self._lease_wait = began_s, lambda: faults.sprung_trap() is not None or self._clock() > deadline_s

    def _begin_at_request(self, number: int, fault: Fault) -> None:
        assert self._faults is not None and self.service is not None
        self._has_trap = False
        # The service may have to wait for a lease that the fault has orphaned.
        self._grace_s = max(self._grace_s, self.service.expiry_s())
        if (sprung := self._faults.sprung_trap()) is not None:
            (copy,) = (copy for copy in self._programs if copy.name == sprung.program)
            if fault.kind == "pause-program":
                copy.pause()  # at once, before its request times out
            self._begin(number, dataclasses.replace(fault, members=(copy.name,)), sprung.name)
            copy.is_hit_at_start = fault.restart
        if number not in self._in_force:
            self._faults.clear_trap()
            self.missed.append(fault)
            self._last_hit = []
            self._listener.happened(f"{fault.kind} had no effect, because no copy sent {fault.request}")
            if fault.restart and not self._in_force:
                self._healed(False)

    def _begin(self, number: int, fault: Fault, request: str = "") -> None:
        """`request` is the one at which the relay has stopped the copy, or lost its answer."""
        if fault.members == (OTHER_COPIES,) and not self._resolve(fault.members):
            return  # the calm goes on
        kind = KINDS[fault.kind]
        everybody = self._programs if kind.hits == "program" else self._members
        began_s = self._clock()
        ends_calm = not self._in_force
        is_aimed = bool({LEADING_COPY, OTHER_COPIES, STANDBY_COPIES} & set(fault.members)) or fault.past_lease
        if ends_calm and is_aimed:
            self._broken()  # already now, because the search for the leading copy may pause copies
        names = self._resolve(fault.members)
        targets = [one for name in names for one in everybody if one.name == name]
        if kind.name in _NEED_RUNNING:
            targets = [target for target in targets if target.name not in self._down and target.is_running()]
        if not targets:
            self.skipped += 1
            if ends_calm and is_aimed:
                self._healed(False)
            return
        if ends_calm and not is_aimed:
            self._broken()
        hit = Hit(
            self._faults,
            targets,
            [one for one in everybody if one not in targets],
            fault.amount,
            fault.one_way,
            self._versions,
            self.service.recorded_revision if self.service is not None else lambda: None,
        )
        hit_names = [target.name for target in targets]
        is_done = bool(request) and kind.name == "lose-program-answers"
        self._last_hit = hit_names
        text = f"{hit.names} lost the answer to {request}" if is_done else kind.tells(hit)
        if request and not is_done:
            text += f" {'before' if fault.before else 'after'} {request}"
        text += ", following a restart of the copies" if fault.restart else ""
        if fault.past_lease and (is_over := self._lease_outlived(fault, hit)):
            self._lease_wait = began_s, is_over
            text += ", for longer than a lease"
        elif fault.past_changes and self.service is not None:
            self._lease_wait = began_s, self.service.has_missed_changes()
        elif is_aimed:
            self.postpone(self._clock() - began_s)
        self._settles |= fault.settle
        self._grace_s = max(self._grace_s, fault.grace_s)
        if kind.name in _NEED_RUNNING:
            self._down.update(hit_names)
        if kind.ends_member:
            self._may_end.update(hit_names)
        self._disk_was_full |= kind.fills_disk
        record = {"from_s": round(self._clock(), 3), "to_s": None, "kind": kind.name, "members": hit_names, "text": text}
        record |= {"grace_s": fault.grace_s} if fault.grace_s else {}
        self._in_force[number] = _Happening(kind, hit, record, fault)
        self.records.append(record)
        if self.service is not None and not is_done:
            self.service.reach.begin(record, lambda: not ends_calm or len(targets) >= len(hit.others) or self._leader() in (None, *hit_names))
        if not is_done:
            with contextlib.suppress(FaultRefused):  # a member ended just now; what was done to others is undone as ever
                kind.begin(hit)
        self._listener.happened(text)

    def _lease_outlived(self, fault: Fault, hit: Hit) -> Callable[[], bool] | None:
        of_members = KINDS[fault.kind].hits != "program"
        if self.service is None or (of_members and not self.service.reach.uses_store()):
            return None
        return self.service.outlived(fault, {target.name for target in hit.targets}, self._down, is_outage=of_members and not hit.others)

    def _resolve(self, names: Sequence[str]) -> list[str]:
        """The names of members for their parts; without a leader, the first member is taken for it."""
        if self.service is not None:
            service = self.service
            roles: dict[str, Callable[[], list[str]]] = {
                LEADING_COPY: lambda: [service.aim.leading_copy(self._down)],
                STANDBY_COPIES: lambda: service.aim.standby_copies(self._down),
                OTHER_COPIES: lambda: service.rivals_of(self._last_hit),
                USED_MEMBER: lambda: [service.reach.used_member(service.aim.known_leader()) or LEADER],
            }
            is_of_copies = not {LEADING_COPY, OTHER_COPIES, STANDBY_COPIES}.isdisjoint(names)
            names = list(dict.fromkeys(one for name in names for one in (roles[name]() if name in roles else [name])))
            if is_of_copies:
                return names
        if not {LEADER, *FOLLOWERS} & set(names):
            return list(names)  # no need to wait for one
        everybody = [member.name for member in self._members]
        leader = self._leader() or (everybody[0] if everybody else "")
        followers = [name for name in everybody if name != leader]
        parts = {LEADER: leader, **dict(zip(FOLLOWERS, followers, strict=False))}
        return [parts.get(name, name) for name in names]

    def _end(self, number: int) -> None:
        self._over.add(number)
        if self._in_force[number].fault.request and self._faults is not None:
            self._faults.clear_trap()  # first, so that the member gets a held request before the copy can cancel it
        if self._over >= self._in_force.keys():
            self._heal_all()
            return
        happening = self._in_force[number]
        if happening.kind.end is not None:
            happening.kind.end(happening.hit)
            self._close(number)
            last, *more = self._in_force.values()
            # The copy that was hit first has to take over now.
            if not more and last.fault.members == (OTHER_COPIES,) and last.fault.past_lease and (is_over := self._lease_outlived(last.fault, last.hit)):
                self._lease_wait = self._clock(), is_over

    def _close(self, number: int) -> None:
        happening = self._in_force.pop(number)
        happening.record["to_s"] = round(self._clock(), 3)
        if self.service is not None and (missed := self.service.reach.end(happening.record)):
            happening.record["text"] += f", without effect on {listed(missed)}"
            self._listener.happened(f"{happening.kind.name} had no effect on {listed(missed)}")
        if happening.kind.name in _NEED_RUNNING:
            self._down.difference_update(happening.record["members"])

    def _heal_all(self) -> None:
        for happening in self._in_force.values():
            if happening.kind.hits == "program" and happening.kind.end is not None:
                happening.kind.end(happening.hit)
        if self._faults is not None:
            self._faults.heal()
        for settle, hit in {one.kind.settle: one.hit for one in self._in_force.values()}.items():  # once for each kind
            if settle is not None:
                settle(hit)
        for number in list(self._in_force):
            self._close(number)
        self._over = set()
        self._may_end = set()
        disk_was_full, self._disk_was_full = self._disk_was_full, False
        self._healed(disk_was_full)

    def _broken(self) -> None:
        self._listener.broken()
        if self.service is not None:
            self.service.broken()

    def _healed(self, disk_was_full: bool) -> None:
        self._listener.healed(disk_was_full)
        if self.service is not None:
            began_s = self._clock()
            grace_s, self._grace_s = self._grace_s, 0.0
            self.service.healed(grace_s)
            self.postpone(self._clock() - began_s)
