"""Under load: wipes each of three members in turn, scales from 3 to 5 to 3, and stops and starts all members.

The history must be linearizable. With --timing, a wiped member must vote again within 30 s.

    python3 -m e2e forming_load
"""

import time

from chaos.load import compared
from e2e.support.checked_load import Clients, verdicts_of
from e2e.support.joining import Node, Nodes
from e2e.support.settings import CHAOS_CLIENTS, TIMING

WORKLOADS = ["append", "bank", "register", "watch", "write-once"]
CALLS_PER_SECOND = 300
VOTES_WITHIN_S = 30


def wipe(nodes: Nodes, voters: list[Node], node: Node) -> None:
    cluster_id, old_id = node.ids()
    role = "the leader" if nodes.leader() is node else "a follower"
    began = time.monotonic()
    node.wipe()
    nodes.start([node])
    nodes.wait_voters(voters)
    took_s = time.monotonic() - began
    print(f"{node.name}, {role}, votes again {took_s:.1f} s after it was wiped", flush=True)
    assert node.ids()[0] == cluster_id and node.ids()[1] != old_id, (node.ids(), cluster_id, old_id)
    assert not TIMING or took_s <= VOTES_WITHIN_S, f"{VOTES_WITHIN_S} s are allowed"


def resize(nodes: Nodes, voters: list[Node]) -> None:
    began = time.monotonic()
    # Without --remove, a member that stalls for a second counts as down, and is removed first.
    others = ",".join(node.name for node in nodes if node not in voters)
    nodes.ctl("cluster", "resize", str(len(voters)), "--wait", "--remove", others)
    nodes.wait_voters(voters)
    print(f"resized to {len(voters)} voters in {time.monotonic() - began:.1f} s", flush=True)


def restart_all(nodes: Nodes, voters: list[Node]) -> None:
    before = [node.ids() for node in voters]
    for node in nodes.running():
        assert node.terminate() == 0, node.name
    nodes.start(voters)
    nodes.wait_voters(voters)
    assert [node.ids() for node in voters] == before
    print("stopped and started all members", flush=True)


def main() -> None:
    with Nodes(5) as nodes:
        voters = nodes.form()
        with Clients(CHAOS_CLIENTS, [node.client_address for node in voters], ",".join(WORKLOADS), CALLS_PER_SECOND) as clients:
            clients.await_answers()
            for node in voters:
                wipe(nodes, voters, node)
                clients.await_answers()
            for spare in nodes.members[3:]:
                spare.start()
            resize(nodes, nodes.members)
            clients.await_answers()
            resize(nodes, voters)
            clients.await_answers()
            restart_all(nodes, voters)
            clients.await_answers()
            status, lines = clients.finish()
        verdicts = verdicts_of(lines)
        assert {verdict["workload"] for verdict in verdicts} == set(WORKLOADS), verdicts
        for verdict in verdicts:
            assert verdict["verdict"] == "PASS" and verdict["checked"] > 0, verdict
        assert status == 0, status
        same = compared(CHAOS_CLIENTS, {node.name: node.client_address for node in voters})
        assert same["verdict"] == "PASS", same
        print("checked:", ", ".join(f"{verdict['workload']} {verdict['checked']} {verdict['unit']}" for verdict in verdicts), flush=True)
