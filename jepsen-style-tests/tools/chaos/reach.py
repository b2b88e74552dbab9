"""Finds out what the faults of links have done to the user's programs. A fault that touched no connection is no evidence."""

import base64
import dataclasses
from typing import Any, Mapping, Sequence

from cluster import Faults

from chaos.evidence import Write

# The field of cluster.links.Impact that shows each kind of fault.
IMPACTS = {"cut-program": "cut", "disconnect-program": "disconnected", "lose-program-answers": "lost_answers"}
SHORT_BYTES = 128


def is_sent_in(value: str, requests: bytes) -> bool:
    """Returns true if requests in plain text contain the value: as a JSON string in base64, or as gRPC and ZooKeeper send it."""
    raw = value.encode()
    # Both put the length first. Without it, a short value would match by chance.
    framed = bytes([len(raw)]) + raw if len(raw) < SHORT_BYTES else raw
    return bool(raw) and (framed in requests or b'"' + base64.b64encode(raw) + b'"' in requests)


@dataclasses.dataclass(eq=False)
class _Watched:
    record: dict[str, Any]  # the fault, as the result has it
    reached: set[str] = dataclasses.field(default_factory=set)
    unanswered: bytes = b""


class Reach:
    """Adds the field `reached` to the record of each such fault: the copies whose connections it has affected. Other faults are ignored."""

    def __init__(self, faults: Faults | None):
        self._faults = faults
        self._in_force: list[_Watched] = []
        self._ended: list[_Watched] = []

    def begin(self, record: dict[str, Any]) -> None:
        """Starts to watch a fault that is about to begin."""
        if record["kind"] in IMPACTS:
            self._collect(record["members"])
            self._in_force.append(_Watched(record))

    def end(self, record: dict[str, Any]) -> list[str]:
        """Completes the record of a fault that has ended. Returns the copies that it was aimed at, but did not reach."""
        watched = next((one for one in self._in_force if one.record is record), None)
        if watched is None:
            return []
        self._collect(record["members"])
        self._in_force.remove(watched)
        self._ended.append(watched)
        record["reached"] = [copy for copy in record["members"] if copy in watched.reached]
        return [copy for copy in record["members"] if copy not in watched.reached]

    def unanswered(self, writes: Mapping[str, Sequence[Write]]) -> list[int]:
        """Returns the revisions of the writes whose values were seen in requests that lost their answers."""
        losses = [one for one in self._ended if one.unanswered]
        return sorted({write.revision for of_key in writes.values() for write in of_key for loss in losses
                       if loss.record["from_s"] <= write.at_s <= loss.record["to_s"] and is_sent_in(write.value or "", loss.unanswered)})

    def _collect(self, copies: Sequence[str]) -> None:
        """Credits each copy's latest impact to all of its faults in force, because faults can overlap."""
        if self._faults is None:
            return
        for copy in copies:
            impact = self._faults.take_impact(copy)
            for watched in self._in_force:
                kind = watched.record["kind"]
                if copy in watched.record["members"] and getattr(impact, IMPACTS[kind]):
                    watched.reached.add(copy)
                    watched.unanswered += impact.unanswered if kind == "lose-program-answers" else b""
