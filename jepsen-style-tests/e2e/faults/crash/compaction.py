"""Kills members at random moments while writes and compactions go on, and makes their stores again from their logs.

After a random delay a member (of three: one of them, sometimes all) is killed and started at once, --kills times.
Meanwhile the load of scenario.py writes, and some keys are changed and compacted over and over (churn.py). Their values
have mixed sizes, so the kills also meet flushes and garbage collection of value files. No revision and
no compacted revision may ever be seen lower than one that was acknowledged. At the end each acknowledged write is read
back as scenario.py does. Then every member is stopped and loses its storage engine: from its log, which was kept from the
first entry on, it must come to the same revision and the same HashKV.

    conclave-chaos run --scenario compaction --kills 500
"""

import os
import random
import re
import shutil
import subprocess
import time
from typing import Any, NamedTuple

import grpc

from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Cluster, Member, wait_until
from e2e.support import rpc
from e2e.support.churn import LAST, Churn
from e2e.support.crash_load import REJOIN_WITHIN_S, CrashTest, now_us
from e2e.support.values import COMPACTED, Values, await_collected, value_files

DELAY_S = (0.05, 0.6)
ALL_PART = 0.25  # of the kills, with three members
HASH_WITHIN_S = 120
REPLAY_WITHIN_S = 300
COMPACT_REVISION = "etcd_debugging_mvcc_compact_revision"
SNAPSHOTS_INSTALLED = "conclave_snapshots_installed_total"
# Flushes of the engine come so often, and removals of what was compacted take so long, that many a kill meets one. For
# members that are behind the log keeps any number of entries, up to 64 MiB of them.
FLAGS = ("--snapshot-count=100", "--snapshot-catchup-entries=1000000000", "--compaction-batch-limit=50")
# The churn's values of mixed sizes, spread over all kills. The log must hold them as well as the load.
MIXED_BYTES = 20 << 20
CHANGES_FOR_A_FLUSH = 200  # twice --snapshot-count
NOBODY = "http://127.0.0.1:1"


class Sum(NamedTuple):
    """What a member's store comes to."""

    revision: int
    compacted: int
    hash: int


def keep_whole_logs(cluster: Cluster) -> None:
    """Adds a learner that never starts: what it lacks, which is everything, stays in the members' logs."""
    def added() -> bool:
        with rpc.Connection(cluster.leader().client_address) as connection:
            try:
                connection.call("Cluster.MemberAdd", peerURLs=[NOBODY], isLearner=True)
            except grpc.RpcError as refusal:
                if "Peer URLs already exists" in refusal.details():
                    return True  # an interrupted attempt was applied
                # "unhealthy cluster", until the members have been connected for a while
                if refusal.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
                return False
        return True
    wait_until(added, REJOIN_WITHIN_S, "a learner is added")
    # In this run they know that everybody had the first entries; the next one must find that out anew, and cannot.
    cluster.kill()
    cluster.start()


def read_revision(member: Member) -> int:
    """Of a linearizable read, through this member."""
    def answered() -> int:
        with rpc.Connection(member.client_address) as connection:
            try:
                return connection.call("KV.Range", key=LAST).header.revision
            except grpc.RpcError:
                return 0
    return wait_until(answered, REPLAY_WITHIN_S, f"{member.name} answers a linearizable read")


def await_removed(member: Member, compacted: int) -> None:
    """Returns once the member has removed what that compaction made dead."""
    with rpc.Connection(member.client_address) as connection:
        try:
            connection.call("KV.Compact", revision=compacted, physical=True, timeout_s=REPLAY_WITHIN_S)
        except grpc.RpcError as refusal:
            # It says so when it is done.
            assert refusal.details() == COMPACTED, f"{member.name}: {refusal.details()}"
            return
    raise AssertionError(f"{member.name} was to have compacted up to {compacted} before")


def sum_up(member: Member) -> Sum:
    """Of the newest revision, when no compaction goes on any more."""
    revision = read_revision(member)
    await_removed(member, member.metric(COMPACT_REVISION))
    with rpc.Connection(member.client_address) as connection:
        answer = connection.call("Maintenance.HashKV", revision=revision, timeout_s=HASH_WITHIN_S)
    return Sum(answer.header.revision, answer.compact_revision, answer.hash)


