"""Data that was moved aside as the manual says: it prevents an empty cluster, and it undoes a restore.

python3 -m e2e restore_old_data [unittest's arguments]
"""

import json
import os
import unittest
from pathlib import Path

from cluster import Binary, Cluster
from e2e.support.backup_agent import Agent, backup
from e2e.support.joining import Node, Nodes
from e2e.support.settings import SERVER


def move_aside(node: Node, suffix: str = "old-1") -> Path:
    node.kill()
    return Path(node.data_dir).rename(f"{node.data_dir}.{suffix}")


def revision(nodes: Nodes) -> int:
    return int(json.loads(nodes.ctl("get", "k", "-w", "json"))["header"]["revision"])


class OldDataTest(unittest.TestCase):
    def test_old_data_on_any_node_prevents_an_empty_cluster_but_not_a_restore(self) -> None:
        with Nodes(2, size=2) as nodes:
            founder, other = nodes.form()
            nodes.ctl("put", "k", "v")
            self.assertIn("was not restored", nodes.ctl("status", "--require-restored", status=1))
            source = move_aside(founder, "elsewhere")
            move_aside(other)
            for node in nodes:
                node.start()
            self.assertIn("--bootstrap-from", founder.wait_waiting("node n1 has been a member"))
            founder.kill()
            founder.set_flag("--bootstrap-from", source.rename(f"{founder.data_dir}.old-1"))
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "k\nv\n")
            nodes.ctl("status", "--require-restored")

    def test_only_old_data_of_the_same_directory_prevents_an_empty_cluster(self) -> None:
        with Nodes(1, size=1) as nodes:
            (node,) = nodes.form()
            old = move_aside(node)
            node.start()
            node.wait_waiting("node n0 has been a member")
            node.kill()
            old.rename(f"{node.data_dir}2.old-1")
            old.mkdir()
            nodes.form()

    def test_a_static_member_does_not_start_empty_beside_its_old_data(self) -> None:
        with Cluster(Binary.of(SERVER)) as cluster:
            (member,) = cluster.members
            member.kill()
            old = f"{member.data_dir}.old-1"
            os.rename(member.data_dir, old)
            member.start()
            self.assertEqual(member.wait_exited(), 1)
            self.assertIn(f"{old} holds the data of a member", member.log())
            os.rename(old, f"{member.data_dir}.elsewhere")
            member.start()
            member.wait_healthy()

    def test_a_restore_is_undone_from_a_voter_that_it_has_replaced(self) -> None:
        with Nodes(2, size=2) as nodes:
            first, second = nodes.form()
            archive = f"{nodes.directory}/archive"

            def put_and_archive(value: str) -> int:
                with Agent(archive, [node.client_address for node in nodes.running()]) as agent:
                    nodes.ctl("put", "k", value)
                    agent.catch_up()
                    agent.stop()
                return revision(nodes)

            def restore_alone(node: Node, source: object) -> None:
                node.set_flag("--cluster-size", 1)
                node.set_flag("--join", node.peer_url.partition("//")[2])
                node.set_flag("--bootstrap-from", source)
                nodes.start([node])

            put_and_archive("backup")
            nodes.ctl("put", "k", "wanted")
            nodes.ctl("get", "k", via=[second])
            second.kill()
            move_aside(first)
            restore_alone(first, archive)
            abandoned = put_and_archive("mistake")
            second.start()
            second.wait(Path(second.data_dir, "member/superseded").exists, "the old voter to find its successor")

            move_aside(first, "old-2")
            restore_alone(second, move_aside(second))
            self.assertEqual(nodes.ctl("get", "k"), "k\nwanted\n")
            self.assertGreater(revision(nodes), abandoned)
            newest = put_and_archive("later")
            self.assertIn(f"revision {newest} of timeline-3-", backup("restore", archive, "--timeline=latest", f"--output={archive}.db"))
