"""Restores of a continuous backup to random revisions equal a model of the store, with leases and users.

A client writes transactions to three members, revokes leases and changes users. Meanwhile agents are killed, two run at once, and the
members that they read from are killed. One transaction is larger than a segment. A member is started from each restore, and read.
"""

import argparse
import dataclasses
import glob
import random
import tempfile

from cluster import Binary, Cluster, Member
from e2e.support.backup_agent import Agent, backup, restore_member, timelines
from e2e.support.caller import Caller, add_users, keys, password_of
from e2e.support.settings import SERVER

ROUNDS = 6
TRANSACTIONS_PER_ROUND = 40
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


@dataclasses.dataclass
class State:
    """The model at one revision."""

    records: dict[bytes, tuple[bytes, int, int, int, int]]  # value, create revision, mod revision, version, lease
    users: list[str]
    password: str  # ada's
    prefixes: list[bytes]  # that the role dev may use


class Workload:
    """Changes the store, and computes each revision's state without reading the store."""

    def __init__(self, root: Caller, chance: random.Random):
        self.root, self.chance = root, chance
        self.revision = 1
        self.states = {1: State({}, ["ada", "root"], password_of("ada"), [b"app/"])}
        self.ttls: dict[int, int] = {}
        self.live_leases: list[int] = []

    def _commit(self, revision: int, puts: list[dict], deletes: list[bytes]) -> None:
        records = dict(self.states[self.revision].records)
        self.revision += 1
        assert revision == self.revision, f"the store is at revision {revision}, and the model at {self.revision}"
        for put in puts:
            _, created, _, version, _ = records.get(put["key"], (b"", revision, 0, 0, 0))
            records[put["key"]] = (put["value"], created, revision, version + 1, put["lease"])
        for key in deletes:
            del records[key]
        self.states[revision] = dataclasses.replace(self.states[revision - 1], records=records)

    def transact(self, puts: list[dict], deletes: list[bytes]) -> None:
        operations = [{"request_put": put} for put in puts] + [{"request_delete_range": {"key": key}} for key in deletes]
        self._commit(self.root.call("KV.Txn", success=operations).header.revision, puts, deletes)

    def transact_at_random(self) -> None:
        first, *others = (b"k\xff%d" % number for number in self.chance.sample(range(60), self.chance.randint(1, 6)))
        deletes = [key for key in others if key in self.states[self.revision].records and self.chance.random() < 0.4]
        self.transact(
            [
                {"key": key, "value": self.chance.randbytes(self.chance.choice((0, 10, 3000))), "lease": self.chance.choice([0, *self.live_leases])}
                for key in (first, *others)
                if key not in deletes
            ],
            deletes,
        )

    def delete_more_than_a_segment(self) -> None:
        large = [b"large/%03d" % number + b"x" * 50_000 for number in range(100)]
        for start in range(0, len(large), 25):
            self.transact([{"key": key, "value": b"", "lease": 0} for key in large[start : start + 25]], [])
        self._commit(self.root.call("KV.DeleteRange", key=b"large/", range_end=b"large0").header.revision, [], large)

    def grant_lease(self) -> None:
        ttl = self.chance.randint(3600, 7200)
        self.live_leases.append(self.root.call("Lease.LeaseGrant", TTL=ttl).ID)
        self.ttls[self.live_leases[-1]] = ttl

    def revoke_oldest_lease(self) -> None:
        lease = self.live_leases.pop(0)
        attached = [key for key, record in self.states[self.revision].records.items() if record[4] == lease]
        revision = self.root.call("Lease.LeaseRevoke", ID=lease).header.revision
        if attached:
            self._commit(revision, [], attached)

    def change_users(self, number: int) -> None:
        state = self.states[self.revision]
        state.users, state.password = sorted([*state.users, f"user{number}"]), f"password{number}"
        state.prefixes = sorted([*state.prefixes, b"team%d/" % number])
        self.root.call("Auth.UserAdd", name=f"user{number}", options={"no_password": True})
        self.root.call("Auth.UserChangePassword", name="ada", password=state.password)
        self.root.call("Auth.RoleGrantPermission", name="dev", perm=keys(f"team{number}/"))


