"""Backups in real processes: what etcd has saved is restored into three members, and every one of them must have all of it
as etcd had it. Then what must be refused, a restore above the revisions of the lost cluster, and a cluster that goes on with
one of its three members.

    python3 -m e2e restore
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import tempfile
import time

from cluster import Binary, Cluster, Member
from cluster.steady import LONG_ELECTION_TIMEOUT
from cluster.waiting import ETCDCTL_HANG_LIMITS
from e2e.support.caller import Caller, password_of
from e2e.support.ctl import restore_flags, run_ctl
from e2e.support.settings import SERVER
from e2e.support.values import expect_stored_once, large_bytes_of, mixed_value

BUMP = 1_000_000
LEASES = {7: 5000, 8: 6000, 9: 7000}
COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def fill(root: Caller) -> int:
    """Keys that come, change and go, some on leases, with a compaction on the way; returns the compacted revision."""
    chance = random.Random(1)
    for lease, ttl in LEASES.items():
        root.call("Lease.LeaseGrant", ID=lease, TTL=ttl)
    compacted = 0
    for i in range(400):
        key = f"app/{chance.randrange(40)}".encode()
        choice = chance.randrange(10)
        if choice == 0:
            root.call("KV.DeleteRange", key=key)
        elif choice == 1:
            puts = [{"request_put": {"key": b"txn/%d" % j, "value": b"%d" % i}} for j in range(3)]
            root.call("KV.Txn", success=puts)
        elif choice == 2:
            root.call("KV.Put", key=key, value=mixed_value(chance))
        else:
            root.call("KV.Put", key=key, value=b"value %d" % i * chance.randrange(1, 20), lease=chance.choice([0, 0, 7, 8]))
        if i == 250:
            compacted = root.call("KV.Put", key=b"here", value=b"").header.revision
            root.call("KV.Compact", revision=compacted, physical=True)
    root.call("KV.Put", key=b"large", value=bytes(range(256)) * 4000)
    return compacted


def add_users(nobody: Caller) -> None:
    """root, and ada, who may read app/."""
    for user in ("root", "ada"):
        nobody.call("Auth.UserAdd", name=user, password=password_of(user))
    nobody.call("Auth.RoleAdd", name="reader")
    nobody.call("Auth.RoleGrantPermission", name="reader", perm={"permType": "READ", "key": b"app/", "range_end": b"app0"})
    nobody.call("Auth.UserGrantRole", user="ada", role="reader")
    nobody.call("Auth.UserGrantRole", user="root", role="root")
    nobody.call("Auth.AuthEnable")


def all_keys(root: Caller, revision: int) -> list:
    """Every key as of a revision, or as of now if that is 0."""
    return list(root.call("KV.Range", key=b"\0", range_end=b"\0", revision=revision, serializable=True).kvs)


def state_of(member: Member, compacted: int) -> dict:
    """All that a client can see, each revision included."""
    with Caller(member, "root") as root, Caller(member, "ada") as ada:
        newest = root.call("KV.Range", key=b"a", serializable=True).header.revision
        leases = {}
        for lease in LEASES:
            answer = root.call("Lease.LeaseTimeToLive", ID=lease, keys=True)
            leases[lease] = (answer.grantedTTL, sorted(answer.keys))
        return {
            "revision": newest,
            **{f"keys at {revision}": all_keys(root, revision) for revision in range(compacted, newest + 1)},
            "before": root.refusal("KV.Range", key=b"a", revision=compacted - 1),
            "leases": leases,
            "users": {user: list(root.call("Auth.UserGet", name=user).roles) for user in root.call("Auth.UserList").users},
            "roles": [root.call("Auth.RoleGet", role="reader").perm],
            "ada reads": len(ada.call("KV.Range", key=b"app/", range_end=b"app0", serializable=True).kvs),
            "ada writes": ada.refusal("KV.Put", key=b"app/1"),
        }


def retained_large_bytes(state: dict) -> int:
    """Returns the size of all versions of large values in a result of state_of."""
    pairs = [pair for what, keys in state.items() if what.startswith("keys at ") for pair in keys]
    return large_bytes_of({(pair.key, pair.mod_revision): pair.value for pair in pairs}.values())


def expect_same(found: dict, wanted: dict, who: str) -> None:
    for what, value in wanted.items():
        assert found[what] == value, f"{who}: {what}: expected {value}, found {found[what]}"[:3000]


class SnapshotFile:
    """A snapshot, and the commands of conclavectl that read it."""

    def __init__(self, path: str):
        self.path = path

    def status(self, *flags: str) -> str:
        return run_ctl("snapshot", "status", self.path, *flags).stdout

    def restore(self, member: Member, *more: str) -> None:
        """Makes the member's data directory."""
        run_ctl("snapshot", "restore", self.path, *restore_flags(member), *more)


