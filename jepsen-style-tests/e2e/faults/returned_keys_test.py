"""Members find a deleted key that has returned, and repair it from a peer. A single member raises the alarm and can be salvaged.

python3 -m e2e returned_keys [unittest's arguments]
"""

import ctypes
import ctypes.util
import os

import grpc

from cluster import HANG_LIMIT_S, wait_until
from e2e.support import rpc
from e2e.support.corruption import SHORT_LOG, call, doctor
from e2e.support.ctl import restore_snapshot
from e2e.support.values import store_files
from e2e.support.zookeeper.fixture import ListenerTest

KEPT = {b"jobs/%03d" % i: b"kept" for i in range(100)}
DELETED = b"jobs/deleted"
SHORT = "--command-timeout=1s"  # doctor retries each call that a quarantined member rejects for that long


def jobs_of(member):
    return {pair.key: pair.value for pair in call(member, "KV.Range", key=b"jobs/", range_end=b"jobs0").kvs}


def put_row(member, key, row):
    """Writes a row into the tables of a stopped member, through LevelDB's C interface."""
    library = ctypes.CDLL(ctypes.util.find_library("leveldb"))

    def leveldb(name, *arguments):
        function = library[f"leveldb_{name}"]
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*(ctypes.c_size_t(each) if isinstance(each, int) else each for each in arguments)))

    error, options = ctypes.c_char_p(), leveldb("options_create")
    leveldb("options_set_compression", options, 0)
    database = leveldb("open", options, os.path.dirname(store_files(member, "CURRENT")[0]).encode(), ctypes.byref(error))
    assert error.value is None, error.value
    leveldb("put", database, leveldb("writeoptions_create"), key, len(key), row, len(row), ctypes.byref(error))
    leveldb("compact_range", database, None, 0, None, 0)
    leveldb("close", database)
    for path in store_files(member, "*.log"):
        os.remove(path)


class ReturnedKeysTest(ListenerTest):
    def return_key(self, size, affected, *commands):
        """Leaves a stopped cluster whose first members have the record of a deleted key."""
        self.start(*SHORT_LOG, size=size)
        revision = call(self.member, "KV.Put", key=DELETED, value=b"old").header.revision
        call(self.member, "KV.DeleteRange", key=DELETED)
        for key, value in KEPT.items():
            call(self.member, "KV.Put", key=key, value=value)
        for member in self.cluster.members:
            self.assertEqual(jobs_of(member), KEPT)
        for command in commands:
            self.ctl(*command.split())
        for member in self.cluster.members:
            self.assertEqual(member.terminate(), 0)
        for member in self.cluster.members[:affected]:
            put_row(member, b"p" + DELETED, bytes([revision, 0, revision, 1, 0]) + b"old")

    def await_quarantine(self, member):
        wait_until(lambda: "has corrupt data: the stored keys" in doctor(member, SHORT), HANG_LIMIT_S, "the finding")
        with rpc.Connection(member.client_address) as connection, self.assertRaises(grpc.RpcError) as failure:
            connection.call("KV.Range", key=DELETED, serializable=True)
        self.assertEqual(failure.exception.code(), grpc.StatusCode.DATA_LOSS)

    def test_one_healthy_voter_with_a_shorter_log_repairs_two(self):
        self.return_key(size=3, affected=2)
        *affected, healthy = self.cluster.members
        for member in affected:
            member.start()
        for member in affected:
            self.await_quarantine(member)
        self.eventually(lambda: all(member.metric("etcd_server_has_leader") for member in affected), "a leader")
        healthy.start()
        healthy.wait_healthy()
        call(healthy, "KV.Put", key=DELETED, value=b"new")  # the affected majority applies this differently
        for member in self.cluster.members:
            self.eventually(lambda member=member: member.metric("conclave_key_scrub_passes_total"), "a clean pass")
            member.wait_healthy()
            self.assertEqual(call(member, "KV.Range", key=DELETED).kvs[0].version, 1)
            self.assertEqual(jobs_of(member), KEPT | {DELETED: b"new"})
        self.assertIn("has repaired corrupt data", doctor(healthy))

    def test_a_password_is_enough_for_the_diagnosis(self):
        self.return_key(1, 1, "user add root:secret", "user grant-role root root", "auth enable")
        self.member.start()
        self.eventually(lambda: "snapshot salvage" in doctor(self.member, SHORT, "--user=root:secret"), "the remedy")
        self.assertNotIn("snapshot salvage", doctor(self.member, SHORT, "--user=root:wrong"))

    def test_a_single_member_raises_the_alarm_and_is_salvaged(self):
        self.return_key(size=1, affected=1)
        for _ in range(2):
            self.member.start()
            self.await_quarantine(self.member)
            self.eventually(lambda: "CORRUPT" in self.ctl("alarm", "list"), "the alarm")
            self.assertIn("snapshot salvage", doctor(self.member, SHORT))
            self.member.kill()
        output = f"{self.cluster.directory}/salvaged.db"
        self.assertIn('"jobs/deleted", which had returned', self.ctl("snapshot", "salvage", self.member.data_dir, "--output", output))
        restore_snapshot(self.member, output)
        self.eventually(lambda: self.member.metric("conclave_key_scrub_passes_total"), "a clean pass")
        self.assertEqual(jobs_of(self.member), KEPT)
        call(self.member, "KV.Put", key=DELETED, value=b"new")
