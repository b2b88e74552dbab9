"""Values of mixed sizes for the fault tests, and the value files in which a member stores the large ones."""

import contextlib
import glob
import os
import random
from typing import Iterable

import grpc

from cluster import HANG_LIMIT_S, Member, wait_until
from e2e.support import rpc

LARGE_BYTES = 1 << 10  # the smallest value that goes to a value file
# Both sides of that limit, and up to sizes that span several pages.
SIZES = (0, 100, LARGE_BYTES - 1, LARGE_BYTES, LARGE_BYTES + 1, 4 << 10, 20_000, 100 << 10)
PREFIX, PREFIX_END = b"values/", b"values0"
PAGE_KEYS = 200
COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def mixed_value(chance: random.Random) -> bytes:
    """Returns incompressible bytes of one of SIZES."""
    return chance.randbytes(chance.choice(SIZES))


def large_bytes_of(values: Iterable[bytes]) -> int:
    """Returns the total size of those values that belong in value files."""
    return sum(len(value) for value in values if len(value) >= LARGE_BYTES)


def store_files(member: Member, pattern: str) -> list[str]:
    """Returns the paths of the matching files of the member's storage engine."""
    return sorted(glob.glob(os.path.join(member.data_dir, "member", "db", "db-*", pattern)))


def value_files(member: Member) -> list[str]:
    """Returns the paths of the member's value files, oldest first."""
    return store_files(member, "*.values")


def total_bytes(paths: list[str]) -> int:
    """Returns the size of the files. A file that has been removed meanwhile counts as empty."""
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += os.path.getsize(path)
    return total


def expect_stored_once(member: Member, large_bytes: int) -> None:
    """Raises AssertionError unless the member's value files hold one copy of that many bytes, and its tables hold none."""
    in_files, in_tables = total_bytes(value_files(member)), total_bytes(store_files(member, "*.ldb"))
    assert large_bytes <= in_files <= 1.02 * large_bytes and in_tables < large_bytes / 2, (
        f"{member.name} stores {large_bytes} bytes of large values in {in_files} bytes of value files and {in_tables} bytes of tables"
    )


def await_collected(member: Member, live_bytes: int) -> None:
    """Blocks until the member's value files take at most twice their live bytes. Raises TimeoutError."""
    wait_until(lambda: total_bytes(value_files(member)) <= 2 * live_bytes, HANG_LIMIT_S, f"the value files of {member.name} shrink to {2 * live_bytes} bytes")


class Values:
    """Writes numbered keys with values of mixed sizes, and remembers what each member must hold."""

    def __init__(self, seed: int):
        self._random = random.Random(seed)
        self._expected: dict[bytes, bytes] = {}

    @property
    def large_bytes(self) -> int:
        """Returns the size of the current values that belong in value files."""
        return large_bytes_of(self._expected.values())

    def put(self, member: Member, numbers: range) -> None:
        """Creates or overwrites these keys. Raises grpc.RpcError if a put is rejected."""
        with rpc.Connection(member.client_address) as connection:
            for number in numbers:
                key, value = PREFIX + b"%06d" % number, mixed_value(self._random)
                connection.call_until_served("KV.Put", key=key, value=value)
                self._expected[key] = value

    def delete_most(self, member: Member) -> None:
        """Deletes three of every four keys, so that each value file keeps some live values."""
        with rpc.Connection(member.client_address) as connection:
            keys = [key for i, key in enumerate(sorted(self._expected)) if i % 4 != 0]
            for at in range(0, len(keys), 100):
                connection.call_until_served("KV.Txn", success=[{"request_delete_range": {"key": key}} for key in keys[at : at + 100]])
        for key in keys:
            del self._expected[key]

    @staticmethod
    def compact(member: Member) -> None:
        """Compacts the history up to the current revision."""
        with rpc.Connection(member.client_address) as connection:
            revision = connection.call_until_served("KV.Range", key=PREFIX).header.revision
            try:
                connection.call_until_served("KV.Compact", revision=revision)
            except grpc.RpcError as error:
                if error.details() != COMPACTED:  # an interrupted attempt was applied
                    raise

    def expect_at(self, member: Member) -> None:
        """Raises AssertionError unless the member has exactly the keys and values that were written."""
        found: dict[bytes, bytes] = {}
        with rpc.Connection(member.client_address) as connection:
            key, more = PREFIX, True
            while more:
                page = connection.call_until_served("KV.Range", key=key, range_end=PREFIX_END, limit=PAGE_KEYS)
                found |= {pair.key: pair.value for pair in page.kvs}
                key, more = max(found, default=PREFIX) + b"\0", page.more
        wrong = sorted(key for key in found.keys() | self._expected.keys() if found.get(key) != self._expected.get(key))
        assert not wrong, f"{member.name}: {len(wrong)} keys are missing, extra or have a wrong value, such as {wrong[:5]}"
