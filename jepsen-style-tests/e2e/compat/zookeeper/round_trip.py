"""Moves a tree from a real ZooKeeper to Conclave and back, and compares it node by node after each move.

python3 -m e2e zookeeper_export [--nodes N] [--ensemble] [--release 3.8|3.9] [--seed N]
"""

import argparse
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping

from cluster import HANG_LIMIT_S, Member, wait_until
from e2e import SKIPPED
from e2e.compat.zookeeper.importing import CONFIG, NEVER_MS, Node, log_in, random_acl, read_tree, take_sequence_numbers, without_ephemerals, write
from e2e.support.ctl import restore_flags, tool_environment
from e2e.support.packages import UnavailableError
from e2e.support.settings import CTL
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.reference import JAVA, RELEASES, Reference, ensemble_lines
from e2e.support.zookeeper.wire import Address, Error, Mode, Op, Wire, acls, buf, create_body, i32, i64, multi_body, read_body, set_body, version_body

BULK, FOLDER_NODES = "/bulk", 1000
STEP_LIMIT_S = 900
# The header of a part of a multi that the ACL has denied.
FAILED_PART = i32(-1) + b"\0" + i32(Error.NO_AUTH)
# For any number of nodes. A tree of a million nodes would take several times as much.
MEMORY_LIMIT_MIB = 96
# A process starts with the peak memory of its parent, so the parent of the measured one must be small.
MEASURE = """import os, sys
_, status, usage = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0)
print(usage.ru_maxrss)
sys.exit(os.waitstatus_to_exitcode(status))"""


class Server(Reference):
    """A ZooKeeper with memory for a million nodes. It starts from a copy of the dataDir `data`, if that is given."""

    java: tuple[str, ...] = (*JAVA, "-Xmx2g")
    start_limit_s: float = STEP_LIMIT_S

    def __init__(self, class_path: str, data: pathlib.Path | None = None, settings: Mapping[str, object] | None = None, myid: int = 0):
        # With worker threads, each request waits for the scheduler twice.
        properties = {
            "znode.container.checkIntervalMs": NEVER_MS,
            "zookeeper.snapCount": 1500,
            "zookeeper.nio.numWorkerThreads": 0,
            "zookeeper.globalOutstandingLimit": 10 * FOLDER_NODES,
        }
        super().__init__(class_path, properties, settings, myid)
        self._data = data

    def start(self) -> None:
        if self._data is not None:
            shutil.copytree(self._data, self.data_dir, dirs_exist_ok=True)
            self._data = None
        super().start()


class Peer(Server):
    """A server of an ensemble. `start` does not wait for a quorum."""

    start_limit_s = 3 * HANG_LIMIT_S

    def __init__(self, class_path: str, data: pathlib.Path | None, myid: int, servers: Mapping[str, str]):
        super().__init__(class_path, data, {"initLimit": 60, "syncLimit": 30, **servers}, myid)


def ctl(*arguments: object) -> tuple[str, int]:
    """Runs conclavectl, which must succeed. Returns its output, and its peak memory in MiB."""
    done = subprocess.run(
        [sys.executable, "-S", "-c", MEASURE, CTL, *map(str, arguments)],
        text=True,
        capture_output=True,
        timeout=STEP_LIMIT_S,
        check=False,
        env=tool_environment() | {"XDG_CONFIG_HOME": "/nonexistent"},
    )
    assert done.returncode == 0, f"{arguments}: {done.stderr}"
    output, _, kibibytes = done.stdout.rstrip().rpartition("\n")
    return f"{done.stderr}{output}", int(kibibytes) // 1024


def convert(command: str, source: pathlib.Path, output: pathlib.Path) -> str:
    """Runs the import or the export, and checks its memory. Returns its output."""
    text, peak = ctl("snapshot", command, source, "--output", output)
    print(f"{text}\n{command}: peak memory {peak} MiB", flush=True)
    assert peak <= MEMORY_LIMIT_MIB, f"{command} took {peak} MiB"
    return text


