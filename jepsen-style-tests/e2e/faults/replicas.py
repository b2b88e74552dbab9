"""Read replicas serve every client call, and the voters keep serving while all replicas are paused, full or cut off."""

import os
from collections.abc import Iterator, Sequence

import grpc

from e2e.support.joining import Node, Nodes
from e2e.support.rpc import Connection, pb

MIB = 1 << 20


class Scene:
    """Three voters and two replicas, with injectable faults."""

    def __init__(self, nodes: Nodes):
        self.nodes = nodes
        self.faults = nodes.faults
        self.voters = nodes.form()
        self.replicas = nodes.members[3:]
        for replica in self.replicas:
            replica.set_flag("--replica")
        nodes.start(self.replicas)

    def put(self, key: bytes, value: bytes, via: Node | None = None) -> int:
        """Writes through `via` or a voter, and returns the revision. An alarm fails the test."""
        with Connection((via or self.voters[0]).client_address) as connection:
            return int(connection.call_until_served("KV.Put", key=key, value=value).header.revision)

    def write_mebibytes(self, count: int, last_value: bytes) -> None:
        """Writes that much through the voters, and then the key `last`."""
        for i in range(count):
            self.put(b"bulk", os.urandom(MIB), via=self.voters[i % len(self.voters)])
        self.put(b"last", last_value)

    def check_caught_up(self, last_value: bytes) -> None:
        """Waits until the replicas are ready, and reads the key `last` from each."""
        self.nodes.start(self.replicas)
        for replica in self.replicas:
            assert read(replica, b"last") == last_value, replica.name


def read(node: Node, key: bytes) -> bytes:
    with Connection(node.client_address) as connection:
        return bytes(connection.call_until_served("KV.Range", key=key).kvs[0].value)


def watch(connection: Connection, key: bytes, metadata: Sequence[tuple[str, str]] = ()) -> Iterator[pb.WatchResponse]:
    """Returns the responses of a watch that has been created."""
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key))
    responses: Iterator[pb.WatchResponse] = connection.stream("Watch.Watch", iter([request]), metadata=metadata)
    assert next(responses).created
    return responses


def check_calls(scene: Scene) -> None:
    replica, other = scene.replicas
    for i in range(20):
        scene.put(b"key", b"%d" % i)
        assert read(replica, b"key") == b"%d" % i
    with Connection(replica.client_address) as connection:
        events = watch(connection, b"watched")
        scene.put(b"watched", b"forwarded", via=other)
        assert next(events).events[0].kv.value == b"forwarded"

        lease = connection.call_until_served("Lease.LeaseGrant", TTL=600).ID
        assert next(connection.stream("Lease.LeaseKeepAlive", iter([pb.LeaseKeepAliveRequest(ID=lease)]))).TTL == 600
        assert connection.call("Maintenance.Status").isLearner
        members = connection.call_until_served("Cluster.MemberList").members
        assert sorted(member.name for member in members if member.isLearner) == [replica.name, other.name]
    assert "held" in scene.nodes.ctl("lock", "name", "echo", "held", via=[replica])
    assert replica.is_healthy()
    assert [node.metric("conclave_server_is_replica") for node in scene.nodes] == [0, 0, 0, 1, 1]
    assert scene.nodes.ctl("endpoint", "health", "--cluster", via=[replica]).count("is healthy") == 5
    assert "cannot promote a read replica" in scene.nodes.ctl("member", "promote", replica.name, status=1)


def check_min_revision_arguments(scene: Scene) -> None:
    revision = scene.put(b"key", b"new")
    get = ("get", "key", "--min-revision")
    assert scene.nodes.ctl(*get, str(revision), via=scene.replicas) == "key\nnew\n"
    assert f"the cluster is at revision {revision}" in scene.nodes.ctl(*get, str(revision + 1), status=1)
    assert "negative" in scene.nodes.ctl("get", "key", "--min-revision=-1", status=1)
    assert "excludes" in scene.nodes.ctl(*get, "1", "--rev=1", status=1)


def check_paused(scene: Scene) -> None:
    """Writes more than the leader queues for a peer or keeps of its log, so the replicas need snapshots."""
    # The leader keeps its log for a replica until it sees that the replica's first snapshot is done.
    leader = scene.nodes.leader()
    leader.wait(lambda: leader.metric("conclave_snapshots_sending") == 0, "the end of its snapshot transfers")
    installed = "conclave_snapshots_installed_total"
    before = {replica: replica.metric(installed) for replica in scene.replicas}
    for replica in scene.replicas:
        scene.faults.pause(replica)
    scene.write_mebibytes(40, b"paused")
    scene.faults.heal()
    scene.check_caught_up(b"paused")
    for replica in scene.replicas:
        assert replica.metric(installed) > before[replica], f"{replica.name} caught up without a snapshot"


def check_full(scene: Scene) -> None:
    for replica in scene.replicas:
        scene.faults.full_disk(replica)
    for replica in scene.replicas:
        replica.wait_waiting("[-]disk_space failed")
        assert not replica.is_healthy() and replica.request("/livez")[0] == 200
    assert "nearly full" in scene.nodes.ctl("status", via=scene.voters, status=7)
    scene.write_mebibytes(40, b"full")
    assert scene.nodes.ctl("alarm", "list", via=scene.voters) == ""
    scene.faults.heal()
    scene.put(b"last", b"has space")
    scene.check_caught_up(b"has space")


def check_partitioned(scene: Scene) -> None:
    replica = scene.replicas[0]
    old = scene.put(b"last", b"old", via=replica)
    with Connection(replica.client_address) as connection:
        events = watch(connection, b"last", metadata=[("hasleader", "true")])
        for voter in scene.voters:
            scene.faults.cut(replica, voter)
        new = scene.put(b"last", b"new")
        try:
            raise AssertionError(f"the watch went on: {next(events)}")
        except grpc.RpcError as error:
            assert error.details() == "etcdserver: no leader", error
    replica.wait_waiting("[-]linearizable_read failed")
    get = ("get", "last", "--command-timeout=500ms")
    assert "old" not in scene.nodes.ctl(*get, via=[replica], status=1)
    assert "old" not in scene.nodes.ctl(*get, f"--min-revision={new}", via=[replica], status=1)
    assert scene.nodes.ctl("get", "last", f"--min-revision={old}", via=[replica]) == "last\nold\n"
    scene.faults.heal()
    scene.check_caught_up(b"new")


def check_authentication(scene: Scene) -> None:
    """A replica that is down does not block the first user, although a voter would."""
    replica, other = scene.replicas
    other.kill()
    scene.nodes.ctl("user", "add", "root:secret", via=[replica])
    scene.nodes.ctl("auth", "enable", via=[replica])
    scene.nodes.start([other])
    assert scene.nodes.ctl("--user=root:secret", "get", "last", via=[other]) == "last\nnew\n"
    assert "user name is empty" in scene.nodes.ctl("get", "last", via=[other], status=1)


def main() -> None:
    with Nodes(5, size=3, flags=("--snapshot-catchup-entries=10", "--snapshot-count=10"), links=True) as nodes:
        scene = Scene(nodes)
        for check in (check_calls, check_min_revision_arguments, check_paused, check_full, check_partitioned, check_authentication):
            check(scene)
            print(f"ok: {check.__name__}", flush=True)
