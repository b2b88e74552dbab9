"""Fills a member's store, and measures the member's memory."""

import resource
import threading

from cluster import Member
from e2e.support import rpc

MIB = 1 << 20
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
TXN_OPS = 128
WINDOW = 2**31 - 1


def resident(member: Member) -> int:
    with open(f"/proc/{member.pid}/statm", encoding="ascii") as statm:
        return int(statm.read().split()[1]) * resource.getpagesize()


class PeakMemory:
    """By how much the member's memory grows while this is entered."""

    def __init__(self, member: Member):
        self._member = member
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch)
        self.base = self.peak = 0

    def __enter__(self) -> "PeakMemory":
        self.base = self.peak = resident(self._member)
        self._thread.start()
        return self

    def _watch(self) -> None:
        while not self._ended.wait(0.01):
            self.peak = max(self.peak, resident(self._member))

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()

    @property
    def growth(self) -> int:
        return self.peak - self.base

    def __str__(self) -> str:
        return f"memory {self.base / MIB:.0f} MiB, grew by {self.growth / MIB:.1f} MiB"


def load(member: Member, keys: int, value_bytes: int) -> None:
    """Keys in order, with values that do not repeat."""
    with rpc.Connection(member.client_address, member.client_tls) as connection:
        put = connection.undecoded("KV.Txn")
        under_way = []
        for first in range(0, keys, TXN_OPS):
            txn = rpc.pb.TxnRequest()
            for key in range(first, min(keys, first + TXN_OPS)):
                request = txn.success.add().request_put
                request.key = b"key%012d" % key
                request.value = (b"%d " % key * (value_bytes // 2))[:value_bytes]
            under_way.append(put.future(txn.SerializeToString()))
            if len(under_way) >= 16:
                under_way.pop(0).result()
        for future in under_way:
            future.result()


def restart(member: Member) -> None:
    """What loading has taken up is no base to grow from."""
    member.terminate()
    member.start()
    member.wait_healthy()
