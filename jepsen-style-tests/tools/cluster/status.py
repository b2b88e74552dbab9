"""Reads a member's status and moves the leadership over HTTP, because the installed tools have no gRPC."""

import dataclasses
import http.client
import json
from collections.abc import Iterable

from cluster.member import Member

ANSWER_WITHIN_S = 1.0
INTERRUPTED = (4, 14)  # the gRPC codes DEADLINE_EXCEEDED and UNAVAILABLE


@dataclasses.dataclass(frozen=True)
class Status:
    """As Maintenance.Status has it; ids in decimal. `leader` is "0" where the member knows none."""

    member_id: str
    leader: str
    term: int
    applied_index: int

    @property
    def leads(self) -> bool:
        return self.leader == self.member_id


def status_of(member: Member, timeout_s: float = ANSWER_WITHIN_S) -> Status | None:
    """None when the member does not answer."""
    if not member.is_running() or member.is_paused():
        return None
    connection = member.http_connection(timeout_s)
    try:
        connection.request("POST", "/v3/maintenance/status", "{}")
        said = json.loads(connection.getresponse().read())
        return Status(said["header"]["member_id"], said.get("leader", "0"), int(said.get("raftTerm", 0)), int(said.get("raftAppliedIndex", 0)))
    except (OSError, http.client.HTTPException, ValueError, KeyError):
        return None
    finally:
        connection.close()


def ask_to_move_leader(leader: Member, target_id: int) -> None:
    """Asks once. An election may interrupt the transfer, so the caller checks the result. Raises MemberFailed for other errors."""
    connection = leader.http_connection()
    try:
        connection.request("POST", "/v3/maintenance/transfer-leadership", json.dumps({"targetID": str(target_id)}))
        response = connection.getresponse()
        answer = json.loads(response.read())
    except (OSError, http.client.HTTPException):
        return
    finally:
        connection.close()
    if response.status != 200 and answer["code"] not in INTERRUPTED and "not leader" not in answer["message"]:
        raise leader.failure(f"cannot transfer the leadership: {answer['message']}")


def leader_among(members: Iterable[Member]) -> Member | None:
    """The member that leads in the latest term: one that was cut off may take itself for a leader a little longer."""
    leads = [(status.term, member) for member in members if (status := status_of(member)) is not None and status.leads]
    return max(leads, key=lambda found: found[0], default=(0, None))[1]
