"""A cluster enables the ZooKeeper tree only when its last member of an earlier release has been upgraded, and says why until then.

python3 -m e2e zookeeper_upgrade [--previous RELEASE_OR_PROGRAM]
"""

import argparse
import pathlib

from cluster import HANG_LIMIT_S, Binary, Member, wait_until
from e2e.support import released_servers, rpc
from e2e.support.settings import SERVER
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import Op, Wire, create_body, read_body


def restart(member: Member, binary: Binary) -> None:
    assert member.terminate() == 0
    member.binary = binary
    member.start()
    member.wait_healthy()


def expect_rejection(cluster: ListeningCluster, member: Member, *reason: str) -> None:
    """Checks that `srvr` and the log give the reason, that handshakes fail, and that etcd's API works and shows no tree."""

    def explains(text: str) -> bool:
        return any(all(part in line for part in reason) for line in text.splitlines())

    wait_until(lambda: explains(cluster.word(member, "srvr")), HANG_LIMIT_S, f"srvr of {member.name} to say {reason}")
    wait_until(lambda: explains(pathlib.Path(member.log_path).read_text()), HANG_LIMIT_S, f"the log of {member.name} to say {reason}")
    answer = cluster.word(member, "srvr")
    assert "not currently serving requests" in answer, answer
    print(f"{member.name}: {answer.strip()}", flush=True)
    with Wire(cluster.address(member)) as wire:
        assert wire.hello is None, f"{member.name} has accepted a session"
    with rpc.Connection(member.client_address) as connection:
        connection.call_until_served("KV.Put", key=b"etcd", value=b"works")
        assert connection.call_until_served("KV.Range", key=b"zk.", range_end=b"zk0").count == 0


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", default="437198c", help="a release or a server program without the ZooKeeper listener (default: %(default)s)")


def main(options: argparse.Namespace) -> None:
    previous, current = Binary.of(released_servers.find(options.previous)), Binary.of(SERVER)
    with ListeningCluster(binary=previous, listening=False) as cluster:
        first, second, old = cluster.members
        for member in (first, second):
            cluster.add_listener(member)
            restart(member, current)
        for leader in (old, first):
            cluster.move_leader(leader)
            for member in (first, second):
                expect_rejection(cluster, member, old.name, "upgrade")
        # A member that is down might come back with the earlier release.
        old.terminate()
        expect_rejection(cluster, first, old.name)
        old.start()
        old.wait_healthy()

        restart(old, current)  # without a listener of its own
        cluster.wait_serving(first, second)
        with cluster.session(first) as wire:
            wire.ok(Op.CREATE, create_body("/a", b"data"))
        cluster.add_listener(old)
        restart(old, current)
        with cluster.session(old) as wire:
            assert wire.ok(Op.GET_DATA, read_body("/a")).buffer() == b"data"
        print("the tree was enabled after the last upgrade")
