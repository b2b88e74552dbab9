"""Whether the metrics that etcd's dashboards read move with what they count, on three real members.

python3 -m e2e metrics
"""

import json
import re
import sys
from typing import Callable

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e import REPOSITORY
from e2e.support import rpc
from e2e.support.http_json import exchange
from e2e.support.settings import SERVER


def expect_moves(member: Member, what: str, moves: dict[str, int], do: Callable[[], object]) -> None:
    """`do` changes each metric by exactly so much."""
    before = {name: member.metric(name) for name in moves}
    do()
    for name, by in moves.items():
        moved = member.metric(name) - before[name]
        if moved != by:
            sys.exit(f"metrics: {what} moved {name} by {moved}, expected {by}")
    print(f"{what}: {', '.join(moves)}")


def operations(member: Member) -> None:
    with rpc.Connection(f"127.0.0.1:{member.client_port}") as connection:
        call = connection.call
        put = {"request_put": {"key": b"b", "value": b"v"}}
        read = {"request_range": {"key": b"a"}}
        commits = "etcd_disk_backend_commit_duration_seconds_count"
        keys = "etcd_debugging_mvcc_keys_total"
        commits_before = member.metric(commits)
        expect_moves(member, "a put", {"etcd_mvcc_put_total": 1, "etcd_mvcc_txn_total": 0, keys: 1}, lambda: call("KV.Put", key=b"a", value=b"v"))
        if member.metric(commits) <= commits_before:
            sys.exit(f"metrics: a put did not move {commits}")
        expect_moves(member, "a get", {"etcd_mvcc_range_total": 1}, lambda: call("KV.Range", key=b"a"))
        expect_moves(
            member,
            "a transaction",
            {"etcd_mvcc_txn_total": 1, "etcd_mvcc_put_total": 1, "etcd_mvcc_range_total": 1, keys: 1},
            lambda: call("KV.Txn", success=[put, read]),
        )
        expect_moves(member, "a deletion", {"etcd_mvcc_delete_total": 1, keys: -2}, lambda: call("KV.DeleteRange", key=b"a", range_end=b"c"))
        expect_moves(member, "Defragment", {"etcd_disk_backend_defrag_duration_seconds_count": 1}, lambda: call("Maintenance.Defragment"))
        for name in (
            "etcd_debugging_store_watchers",
            "etcd_debugging_mvcc_pending_events_total",
            "etcd_disk_backend_snapshot_duration_seconds_count",
            "etcd_server_slow_apply_total",
        ):
            member.metric(name)


def configurations(member: Member) -> None:
    with rpc.Connection(f"127.0.0.1:{member.client_port}") as connection:

        def put(key: str, **value: object) -> int:
            return int(connection.call("KV.Put", key=key.encode(), value=json.dumps(value).encode()).header.revision)

        for name, stopped in (("baking", ""), ("paused", ""), ("resumed", "no evidence"), ("restored", "a restore")):
            put(
                f"config.stage/{name}",
                base=put(f"config/{name}"),
                documents={},
                version=2,
                percent=10,
                below=1000,
                steps=[10],
                bake_s=300,
                fail_percent=5,
                only={},
                stopped=stopped,
            )
        for name in ("baking", "resumed"):
            put(f"config.conductor/{name}/1", percent=10, bake_ends_ms=2**60)
        for process, state in (("app@a/1", "failing"), ("app@a/2", "failing"), ("app@b/3", "rejected"), ("app@c/4", "applied"), ("web@a/1", "failing")):
            put(f"config.seen/{process}", version=1, state=state, reason="failing")
    expected = {
        'rollouts{state="running"} 2',
        'rollouts{state="stalled"} 1',
        'rollouts{state="stopped"} 1',
        'failed_instances{state="failing"} 2',
        'failed_instances{state="rejected"} 1',
        "scan_complete 1",
    }
    wait_until(
        lambda: set(re.findall(r"^conclave_config_(.*)", exchange(member.http_connection(), "/metrics")[1], re.MULTILINE)) == expected,
        HANG_LIMIT_S,
        "the counts of rollouts and instances",
    )


def documented(member: Member) -> None:
    """Every series is on the page, also those that only a whole server has."""
    with open(REPOSITORY / "docs/reference/metrics.md", encoding="utf-8") as page:
        listed = set(re.findall(r"^\| `(\w+)(?:\{[\w,]+\})?` \|", page.read(), re.MULTILINE))
    served = set(re.findall(r"^# TYPE (\w+) ", exchange(member.http_connection(), "/metrics")[1], re.MULTILINE))
    if missing := served - listed:
        sys.exit(f"metrics: server/pages/metrics_page.cc does not know {', '.join(sorted(missing))}")
    print(f"{len(served)} series, all in docs/reference/metrics.md")


def paused_leader(cluster: Cluster) -> None:
    """Its heartbeats are late, and a follower's read waits for it."""
    late, slow = "etcd_server_heartbeat_send_failures_total", "etcd_server_slow_read_indexes_total"

    def both_move() -> bool:
        leader = cluster.leader()
        follower = next(member for member in cluster.members if member is not leader)
        late_before, slow_before = leader.metric(late), follower.metric(slow)
        cluster.faults.pause(leader)
        try:
            with rpc.Connection(follower.client_address) as connection:
                connection.call_until_served("KV.Range", key=b"a")
        finally:
            cluster.faults.resume(leader)
        cluster.leader()  # the old leader runs again and knows the new one
        return leader.metric(late) > late_before and follower.metric(slow) > slow_before

    # A read is only slow if it arrives well before the election. If this process stalls that long, the next leader is paused.
    wait_until(both_move, HANG_LIMIT_S, f"{late} and {slow} to move")
    print(f"a leader that stood still: {late}, {slow}")


def main() -> int:
    with Cluster(Binary.of(SERVER), size=3, steady=True) as cluster:
        operations(cluster.leader())
        configurations(cluster.leader())
        documented(cluster.leader())
    with Cluster(Binary.of(SERVER), size=3) as cluster:
        paused_leader(cluster)
    return 0
