"""The final check of the fault scenarios fails if an acknowledged key is deleted or rewritten, and passes otherwise."""

import contextlib
import unittest
from unittest import mock

from cluster import Binary, Cluster
from e2e.support import rpc
from e2e.support.crash_load import CrashTest
from e2e.support.settings import BIN, SERVER


class TamperedTest(CrashTest):
    def acknowledged_key(self):
        self._await_writes(0, 10)
        return b"crash/%012d" % self._journal.numbers[0]


class ReadBackTest(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(Cluster(Binary.of(SERVER), 1))
        self.test = self.enterContext(contextlib.closing(TamperedTest(cluster, f"{BIN}/conclave-crash-load", ("200",))))
        self.member = self.enterContext(rpc.Connection(cluster.endpoints[0]))
        (self.pair,) = self.member.call("KV.Range", key=self.test.acknowledged_key()).kvs

    def expect_read_back(self, passes):
        trial = mock.Mock()
        self.test.judge(trial)
        trial.check.assert_called_once_with(mock.ANY, passes, "", mock.ANY, "writes")
        self.assertEqual(self.test.verify(), passes)

    def test_an_untouched_store_passes(self):
        self.expect_read_back(True)

    def test_a_deleted_key_fails(self):
        self.member.call("KV.DeleteRange", key=self.pair.key)
        self.expect_read_back(False)

    def test_a_key_rewritten_with_the_same_value_fails(self):
        self.member.call("KV.Put", key=self.pair.key, value=self.pair.value)
        self.expect_read_back(False)
