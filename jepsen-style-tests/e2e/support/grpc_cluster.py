"""A cluster for tests that may run an earlier release."""

import grpc

from cluster import Cluster, Member
from cluster.member import POLL_TIMEOUT_S
from e2e.support import rpc


class GrpcCluster(Cluster):
    """Finds and moves the leader by gRPC, because release 52b0e14 has no JSON gateway."""

    def _leader_known_to(self, member: Member) -> int:
        status = rpc.status_or_none(member.client_address, POLL_TIMEOUT_S)
        return 0 if status is None else status.leader

    def _ask_to_move_leader(self, leader: Member, target_id: int) -> None:
        with rpc.Connection(leader.client_address) as connection:
            try:
                connection.call("Maintenance.MoveLeader", targetID=target_id)
            except grpc.RpcError as error:
                if error.code() not in rpc.INTERRUPTED and "not leader" not in error.details():
                    raise
