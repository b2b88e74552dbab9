"""The two rules for keys that a transaction writes twice."""

import unittest

from e2e.compat.differential.duplicate_keys import reference_refuses, writes_a_key_twice
from e2e.support.rpc import pb


def put(key):
    return pb.RequestOp(request_put=pb.PutRequest(key=key))


def delete(key, end=b""):
    return pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key, range_end=end))


def nested(*success, failure=()):
    return pb.RequestOp(request_txn=pb.TxnRequest(success=success, failure=failure))


class DuplicateKeys(unittest.TestCase):
    def expect(self, ours, reference, *success, failure=()):
        txn = pb.TxnRequest(success=success, failure=failure)
        self.assertEqual((writes_a_key_twice(txn), reference_refuses(txn)), (ours, reference), txn)

    def test_both_agree(self):
        self.expect(True, True, put(b"a"), put(b"a"))
        self.expect(True, True, delete(b"a", b"c"), put(b"b"))
        self.expect(True, True, nested(delete(b"a")), nested(put(b"a")))
        self.expect(False, False, put(b"a"), delete(b"b", b"a"), failure=[put(b"a")])
        self.expect(False, False, nested(put(b"a"), failure=[delete(b"a")]))

    def test_the_reference_overlooks(self):
        self.expect(True, False, put(b"b"), delete(b"a", b"\x00"))
        self.expect(True, False, nested(put(b"a")), nested(delete(b"a")))
