"""The data that a released version has left, and what it answered then.

Each release has a folder beside this file, named after its commit. Its data.tar.xz holds the data directories of a member
by itself, which was stopped, and of a cluster of three, which was killed; alone.json and cluster.json are their answers.
Addresses are part of the data, so its ports are always the same: no other test gets them (cluster/ports.py).
"""

import base64

import grpc

from cluster import Binary, Member
from cluster.ports import RELEASED_PORTS
from e2e.compat.released import users
from e2e.support import rpc

CLUSTERS = {"alone": ["alone"], "cluster": ["c1", "c2", "c3"]}
FIRST_PEER_PORT = RELEASED_PORTS.start
FIRST_CLIENT_PORT = RELEASED_PORTS.start + 10
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


def members_of(binary: Binary, cluster: str, directory: str) -> list[Member]:
    """The members of "alone" or "cluster", over their data in the directory; none is started."""
    members = []
    for name in CLUSTERS[cluster]:
        position = 0 if name == "alone" else int(name[1:])
        members.append(Member(binary, name, directory, FIRST_CLIENT_PORT + position, FIRST_PEER_PORT + position))
    flags = ["--initial-cluster=" + ",".join(f"{member.name}={member.peer_url}" for member in members)]
    for member in members:
        member.cluster_flags = flags
    return members


def _text(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _keys(connection: rpc.Connection, revision: int) -> list[list[object]] | str:
    """Every key as it was at the revision, or as it is if that is 0; or the error."""
    try:
        answer = connection.call_until_served("KV.Range", revision=revision, **EVERYTHING)
    except grpc.RpcError as error:
        return f"Error: {error.details()}"
    return [[_text(pair.key), _text(pair.value), pair.create_revision, pair.mod_revision, pair.version, pair.lease] for pair in answer.kvs]


def answers(member: Member, revision: int, past: list[int]) -> dict[str, object]:
    """What the member says of its data: of now, of these revisions of the past, and HashKV up to `revision`."""
    with rpc.Connection(member.client_address) as connection:
        latest = connection.call_until_served("KV.Range", limit=1, **EVERYTHING)
        leases = [lease.ID for lease in connection.call_until_served("Lease.LeaseLeases").leases]
        return {
            "latest": _keys(connection, 0),
            "past": {str(at): _keys(connection, at) for at in past},
            "leases": {str(lease): sorted(map(_text, connection.call_until_served("Lease.LeaseTimeToLive", ID=lease, keys=True).keys)) for lease in leases},
            "members": sorted(
                [each.name, list(each.peerURLs), list(each.clientURLs)]
                for each in connection.call_until_served("Cluster.MemberList", linearizable=True).members
            ),
            "revision": latest.header.revision,
            "hashkv": connection.call_until_served("Maintenance.HashKV", revision=revision).hash,
            **users.answers(connection),
        }
