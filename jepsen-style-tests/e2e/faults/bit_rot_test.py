"""Members repair corrupt values and tables from each other without exiting, and a store without a healthy peer can be salvaged.

python3 -m e2e bit_rot [unittest's arguments]
"""

import pathlib
import random
import shutil

import grpc

from cluster import HANG_LIMIT_S, wait_until
from e2e.support import rpc
from e2e.support.corruption import SHORT_LOG, call, doctor
from e2e.support.ctl import LONG_TTL_S, restore_snapshot
from e2e.support.repair_log import said
from e2e.support.values import store_files
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import Op, create_body, read_body

LARGE = {b"large/%03d" % i: random.Random(i).randbytes(4096) for i in range(40)}
SMALL = {b"small/%03d" % i: random.Random(1000 + i).randbytes(200) for i in range(300)}
NODE_DATA = random.Random(-1000).randbytes(8000)[4000:]
ALL = {"key": b"large/", "range_end": b"small0"}


def pairs_of(member, **span):
    return {pair.key: pair.value for pair in call(member, "KV.Range", **(span or ALL)).kvs}


def corrupt(member, value, garbage=b"rot"):
    """Overwrites the start of each stored copy of the value."""
    places = [(path, pathlib.Path(path).read_bytes().find(value)) for path in store_files(member, "*.*")]
    assert any(at >= 0 for _, at in places), f"{member.name} does not store the value"
    for path, at in places:
        if at >= 0:
            with open(path, "r+b") as file:
                file.seek(at)
                file.write(garbage)


