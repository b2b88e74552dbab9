"""Makes the folder of a release that old_data.py opens from then on: data of every kind, and what is answered about it.

    python3 -m e2e released_record --release COMMIT

scripts/release runs it with the program of the commit that is released. Then add the folder to the tree, and list the release in support/releases.py.
"""

import argparse
import json
import os
import tempfile

from cluster import Binary, Member
from cluster.ports import hold_released_ports
from e2e.compat.released import data, users
from e2e.support import releases, rpc
from e2e.support.settings import SERVER

KEYS = 400
KEYS_PER_TXN = 50
LEASE_TTL_S = 1_000_000_000  # outlives every release


def put(key: str, value: bytes, lease: int = 0) -> object:
    """A put as an operation of a transaction."""
    return rpc.pb.RequestOp(request_put=rpc.pb.PutRequest(key=key.encode(), value=value, lease=lease))


def fill(connection: rpc.Connection) -> tuple[int, list[int]]:
    """Changes of every kind; the last revision, and revisions of the past to ask about, one of them compacted."""
    for round_ in range(3):
        for first in range(0, KEYS, KEYS_PER_TXN):
            connection.call(
                "KV.Txn", success=[put(f"app/key{i:04}", f"value {i} of round {round_} {'x' * (i % 97)}".encode()) for i in range(first, first + KEYS_PER_TXN)]
            )
    compacted = connection.call("KV.DeleteRange", key=b"app/key0200", range_end=b"app/key0220").header.revision
    for names in (("one", "two"), ("three",)):
        lease = connection.call("Lease.LeaseGrant", TTL=LEASE_TTL_S).ID
        for name in names:
            connection.call("KV.Put", key=f"lease/{name}".encode(), value=name.encode(), lease=lease)
    connection.call("KV.Put", key="naïve key ☃".encode(), value="UTF-8 値".encode())
    connection.call("KV.Put", key=b"empty")
    connection.call("KV.Put", key=b"\xff\x00bytes\x00", value=bytes(range(256)))
    connection.call("KV.Put", key=b"big", value=b"0123456789" * 20_000)
    connection.call("KV.Compact", revision=compacted, physical=True)
    for _ in range(20):
        last = connection.call("KV.Put", key=b"config/port", value=b"8080").header.revision
    connection.call("KV.DeleteRange", key=b"app/key0300")
    last = connection.call("KV.Put", key=b"app/key0300", value=b"again").header.revision
    return last, [compacted - 1, compacted, last - 10]


def write_answers(member: Member, path: str, revision: int, past: list[int]) -> None:
    """What the member answers, as old_data.py expects it."""
    with open(path, "w", encoding="utf-8") as file:
        json.dump(data.answers(member, revision, past) | {"passwords": users.PASSWORDS}, file, sort_keys=True)


def record(binary: Binary, cluster: str, directory: str) -> None:
    """The data of one cluster and its answers, in the directory."""
    members = data.members_of(binary, cluster, directory)
    try:
        for member in members:
            member.start()
        for member in members:
            member.wait_healthy()
        with rpc.Connection(members[0].client_address) as connection:
            users.add(connection)
            revision, past = fill(connection)
        write_answers(members[-1], os.path.join(directory, f"{cluster}.json"), revision, past)
        if len(members) == 1:
            assert members[0].terminate() == 0
    finally:
        for member in members:
            member.kill()
            os.remove(member.log_path)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--release", required=True, help="its commit, which names the folder")
    releases.add_folder_option(parser)


def main(options: argparse.Namespace) -> int:
    binary = Binary.of(SERVER)
    with hold_released_ports(), tempfile.TemporaryDirectory(prefix="conclave-test-released-") as directory:
        for cluster in data.CLUSTERS:
            record(binary, cluster, directory)
        releases.pack(options.release, releases.DATA, directory, options.folder)
    return 0
