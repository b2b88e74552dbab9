"""A delete of very many keys on the production cluster is atomic, and holds up neither the leader nor keepalives."""

import argparse
import concurrent.futures
import contextlib
import threading
import time

import grpc

from cluster import HANG_LIMIT_S, Binary, Member, ProductionCluster, wait_until
from e2e.support import memory, rpc, settings

KEYS = {"key": b"key", "range_end": b"kez"}
KEEPALIVE_MAX_S = 0.1
# As in docs/operations/sizing.md, for keys of 15 bytes. The member's limit on deletes relies on this figure.
MEMORY_PER_KEY = 300 + 11 * 15
CACHE_BYTES = 80 * memory.MIB


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keys", type=int, default=200_000, help="how many keys to delete")
    parser.add_argument("--voters", type=int, default=3, help="the size of the cluster, without its replica")


def connect(member: Member) -> rpc.Connection:
    return rpc.Connection(member.client_address, member.client_tls)


def count_keys(member: Member) -> int:
    with connect(member) as connection:
        return int(connection.call("KV.Range", count_only=True, serializable=True, **KEYS).count)


def renew_until(done: threading.Event, member: Member, lease: int) -> float:
    """Renews the lease every 10 ms. Returns the time of the slowest renewal."""
    slowest = 0.0
    with connect(member) as connection:
        connection.call("Maintenance.Status")
        while not done.wait(0.01):
            began = time.monotonic()
            response = next(connection.stream("Lease.LeaseKeepAlive", iter([rpc.pb.LeaseKeepAliveRequest(ID=lease)])))
            assert response.TTL > 0, "the lease expired"
            slowest = max(slowest, time.monotonic() - began)
    return slowest


def wait_for_delete(member: Member, keys: int) -> None:
    def is_empty() -> bool:
        count = count_keys(member)
        assert count in (0, keys), f"{member.name} serves a part of the delete: {count} keys"
        return count == 0

    wait_until(is_empty, 10 * HANG_LIMIT_S, f"the delete on {member.name}")


def main(options: argparse.Namespace) -> None:
    with ProductionCluster(Binary.of(settings.SERVER), options.voters) as cluster, contextlib.ExitStack() as stack:
        leader = cluster.leader()
        memory.load(leader, options.keys, 8)
        wait_until(lambda: all(count_keys(member) == options.keys for member in cluster.members), HANG_LIMIT_S, "the keys on all members")
        client = stack.enter_context(connect(leader))
        lease = client.call("Lease.LeaseGrant", TTL=5)
        last_key = rpc.pb.WatchCreateRequest(key=b"key%012d" % (options.keys - 1))
        watch = client.stream("Watch.Watch", iter([rpc.pb.WatchRequest(create_request=last_key)]), 10 * HANG_LIMIT_S)
        revision = next(watch).header.revision + 1

        done = threading.Event()
        renewals = stack.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(renew_until, done, leader, lease.ID)
        stack.callback(done.set)
        began = time.monotonic()
        peak = stack.enter_context(memory.PeakMemory(leader))
        delete = client.call_later("KV.DeleteRange", **KEYS)
        time.sleep(0.1)
        replica = cluster.members[-1]
        replica.kill()
        for member in cluster.members[:-1]:
            wait_for_delete(member, options.keys)
        elapsed = time.monotonic() - began
        # The server's request timeout can pass before the delete is applied.
        assert delete.code() == grpc.StatusCode.UNAVAILABLE or delete.result().deleted == options.keys
        assert [event.kv.mod_revision for event in next(watch).events] == [revision]

        # The renewals continue while the voters flush.
        replica.start()
        replica.wait_healthy(10 * HANG_LIMIT_S)  # it must apply the delete first
        wait_for_delete(replica, options.keys)
        done.set()
        print(f"{options.keys} keys deleted in {elapsed:.1f} s, slowest keepalive {renewals.result() * 1000:.0f} ms, {peak}")
        assert peak.growth < options.keys * MEMORY_PER_KEY + CACHE_BYTES, "the delete took more memory than the member estimates"
        hashes = {stack.enter_context(connect(member)).call("Maintenance.HashKV", revision=revision).hash for member in cluster.members}
        assert len(hashes) == 1, hashes
        assert client.call("Maintenance.Status").raftTerm == lease.header.raft_term, "the leader has changed"
        assert not settings.TIMING or renewals.result() < KEEPALIVE_MAX_S
