"""Disks in trouble under a cluster of real members, each on a loop-mounted file system of its own.

frozen  The leader's disk freezes, --rounds times: writes must be acknowledged again within 3 s. Thawed, the old leader
        answers no stale read, and a lease that is kept alive all along never ends.
hung    A follower's disk stays frozen: the member ends itself and says why; started again it catches up.
full    A member's disk fills up, a follower's and then the leader's, and puts continue. With a second full disk, NOSPACE rejects puts
        and grants, but no reads, deletes or compactions. With space again the alarm ends, and puts succeed.
values  Large values fill the disks. After deletes and a compaction the space comes back, and the alarm ends by itself.
power   All disks lose power at once, --rounds times, while values of mixed sizes are overwritten and compacted.

    python3 -m e2e disk --topic frozen --rounds 20

Needs root, for mount and fsfreeze; where they cannot be had it says so and ends with status 77, which is a skipped test.
"""

import os
import random
import statistics
import threading
import time
from typing import Any

import grpc

from chaos.target import Refused
from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e.faults.disk.volume import Volume, why_not
from e2e.support import rpc
from e2e.support.churn import Churn
from e2e.support.crash_load import CrashTest, now_us
from e2e.support.gaps import longest_gap_us
from e2e.support.repair_log import FROM_LOG, FROM_PEER, said
from e2e.support.values import Values, await_collected, value_files

VOLUME_MEBIBYTES = 512
GAP_MAX_S = 3
HANG_S = 14
LEASE_TTL_S = 5
# The power goes at most this long after a value file appears: during that flush, or at any time until the next one.
POWER_DELAYS_S = (0.02, 1)
# More keys than a volume can hold.
FILLING_KEYS = range(100_000)
NO_SPACE = "etcdserver: mvcc: database space exceeded"
LAST_WORDS = "a WAL write has not completed for 10 s: the disk of"


class VolumeCluster(Cluster):
    """Every member's data directory is a volume."""

    def __init__(self, binary: Binary, size: int, keep: bool):
        super().__init__(binary, size, keep)
        self._volumes: dict[str, Volume] = {}

    def _lay_out(self) -> None:
        super()._lay_out()
        for member in self.members:
            self._volumes[member.name] = Volume(member.data_dir, VOLUME_MEBIBYTES)
            member.data_dir = os.path.join(member.data_dir, "data")  # beside the file system's own lost+found

    def volume(self, member: Member) -> Volume:
        return self._volumes[member.name]

    def others(self, member: Member) -> list[Member]:
        return [other for other in self.members if other is not member]

    def follower(self) -> Member:
        return self.others(self.leader())[0]

    def close(self) -> None:
        for volume in self._volumes.values():
            volume.thaw()  # or nothing ends that waits for it
        self.kill()
        for volume in self._volumes.values():
            volume.close()
        super().close()


