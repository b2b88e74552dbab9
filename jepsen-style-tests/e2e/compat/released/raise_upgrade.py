"""A cluster raises its revision only when its last member has been upgraded, and can be rolled back afterwards.

python3 -m e2e raise_upgrade [--previous RELEASE_OR_PROGRAM]
"""

import argparse

from cluster import Binary, Cluster, Member
from e2e.compat.released.zookeeper_upgrade import restart
from e2e.support import released_servers, rpc
from e2e.support.ctl import run_ctl
from e2e.support.settings import SERVER

RAISED = 10_000_000


def raise_through(member: Member) -> str:
    done = run_ctl("--endpoints", member.client_url, "cluster", "raise-revision", RAISED, check=False)
    return done.stdout + done.stderr


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", default="e0efcbb0", help="a release or a server program without the operation (default: %(default)s)")


def main(options: argparse.Namespace) -> None:
    previous, current = Binary.of(released_servers.find(options.previous)), Binary.of(SERVER)
    with Cluster(previous, 3) as cluster:
        first, second, old = cluster.members
        run_ctl("--endpoints", first.client_url, "put", "a", "before")
        for member in (first, second):
            restart(member, current)
        assert "0.5.0 or earlier" in (said := raise_through(old)), said
        assert f"({old.name}) runs a release that does not support raising the revision" in (said := raise_through(first)), said
        restart(old, current)
        assert f"Raised the revision from 2 to {RAISED}" in (said := raise_through(first)), said

        for count, member in enumerate(cluster.members, start=1):
            run_ctl("--endpoints", member.client_url, "get", "a")  # the member has applied the raise
            restart(member, previous)
            with rpc.Connection(member.client_address) as connection:
                assert connection.call_until_served("KV.Put", key=b"a", value=b"after").header.revision >= RAISED + count
                assert connection.call_until_served("KV.Range", key=b"a", revision=RAISED // 2).kvs[0].value == b"before"
        print("the revision was raised after the last upgrade, and has survived a rollback")
