"""Teams share the production cluster, and one of them writes without end under a prefix that has a quota.

python3 -m e2e quotas [TEST ...]
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import tempfile
import threading
import unittest
import urllib.request

import grpc
from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.support import rpc
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

STORE_BYTES = 128 << 20
PREFIX_BYTES = 2 << 20
VALUE_BYTES = 50_000
WRITERS = 6
WRITES_MAX = 20_000  # of each writer
LIMITS = f"""\
quotas:
  - prefix: batch/
    bytes: {PREFIX_BYTES}
  - prefix: few/
    keys: 2
  - prefix: config
    bytes: 64KiB
"""


class QuotasTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.limits = cls.folder / "limits.yaml"
        cls.limits.write_text(LIMITS)
        flags = (f"--rate-limits-file={cls.limits}", f"--quota-backend-bytes={STORE_BYTES}")
        cls.cluster = cls.enterClassContext(ProductionCluster(Binary.of(SERVER), flags=flags))
        cls.root = Tool(CTL, cls.cluster, cls.folder)
        cls.cluster.issue_certificate("batch")
        cls.root.run("user", "add", "batch", "--no-password")
        cls.root.run("role", "add", "batch")
        cls.root.run("role", "grant-permission", "batch", "--prefix", "readwrite", "batch/")
        cls.root.run("user", "grant-role", "batch", "batch")

    def quotas(self, prefix="", **variables):
        usage = json.loads(self.root.run("usage", f"--prefix={prefix}", "-w", "json", **variables))
        return {quota["name"]: quota for quota in usage["quotas"]}

    def metrics(self, member):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{member.metrics_url}/metrics", timeout=HANG_LIMIT_S) as page:
            return page.read().decode()

    @contextlib.contextmanager
    def runaway(self, key_of):
        """Runs writers on all members. Yields the counts of their results by code, and fails for a code other than OK or a quota's."""
        results = {grpc.StatusCode.OK: [], grpc.StatusCode.RESOURCE_EXHAUSTED: []}
        ended = threading.Event()

        def write(writer):
            member = self.cluster.members[writer % len(self.cluster.members)]
            with rpc.Connection(member.client_address, self.cluster.tls_of("batch")) as connection:
                for number in itertools.takewhile(lambda _: not ended.is_set(), range(WRITES_MAX)):
                    try:
                        connection.call_until_served("KV.Put", key=key_of(writer, number), value=os.urandom(VALUE_BYTES))
                        results[grpc.StatusCode.OK].append(number)
                    except grpc.RpcError as error:
                        self.assertIn('the prefix "batch/" uses', error.details())
                        results[error.code()].append(number)
                        ended.wait(0.01)

        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(write, writer) for writer in range(WRITERS)]
            try:
                yield results, writers
            finally:
                ended.set()
        for writer in writers:
            writer.result()

    def work_until(self, is_done, writers):
        """Elects leaders and publishes settings, also under the full prefix, and expects no error."""
        for round_number in itertools.count():
            for election in ("other/scheduler", "batch/scheduler"):
                self.assertIn("leads", self.root.run("elect", "run", election, "--", "echo", "leads"))
            self.root.run("config", "publish", self.root.file("web.json", {"round": round_number % 2, "test": self.id()}))
            self.assertEqual(self.root.run("alarm", "list"), "")
            if is_done() or any(writer.done() for writer in writers):
                return

    def test_a_writer_of_new_keys_stops_at_its_quota(self):
        self.addCleanup(self.root.run, "del", "--prefix", "batch/")
        with self.runaway(lambda writer, number: b"batch/%d/%d" % (writer, number)) as (results, writers):
            self.work_until(lambda: len(results[grpc.StatusCode.RESOURCE_EXHAUSTED]) > 300, writers)
        used = self.quotas()["batch/"]["bytes"]
        self.assertLess(PREFIX_BYTES - VALUE_BYTES - 1000, used)
        self.assertLessEqual(used, PREFIX_BYTES + (len(self.cluster.members) - 1) * PREFIX_BYTES // 20)
        self.assertRegex(self.root.run("usage"), r"of 2.1 MB \(\d+%\)  batch/\n")
        self.assertRegex(self.root.run("doctor", status=7), r'quota of the prefix "batch/" is \d+% used')
        self.assertIn(f'\nconclave_quota_used_bytes{{prefix="batch/",protocol="etcd"}} {used}\n', self.metrics(self.cluster.leader_now()))
        self.assertEqual(list(self.quotas(prefix="batch/0/", **self.cluster.environment_of("batch"))), ["batch/"])

    def test_a_writer_that_only_overwrites_raises_no_alarm(self):
        self.addCleanup(self.root.run, "del", "--prefix", "batch/")
        with self.runaway(lambda writer, number: b"batch/%d/%d" % (writer, number % 3)) as (results, writers):
            self.work_until(lambda: len(results[grpc.StatusCode.OK]) * VALUE_BYTES > 2 * STORE_BYTES, writers)
        self.assertEqual(results[grpc.StatusCode.RESOURCE_EXHAUSTED], [])

    def test_a_configuration_beyond_its_quota_is_not_published(self):
        said = self.root.run("config", "publish", self.root.file("large.json", {"text": "x" * 70_000}), status=1)
        self.assertIn('the prefix "config" uses', said)

    def test_a_bad_file_keeps_the_quotas_and_a_good_one_replaces_them(self):
        self.addCleanup(self.limits.write_text, LIMITS)
        for key in ("few/1", "few/2"):
            self.root.run("put", key, "value")
        self.limits.write_text(LIMITS + "  - prefix: ''\n    keys: 5\n")
        for member in self.cluster.members:
            wait_until(lambda member=member: "the prefix is empty" in pathlib.Path(member.log_path).read_text(), HANG_LIMIT_S, "the error in the log")
        self.assertIn("uses 2 of 2 keys", self.root.run("put", "few/3", "value", status=1))
        self.limits.write_text(LIMITS.replace("few/", "other-few/"))
        for member in self.cluster.members:
            wait_until(lambda member=member: 'prefix="few/"' not in self.metrics(member), HANG_LIMIT_S, "the quota to be removed")
        self.root.run("put", "few/3", "value")


if __name__ == "__main__":
    unittest.main()
