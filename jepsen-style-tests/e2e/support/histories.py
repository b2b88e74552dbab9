"""Steps of the tests in which clusters with different histories meet."""

import time
from collections.abc import Iterable

from cluster import HANG_LIMIT_S, wait_until
from cluster.production import join_flags

from e2e.support.joining import Node, Nodes

PEERS_KNOWN_S = 2  # members ask each other for the end of their logs twice a second


def form(nodes: Nodes) -> list[Node]:
    """Returns the voters of a new cluster, in which the key k is "old" on every member."""
    voters = nodes.form()
    nodes.ctl("put", "k", "old")
    for node in voters:
        nodes.ctl("get", "k", via=[node])
    time.sleep(PEERS_KNOWN_S)
    return voters


def form_static(nodes: Nodes) -> list[Node]:
    """Like `form`, with --initial-cluster in place of --join."""
    for node in nodes:
        node.cluster_flags = ["--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in nodes)]
    return form(nodes)


def kill_all(nodes: Iterable[Node]) -> None:
    for node in nodes:
        node.kill()


def make_alone(node: Node) -> None:
    """Lists only the node's own address in its --join."""
    node.cluster_flags = [*join_flags([node]), "--join-insecure"]


def expect_exit(node: Node, text: str) -> None:
    wait_until(lambda: not node.is_running(), HANG_LIMIT_S, f"{node.name} to exit")
    assert text in node.log(), node.log()
