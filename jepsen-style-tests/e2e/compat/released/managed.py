"""Opens each release's `--join` cluster and restores its backup archive, and compares the answers with the recorded ones.

    python3 -m e2e released_managed
    python3 -m e2e released_managed --record COMMIT    writes the archive; run it with the programs of that release

managed.tar.xz holds the data directories of three killed members, the backup archive, and expected.json. The data has a roster,
value files, a ZooKeeper tree with ACLs, and a TOML configuration. The peer addresses, port 2380 of HOSTS, are part of the data.
"""

import argparse
import contextlib
import hashlib
import json
import logging
import os
import pathlib
import tempfile
from collections.abc import Iterator

from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

from cluster import HANG_LIMIT_S, wait_until
from cluster.ports import RELEASED_PORTS, hold_released_ports
from e2e.support import releases
from e2e.support.ctl import Started, run_ctl, tool_environment
from e2e.support.settings import CTL, SERVER

HOSTS = ("127.0.8.1", "127.0.8.2", "127.0.8.3")
PEER_PORT = 2380
CLIENT_PORT, ZOOKEEPER_PORT = RELEASED_PORTS[:2]
EXPECTED = pathlib.Path("expected.json")
CLUSTER = {
    host: [f"--join={','.join(HOSTS)}", "--cluster-size=3", "--join-insecure", f"--advertise-host={host}", f"--name=m{number}", f"--data-dir=m{number}"]
    for number, host in enumerate(HOSTS, 1)
}
RESTORED = {HOSTS[0]: ["--data-dir=restored", f"--advertise-client-urls=http://{HOSTS[0]}:{CLIENT_PORT}"]}


def ctl(host: str, *words: str, stdin: str = "") -> str:
    return run_ctl(f"--endpoints={host}:{CLIENT_PORT}", *words, stdin=stdin).stdout


@contextlib.contextmanager
def running(command: list[str], environment: dict[str, str]) -> Iterator[Started]:
    """Runs a program during the block, and then kills it. Prints its output if the block fails."""
    with contextlib.closing(Started(["setpriv", "--pdeathsig", "KILL", "--", *command], environment)) as process:
        try:
            yield process
        except Exception:
            print(*command, f"\n{process.output()[-4000:]}", flush=True)
            raise


@contextlib.contextmanager
def serving(flags_by_host: dict[str, list[str]]) -> Iterator[None]:
    """Runs one server on each host during the block. Fails if a server has exited by the end."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCD_")}
    with contextlib.ExitStack() as stack:
        servers = {}
        for host, flags in flags_by_host.items():
            ports = {"client": CLIENT_PORT, "peer": PEER_PORT, "zookeeper": ZOOKEEPER_PORT}
            listeners = [f"--listen-{kind}-urls=http://{host}:{port}" for kind, port in ports.items()]
            servers[host] = stack.enter_context(running([SERVER, *listeners, *flags], environment))
        yield
        for host, server in servers.items():
            assert server.poll() is None, f"the server on {host} exited with status {server.returncode}"


@contextlib.contextmanager
def session(host: str) -> Iterator[KazooClient]:
    client = KazooClient(
        f"{host}:{ZOOKEEPER_PORT}",
        timeout=HANG_LIMIT_S,
        auth_data=[("digest", "app:secret")],
        connection_retry={"max_tries": -1, "max_delay": 0.5},
        command_retry={"max_tries": -1, "deadline": HANG_LIMIT_S},
    )
    client.start(HANG_LIMIT_S)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def read_nodes(tree: KazooClient) -> dict[str, object]:
    """Returns the data, the stat and the ACL of each node."""
    tree.sync("/app")
    nodes: dict[str, object] = {}
    for path in ("/app", *(f"/app/{name}" for name in tree.get_children("/app"))):
        value, stat = tree.get(path)
        nodes[path] = [value.hex(), list(stat), [[entry.perms, *entry.id] for entry in tree.get_acls(path)[0]]]
    return nodes


def answers(host: str) -> dict[str, object]:
    with session(host) as tree:
        nodes = tree.retry(read_nodes, tree)  # an election can close the connection
    pairs = json.loads(ctl(host, "get", "large/", "--prefix", "-w", "json"))["kvs"]
    return {
        "nodes": nodes,
        "keys": hashlib.sha256(json.dumps(pairs, sort_keys=True).encode()).hexdigest(),
        "setting": ctl(host, "config", "get", "shop.toml", "/pool/size"),
    }


def check(release: str, folder: pathlib.Path) -> bool:
    """Returns true if every member and the restored backup give the recorded answers. Works in the current directory."""
    releases.unpack(release, releases.MANAGED, ".", folder)
    expected = json.loads(EXPECTED.read_text())
    with serving(CLUSTER):
        got = {host: answers(host) for host in HOSTS}
        ctl(HOSTS[0], "put", "written/later", "1")
    run_ctl("backup", "restore", "archive", "--data-dir=restored")
    with serving(RESTORED):
        got["restored backup"] = answers(HOSTS[0])
    for name, answer in got.items():
        differing = [part for part in expected if answer[part] != expected[part]]
        print(f"{release} {name}:", f"differs in {', '.join(differing)}" if differing else "as it was", flush=True)
    return all(answer == expected for answer in got.values())


def fill(host: str) -> None:
    with session(host) as tree:
        tree.create("/app", b"root")
        for i in range(60):
            ctl(host, "put", f"large/{i % 23}", stdin=f"value {i} " * 70_000)
            path = tree.create("/app/n-", b"x" * i * i, sequence=True, acl=[make_digest_acl("app", "secret", all=True)] if i % 3 else None)
            if i % 5 == 0:
                tree.delete(path)
    pathlib.Path("shop.toml").write_text("[pool]\nsize = 8\n")
    ctl(host, "config", "publish", "shop.toml", "-m", "first")


def record(release: str, folder: pathlib.Path) -> None:
    """Writes the archive of a release. Works in the current directory."""

    def archived(pattern: str) -> None:
        wait_until(lambda: any(pathlib.Path("archive").glob(pattern)), HANG_LIMIT_S, f"the backup to write {pattern}")

    host = HOSTS[0]
    agent = [CTL, f"--endpoints={host}:{CLIENT_PORT}", "backup", "run", "--to=archive", "--interval=1s"]
    with serving(CLUSTER):
        with session(host):
            pass  # the first snapshot must already have the tree enabled
        with running(agent, tool_environment()):
            archived("*/verified/*")
            fill(host)
            EXPECTED.write_text(json.dumps(answers(host)))
            revision = json.loads(ctl(host, "put", "last", "1", "-w", "json"))["header"]["revision"]
            archived(f"*/segments/[0-9]*-{revision:012}-*")
    releases.pack(release, releases.MANAGED, ".", folder)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--record", metavar="COMMIT", help="first write the archive of this release, and check only that one")
    releases.add_folder_option(parser)


def main(options: argparse.Namespace) -> int:
    logging.getLogger("kazoo").setLevel(logging.ERROR)
    passed = True
    with hold_released_ports():
        if options.record:
            with tempfile.TemporaryDirectory(prefix="conclave-test-released-") as directory, contextlib.chdir(directory):
                record(options.record, options.folder)
        for release in [options.record] if options.record else releases.having(releases.MANAGED):
            with tempfile.TemporaryDirectory(prefix="conclave-test-released-") as directory, contextlib.chdir(directory):
                passed &= check(release, options.folder)
    return 0 if passed else 1