def expect_rejected(data_dir: str, expected: str, *arguments: str) -> None:
    done = run_ctl("snapshot", "restore", f"--data-dir={data_dir}", *arguments, check=False)
    assert done.returncode != 0 and expected in done.stderr, f"expected {expected!r}, got {done.returncode}: {done.stderr}"
    assert done.stderr.count("\n") == 1, f"more than a line: {done.stderr}"
    assert not os.path.exists(os.path.join(data_dir, "member", "identity.json")), "a member was made"


def save(member: Member, path: str) -> None:
    subprocess.run(
        ["etcdctl", f"--endpoints={member.client_address}", f"--user=root:{password_of('root')}", *ETCDCTL_HANG_LIMITS, "snapshot", "save", path],
        env={**os.environ, "ETCDCTL_API": "3"},
        capture_output=True,
        check=True,
    )


def compare_status(snapshot: SnapshotFile) -> None:
    """With etcd's own program; that of 3.4 counts records in place of keys and knows no versions."""
    theirs = subprocess.run(
        [shutil.which("etcdutl") or "etcdctl", "snapshot", "status", snapshot.path, "-w", "json"],
        env={**os.environ, "ETCDCTL_API": "3"},
        capture_output=True,
        check=True,
    ).stdout
    ours = snapshot.status("-w", "json")
    wanted, found = json.loads(theirs), json.loads(ours)
    for field in ("hash", "revision", "totalSize"):
        assert found[field] == wanted[field], f"{field}: expected {wanted}, found {found}"
    simple = snapshot.status()
    assert simple.startswith(f"{found['hash']:x}, {found['revision']}, {found['totalKey']}, "), simple


def refusals(snapshot: SnapshotFile, directory: str) -> None:
    """Each names its cause, and leaves no member behind."""
    with open(snapshot.path, "rb") as file:
        whole = file.read()
    files = {"damaged": whole[:9000] + bytes([whole[9000] ^ 1]) + whole[9001:], "cut": whole[:-32], "text": b"no snapshot\n" * 1000, "short": whole[:8192]}
    for name, content in files.items():
        with open(os.path.join(directory, name), "wb") as file:
            file.write(content)
    new = os.path.join(directory, "new")
    path = {name: os.path.join(directory, name) for name in files}
    expect_rejected(new, "expected sha256", path["damaged"])
    expect_rejected(new, "snapshot missing hash but --skip-hash-check=false", path["cut"])
    expect_rejected(new, "no snapshot of etcd or conclave", path["text"], "--skip-hash-check")
    expect_rejected(new, "the file is truncated", path["short"], "--skip-hash-check")
    expect_rejected(new, "No such file", os.path.join(directory, "nothing"))
    expect_rejected(new, "--initial-cluster", snapshot.path, "--name=m9", "--initial-cluster=m1=http://127.0.0.1:1")
    expect_rejected(new, "--mark-compacted", snapshot.path, "--bump-revision=5")
    for seconds in ("UNIX_TIME", "1", str(int(time.time() * 1000))):
        expect_rejected(new, "date +%s", snapshot.path, f"--revision-from-time={seconds}")
    expect_rejected(new, "replaces --bump-revision", snapshot.path, f"--revision-from-time={int(time.time())}", "--bump-revision=5", "--mark-compacted")
    used = os.path.join(directory, "used")
    os.makedirs(os.path.join(used, "member"))
    with open(os.path.join(used, "member", "something"), "w", encoding="utf-8") as file:
        file.write("somebody's")
    expect_rejected(used, "--data-dir", snapshot.path)
    assert os.listdir(os.path.join(used, "member")) == ["something"]


def restored_thrice(server: Binary, snapshot: SnapshotFile, wanted: dict, compacted: int) -> None:
    """All three members have all of it, and go on from there. A backup of one of them has all of it too."""
    with Cluster(server, size=3, prepare=snapshot.restore, steady=True) as cluster:
        for member in cluster.members:
            expect_same(state_of(member, compacted), wanted, member.name)
            expect_stored_once(member, retained_large_bytes(wanted))
        saved_again = SnapshotFile(snapshot.path + ".again")
        save(cluster.members[0], saved_again.path)
        hashes = set()
        for member in cluster.members:
            with Caller(member, "root") as root:
                assert root.call("KV.Put", key=b"app/new", value=member.name.encode()).header.revision > wanted["revision"]
        for member in cluster.members:
            with Caller(member, "root") as root:
                root.call("KV.Range", key=b"app/new")  # has applied all
                hashes.add(root.call("Maintenance.HashKV", revision=0).hash)
        assert len(hashes) == 1, f"the members' states differ: {hashes}"
        print("three members have what etcd had", flush=True)
        goes_on_alone(cluster)
    with Cluster(server, prepare=saved_again.restore) as cluster:
        expect_same(state_of(cluster.members[0], compacted), wanted, "restored from a backup of a restored member")
        expect_stored_once(cluster.members[0], retained_large_bytes(wanted))