class KeptLease:
    """A lease that is renewed every second through whichever member answers; it must never be found gone."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._ended = threading.Event()
        self.lost = ""
        with rpc.Connection(cluster.endpoints[0]) as connection:
            self._id = connection.call("Lease.LeaseGrant", TTL=LEASE_TTL_S).ID
        self._thread = threading.Thread(target=self._keep)
        self._thread.start()

    def _keep(self) -> None:
        while not self._ended.wait(1):
            for address in self._cluster.endpoints:
                if self._renew(address):
                    break

    def _renew(self, address: str) -> bool:
        try:
            with rpc.Connection(address) as connection:
                requests = iter([rpc.request_of("Lease.LeaseKeepAlive", ID=self._id)])
                answer = next(iter(connection.stream("Lease.LeaseKeepAlive", requests, timeout_s=1)))
        except (grpc.RpcError, StopIteration):
            return False
        if answer.TTL == 0:
            self.lost = f"{address} says that the lease is gone"
        return True

    def close(self) -> None:
        self._ended.set()
        self._thread.join()


class DiskTest(CrashTest):
    """One run of one topic, under load."""

    def __init__(self, cluster: VolumeCluster, load: str, load_flags: tuple[str, ...]):
        super().__init__(cluster, load, load_flags)
        self._cluster: VolumeCluster = cluster

    # ---- Frozen. ----

    def freeze_leader(self, label: str, fence: bytes) -> float:
        """One round; returns the gap of acknowledged writes in seconds."""
        self._await_writes(now_us(), 500)
        leader = self._cluster.leader()
        began = now_us()
        self._cluster.volume(leader).freeze()
        try:
            new = wait_until(lambda: self._leader_beside(leader), HANG_LIMIT_S, f"a leader beside {leader.name}")
            self._await_writes(now_us(), 200)
            with rpc.Connection(new.client_address) as connection:
                connection.call("KV.Put", key=b"fence", value=fence)
            self._answers_fresh(leader, fence, timeout_s=1)  # no answer is expected
        finally:
            self._cluster.volume(leader).thaw()
        wait_until(lambda: self._answers_fresh(leader, fence), HANG_LIMIT_S, f"{leader.name} answers again")
        self._journal.read()
        gap_s = longest_gap_us(self._journal.times_us, began, now_us()) / 1e6
        self._happened.append(("freeze-disk", f"disk of {leader.name} frozen", began, now_us()))
        print(f"{label}: the disk of leader {leader.name} froze; no write acknowledged for {gap_s * 1000:.0f} ms",
              flush=True)
        self._await_rejoined(leader)
        return gap_s

    def _leader_beside(self, frozen: Member) -> Member | None:
        for member in self._cluster.others(frozen):
            status = rpc.status_or_none(member.client_address)
            if status is not None and status.leader == status.header.member_id:
                return member
        return None

    # ---- Hung. ----

    def hang_follower(self) -> None:
        member = self._cluster.follower()
        self._await_writes(now_us(), 500)
        began = now_us()
        self._cluster.volume(member).freeze()
        try:
            time.sleep(HANG_S)
            self._await_writes(now_us(), 500)
        finally:
            self._cluster.volume(member).thaw()
        # A thread that waits for a frozen disk keeps its process from going.
        wait_until(lambda: not member.is_running(), HANG_LIMIT_S, f"{member.name} has ended itself")
        with open(member.log_path, encoding="utf-8") as log:
            assert LAST_WORDS in log.read(), f"{member.name} does not say why it ended"
        print(f"hung: {member.name} has ended itself", flush=True)
        self._happened.append(("freeze-disk", f"disk of {member.name} hangs", began, now_us()))
        member.start()
        member.wait_healthy()
        self._await_rejoined(member)

    # ---- Full. ----

    def fill(self, label: str, member: Member) -> None:
        self._await_writes(now_us(), 500)
        with rpc.Connection(member.client_address) as connection:
            for each in self._cluster.members:
                connection.call("KV.Put", key=each.name.encode(), value=b"to be deleted")
        began = now_us()
        self._cluster.volume(member).fill()
        wait_until(lambda: member.metric("conclave_disk_short") and self._cluster.leader() is not member, HANG_LIMIT_S, "a leader with space")
        self._await_writes(now_us(), 500)
        assert not self._alarms(member), "one full disk has raised an alarm"
        second = self._cluster.volume(self._cluster.leader())
        second.fill()
        for each in self._cluster.members:
            wait_until(lambda: self._alarms(each), HANG_LIMIT_S, f"{each.name} knows that {member.name} is out of space")
        for each in self._cluster.members:
            self._expect_no_growth(each)
        self._cluster.volume(member).empty()
        second.empty()
        self._happened.append(("full-disk", f"disk of {member.name} full", began, now_us()))
        wait_until(lambda: not self._alarms(member), HANG_LIMIT_S, "the alarm ends by itself")
        self._await_writes(now_us(), 500)
        print(f"{label}: the disk of {member.name} was full and is not any more", flush=True)

    def fill_with_values(self, values: Values) -> None:
        """Writes until the cluster is out of space, then frees most of the values and waits for writes to resume."""
        leader = self._cluster.leader()
        try:
            values.put(leader, FILLING_KEYS)
            raise AssertionError(f"{values.large_bytes} bytes of values fit on a disk of {VOLUME_MEBIBYTES} MiB")
        except grpc.RpcError as refusal:
            assert refusal.details() == NO_SPACE, refusal.details()
        began, written = now_us(), values.large_bytes
        values.delete_most(leader)
        values.compact(leader)
        wait_until(lambda: not self._alarms(leader), HANG_LIMIT_S, "the alarms end by themselves")
        self._happened.append(("full-disk", "all disks full", began, now_us()))
        print(f"values: out of space after {written >> 20} MiB; the alarms ended {(now_us() - began) / 1e6:.1f} s later", flush=True)
        self._await_writes(now_us(), 500)
        values.put(leader, FILLING_KEYS[:100])
        for member in self._cluster.members:
            values.expect_at(member)

    @staticmethod
    def _alarms(member: Member) -> list:
        with rpc.Connection(member.client_address) as connection:
            return list(connection.call("Maintenance.Alarm").alarms)

    @staticmethod
    def _expect_no_growth(member: Member) -> None:
        with rpc.Connection(member.client_address) as connection:
            for name, fields in (("KV.Put", {"key": b"k", "value": b"v"}), ("Lease.LeaseGrant", {"TTL": 60})):
                try:
                    connection.call(name, **fields)
                    raise AssertionError(f"{member.name} takes a {name} without space")
                except grpc.RpcError as refusal:
                    assert refusal.details() == NO_SPACE, f"{name}: {refusal.details()}"
            assert connection.call("KV.DeleteRange", key=member.name.encode()).deleted == 1
            revision = connection.call("KV.Range", key=b"k").header.revision
            connection.call("KV.Compact", revision=revision)

    # ---- Power. ----

    def cut_power(self, label: str, delay_s: float) -> None:
        """Cuts the power of all members, some time after one has begun a new value file, and restarts them."""
        members = self._cluster.members
        before = set(value_files(members[0]))
        wait_until(lambda: set(value_files(members[0])) - before, HANG_LIMIT_S, "a new value file", every_s=0.001)
        time.sleep(delay_s)
        began = now_us()
        for member in members:
            member.send_kill()
        for member in members:
            self._cluster.volume(member).cut_power()
        for member in members:
            member.kill()
            self._cluster.volume(member).remount()
        self._cluster.start()
        self._await_writes(now_us(), 500)
        self._report(label, "all members killed", began, now_us())
        for member in members:
            # A repair would hide the loss of a file that should have been durable.
            assert not said(member, FROM_LOG) and not said(member, FROM_PEER), f"{member.name} needed a repair"


def frozen(trial: Trial, cluster: VolumeCluster, test: DiskTest) -> None:
    rounds = trial.options.rounds
    lease = KeptLease(cluster)
    try:
        gaps = [test.freeze_leader(f"frozen {i + 1}/{rounds}", b"%d" % i) for i in range(rounds)]
    finally:
        lease.close()
    print(f"frozen: gap median {statistics.median(gaps) * 1000:.0f} ms, worst {max(gaps) * 1000:.0f} ms "
          f"over {rounds} rounds; {lease.lost or 'the lease lives'}")
    trial.check(f"writes go on within {GAP_MAX_S} s beside a leader with a frozen disk", max(gaps) <= GAP_MAX_S, f"{max(gaps):.2f} s at most",
                rounds, "frozen disks", latency=True)
    trial.check("a lease that is kept alive never ends", not lease.lost, lease.lost, rounds, "frozen disks")


def hung(trial: Trial, _: VolumeCluster, test: DiskTest) -> None:
    test.hang_follower()
    trial.check("a member whose disk hangs ends itself and comes back", True, unit="hung disks")  # else it has raised


def full(trial: Trial, cluster: VolumeCluster, test: DiskTest) -> None:
    test.fill("full 1/2", cluster.follower())
    test.fill("full 2/2", cluster.leader())
    trial.check("only what needs no space is done without any", True, "", 2, "full disks")  # else it has raised


def full_of_values(trial: Trial, _: VolumeCluster, test: DiskTest) -> None:
    test.fill_with_values(Values(trial.seed))
    trial.check("deletes and a compaction free a disk that is full of large values", True, unit="full disks")  # else it has raised


def power(trial: Trial, cluster: VolumeCluster, test: DiskTest) -> None:
    rounds, chance = trial.options.rounds, random.Random(trial.seed)
    churn = Churn(cluster.endpoints, trial.seed)
    try:
        for i in range(rounds):
            test.cut_power(f"power {i + 1}/{rounds}", chance.uniform(0, chance.choice(POWER_DELAYS_S)))
        changes = churn.changes
        wait_until(lambda: churn.changes > changes or not churn.is_well(), HANG_LIMIT_S, "a change after the last power loss")
    finally:
        churn.close()
    Values.compact(cluster.leader())
    for member in cluster.members:
        await_collected(member, churn.large_bytes)
    trial.check("a power loss loses no change of keys", True, f"{rounds} power losses", churn.changes, "changes")  # else it has raised


TOPICS = {"frozen": frozen, "hung": hung, "full": full, "values": full_of_values, "power": power}
# Puts a second. Every key is new, so an unlimited load on a fast machine fills the volumes and raises NOSPACE within 15 s.
LOAD_RATE = 8000
# At that rate, the small values would take much of the space that the large ones are to fill.
# They would also stall the first full member before the second disk is full.
LOWER_LOAD_RATES = {"values": 500, "full": 500}


def options(parser: Any) -> None:
    parser.add_argument("--load", help="conclave-crash-load (default: that of this build)")
    parser.add_argument("--topic", action="append", choices=TOPICS, help="only this one; may be repeated")
    parser.add_argument("--rounds", type=int, default=3, help="how often the leader's disk freezes, or the power goes (default 3)")


def run(trial: Trial) -> None:
    reason = why_not()
    if reason is not None:
        raise Refused(reason)
    for topic in trial.options.topic or TOPICS:
        with trial.watched(VolumeCluster(trial.server, 3, trial.keep)) as cluster:
            rate = LOWER_LOAD_RATES.get(topic, LOAD_RATE)
            test = DiskTest(cluster, trial.options.load or trial.program("conclave-crash-load"), (str(rate),))
            try:
                TOPICS[topic](trial, cluster, test)
                load = test.judge(trial)
            finally:
                test.close()
        print(f"{topic}: {load['acknowledged']} writes acknowledged; {'well' if trial.is_well() else 'NOT WELL'}", flush=True)
        if not trial.is_well():
            return
