"""A snapshot of a real member, saved while others write, restored by etcdctl and served by a real etcd.

That etcd must answer as the member did at the snapshot's revision: keys with all their numbers, what they were at earlier
revisions, what was compacted, leases, users and what they may do.

    python3 -m e2e backup_save

The programs of etcd are those on PATH; where there is an etcdutl, it restores.
"""

import json
import os
import random
import shutil
import subprocess
import threading
import time

from cluster import HANG_LIMIT_S, Binary, Cluster, Member
from cluster.cluster import TOKEN
from cluster.waiting import ETCDCTL_HANG_LIMITS
from e2e.support import rpc
from e2e.support.settings import SERVER
from e2e.support.values import Values, value_files

ANN = ("--user=ann:secret of ann",)
KEYS = 1200
LEASES = 40
MIXED_KEYS = 30
EARLIER = 5  # revisions that are compared


def run(*command: str) -> str:
    """Standard output, with what went wrong if something has."""
    done = subprocess.run(command, text=True, capture_output=True, timeout=HANG_LIMIT_S, check=False, env={**os.environ, "ETCDCTL_API": "3"})
    return done.stdout + (f"exit status {done.returncode}: {done.stderr}" if done.returncode else "")


def etcdctl(member: Member, *arguments: str, user: tuple[str, ...] = ()) -> str:
    return run("etcdctl", f"--endpoints={member.client_address}", *ETCDCTL_HANG_LIMITS, *user, *arguments)


def with_file(*arguments: str) -> str:
    """A command about a snapshot, which etcdctl has until 3.5 and etcdutl from then on."""
    return run("etcdutl" if shutil.which("etcdutl") else "etcdctl", "snapshot", *arguments)


class Writer:
    """Puts one key after the other while this is entered."""

    def __init__(self, member: Member):
        self._member = member
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._write)
        self.written = 0

    def __enter__(self) -> "Writer":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()

    def _write(self) -> None:
        with rpc.Connection(self._member.client_address) as connection:
            while not self._ended.is_set():
                self.written += 1
                connection.call("KV.Put", key=b"busy%d" % (self.written % 50), value=b"%d" % self.written)


def fill(member: Member) -> None:
    """Keys with histories, long values, strange names, leases, deletions, and a compaction amid all that."""
    with rpc.Connection(member.client_address) as connection:
        leases = [connection.call("Lease.LeaseGrant", TTL=1000 + number).ID for number in range(LEASES)]
        for key in range(KEYS):
            lease = leases[key % LEASES] if key % 7 == 0 else 0
            connection.call("KV.Put", key=b"key%d" % (key % 800), value=b"value %d" % key, lease=lease)
            if key == KEYS // 2:
                connection.call("KV.DeleteRange", key=b"key10", range_end=b"key11")
                compacted = connection.call("KV.Put", key=b"\x00\xff", value=b"").header.revision
                connection.call("KV.Compact", revision=compacted, physical=True)
        for size in (4000, 4096, 70_000, 1 << 20):
            connection.call("KV.Put", key=b"long%d" % size, value=random.Random(size).randbytes(size))
        connection.call("Lease.LeaseRevoke", ID=leases[3])


def add_mixed_values(member: Member) -> None:
    """Writes values of mixed sizes, so that current and earlier ones are in a value file and others still in memory."""
    values = Values(1)
    values.put(member, range(MIXED_KEYS))
    values.put(member, range(0, MIXED_KEYS, 2))
    member.terminate()  # flushes
    assert value_files(member), f"{member.name} has no value file"
    member.start()
    member.wait_healthy()
    values.put(member, range(0, MIXED_KEYS, 3))


def add_users(member: Member) -> None:
    for command in (
        ("user", "add", "root:secret of root"),
        ("user", "grant-role", "root", "root"),
        ("user", "add", "ann:secret of ann"),
        ("role", "add", "reader"),
        ("user", "grant-role", "ann", "reader"),
        ("role", "grant-permission", "reader", "read", "key1", "key2"),
    ):
        answer = etcdctl(member, *command)
        assert "exit status" not in answer, f"{command}: {answer}"


def without_header(answer: str) -> object:
    """Of an answer in JSON; one that is none stays as it is."""
    try:
        parsed = json.loads(answer)
    except ValueError:
        return answer.strip().splitlines()[-1]  # an error, without the log
    parsed.pop("header", None)
    return parsed


def everything(member: Member, revision: int) -> dict[str, object]:
    """What a member says of the store as it was at a revision. Ends with users being asked for."""
    answers: dict[str, object] = {}
    for earlier in [3, revision - MIXED_KEYS, *(revision - 120 * step for step in range(EARLIER))]:
        answers[f"keys at {earlier}"] = without_header(etcdctl(member, "get", "", "--from-key", f"--rev={earlier}", "-w", "json"))
    leases = sorted(etcdctl(member, "lease", "list").splitlines()[1:])
    answers["leases"] = leases
    for lease in leases[:3]:
        left = json.loads(etcdctl(member, "lease", "timetolive", "--keys", lease, "-w", "json"))
        answers[f"lease {lease}"] = (left["granted-ttl"], sorted(left["keys"] or []))
    for command in (("user", "list"), ("role", "get", "reader"), ("user", "get", "ann"), ("auth", "enable")):
        answers[" ".join(command)] = etcdctl(member, *command)
    answers["ann reads"] = etcdctl(member, "get", "key15", user=ANN)
    answers["ann may not write"] = "permission denied" in etcdctl(member, "put", "key15", "x", user=ANN)
    answers["ann may not save"] = "permission denied" in etcdctl(member, "snapshot", "save", f"{member.data_dir}.denied", user=ANN)
    return answers


class RestoredEtcd(Cluster):
    """One member of etcd, on the data that etcdctl has made of a snapshot."""

    def __init__(self, snapshot: str):
        super().__init__(Binary.of("etcd"))
        self._snapshot = snapshot

    def start(self, timeout_s: float = HANG_LIMIT_S) -> None:
        member = self.members[0]
        restored = with_file(
            "restore",
            self._snapshot,
            f"--name={member.name}",
            f"--data-dir={member.data_dir}",
            f"--initial-cluster={member.name}={member.peer_url}",
            f"--initial-cluster-token={TOKEN}",
            f"--initial-advertise-peer-urls={member.peer_url}",
        )
        assert "exit status" not in restored, restored
        super().start(timeout_s)


def main() -> int:
    began = time.monotonic()
    with Cluster(Binary.of(SERVER)) as cluster:
        member = cluster.members[0]
        fill(member)
        add_mixed_values(member)
        add_users(member)
        file = os.path.join(cluster.directory, "saved")
        with Writer(member) as writer:
            before = writer.written
            saved = etcdctl(member, "snapshot", "save", file)
            written = writer.written - before
        assert f"Snapshot saved at {file}" in saved, saved
        status = json.loads(with_file("status", file, "-w", "json"))
        print(f"saved {status} while {written} keys were put")
        with RestoredEtcd(file) as restored:
            found = everything(restored.members[0], status["revision"])
        for what, answer in everything(member, status["revision"]).items():
            assert found[what] == answer, f"{what}:\nsaved    {answer}\nrestored {found[what]}"[:3000]
    print(f"an etcd that was restored from it gives the same answers; {time.monotonic() - began:.1f} s")
    return 0
