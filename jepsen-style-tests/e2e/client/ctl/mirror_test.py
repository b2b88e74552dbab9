"""`conclavectl make-mirror` between two real servers, whatever happens to either.

python3 -m e2e ctl_mirror [unittest's arguments]
"""

import signal
import subprocess
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.ctl import pause, take_identity, tool_environment
from e2e.support.grpc_proxy import Proxy
from e2e.support.settings import CTL, SERVER


class MirrorTest(unittest.TestCase):
    def setUp(self) -> None:
        self.source = self.cluster()
        self.destination = self.cluster()

    def cluster(self, **options) -> Cluster:
        cluster = Cluster(Binary.of(SERVER), 1, **options)
        cluster.__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster

    def ctl(self, cluster: Cluster, *arguments: str) -> str:
        return subprocess.run(
            [CTL, "--endpoints", cluster.endpoints[0], *arguments],
            text=True,
            check=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            timeout=HANG_LIMIT_S,
            env=tool_environment(),
        ).stdout

    def put(self, cluster: Cluster, pairs: dict[str, str]) -> None:
        for key, value in pairs.items():
            self.ctl(cluster, "put", key, value)

    def pairs(self, cluster: Cluster) -> dict[str, str]:
        with rpc.Connection(cluster.endpoints[0]) as connection:
            found = connection.call("KV.Range", key=b"\0", range_end=b"\0").kvs
        return {pair.key.decode(): pair.value.decode() for pair in found}

    def proxy(self, cluster: Cluster, **options) -> Proxy:
        proxy = Proxy(cluster.endpoints[0], **options)
        self.addCleanup(proxy.close)
        return proxy

    def mirror(self, *flags: str, source: Proxy | None = None, destination: Proxy | None = None) -> subprocess.Popen:
        process = subprocess.Popen(
            [CTL, "--endpoints", (source or self.source).endpoints[0], "make-mirror", (destination or self.destination).endpoints[0], *flags],
            env=tool_environment(),
            text=True,
            stdin=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def expect(self, pairs: dict[str, str]) -> None:
        try:
            wait_until(lambda: self.pairs(self.destination) == pairs, HANG_LIMIT_S, "the destination to be the same")
        except TimeoutError:
            self.assertEqual(self.pairs(self.destination), pairs)

    def test_everything_and_then_every_change(self) -> None:
        many = {f"k{i:04}": "v" * i for i in range(250)}
        with rpc.Connection(self.source.endpoints[0]) as connection:
            for key, value in many.items():
                connection.call("KV.Put", key=key.encode(), value=value.encode())
        self.put(self.destination, {"other": "1"})
        self.mirror()
        self.expect({**many, "other": "1"})
        self.ctl(self.source, "del", "--prefix", "k")
        self.put(self.source, {"a": "1", "b": "1"})
        self.put(self.source, {"a": "2"})
        self.expect({"a": "2", "b": "1", "other": "1"})

    def test_prefixes(self) -> None:
        self.put(self.source, {"a/1": "1", "b": "1"})
        self.mirror("--prefix", "a/", "--dest-prefix", "copy/a/")
        self.expect({"copy/a/1": "1"})
        self.mirror("--prefix", "a/", "--no-dest-prefix")
        self.put(self.source, {"a/2": "2", "c": "1"})
        self.expect({"copy/a/1": "1", "copy/a/2": "2", "1": "1", "2": "2"})

    def test_from_a_revision(self) -> None:
        self.put(self.source, {"a": "1", "b": "1", "c": "1"})
        self.mirror("--rev", "3", "--max-txn-ops", "1")
        self.expect({"b": "1", "c": "1"})

    def test_a_compacted_revision_is_refused(self) -> None:
        self.put(self.source, {"a": "1", "b": "1", "c": "1"})
        self.ctl(self.source, "compaction", "4")
        mirror = self.mirror("--rev", "2")
        self.assertEqual(mirror.wait(HANG_LIMIT_S), 1)
        self.assertEqual(mirror.stderr.read(), "Error: etcdserver: mvcc: required revision has been compacted\n")

    def test_copies_of_copies_are_refused(self) -> None:
        self.destination = self.source
        self.assertEqual(self.mirror("--prefix", "a", "--dest-prefix", "ab").wait(HANG_LIMIT_S), 128)

    def test_same_cluster_under_two_addresses_is_rejected(self) -> None:
        self.assertEqual(self.mirror(destination=self.proxy(self.source)).wait(HANG_LIMIT_S), 128)

    def test_different_clusters_with_equal_ids(self) -> None:
        self.destination = self.cluster(prepare=lambda member: take_identity(member, self.source))
        self.put(self.source, {"a": "1"})
        self.mirror()
        self.expect({"a": "1"})

    def test_rate_limits_and_pages_that_are_too_large(self) -> None:
        pairs = {f"k{i}": "v" * 1000 for i in range(8)}
        self.put(self.source, pairs)
        self.mirror(source=self.proxy(self.source, response_bytes_max=7500, rate_limited=True), destination=self.proxy(self.destination, rate_limited=True))
        self.expect(pairs)
        self.put(self.source, {"later": "1"})
        self.expect({**pairs, "later": "1"})

    def test_both_clusters_come_and_go(self) -> None:
        self.put(self.source, {"a": "1"})
        self.mirror()
        self.expect({"a": "1"})
        self.destination.members[0].kill()
        self.put(self.source, {"a": "2", "b": "1"})
        self.destination.start()
        self.expect({"a": "2", "b": "1"})
        self.source.members[0].kill()
        self.source.start()
        self.put(self.source, {"c": "1"})
        self.ctl(self.source, "del", "b")
        self.expect({"a": "2", "c": "1"})

    def test_changes_are_compacted_while_it_is_away(self) -> None:
        self.put(self.source, {"a": "1", "b": "1", "c": "1"})
        self.put(self.destination, {"other": "1"})
        mirror = self.mirror()
        self.expect({"a": "1", "b": "1", "c": "1", "other": "1"})
        pause(mirror)
        self.source.members[0].kill()  # so that nothing is on its way to the mirror
        self.source.start()
        self.ctl(self.source, "del", "b")
        self.put(self.source, {"a": "2", "d": "1"})
        self.ctl(self.source, "compaction", "7")
        mirror.send_signal(signal.SIGCONT)
        self.expect({"a": "2", "c": "1", "d": "1", "other": "1"})
        self.put(self.source, {"e": "1"})
        self.expect({"a": "2", "c": "1", "d": "1", "e": "1", "other": "1"})
        mirror.kill()
        self.assertIn("copying all keys again", mirror.stderr.read())