def record(cluster: Cluster, archive: str, chance: random.Random) -> tuple[Workload, int]:
    """Returns the workload, and the revision of its large transaction."""
    leader = cluster.leader()
    followers = [member for member in cluster.members if member is not leader]
    add_users(cluster)

    def agent() -> Agent:
        return Agent(
            archive,
            [member.client_address for member in followers],
            "--snapshot-every=3s",
            environment={"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": password_of("root")},
        )

    with Caller(leader, "root") as root, agent() as first, agent() as second:
        workload = Workload(root, chance)
        workload.grant_lease()
        first.catch_up()
        for number in range(ROUNDS):
            workload.grant_lease()
            for step in range(TRANSACTIONS_PER_ROUND):
                workload.transact_at_random()
                if step == TRANSACTIONS_PER_ROUND // 2 and number in (1, 2):
                    followers[number - 1].kill()
                if step == TRANSACTIONS_PER_ROUND // 2 and number in (3, 5):
                    first.kill()
                    second.kill()
            if number == 4:
                workload.delete_more_than_a_segment()
                large_revision = workload.revision
            workload.change_users(number)
            for member in (member for member in followers if not member.is_running()):
                member.start()
                member.wait_healthy()
            if first.process.poll() is not None:
                first.start()
            # The archive has the users and the TTLs only once the agent has seen them.
            first.catch_up()
            workload.revoke_oldest_lease()
        first.stop()
    return workload, large_revision


def check(member: Member, workload: Workload, revision: int) -> None:
    """Compares a restored member with the model."""
    state = workload.states[revision]
    with Caller(member, "root") as root, Caller(member) as nobody:
        found = root.call("KV.Range", **EVERYTHING)
        records = {kv.key: (kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease) for kv in found.kvs}
        assert records == state.records, f"other keys at revision {revision}"
        assert found.header.revision >= workload.revision + 1_000_000_000
        assert "compacted" in root.refusal("KV.Range", key=b"k", revision=revision)
        leases = {each[4] for each in records.values()} - {0}
        assert {lease.ID for lease in root.call("Lease.LeaseLeases").leases} == leases
        for lease in leases:
            status = root.call("Lease.LeaseTimeToLive", ID=lease, keys=True)
            assert status.grantedTTL == workload.ttls[lease]
            assert set(status.keys) == {key for key, each in records.items() if each[4] == lease}
        assert list(root.call("Auth.UserList").users) == state.users, f"other users at revision {revision}"
        assert [permission.key for permission in root.call("Auth.RoleGet", role="dev").perm] == state.prefixes
        assert not nobody.refusal("Auth.Authenticate", name="ada", password=state.password)
        assert nobody.refusal("KV.Range", key=b"k")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--restores", type=int, default=10, help="random revisions to restore")
    parser.add_argument("--seed", type=int, default=1)


def main(options: argparse.Namespace) -> None:
    chance = random.Random(options.seed)
    with tempfile.TemporaryDirectory(prefix="conclave-test-archive-") as archive:
        with Cluster(Binary.of(SERVER), 3, steady=True, flags=("--bcrypt-cost=4",)) as cluster:
            workload, large_revision = record(cluster, archive, chance)
        (timeline,) = timelines(archive)
        assert timeline["revisions"] == [{"first": 1, "last": workload.revision}], timeline
        assert glob.glob(f"{archive}/*/parts/{large_revision:012}-{large_revision:012}-*-0-*"), "no segment has parts"
        print(backup("verify", archive), end="")
        revisions = [*chance.sample(sorted(workload.states), options.restores), large_revision - 1, large_revision]
        with Cluster(Binary.of(SERVER)) as restored:
            for revision in revisions:
                restore_member(restored.members[0], archive, f"--revision={revision}")
                check(restored.members[0], workload, revision)
        print(f"{len(revisions)} restores among {workload.revision} revisions equal the model")
