"""Checks that the programs for x86-64 and arm64 share data directories, snapshot files and a cluster. scripts/test-on-arm64 runs it."""

import argparse
import copy
import os
import shlex
import shutil
import subprocess

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.steady import LONG_ELECTION_TIMEOUT
from e2e.support.corruption import call
from e2e.support.ctl import restore_flags, run_ctl
from e2e.support.repair_log import FROM_LOG, FROM_PEER
from e2e.support.settings import SERVER
from e2e.support.values import Values, store_files, value_files

KEYS = range(120)
# `char` is signed on x86-64 and unsigned on arm64. These keys sort differently if code depends on that.
BINARY_KEYS = [b"binary/" + bytes([byte]) for byte in (0x01, 0x7F, 0x80, 0xFF)]


def write(member: Member, values: Values, keys: range) -> None:
    """Writes values of mixed sizes, binary keys with a lease, and a delete."""
    values.put(member, keys)
    lease = call(member, "Lease.LeaseGrant", TTL=10_000).ID
    call(member, "KV.Txn", success=[{"request_put": {"key": key, "value": key, "lease": lease}} for key in [*BINARY_KEYS, b"\xfe"]])
    call(member, "KV.DeleteRange", key=b"\x80", range_end=b"\xff")


def agreed_hash(members: list[Member], values: Values) -> int:
    """Checks that the members have all that was written, and returns their common HashKV."""
    for member in members:
        values.expect_at(member)
        assert [pair.key for pair in call(member, "KV.Range", key=b"b", range_end=b"c").kvs] == BINARY_KEYS, member.name
    hashes = {call(member, "Maintenance.HashKV").hash for member in members}
    assert len(hashes) == 1, f"the members differ by HashKV: {hashes}"
    return int(hashes.pop())


def check_data_directories(cluster: Cluster, values: Values, target: Binary) -> None:
    """Kills the cluster with its newest writes only in the WAL, and restarts every member as `target`."""
    for member in cluster.members:
        assert member.terminate() == 0, member.name  # flushes the store
        assert value_files(member) and store_files(member, "*.ldb"), f"{member.name} lacks value files or tables"
    cluster.start()
    write(cluster.members[0], values, KEYS[::2])
    before = agreed_hash(cluster.members, values)
    cluster.kill()
    for member in cluster.members:
        member.binary = target
    cluster.start()
    assert agreed_hash(cluster.members, values) == before
    for member in cluster.members:
        assert FROM_LOG not in member.log() and FROM_PEER not in member.log(), f"{member.name} has replaced its store"


def restore(member: Member, binary: Binary, snapshot: str) -> None:
    """Makes the stopped member one of this architecture, and restores the file with the tool of that architecture."""
    member.binary = binary
    shutil.rmtree(member.data_dir)
    tool = os.path.join(os.path.dirname(binary.path), "conclave-snapshot")
    subprocess.run([*binary.wrapper, tool, "restore", snapshot, *restore_flags(member)], check=True, timeout=HANG_LIMIT_S)


def check_mixed_cluster(cluster: Cluster, values: Values, source: Binary, target: Binary, snapshots: tuple[str, str]) -> None:
    """Restores a member of each architecture from the current snapshot file, and a third member from the outdated one.

    No call returns the rolling state hash. But the leader can name the third member as diverged only if the other two agree on it."""
    outdated, current = snapshots
    leader, follower, diverged = cluster.members
    cluster.kill()
    restore(leader, source, current)
    restore(follower, target, current)
    # The cluster ID depends on the file, so only the store may be the outdated one.
    store = f"{diverged.data_dir}/member/db"
    restore(diverged, target, outdated)
    outdated_store = shutil.move(store, f"{cluster.directory}/outdated-store")
    restore(diverged, target, current)
    shutil.rmtree(store)
    shutil.move(outdated_store, store)
    for member in (follower, diverged):
        member.cluster_flags = [*member.cluster_flags, LONG_ELECTION_TIMEOUT]
    leader.start()
    follower.start()
    follower.wait_healthy()
    cluster.move_leader(leader)
    write(follower, values, KEYS[::3])
    agreed_hash([leader, follower], values)

    diverged.start()
    wait_until(lambda: leader.metric("conclave_divergences_found_total") > 0, HANG_LIMIT_S, "the leader to find the diverged member")
    wait_until(lambda: leader.metric("conclave_snapshots_sent_total") > 0, HANG_LIMIT_S, "the leader to send a snapshot")
    wait_until(lambda: not call(leader, "Maintenance.Alarm").alarms, HANG_LIMIT_S, "the leader to clear the alarm")
    diverged.wait_healthy()
    write(diverged, values, KEYS[::5])
    agreed_hash(cluster.members, values)
    assert [member.metric("conclave_snapshots_installed_total") for member in cluster.members] == [0, 0, 1]


def check(source: Binary, target: Binary) -> None:
    """Checks that the members of `target` can use the files and the messages of `source`."""
    values = Values(1)
    with Cluster(source, 3) as cluster:
        first = cluster.members[0]
        snapshots = (f"{cluster.directory}/outdated.db", f"{cluster.directory}/current.db")
        for path in snapshots:
            write(first, values, KEYS)
            run_ctl(f"--endpoints={first.client_url}", "snapshot", "save", path)
        saved = copy.deepcopy(values)
        check_data_directories(cluster, values, target)
        check_mixed_cluster(cluster, saved, source, target, snapshots)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--other", required=True, metavar="PROGRAM", help="the other architecture's server, with conclave-snapshot beside it")
    parser.add_argument("--emulator", required=True, type=shlex.split, metavar="COMMAND", help="the command that runs those programs")


def main(options: argparse.Namespace) -> None:
    native, other = Binary.of(SERVER), Binary("conclave", os.path.abspath(options.other), tuple(options.emulator))
    for source, target in ((native, other), (other, native)):
        check(source, target)
        print(f"{target.path} opened the data of {source.path}, and agreed with it in a mixed cluster", flush=True)
