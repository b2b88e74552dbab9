"""Members whose settings have changed, or no longer describe their cluster.

python3 -m e2e forming_changed_settings
"""

import json
import shutil
import unittest

from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support.joining import Nodes


class ChangedSettingsTest(unittest.TestCase):
    def expect_exit(self, node, error):
        node.start()
        self.assertEqual(node.wait_exited(), 1)
        self.assertIn(error, node.log().splitlines()[-1])

    def test_force_new_cluster_is_rejected_with_and_without_join(self):
        with Nodes(3) as nodes:
            node = nodes.form()[0]
            ids, flags = node.ids(), node.cluster_flags
            self.assertEqual(node.terminate(), 0)
            node.set_flag("--force-new-cluster")
            self.expect_exit(node, "expected --recover")
            node.cluster_flags = ["--force-new-cluster"]
            self.expect_exit(node, f"expected --recover={ids[0]:x}:{ids[1]:x}")
            node.cluster_flags = flags
            nodes.form()
            self.assertEqual(node.ids(), ids)

    def test_a_member_without_its_wal_names_the_remedy(self):
        with Nodes(1, size=1) as nodes:
            (node,) = nodes.form()
            node.kill()
            shutil.rmtree(f"{node.data_dir}/member/wal")
            self.expect_exit(node, "replace this member")

    def test_a_lone_member_cannot_become_a_replica(self):
        with Nodes(1, size=1) as nodes:
            node = nodes[0]
            flags, node.cluster_flags = node.cluster_flags, [f"--initial-cluster={node.name}={node.peer_url}"]
            nodes.start([node])
            self.assertEqual(node.terminate(), 0)
            node.cluster_flags = flags
            node.set_flag("--replica")
            self.expect_exit(node, "cannot become a replica")

    def test_a_voter_that_restarts_with_replica_warns_that_it_still_votes(self):
        with Nodes(1, size=1) as nodes:
            (node,) = nodes.form()
            self.assertEqual(node.terminate(), 0)
            self.assertNotIn("--replica", node.log())
            node.set_flag("--replica")
            node.start()
            node.wait(lambda: "--replica does not match this member's role" in node.log(), "the warning")

    def test_a_wiped_founder_rejoins_although_its_flags_describe_a_cluster_of_one(self):
        with Nodes(3, size=1) as nodes:
            (founder,) = nodes.form()
            nodes.ctl("put", "k", "v")
            nodes.ctl("cluster", "resize", "3")
            nodes.start(nodes.members)
            nodes.wait_voters(nodes.members)
            cluster_id = founder.ids()[0]
            founder.wipe()
            nodes.start([founder])
            self.assertEqual(founder.ids()[0], cluster_id)
            self.assertEqual(nodes.ctl("get", "k", via=[founder]), "k\nv\n")

    def test_a_member_moves_to_another_peer_url_with_a_restart(self):
        (port,) = reserve_ports(1)
        self.addCleanup(port.release)
        with Nodes(3) as nodes:
            first, _, moved = nodes.form()
            ids = moved.ids()
            self.assertEqual(moved.terminate(), 0)
            moved.listen_peer_port, moved.peer_address = port.number, f"{HOST}:{port.number}"
            nodes.start([moved])

            def listed():
                members = json.loads(nodes.ctl("member", "list", "-w", "json", via=[first]))["members"]
                return [member["peerURLs"] for member in members if member["ID"] == ids[1]]

            moved.wait(lambda: listed() == [[moved.peer_url]], "the new peer URL in the member list")
            self.assertEqual(moved.ids(), ids)

    def test_all_members_move_at_once(self):
        ports = reserve_ports(3)
        for port in ports:
            self.addCleanup(port.release)
        with Nodes(3) as nodes:
            nodes.form()
            nodes.ctl("put", "k", "v")
            for node, port in zip(nodes, ports, strict=True):
                node.kill()
                node.listen_peer_port, node.peer_address = port.number, f"{HOST}:{port.number}"
            for node in nodes:
                node.set_flag("--join", ",".join(each.peer_address for each in nodes))
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "k\nv\n")

            def listed():
                return {url for member in json.loads(nodes.ctl("member", "list", "-w", "json"))["members"] for url in member["peerURLs"]}

            nodes[0].wait(lambda: listed() == {node.peer_url for node in nodes}, "the new peer URLs in the member list")

    def test_a_member_learns_of_its_removal_after_all_its_peers_were_replaced(self):
        with Nodes(4, flags=["--replace-after=0"]) as nodes:
            first, second, absent = nodes.form()
            spare = nodes[3]
            nodes.remove(absent, stop=True)
            nodes.start([spare])
            for node in (first, second):
                nodes.wait_voters([first, second, spare])
                node.wipe()
                nodes.start([node])
            absent.start()
            absent.wait_waiting("is a spare")
