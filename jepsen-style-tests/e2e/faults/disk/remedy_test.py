"""A member fills a small volume, and the remedy of docs/operations/troubleshooting.md restores service. Needs root."""

import os
import random
import re
import shutil
import tempfile
import time
import unittest

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from e2e.faults.disk.volume import Volume, why_not
from e2e.support import rpc
from e2e.support.settings import SERVER

VOLUME_MEBIBYTES = int(os.environ.get("E2E_VOLUME_MEBIBYTES", "300"))
NO_SPACE = "etcdserver: mvcc: database space exceeded"
FLAGS = ("--max-txn-ops=1000", "--quota-backend-bytes=-1")


class RemedyTest(unittest.TestCase):
    def setUp(self):
        if reason := why_not():
            self.skipTest(reason)
        self.volume = Volume(self.enterContext(tempfile.TemporaryDirectory(prefix="conclave-remedy-")) + "/v", VOLUME_MEBIBYTES)
        self.addCleanup(self.volume.close)
        self.random = random.Random(1)
        self.batches = 0

    def start(self, kind=Cluster):
        def use_volume(member):
            if member.name == "m0":
                member.data_dir = self.volume.directory + "/data"

        self.member = self.enterContext(kind(Binary.of(SERVER), 1, flags=FLAGS, prepare=use_volume)).members[0]
        self.call = self.enterContext(rpc.Connection(self.member.client_address, self.member.client_tls)).call_until_served

    def put(self, keys, value=b"", lease=0):
        """Returns false if there is no space."""
        try:
            self.call("KV.Txn", success=[{"request_put": {"key": key, "value": value, "lease": lease}} for key in keys])
        except grpc.RpcError as error:
            self.assertEqual(error.details(), NO_SPACE)
            return False
        return True

    def put_batch(self, key_bytes, value_bytes, lease=0, suffix=b""):
        self.batches += 1
        count = min(1000, 1 + 500_000 // (key_bytes + len(suffix) + value_bytes))
        return self.put([b"%05d" % self.batches + self.random.randbytes(key_bytes) + suffix for _ in range(count)], bytes(value_bytes), lease)

    def fill(self, *sizes, **options):
        """Fills the volume twice, because the first alarm may clear after a flush."""
        for pause_s in (8, 0):
            while self.put_batch(*sizes, **options):
                pass
            self.batches -= 1  # the rejected one
            time.sleep(pause_s)

    def delete(self, batches):
        return self.call("KV.DeleteRange", key=b"0", range_end=b"%05d" % (batches + 1)).header.revision

    def crash(self):
        time.sleep(self.random.uniform(0, 0.5))
        self.member.kill()
        self.member.start()

    def recover(self, percent=100, between=lambda: None):
        revision = self.delete(self.batches * percent // 100)
        between()
        self.call("KV.Compact", revision=revision)
        between()
        self.expect_service()

    def expect_service(self):
        wait_until(lambda: self.put([b"x"]), HANG_LIMIT_S, "a put succeeds", every_s=0.2)
        self.call("Maintenance.Defragment")  # fails or hangs if the engine waits for space

    def test_tiny_keys(self):
        self.start()
        self.fill(6, 0)
        self.recover()

    def test_leased_keys_with_crashes(self):
        self.start()
        self.fill(200, 0, lease=self.call("Lease.LeaseGrant", TTL=3600).ID)
        self.recover(between=self.crash)

    def test_huge_keys_of_zero_bytes(self):
        self.start()
        self.fill(8, 0, suffix=bytes(200_000))
        self.recover(between=self.crash)

    def test_part_of_the_values_in_tables(self):
        self.start()
        self.fill(8, 1000)
        self.recover(40, between=self.crash)

    def test_part_of_the_large_values(self):
        self.start()
        self.fill(8, 100_000)
        self.recover(30)

    def test_smaller_deletes_if_another_file_takes_the_reserve(self):
        self.start()
        self.fill(100, 50)
        with open(self.volume.directory + "/other", "wb") as other:
            os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(self.volume.directory).free - (60 << 20))
        time.sleep(3)
        with self.assertRaises(grpc.RpcError) as rejected:
            self.delete(self.batches)
        step = int(re.search(r"delete at most (\d+)", rejected.exception.details())[1]) // 2000
        for batches in range(step, self.batches + step, step):
            self.call("KV.Compact", revision=self.delete(batches), physical=True)
            self.call("Maintenance.Defragment")
            time.sleep(2)  # the member's last check of its disk saw the temporary copies
        self.expect_service()

    def test_history_does_not_fill_the_disk_of_a_production_cluster(self):
        self.start(ProductionCluster)
        for written in range(VOLUME_MEBIBYTES):
            self.assertTrue(self.put([b"x"], bytes(1 << 20)), f"after {written} MiB")
            time.sleep(0.2)
        self.call("KV.Range", key=b"x", revision=self.call("KV.Range", key=b"y").header.revision - 10)
