"""A cluster that etcd's flags created changes to --join in a rolling restart, and then heals by itself.

python3 -m e2e forming_adopting
"""

import json
import unittest

from e2e.support.joining import Nodes


class AdoptingTest(unittest.TestCase):
    def test_a_rolling_restart_keeps_the_members_and_enables_healing(self):
        with Nodes(3) as nodes:
            join_flags = nodes[0].cluster_flags
            for node in nodes:
                node.cluster_flags = ["--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in nodes)]
            voters = nodes.form()
            ids = [node.ids() for node in voters]
            self.assertIsNone(json.loads(nodes.ctl("cluster", "status", "-w", "json"))["size"])
            self.assertIn("started without --join", nodes.ctl("cluster", "resize", "1", status=1))

            for node in voters:
                self.assertEqual(node.terminate(), 0)
                nodes.ctl("put", node.name, "was stopped")
                node.cluster_flags = join_flags
                nodes.start([node])
            nodes[0].wait(lambda: nodes[0].roster().get("size") == 3, "the size to be committed")
            self.assertEqual([node.ids() for node in voters], ids)

            nodes[0].wipe()
            nodes.form()
            self.assertEqual(nodes[0].ids()[0], ids[0][0])
            self.assertEqual(nodes.ctl("get", "n", "--prefix", "--keys-only", via=[nodes[0]]).split(), ["n0", "n1", "n2"])
