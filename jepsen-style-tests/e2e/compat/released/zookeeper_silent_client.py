"""A silent ZooKeeper client is notified without a ping, and its lease covers the notification, under leaders of both releases.

python3 -m e2e zookeeper_silent_client [--previous RELEASE_OR_PROGRAM]
"""

import argparse
import time

from cluster import Binary, Member
from e2e.compat.released.zookeeper_upgrade import restart
from e2e.support import released_servers, rpc
from e2e.support.settings import SERVER
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import Event, Op, create_body, read_body

TIMEOUT_S = 30
SILENCE_S = 16  # the lease then has 15 s left, which is less than the client's 2T/3


def remaining_after_notification(cluster: ListeningCluster, member: Member, path: str) -> int:
    """Returns the seconds that a session's lease has left after a late notification. Raises ConnectionError if none comes."""
    with cluster.session(member, timeout_ms=TIMEOUT_S * 1000) as watcher:
        watcher.call(Op.EXISTS, read_body(path, True))
        time.sleep(SILENCE_S)
        with cluster.session(member) as writer:
            writer.ok(Op.CREATE, create_body(path))
        assert watcher.receive().event() == (Event.CREATED, path)
        with rpc.Connection(member.client_address) as connection:
            return int(connection.call_until_served("Lease.LeaseTimeToLive", ID=watcher.session).TTL)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", default="0a9ce963", help="a release or a server program that has no extensions (default: %(default)s)")


def main(options: argparse.Namespace) -> None:
    with ListeningCluster(binary=Binary.of(released_servers.find(options.previous))) as cluster:
        first, second, old = cluster.members
        for member in (first, second):
            restart(member, Binary.of(SERVER))
        for leader, expected in ((old, range(20, TIMEOUT_S + 1)), (second, range(20, 23))):
            cluster.move_leader(leader)
            remaining = remaining_after_notification(cluster, first, f"/{leader.name}")
            print(f"with the leader {leader.name}, the lease has {remaining} s left", flush=True)
            assert remaining in expected
