"""Finds out what faults have done to the user's programs. A fault that did not reach them is no evidence."""

import dataclasses
import time
from typing import Any, Callable, Sequence

from cluster import Faults

from chaos.kinds import KINDS
from chaos.machine import Machine

# The field of cluster.links.Impact that shows each kind of fault.
IMPACTS = {
    "cut-program": "cut",
    "disconnect-program": "disconnected",
    "lose-program-answers": "lost_answers",
    "partition-program": "partitioned",
    "blackhole-program": "blackholed",
}
OF_CLIENTS = ("cut-clients", "delay-clients", "lose-answers")  # they affect only the member's own clients


@dataclasses.dataclass(eq=False)
class _Watched:
    record: dict[str, Any]  # the fault, as the result has it
    reached: set[str] = dataclasses.field(default_factory=set)
    began: float = dataclasses.field(default_factory=time.monotonic)
    hits: dict[str, int] = dataclasses.field(default_factory=dict)  # by copy, before the fault
    hits_quorum: bool = False


class Reach:
    """Adds the field `reached` to the record of each fault that can miss the service: the copies that it has affected, or its members if
    the service depended on them. `has_written` says whether the service has written to the store."""

    def __init__(self, relay: Faults | None, copies: Sequence[Machine] = (), has_written: Callable[[], bool] = lambda: False):
        self._relay = relay
        self._copies = {copy.name: copy for copy in copies}
        self._has_written = has_written
        self._in_force: list[_Watched] = []
        if relay is not None:
            for copy in copies:
                relay.track(copy)

    def used_member(self, preferred: str | None = None) -> str | None:
        """Returns the member that the preferred copy has used last, or else another copy."""
        copies = sorted(self._copies, key=lambda copy: (copy != preferred, not self._copies[copy].spec.faults))
        return next(filter(None, (self._relay.use_of(copy).latest for copy in copies if self._relay is not None)), None)

    def uses_store(self) -> bool:
        return self._has_written() or self.used_member() is not None

    def begin(self, record: dict[str, Any], hits_quorum: Callable[[], bool] = lambda: False) -> None:
        """Starts to watch a fault that is about to begin. `hits_quorum` says whether its members matter to the clients of all others."""
        kind = KINDS[record["kind"]]
        watched = _Watched(record)
        if kind.name in IMPACTS:
            self._collect(record["members"])
        elif kind.needs_preload:
            watched.hits = {copy: self._copies[copy].hits()[kind.name] for copy in record["members"]}
        elif kind.hits == "program" or self._relay is None:
            return
        else:
            watched.hits_quorum = kind.name not in OF_CLIENTS and hits_quorum()
        self._in_force.append(watched)

    def end(self, record: dict[str, Any]) -> list[str]:
        """Completes the record of a fault that has ended. Returns the names of the targets that it did not reach."""
        watched = next((one for one in self._in_force if one.record is record), None)
        if watched is None:
            return []
        of_members = KINDS[record["kind"]].hits != "program"
        if not of_members:
            self._collect(record["members"])
            watched.reached |= {copy for copy, hits in watched.hits.items() if self._copies[copy].hits()[record["kind"]] > hits}
        elif (watched.hits_quorum and self.uses_store()) or self._has_used(record["members"], watched.began):
            watched.reached.update(record["members"])
        self._in_force.remove(watched)
        record["reached"] = [name for name in record["members"] if name in watched.reached]
        missed = [name for name in record["members"] if name not in watched.reached]
        if record["kind"] == "power-loss-program":
            return [f"the file {files[0]} of {copy}" if (files := self._copies[copy].untracked) else copy for copy in missed]
        return ["the service"] if missed and of_members else missed

    def _has_used(self, members: Sequence[str], since: float) -> bool:
        assert self._relay is not None
        return any(
            member in members and unused_s <= time.monotonic() - since
            for copy in self._copies
            for member, unused_s in self._relay.use_of(copy).unused_s.items()
        )

    def _collect(self, copies: Sequence[str]) -> None:
        """Credits each copy's latest impact to all of its faults in force, because faults can overlap."""
        if self._relay is None:
            return
        for copy in copies:
            impact = self._relay.take_impact(copy)
            for watched in self._in_force:
                kind = watched.record["kind"]
                if kind in IMPACTS and copy in watched.record["members"] and getattr(impact, IMPACTS[kind]):
                    watched.reached.add(copy)