class BitRotTest(ListenerTest):
    def fill(self, size):
        """Starts a cluster whose data is only in its files, and whose scrubbers pause."""
        self.start(size=size)
        self.members = self.cluster.members
        with self.session() as session:
            session.ok(Op.CREATE, create_body("/node", NODE_DATA))
        self.revision = call(self.member, "KV.Range", key=b"none").header.revision
        pairs = list((LARGE | SMALL).items())
        for at in range(0, len(pairs), 5):
            call(self.member, "KV.Txn", success=[{"request_put": {"key": key, "value": value}} for key, value in pairs[at : at + 5]])
        # One flush writes all these keys, so the tests know which of them share a block.
        for member in self.members:
            pairs_of(member)
            member.cluster_flags = [*member.cluster_flags, *SHORT_LOG]
        self.stop_all()
        self.cluster.start()
        for _ in range(60):  # truncates the log
            call(self.member, "Lease.LeaseGrant", TTL=LONG_TTL_S)
        self.stop_all()
        self.start_all()

    def stop_all(self):
        for member in self.members:
            self.assertEqual(member.terminate(), 0)

    def start_all(self):
        for member in self.members:
            pathlib.Path(member.log_path).unlink()
        self.cluster.start()
        self.eventually(lambda: all(member.metric("conclave_scrub_passes_total") for member in self.members), "the scrubbers")
        self.eventually(
            lambda: all(pathlib.Path(member.log_path).read_text().count("connected to member") >= len(self.members) - 1 for member in self.members),
            "all connections",
        )

    def await_repairs(self, member, count):
        self.eventually(
            lambda: member.metric("conclave_store_repairs_total") >= count and member.metric("conclave_store_corruptions") == 0, f"the repairs of {member.name}"
        )

    def test_scrubbers_repair_all_members_at_once(self):
        self.fill(3)
        self.stop_all()
        for i, member in enumerate(self.members):
            corrupt(member, LARGE[b"large/%03d" % i])
            corrupt(member, SMALL[b"small/%03d" % (130 + i)])
            last = SMALL[b"small/%03d" % (299 - i)]  # the start reads this block, before it has peers
            corrupt(member, last, bytes([last[0] ^ 1]))
        self.start_all()
        for member in self.members:
            self.await_repairs(member, 5)
            self.assertEqual(pairs_of(member), LARGE | SMALL)
            self.assertFalse(said(member, "fetching a snapshot"))
        self.assertIn("has repaired corrupt data", doctor(self.member))

    def test_a_corrupt_wal_is_reported(self):
        self.start(size=3)
        self.members = self.cluster.members
        for key, value in SMALL.items():
            call(self.member, "KV.Put", key=key, value=value)
        self.stop_all()
        segment = min(pathlib.Path(self.member.data_dir).rglob("*.wal"))
        content = segment.read_bytes()
        segment.write_bytes(content.replace(SMALL[b"small/100"], bytes(200)))
        self.cluster.start()
        self.assertTrue(said(self.member, "the WAL is corrupt, so check the disk"))
        self.assertEqual(pairs_of(self.member), SMALL)
        self.assertIn(segment.name, doctor(self.member))

    def test_lost_wal_entries_are_not_called_repaired_until_a_leader_has_sent_them(self):
        self.start(size=3)
        self.members = self.cluster.members
        self.stop_all()  # flushes the stores, so that the members will serve without a quorum
        self.cluster.start()
        _, behind, other = self.members
        behind.kill()
        for key, value in SMALL.items():
            call(self.member, "KV.Put", key=key, value=value)
        self.member.kill()
        other.kill()
        segment = min(pathlib.Path(self.member.data_dir).rglob("*.wal"))
        segment.write_bytes(segment.read_bytes().replace(SMALL[b"small/100"], bytes(200)))
        self.member.start()
        behind.start()
        short = "--command-timeout=2s"  # without a leader, doctor waits that long
        wait_until(lambda: "its WAL has lost entries" in doctor(self.member, short), HANG_LIMIT_S, "doctor to report the loss")
        self.assertNotIn("has repaired", doctor(self.member, short))
        other.start()
        wait_until(lambda: "has repaired" in doctor(self.member, short), HANG_LIMIT_S, "the repair")
        self.assertEqual(pairs_of(self.member), SMALL)

    def test_each_reader_gets_the_repaired_value(self):
        self.fill(3)
        member, other, _ = self.members
        keys = reversed(LARGE)  # or read-ahead would have the next value before it is corrupted

        def rotten(at=member):
            corrupt(at, LARGE[key := next(keys)])
            return key

        self.assertEqual(pairs_of(member, key=(key := rotten())), {key: LARGE[key]})
        self.assertTrue(
            call(
                member, "KV.Txn", compare=[{"key": (key := rotten()), "target": "VALUE", "value": LARGE[key]}], success=[{"request_put": {"key": b"written"}}]
            ).succeeded
        )
        self.assertEqual(call(member, "KV.Put", key=(key := rotten()), ignore_value=True, prev_kv=True).prev_kv.value, LARGE[key])
        with rpc.Connection(member.client_address) as connection:
            request = rpc.request_of("Watch.Watch", create_request={"key": (key := rotten()), "start_revision": self.revision})
            events = next(response.events for response in connection.stream("Watch.Watch", iter([request])) if response.events)
            self.assertEqual(events[0].kv.value, LARGE[key])
        rotten()
        self.assertEqual(pairs_of(member), pairs_of(other))
        rotten()
        self.assertEqual(call(member, "Maintenance.HashKV").hash, call(other, "Maintenance.HashKV").hash)
        key, saved = rotten(), pathlib.Path(self.cluster.directory, "saved.db")
        self.ctl("snapshot", "save", str(saved))
        self.assertIn(LARGE[key], saved.read_bytes())
        corrupt(member, NODE_DATA)
        self.assertEqual(self.session().ok(Op.GET_DATA, read_body("/node")).buffer(), NODE_DATA)
        self.await_repairs(member, 8)

        # All main event loops compare this range at the same time, so they wait for each other.
        for each in self.members:
            rotten(each)
        compare = {"key": b"large/", "range_end": b"large0", "target": "VALUE", "result": "NOT_EQUAL", "value": b"x"}
        self.assertTrue(call(member, "KV.Txn", compare=[compare], success=[{"request_put": {"key": b"written"}}]).succeeded)
        for each in self.members:
            self.await_repairs(each, 1)
            self.assertEqual(pairs_of(each), LARGE | SMALL)

    def fetch_from_corrupt_leader(self, value, garbage):
        """Replaces a follower's store while the leader's copy of the value is corrupt. Returns that leader once all members have all data."""
        self.fill(3)
        leader, (lost, _) = self.cluster.leader(), self.cluster.followers()
        corrupt(leader, value, garbage)
        lost.kill()
        shutil.rmtree(f"{lost.data_dir}/member/db")
        lost.start()
        self.await_repairs(leader, 1)
        for member in self.members:
            member.wait_healthy()
            self.assertEqual(pairs_of(member), LARGE | SMALL)
        return leader

    def test_a_leader_repairs_a_value_while_it_sends_a_snapshot(self):
        leader = self.fetch_from_corrupt_leader(LARGE[b"large/007"], b"rot")
        self.assertFalse(said(leader, "cannot repair the store in place"))

    def test_a_leader_that_cannot_send_a_snapshot_replaces_its_store(self):
        leader = self.fetch_from_corrupt_leader(SMALL[b"small/130"], bytes(512))
        self.assertTrue(said(leader, "cannot repair the store in place"))

    def test_a_lost_table_sector_fails_lists_until_the_store_is_replaced(self) -> None:
        self.fill(3)
        for member, method, fields in zip(
            self.members, ("KV.Range", "KV.Txn", "KV.Range"), (ALL, {"success": [{"request_range": ALL}]}, ALL | {"sort_target": "MOD"}), strict=True
        ):
            corrupt(member, SMALL[b"small/130"], bytes(512))
            with self.assertRaises(grpc.RpcError) as failure:
                call(member, method, **fields)
            self.assertEqual(failure.exception.code(), grpc.StatusCode.DATA_LOSS)
            self.await_repairs(member, 1)
            member.wait_healthy()
            self.assertEqual(pairs_of(member), LARGE | SMALL)

    def test_a_value_without_a_copy_fails_only_its_readers(self):
        self.fill(3)
        for member in self.members:
            corrupt(member, LARGE[b"large/007"])
        for method, fields in (
            ("KV.Range", {"key": b"large/007"}),
            ("KV.Range", ALL),
            ("Maintenance.HashKV", {}),
            ("KV.Put", {"key": b"large/007", "ignore_value": True}),
        ):
            with self.assertRaises(grpc.RpcError) as failure:
                call(self.member, method, **fields)
            self.assertEqual(failure.exception.code(), grpc.StatusCode.DATA_LOSS)
        self.assertIn("checksum mismatch", self.ctl("snapshot", "save", f"{self.cluster.directory}/saved.db", fails=True))
        self.assertRegex(doctor(self.member), r"has corrupt data: \S+\.values: checksum mismatch .* salvage")
        revision = call(self.member, "KV.Put", key=b"large/007", value=LARGE[b"large/007"]).header.revision
        call(self.member, "KV.Compact", revision=revision)
        for member in self.members:
            self.await_repairs(member, 0)
            self.assertEqual(pairs_of(member), LARGE | SMALL)

    def test_salvage_lists_the_losses_and_keeps_the_rest(self):
        self.fill(1)
        self.ctl("user", "add", "alice:secret")
        lease = call(self.member, "Lease.LeaseGrant", TTL=LONG_TTL_S).ID
        self.restart("--snapshot-count=100000")
        call(self.member, "KV.Put", key=b"large/008", value=b"only in the WAL", lease=lease)
        output = f"{self.cluster.directory}/salvaged.db"
        salvage = ("snapshot", "salvage", self.member.data_dir, "--output", output)
        self.assertIn("in use by another process", self.ctl(*salvage, fails=True))
        self.member.kill()
        for value in (LARGE[b"large/007"], LARGE[b"large/008"], NODE_DATA, SMALL[b"small/130"]):
            corrupt(self.member, value)

        def files():
            return {path: path.read_bytes() for path in pathlib.Path(self.member.data_dir).rglob("*") if path.is_file()}

        before = files()
        span, _, key, node, _ = (line.split('"') for line in self.ctl(*salvage).splitlines())
        self.assertTrue(files() == before, "the salvage has changed the data directory")
        self.assertEqual((key[1], node[1]), ("large/007", "zk/node"))
        self.assertIn("exists", self.ctl(*salvage, fails=True))

        self.assertIn("The ZooKeeper tree was restored", restore_snapshot(self.member, output))
        saved, written = pairs_of(self.member), LARGE | SMALL | {b"large/008": b"only in the WAL"}
        self.assertLess(saved.items(), written.items())
        self.assertEqual([name for name in written.keys() - saved.keys() if not span[1] <= name.decode() <= span[3]], [b"large/007"])
        self.assertGreater(len(saved), len(written) - 25)
        self.assertEqual(self.session().ok(Op.GET_DATA, read_body("/node")).buffer(), b"")
        self.assertEqual(call(self.member, "Lease.LeaseTimeToLive", ID=lease, keys=True).keys, [b"large/008"])
        self.assertIn("alice", self.ctl("user", "list"))
