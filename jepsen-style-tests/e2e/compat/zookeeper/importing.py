"""Imports the files of a real ZooKeeper that wrote its snapshots under load, and compares the two trees node by node.

python3 -m e2e zookeeper_import [--release 3.8|3.9] [--seed N]
"""

import argparse
import concurrent.futures
import pathlib
import random
import re
import shutil
import tempfile
from typing import NamedTuple

from e2e import SKIPPED
from e2e.support.ctl import restore_snapshot, run_ctl
from e2e.support.packages import UnavailableError
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.reference import RELEASES, Reference
from e2e.support.zookeeper.wire import (
    OPEN_ACL,
    Acl,
    Address,
    Mode,
    Op,
    Stat,
    Wire,
    acls,
    buf,
    create_body,
    digest,
    i32,
    i64,
    multi_body,
    read_body,
    set_body,
    version_body,
)

USER = ("importer", "secret")
WRITERS, BATCHES, BATCH_SIZE = 3, 40, 50
NEVER_MS = 10**9
CONFIG = "/zookeeper/config"


class Node(NamedTuple):
    data: bytes | None
    stat: Stat
    acl: Acl


def random_acl(chance: random.Random) -> Acl:
    """Returns the open ACL, or one that is probably new, so that a snapshot in progress does not list it."""
    return chance.choice((OPEN_ACL, ((31, "digest", digest(*USER)), (1, "ip", f"10.0.{chance.randrange(256)}.0/24"))))


def random_write(chance: random.Random, in_multi: bool = False) -> tuple[int, bytes]:
    path = "".join(f"/{chance.choice('abcdé')}" for _ in range(chance.randint(1, 4)))
    data = chance.choice((None, b"", chance.randbytes(chance.randrange(2000))))
    kind = chance.randrange(10 if in_multi else 13)
    if kind < 4:
        modes = (Mode.PERSISTENT, Mode.PERSISTENT, Mode.SEQUENTIAL, Mode.EPHEMERAL_SEQUENTIAL)
        return Op.CREATE, create_body(path, data, modes[kind], random_acl(chance))
    if kind == 4:
        return Op.CREATE_CONTAINER, create_body(path, data, Mode.CONTAINER, random_acl(chance))
    if kind == 5:
        return Op.CREATE_TTL, create_body(path, data, Mode.TTL, random_acl(chance)) + i64(NEVER_MS)
    if kind < 8:
        return Op.DELETE, version_body(path)
    if kind < 10:
        return Op.SET_DATA, set_body(path, data)
    if kind == 10:
        return Op.SET_ACL, buf(path) + acls(random_acl(chance)) + i32(-1)
    return Op.MULTI, multi_body(*(random_write(chance, in_multi=True) for _ in range(chance.randint(1, 3))))


def log_in(wire: Wire) -> Wire:
    wire.add_digest(*USER)
    return wire


def write(address: Address, seed: int) -> None:
    """Writes in several sessions. The last one stays open, with its ephemeral nodes."""
    chance = random.Random(seed)
    wire = log_in(Wire(address))
    for batch in range(1, BATCHES + 1):
        wire.pipeline(random_write(chance) for _ in range(BATCH_SIZE))
        if batch % 7 == 0:
            wire.end()
            wire = log_in(Wire(address))
    wire.drop()


def read_tree(wire: Wire, without: str = "") -> dict[str, Node]:
    nodes, paths = {}, ["/"]
    while paths:
        if (path := paths.pop()) == without:
            continue
        data, acl, children = wire.pipeline([(Op.GET_DATA, read_body(path)), (Op.GET_ACL, buf(path)), (Op.GET_CHILDREN, read_body(path))])
        nodes[path] = Node(data.buffer(), data.stat(), acl.acls())
        paths += (f"{path.rstrip('/')}/{name}" for name in children.strings())
    return nodes


def without_ephemerals(nodes: dict[str, Node], zxid: int) -> dict[str, Node]:
    """Returns the tree after all sessions have ended at this zxid."""
    kept = {path: node for path, node in nodes.items() if node.stat.owner == 0}
    for path in nodes.keys() - kept.keys():
        parent = path.rpartition("/")[0] or "/"
        stat = kept[parent].stat
        kept[parent] = kept[parent]._replace(stat=stat._replace(children=stat.children - 1, cversion=stat.cversion + 1, pzxid=zxid))
    return kept