class CompactionTest(CrashTest):
    """The load, the churn beside it, and what was seen of their revisions."""

    def __init__(self, cluster: Cluster, load: str, rate: int, seed: int):
        super().__init__(cluster, load, (str(rate),))
        self._random = random.Random(seed)
        self.churn = Churn(cluster.endpoints, seed, mixed_bytes_max=0)
        self._revision = self.churn.revision
        self._compacted = self.churn.compacted
        self.value_files_seen: set[str] = set()  # at the kills

    def close(self) -> None:
        try:
            self.churn.close()
        finally:
            super().close()

    def kill(self, label: str) -> None:
        """A member dies, or all do, and serves again."""
        time.sleep(self._random.uniform(*DELAY_S))
        members = self._cluster.members
        victims = members if self._random.random() < ALL_PART else [self._random.choice(members)]
        began = time.monotonic()
        for member in victims:
            member.send_kill()
        for member in victims:
            member.kill()
            self.value_files_seen.update(value_files(member))
        self._cluster.start(REJOIN_WITHIN_S)
        for member in victims:
            self._expect_not_gone_back(member)
        serves = time.monotonic()
        self._await_writes(now_us(), 1)
        names = " ".join(member.name for member in victims)
        self._happened.append(("killed", f"{names} killed", int(began * 1e6), int(serves * 1e6)))
        assert self.churn.is_well(), "the churn has ended"
        print(f"{label}: {names} killed; serves after "
              f"{(serves - began) * 1000:.0f} ms; revision {self._revision}, compacted {self._compacted}", flush=True)

    def _expect_not_gone_back(self, member: Member) -> None:
        """It knows of everything that was acknowledged before it is asked."""
        revision, compacted = max(self._revision, self.churn.revision), max(self._compacted, self.churn.compacted)
        self._revision, self._compacted = read_revision(member), member.metric(COMPACT_REVISION)
        assert self._revision >= revision, f"{member.name} is at revision {self._revision}, back from {revision}"
        assert self._compacted >= compacted, f"{member.name} has compacted {self._compacted}, back from {compacted}"

    def stop_load(self) -> dict:
        wait_until(lambda: self.churn.compactions > 0 or not self.churn.is_well(), HANG_LIMIT_S, "a compaction")
        self.churn.close()
        return super().stop_load()

    def await_collected(self) -> None:
        """Compacts all history, and blocks until each member has freed the space of the dead values."""
        assert self.value_files_seen or self.churn.changes < CHANGES_FOR_A_FLUSH, "no kill has met a value file"
        Values.compact(self._cluster.leader())
        for member in self._cluster.members:
            await_collected(member, self.churn.large_bytes)

    def replay(self, wal: str) -> bool:
        """Whether all members have the same store, and have it again after it was made from the log alone."""
        members = self._cluster.members
        before = {member.name: sum_up(member) for member in members}
        for member in members:
            status = member.terminate()
            assert status == 0, f"exit status {status} of {member.name} after SIGTERM"
        entries = [self._lose_engine(member, wal) for member in members]
        began = time.monotonic()
        self._cluster.start(REPLAY_WITHIN_S)
        after = {member.name: sum_up(member) for member in members}
        print(f"{max(entries)} entries applied again in {time.monotonic() - began:.1f} s: {after}", flush=True)
        for member in members:
            assert member.metric(SNAPSHOTS_INSTALLED) == 0, f"{member.name} took its store from another member"
        if before != after:
            print(f"before that it was {before}")
        return before == after and len(set(after.values())) == 1

    @staticmethod
    def _lose_engine(member: Member, wal: str) -> int:
        """Removes the storage engine of a member that is down; returns how many entries its log has."""
        directory = os.path.join(member.data_dir, "member")
        dump = [wal, os.path.join(directory, "wal")]
        said = subprocess.run(dump, check=True, stdout=subprocess.PIPE, text=True).stdout
        entries, start = map(int, re.search(r"^log: (\d+) entries after (\d+),", said, re.MULTILINE).groups())
        assert start == 0, f"{member.name}'s log begins after entry {start}: more was written than it keeps"
        shutil.rmtree(os.path.join(directory, "db"))
        return entries


def options(parser: Any) -> None:
    parser.add_argument("--load", help="conclave-crash-load (default: that of this build)")
    parser.add_argument("--wal", help="conclave-wal (default: that of this build)")
    parser.add_argument("--members", type=int, choices=(1, 3), default=1, help="how many there are (default 1)")
    parser.add_argument("--kills", type=int, default=500, help="how often members are killed (default 500)")
    parser.add_argument("--rate", type=int, default=500, help="writes a second; a log keeps 64 MiB (default 500)")


def run(trial: Trial) -> None:
    asked = trial.options
    print(f"compaction: seed {trial.seed}", flush=True)
    with trial.watched(Cluster(trial.server, asked.members, trial.keep, FLAGS)) as cluster:
        keep_whole_logs(cluster)
        test = CompactionTest(cluster, asked.load or trial.program("conclave-crash-load"), asked.rate, trial.seed)
        try:
            for i in range(asked.kills):
                test.churn.mixed_bytes_max += MIXED_BYTES / asked.kills
                test.kill(f"kill {i + 1}/{asked.kills}")
            load = test.judge(trial)
            test.await_collected()
            same = test.replay(asked.wal or trial.program("conclave-wal"))
            trial.check("the log makes the same store", same, "", len(cluster.members), "members")
            trial.check("no change of keys is lost, and compacted revisions keep what they held", True, f"{test.churn.compactions} compactions",
                        test.churn.changes, "changes")  # else it has raised
        finally:
            test.close()
    print(f"{load['acknowledged']} writes acknowledged, {load['failed']} failed, {test.churn.changes} changes and "
          f"{test.churn.compactions} compactions, {len(test.value_files_seen)} value files; {'all is well' if trial.is_well() else 'NOT ALL IS WELL'}")
