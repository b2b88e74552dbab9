"""Exchanges the members of a cluster one by one for those of another version, under load, and holds all to every write.

The cluster begins with --previous. One member after another is stopped and started as --server, then back again unless
--one-way. Each time it must catch up with the others - by their log, or by a snapshot, for the logs are short - and both a
member of the one version and one of the other must lead for a while. At the end each acknowledged write is read back
through each member, and the stores must be equal by HashKV.

The upgrade is then repeated with values of mixed sizes under overwrites and compaction, and each version must install a
snapshot from the other. A previous version without value files must reject the upgraded data directory, so on the way back
each member is removed and added again. Last, a single member with large values is upgraded while it is killed repeatedly.

    python3 -m e2e released_mixed [--previous RELEASE_OR_PROGRAM]
"""

import argparse
import random
import shutil
import time

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, MemberFailed, wait_until
from cluster.cluster import member_id
from e2e.support import released_servers, releases, rpc
from e2e.support.churn import Churn
from e2e.support.crash_load import CrashTest, now_us
from e2e.support.grpc_cluster import GrpcCluster
from e2e.support.settings import BIN, SERVER
from e2e.support.values import Values, store_files, total_bytes, value_files

# Logs that are let go soon, so that who comes back is often sent a snapshot.
SHORT_LOGS = ("--snapshot-count=500", "--snapshot-catchup-entries=100")
WRITES_BETWEEN = 1000
SNAPSHOTS_INSTALLED = "conclave_snapshots_installed_total"
SNAPSHOTS_SENDING = "conclave_snapshots_sending"
UNKNOWN_FORMAT = "8+6"
CLUSTER_KEYS = range(200)
ALONE_KEYS = range(4000)
KILLS = 20


class MixedTest(CrashTest):
    """A cluster whose members are exchanged while its load goes on."""

    def exchange(self, member: Member, binary: Binary, missed_writes: int = WRITES_BETWEEN) -> None:
        """The member ends and comes back as the other program, on the same data."""
        began = now_us()
        status = member.terminate()
        assert status == 0, f"{member.name}: status {status} after SIGTERM"
        self._await_writes(now_us(), missed_writes)
        resumed = now_us()
        member.binary = binary
        member.start()
        member.wait_healthy()
        self._await_rejoined(member)
        self._report("exchange", f"{member.name} is {binary.path} now", began, resumed)

    def lead(self, member: Member) -> None:
        """The member leads, and writes go on."""
        self._cluster.move_leader(member)
        self._await_writes(now_us(), WRITES_BETWEEN)

    def send_snapshot(self, leader: Member, member: Member) -> None:
        """Stops the member until the leader has truncated its log, and checks that it catches up by a snapshot."""

        def installed() -> bool:
            self.lead(leader)
            # The session of an earlier snapshot would retain the log for the member.
            wait_until(lambda: leader.metric(SNAPSHOTS_SENDING) == 0, HANG_LIMIT_S, f"{leader.name} to end its snapshot sessions")
            self.exchange(member, member.binary, 10 * WRITES_BETWEEN)
            return member.metric(SNAPSHOTS_INSTALLED) > 0 and self._cluster.leader() is leader

        wait_until(installed, HANG_LIMIT_S, f"{member.name} to install a snapshot from {leader.name}")
        print(f"{member.binary.path} installed a snapshot from {leader.binary.path}", flush=True)

    def go_back(self, member: Member, previous: Binary) -> None:
        """Starts the member as the previous version. Replaces it if that version rejects the data directory."""
        assert value_files(member), f"{member.name} has no value file"
        try:
            self.exchange(member, previous)
        except MemberFailed:
            last_line = member.log_tail().splitlines()[-1]
            if member.is_running() or UNKNOWN_FORMAT not in last_line:
                raise
            print(f"{member.name} exits with status {member.exit_status}: {last_line}", flush=True)
            self._replace(member)

    def _replace(self, member: Member) -> None:
        """Removes the member, which is down, and adds it again with an empty data directory."""
        change_members(self._cluster, "Cluster.MemberRemove", ID=member_id(member.peer_url))
        change_members(self._cluster, "Cluster.MemberAdd", peerURLs=[member.peer_url])
        shutil.rmtree(member.data_dir)
        member.cluster_flags = [*member.cluster_flags, "--initial-cluster-state=existing"]
        member.start()
        member.wait_healthy()
        self._await_rejoined(member)