def fill(wire: Wire, nodes: int, chance: random.Random) -> None:
    """Creates persistent nodes in folders. Each folder has lost some children, so its counter exceeds their number."""
    wire.ok(Op.CREATE, create_body(BULK))
    endings = [acls(random_acl(chance)) + i32(Mode.SEQUENTIAL) for _ in range(500)]
    for number in range(nodes // FOLDER_NODES):
        folder = f"{BULK}/{number}"
        lost = 1 + number % 7
        parts = [(Op.CREATE, create_body(folder))]
        path = buf(f"{folder}/n")
        for size in chance.choices((None, 0, 50, 300), k=FOLDER_NODES + lost):
            parts.append((Op.CREATE, path + buf(None if size is None else chance.randbytes(size)) + chance.choice(endings)))
        parts += [(Op.DELETE, version_body(f"{folder}/n{child:010}")) for child in range(lost)]
        wire.ok(Op.MULTI, multi_body(*parts))
        wire.ok(Op.SET_DATA, set_body(f"{folder}/n{lost:010}", b"changed"))


def raw_replies(wire: Wire, op: Op, bodies: list[bytes]) -> list[bytes]:
    """Returns the bodies of the replies, which must be successes. It takes a fraction of the CPU time of Wire.pipeline."""
    head = i32(1) + i32(op)
    wire.socket.sendall(b"".join(buf(head + body) for body in bodies))
    with wire.socket.makefile("rb") as stream:
        frames = [stream.read(int.from_bytes(stream.read(4), "big")) for _ in bodies]
    assert all(frame[12:16] == bytes(4) for frame in frames), f"{op!r} has failed"
    return [frame[16:] for frame in frames]


def fingerprints(wire: Wire) -> Iterator[tuple[str, int, int]]:
    """Yields each folder that `fill` has created, its number of nodes, and a hash of their paths, data, Stat and ACLs."""

    def children(path: str) -> list[str]:
        return sorted(f"{path}/{name}" for name in wire.ok(Op.GET_CHILDREN, read_body(path)).strings())

    for folder in children(BULK):
        paths = [buf(path) for path in (folder, *children(folder))]
        (data,) = raw_replies(wire, Op.MULTI_READ, [multi_body(*((Op.GET_DATA, path + b"\0") for path in paths))])
        assert FAILED_PART not in data, f"cannot read a node of {folder}"
        yield folder, len(paths), hash((*paths, data, *raw_replies(wire, Op.GET_ACL, paths)))


def check_tree(wire: Wire, bulk: list[tuple[str, int, int]], others: dict[str, Node], where: str) -> None:
    found = read_tree(wire, without=BULK)
    for path in sorted((others.keys() | found.keys()) - {CONFIG}):
        assert found.get(path) == others.get(path), f"{path} in {where}: {found.get(path)} instead of {others.get(path)}"
    for expected, actual in zip(bulk, fingerprints(wire), strict=True):
        assert actual == expected, f"a node of {expected[0]} is different or missing in {where}"
    print(f"{sum(nodes for _, nodes, _ in bulk) + len(others)} nodes are equal in {where}", flush=True)


def check_continues(address: Address, old: Wire, folders: int) -> None:
    """Checks that old sessions have expired, and that zxids and sequence numbers continue."""
    with Wire(address, session=old.session, password=old.password, zxid=old.zxid) as resumed:
        assert resumed.hello is not None and resumed.timeout_ms == 0, "a client of Conclave is rejected, or its session has not expired"
    with log_in(Wire(address)) as wire:
        numbers = take_sequence_numbers(wire, [f"{BULK}/{number}" for number in range(folders)])
        assert numbers == [FOLDER_NODES + 1 + number % 7 for number in range(folders)], numbers
        stat = wire.stat(f"{BULK}/0")
        assert stat is not None and stat.pzxid > old.zxid, (stat, old.zxid)


def check_cleanup(class_path: str, data: pathlib.Path) -> None:
    """Checks that ZooKeeper knows the kinds of nodes: it deletes the TTL nodes and containers that are due, and no others."""

    class Cleaning(Server):
        java = (*Server.java, "-Dznode.container.maxPerMinute=1000000")

        def start(self) -> None:
            self._properties["znode.container.checkIntervalMs"] = 200
            super().start()

    with Cleaning(class_path, data) as zookeeper, Wire(zookeeper.address) as wire:
        wire.ok(Op.DELETE, version_body("/container/child"))
        wait_until(lambda: not wire.stat("/container") and not wire.stat("/short-ttl"), HANG_LIMIT_S, "ZooKeeper to delete the nodes")
        assert wire.stat("/long-ttl") is not None


def restore(member: Member, tree: pathlib.Path, *flags: str) -> None:
    member.kill()
    shutil.rmtree(member.data_dir)
    ctl("snapshot", "restore", tree, *restore_flags(member), *flags)
    member.start()


def run(class_path: str, options: argparse.Namespace, folder: pathlib.Path) -> None:
    folders, back = options.nodes // FOLDER_NODES, folder / "back"
    with Server(class_path) as zookeeper:
        with log_in(Wire(zookeeper.address)) as wire:
            fill(wire, options.nodes, random.Random(options.seed))
            bulk, others = list(fingerprints(wire)), read_tree(wire, without=BULK)
        assert folders > 0 and [nodes for _, nodes, _ in bulk] == [FOLDER_NODES + 1] * folders, bulk
        zookeeper.kill()
        convert("import-zookeeper", zookeeper.data_dir, folder / "tree.db")
    with ListeningCluster(1, flags=("--zookeeper-reap-interval=1h",)) as cluster:
        (member,) = cluster.members
        # --bootstrap-from raises the revision like this, to the time in microseconds.
        restore(member, folder / "tree.db", *(("--bump-revision=1800000000000000", "--mark-compacted") if options.ensemble else ()))
        old = log_in(cluster.session(member))
        check_tree(old, bulk, others, "Conclave")
        write(cluster.address(member), options.seed)
        old.ok(Op.CREATE, create_body("/lock", flags=Mode.EPHEMERAL))
        old.ok(Op.CREATE_CONTAINER, create_body("/container", flags=Mode.CONTAINER))
        old.ok(Op.CREATE, create_body("/container/child"))
        for path, ttl_ms in (("/short-ttl", 1), ("/long-ttl", NEVER_MS)):
            old.ok(Op.CREATE_TTL, create_body(path, flags=Mode.TTL) + i64(ttl_ms))
        others = read_tree(old, without=BULK)
        ctl(f"--endpoints={member.client_url}", "snapshot", "save", folder / "saved.db")
        old.drop()
    output = convert("export-zookeeper", folder / "saved.db", back)
    others = without_ephemerals(others, zxid=int(output.split()[-1], 16))
    with Server(class_path, back) as zookeeper:
        with log_in(Wire(zookeeper.address)) as wire:
            check_tree(wire, bulk, others, "ZooKeeper")
        check_continues(zookeeper.address, old, folders)
    if not options.ensemble:
        return
    check_cleanup(class_path, back)
    with ensemble_lines(3) as lines, Peer(class_path, back, 1, lines) as first, Peer(class_path, back, 2, lines) as second:
        first.wait_serving()
        with Peer(class_path, None, 3, lines) as empty:
            for peer in (second, empty):
                peer.wait_serving()
                with log_in(Wire(peer.address)) as wire:
                    check_tree(wire, bulk, others, "an ensemble")
            check_continues(first.address, old, folders)
            # The other two elect a leader, after one of them has restarted from the export and its own log.
            second.kill()
            first.kill()
            first.start()
            first.wait_serving()
            with log_in(Wire(first.address)) as wire:
                assert take_sequence_numbers(wire, [f"{BULK}/0"]) == [FOLDER_NODES + 2]
        first.kill()
        convert("import-zookeeper", first.data_dir, folder / "again.db")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--nodes", type=int, default=3000, help="a multiple of 1000")
    parser.add_argument("--ensemble", action="store_true", help="also start three servers from the export")
    parser.add_argument("--release", choices=RELEASES, default="3.8")
    parser.add_argument("--seed", type=int, default=1)


def main(options: argparse.Namespace) -> int:
    try:
        class_path = RELEASES[options.release]()
    except UnavailableError as error:
        print(f"SKIPPED: zookeeper_export: {error}")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="conclave-test-export-") as folder:
        run(class_path, options, pathlib.Path(folder))
    return 0