def take_sequence_numbers(wire: Wire, paths: list[str]) -> list[int]:
    """Creates and deletes a sequential child of each node, and returns their numbers."""
    names = [wire.ok(Op.CREATE, create_body(f"{path.rstrip('/')}/next", flags=Mode.SEQUENTIAL)).string() for path in paths]
    wire.pipeline((Op.DELETE, version_body(name)) for name in names)
    return [int(name[-10:]) for name in names]


def import_files(data_dir: pathlib.Path, output: pathlib.Path, flags: list[str]) -> str:
    output.unlink(missing_ok=True)
    return run_ctl("snapshot", "import-zookeeper", data_dir, "--output", output, *flags).stdout


def check_older_snapshots(data_dir: pathlib.Path, expected: pathlib.Path, flags: list[str]) -> int:
    """Checks that each older snapshot, and the logs alone, give the same file. Returns the number of snapshots."""
    copy = pathlib.Path(shutil.copytree(data_dir, expected.with_name("copy")))
    snapshots = sorted(copy.glob("version-2/snapshot.*"), key=lambda path: -int(path.name.split(".")[1], 16))
    for snapshot in snapshots:
        snapshot.write_bytes(snapshot.read_bytes()[: snapshot.stat().st_size // 2])
        output = import_files(copy, copy / "older.db", flags)
        assert f"Read {snapshot} " not in output and (copy / "older.db").read_bytes() == expected.read_bytes(), output
        snapshot.unlink()
    return len(snapshots)


def run(class_path: str, compression: str, seed: int, folder: pathlib.Path) -> None:
    properties = {
        "zookeeper.snapCount": 400,
        "zookeeper.preAllocSize": 256,
        "zookeeper.snapshot.compression.method": compression,
        "znode.container.checkIntervalMs": NEVER_MS,
    }
    settings = {"dataLogDir": folder / "logs"} if compression == "gz" else {}
    flags = [f"--log-dir={directory}" for directory in settings.values()]
    tree = folder / "tree.db"
    with Reference(class_path, properties, settings) as zookeeper:
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(lambda number: write(zookeeper.address, seed * WRITERS + number), range(WRITERS)))
        reader = log_in(Wire(zookeeper.address))
        # These are taken first, because ZooKeeper may fail to restart from a snapshot that lacks an ACL.
        parents = [path for path, node in read_tree(reader).items() if node.stat.owner == 0 and path != CONFIG]
        parents = parents[::2]  # the rest keep a pzxid from the load; their cversion shows the counter
        numbers = take_sequence_numbers(reader, parents)
        before = read_tree(reader)
        zookeeper.kill()
        reader.drop()
        output = import_files(zookeeper.data_dir, tree, flags)
        assert f"up to zxid {reader.zxid:#x}\n" in output and re.search(rf"snapshot\.\w+\.?{compression} ", output), output
        snapshots = check_older_snapshots(zookeeper.data_dir, tree, flags)
        expected = without_ephemerals(before, zxid=1 << 32)
        assert snapshots > 3 and 100 < len(expected) < len(before), (snapshots, len(expected), len(before))
    with ListeningCluster(1, flags=("--zookeeper-reap-interval=1h",)) as cluster:
        (member,) = cluster.members
        restore_snapshot(member, tree)
        with cluster.session(member, session=reader.session, password=reader.password, zxid=reader.zxid) as old:
            assert old.timeout_ms == 0, "a session of ZooKeeper has not expired"
        with log_in(cluster.session(member)) as wire:
            found = read_tree(wire)
            for path in sorted(expected.keys() | found.keys()):
                assert found.get(path) == expected.get(path), f"{path}: {found.get(path)} instead of {expected.get(path)}"
            assert take_sequence_numbers(wire, parents) == [number + 1 for number in numbers]
    print(f"{compression or 'plain'}: {len(expected)} nodes are equal, from each of {snapshots} snapshots\n{output}")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--release", choices=RELEASES, default="3.8")
    parser.add_argument("--seed", type=int, default=1)


def main(options: argparse.Namespace) -> int:
    try:
        class_path = RELEASES[options.release]()
    except UnavailableError as error:
        print(f"SKIPPED: zookeeper_import: {error}")
        return SKIPPED
    for number, compression in enumerate(("", "gz", "snappy")):
        with tempfile.TemporaryDirectory(prefix="conclave-test-import-") as folder:
            run(class_path, compression, 3 * options.seed + number, pathlib.Path(folder))
    return 0