def change_members(cluster: Cluster, method: str, **fields: object) -> None:
    """Adds or removes a member. Retries while the cluster has not been healthy for long enough."""

    def changed() -> bool:
        with rpc.Connection(cluster.leader().client_address) as connection:
            try:
                connection.call(method, **fields)
            except grpc.RpcError as error:
                if "unhealthy cluster" not in error.details():
                    raise
                return False
        return True

    wait_until(changed, HANG_LIMIT_S, method)


def exchange_all(cluster: Cluster, test: MixedTest, binary: Binary) -> None:
    """One member after another becomes the other program; while there are both, one of each leads."""
    for i, member in enumerate(cluster.members):
        test.exchange(member, binary)
        test.lead(member)
        if i + 1 < len(cluster.members):
            test.lead(cluster.members[-1])


def with_small_values(cluster: Cluster, test: MixedTest, server: Binary, one_way: bool) -> None:
    """Upgrades all members, and takes them back on the same data."""
    exchange_all(cluster, test, server)
    if not one_way:
        exchange_all(cluster, test, cluster.binary)


def with_large_values(cluster: Cluster, test: MixedTest, server: Binary, one_way: bool) -> None:
    """Upgrades all members with snapshots in both directions, and takes one back."""
    first, second, third = cluster.members
    values = Values(1)
    values.put(first, CLUSTER_KEYS)
    churn = Churn(cluster.endpoints, 1)
    try:
        test.exchange(first, server)
        test.send_snapshot(second, first)
        values.put(first, CLUSTER_KEYS[::2])
        test.send_snapshot(first, third)
        for member in cluster.members:
            values.expect_at(member)
        for member in (second, third):
            test.exchange(member, server)
            values.put(member, CLUSTER_KEYS[::3])
        if not one_way:
            test.lead(first)
            test.go_back(third, cluster.binary)
    finally:
        churn.close()
    for member in cluster.members:
        values.expect_at(member)


def upgrade_alone(previous: Binary, server: Binary, keep: bool) -> None:
    """Checks that large values of the previous version survive kills of the new one, and that their space comes back."""
    values, chance = Values(1), random.Random(1)
    with GrpcCluster(previous, 1, keep) as cluster:
        member = cluster.members[0]
        values.put(member, ALONE_KEYS)
        member.kill()
        member.binary = server
        for _ in range(KILLS):
            member.start()
            time.sleep(chance.uniform(0, 0.3))
            member.kill()
        cluster.start()
        values.expect_at(member)
        before = total_bytes(store_files(member, "*"))
        values.put(member, ALONE_KEYS)
        values.compact(member)
        wait_until(
            lambda: total_bytes(store_files(member, "*")) <= 1.5 * values.large_bytes, HANG_LIMIT_S, "the store to free the values of the previous version"
        )
        print(
            f"alone: {values.large_bytes >> 20} MiB of values took {before >> 20} MiB after the upgrade, and "
            f"{total_bytes(store_files(member, '*')) >> 20} MiB after overwrites and a compaction",
            flush=True,
        )
        cluster.kill()
        cluster.start()
        values.expect_at(member)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", default=releases.LATEST, help="the release or the server program to begin with (default: %(default)s)")
    parser.add_argument("--one-way", action="store_true", help="do not go back to the previous one")
    parser.add_argument("--keep", action="store_true", help="keep the cluster's directory")


def main(options: argparse.Namespace) -> int:
    previous, server = Binary.of(released_servers.find(options.previous)), Binary.of(SERVER)
    for upgrade in (with_small_values, with_large_values):
        with GrpcCluster(previous, 3, options.keep, SHORT_LOGS) as cluster:
            test = MixedTest(cluster, f"{BIN}/conclave-crash-load")
            try:
                upgrade(cluster, test, server, options.one_way)
                load = test.stop_load()
                well = test.verify()
            finally:
                test.close()
        print(f"{load['acknowledged']} writes acknowledged, {load['failed']} failed; {'all read back' if well else 'NOT ALL READ BACK'}")
        if not well:
            return 1
    upgrade_alone(previous, server, options.keep)
    return 0