def goes_on_alone(cluster: Cluster) -> None:
    """Two of three members are gone. The third one goes on, however often it is killed while it is told so."""
    left = cluster.members[0]
    with Caller(left, "root") as root:
        kept = root.call("KV.Put", key=b"app/last", value=b"seen").header.revision
    cluster.kill()
    flags = [flag for flag in left.cluster_flags if flag != LONG_ELECTION_TIMEOUT]
    left.cluster_flags = [*flags, "--force-new-cluster"]
    chance = random.Random(1)
    for _ in range(8):
        left.start()
        time.sleep(chance.uniform(0.005, 0.15))
        left.kill()
    left.start()
    left.wait_healthy()
    for again in (False, True):
        with Caller(left, "root") as root:
            assert len(root.call("Cluster.MemberList").members) == 1
            found = root.call("KV.Range", key=b"app/last")
            assert [pair.mod_revision for pair in found.kvs] == [kept], found
            root.call("KV.Put", key=b"app/alone", value=b"1")
        if not again:
            left.kill()
            left.start()  # the flag is still there
            left.wait_healthy()
    left.terminate()
    left.cluster_flags = flags
    left.start()
    left.wait_healthy()
    joins(cluster, left)
    print("one of three members goes on alone, and another one joins it", flush=True)


def joins(cluster: Cluster, left: Member) -> None:
    """A new member gets everything, though no log ever had it."""
    new = next(member for member in cluster.members if member is not left)
    shutil.rmtree(new.data_dir)
    with Caller(left, "root") as root:
        root.call("Cluster.MemberAdd", peerURLs=[new.peer_url])
        new.cluster_flags = [f"--initial-cluster={left.name}={left.peer_url},{new.name}={new.peer_url}", "--initial-cluster-state=existing"]
        new.start()
        new.wait_healthy()
        wanted = all_keys(root, 0)
    with Caller(new, "root") as root:
        assert all_keys(root, 0) == wanted


def bumped(server: Binary, snapshot: SnapshotFile, wanted: dict) -> None:
    """A revision that no client of the lost cluster has seen, below which nothing can be read."""

    def restore(member: Member) -> None:
        snapshot.restore(member, f"--bump-revision={BUMP}", "--mark-compacted")

    with Cluster(server, prepare=restore) as cluster, Caller(cluster.members[0], "root") as root:
        newest = root.call("KV.Range", key=b"here")
        assert newest.header.revision == wanted["revision"] + BUMP, newest.header
        assert all_keys(root, 0) == wanted[f"keys at {wanted['revision']}"]
        assert root.refusal("KV.Range", key=b"here", revision=wanted["revision"] + BUMP - 1) == COMPACTED
        assert root.call("KV.Put", key=b"here", value=b"2").header.revision == wanted["revision"] + BUMP + 1
    print(f"restored {BUMP} revisions later", flush=True)


def out_of_a_data_directory(server: Binary, database: str, wanted: dict, compacted: int) -> None:
    """The file of a member that has lost its cluster, which has no digest."""
    copied = SnapshotFile(database)
    with Cluster(server, prepare=lambda member: copied.restore(member, "--skip-hash-check")) as cluster:
        expect_same(state_of(cluster.members[0], compacted), wanted, "restored from a data directory")
    print("restored from etcd's data directory", flush=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--etcd", default="etcd", help="what the snapshot is made by")


def main(arguments: argparse.Namespace) -> None:
    server = Binary.of(SERVER)
    with tempfile.TemporaryDirectory(prefix="conclave-test-restore-") as directory:
        snapshot = SnapshotFile(os.path.join(directory, "saved.db"))
        database = os.path.join(directory, "db")
        with Cluster(Binary.of(arguments.etcd)) as cluster:
            etcd = cluster.members[0]
            with Caller(etcd) as nobody:
                compacted = fill(nobody)
                add_users(nobody)
            wanted = state_of(etcd, compacted)
            save(etcd, snapshot.path)
            etcd.terminate()
            shutil.copy(os.path.join(etcd.data_dir, "member", "snap", "db"), database)
        compare_status(snapshot)
        refusals(snapshot, directory)
        restored_thrice(server, snapshot, wanted, compacted)
        bumped(server, snapshot, wanted)
        out_of_a_data_directory(server, database, wanted, compacted)
