"""Spares, dead members, removed members, and SIGTERM at each stage of a node's life.

python3 -m e2e forming_replacing
"""

import os
import time
import unittest

from e2e.support.joining import Nodes

REPLACE_AFTER_S = 2


class ReplacingTest(unittest.TestCase):
    def test_a_dead_member_is_replaced_only_when_a_spare_waits(self):
        with Nodes(4, flags=[f"--replace-after={REPLACE_AFTER_S}s"]) as nodes:
            first, second, dead = nodes.form()
            nodes.ctl("put", "k", "v")
            dead_id = str(dead.ids()[1])
            self.assertEqual(dead.terminate(), 0)
            time.sleep(3 * REPLACE_AFTER_S)
            self.assertIn(dead_id, first.roster()["voters"])

            spare = nodes[3]
            nodes.start([spare])
            nodes.wait_voters([first, second, spare])
            self.assertEqual(nodes.ctl("get", "k", via=[spare]), "k\nv\n")

            dead.start()
            dead.wait_waiting("is a spare")
            self.assertTrue(os.path.isdir(f"{dead.data_dir}/removed"))
            nodes.wait_voters([first, second, spare])

    def test_stopping_members_does_not_change_the_membership_although_a_spare_waits(self):
        with Nodes(4) as nodes:
            voters, spare = nodes.form(), nodes[3]
            ids = [node.ids() for node in voters]
            spare.start()
            spare.wait_waiting("is a spare")
            for node in voters:
                self.assertEqual(node.terminate(), 0)
                nodes.start([node])
            voters[0].kill()
            time.sleep(7)  # longer than the 5 s after which an empty node would replace it
            for node in voters[1:]:
                node.kill()
            spare.wait_waiting("no cluster was found")
            nodes.start(voters)
            nodes.wait_voters(voters)
            self.assertEqual([node.ids() for node in voters], ids)
            spare.wait_waiting("is a spare")
            self.assertFalse(spare.has_data())

    def test_member_remove_replaces_a_running_node(self):
        with Nodes(3) as nodes:
            voters = nodes.form()
            nodes.ctl("put", "k", "v")
            node = nodes.leader()
            pid, (cluster_id, old_id) = node.pid, node.ids()
            nodes.remove(node)
            node.wait(lambda: node.ids()[1] != old_id, "a new member ID")
            nodes.wait_voters(voters)
            self.assertEqual((node.pid, node.ids()[0]), (pid, cluster_id))
            self.assertEqual(nodes.ctl("get", "k", via=[node]), "k\nv\n")
            self.assertIn("moved the removed member's data aside", node.log())
            node.wait(lambda: not os.path.exists(f"{node.data_dir}/removed"), "the deletion of the old data")

    def test_sigterm_at_each_stage_exits_with_status_0_and_the_node_continues_later(self):
        def interrupt(node, *lines):
            for line in lines:
                seen = node.log().count(line) if os.path.exists(node.log_path) else 0
                node.start()
                node.wait(lambda: node.log().count(line) > seen or node.request("/readyz")[0] == 200, line, every_s=0.001)  # noqa: B023
                self.assertEqual(node.terminate(), 0, line)

        with Nodes(3) as nodes:
            founder, second, third = nodes
            interrupt(founder, "looking for its cluster", "waiting to join a cluster")
            second.start()
            third.start()
            interrupt(founder, "about to create the cluster", "creating a new cluster")
            voters = nodes.form()
            nodes.ctl("put", "k", "v")

            third.wipe()
            interrupt(third, "has the same peer URL", "joining the cluster")
            nodes.form()

            nodes.remove(third)
            third.wait(lambda: "was removed from the cluster" in third.log(), "the removal", every_s=0.001)
            self.assertEqual(third.terminate(), 0)
            interrupt(third, "looking for its cluster")
            nodes.form()
            for node in voters:
                self.assertEqual(nodes.ctl("get", "k", via=[node]), "k\nv\n")
