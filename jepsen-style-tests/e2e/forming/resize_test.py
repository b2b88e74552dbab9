"""`conclavectl cluster resize` and `cluster status`.

python3 -m e2e forming_resize
"""

import json
import subprocess
import unittest

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.support.ctl import Started, tool_environment
from e2e.support.joining import Nodes
from e2e.support.settings import CTL, SERVER


def cluster_status(nodes, via=()):
    return json.loads(nodes.ctl("cluster", "status", "-w", "json", via=via))


class ResizeTest(unittest.TestCase):
    def test_growing_admits_spares_and_waits_only_when_asked(self):
        with Nodes(3, size=1) as nodes:
            (first,) = nodes.form()
            nodes[1].start()
            nodes[1].wait_waiting("is a spare")
            status = cluster_status(nodes)
            self.assertEqual((status["size"], status["formed"]), (1, True))
            self.assertEqual([(node["name"], node["role"], node["leader"]) for node in status["nodes"]], [("n0", "voter", True), ("n1", "spare", False)])
            self.assertRegex(nodes.ctl("cluster", "status"), f"n1 +spare +{nodes[1].peer_url} +up")

            self.assertIn("Start 1 more node with --join", nodes.ctl("cluster", "resize", "3", "--remove", "n3,n4"))
            self.assertIn("timed out after 1s", nodes.ctl("cluster", "resize", "3", "--wait", "--timeout", "1s", status=1))
            self.assertRegex(nodes.ctl("cluster", "resize", "3", "--require-healthy", "--timeout=1s", status=1), "only [12] of 3 voters")
            waiting = Started([CTL, "cluster", "resize", "3", "--wait"], nodes.ctl_environment([first]))
            self.addCleanup(waiting.close)
            waiting.expect("Waiting for voter 3 of 3")
            nodes[2].start()
            waiting.expect("The cluster has 3 of 3 voters.")
            self.assertEqual(waiting.wait(), 0)
            self.assertEqual(len(first.roster()["voters"]), 3)

    def test_require_healthy_notices_a_broken_link_between_the_other_voters(self):
        with ProductionCluster(Binary.of(SERVER), links=True) as cluster:
            leader = cluster.leader()
            first, second = (voter for voter in cluster.members[:3] if voter is not leader)

            def resize():
                command = [
                    CTL,
                    f"--endpoints={leader.client_url}",
                    f"--certs-dir={cluster.certs}/clients/root",
                    "cluster",
                    "resize",
                    "3",
                    "--require-healthy",
                    "--timeout=1s",
                ]
                return subprocess.run(command, env=tool_environment(), text=True, capture_output=True, check=False)

            cluster.faults.cut(first, second)
            cluster.faults.reset(second)
            wait_until(
                lambda: (done := resize()).returncode == 1 and "are not connected to each other" in done.stderr, HANG_LIMIT_S, "the command to name the link"
            )
            cluster.faults.heal()
            wait_until(lambda: resize().returncode == 0, HANG_LIMIT_S, "the command to pass")

    def test_bad_arguments_change_nothing(self):
        with Nodes(3) as nodes:
            voters = nodes.form()
            for arguments in ((), ("0",), ("three",), ("3", "5"), ("99999999999",)):
                self.assertIn("the number of voters", nodes.ctl("cluster", "resize", *arguments, status=128))
            self.assertIn("expected 1 to", nodes.ctl("cluster", "resize", "100", status=1))
            for names in ("", "n2", "n2,n2,n7"):
                self.assertIn("2 of its voters must be removed", nodes.ctl("cluster", "resize", "1", "--remove", names, status=1))
            said = nodes.ctl("cluster", "resize", "3", "--remove", "n2,n7")
            self.assertIn('not voters: "n7"', said)
            self.assertIn("n2 remains a voter", said)
            self.assertEqual(cluster_status(nodes)["size"], 3)
            nodes.wait_voters(voters)

    def test_shrinking_survives_the_removal_of_the_leader_and_of_its_only_endpoint(self):
        with Nodes(5, size=5) as nodes:
            nodes.form()
            leader = nodes.leader()
            endpoint, *kept = (node for node in nodes if node is not leader)
            said = nodes.ctl("cluster", "resize", "3", "--remove", f"{endpoint.name},{leader.name},n9", via=[endpoint])
            self.assertIn("The cluster has 3 of 3 voters.", said)
            nodes.wait_voters(kept)
            for node in (leader, endpoint):
                node.wait_waiting("is a spare")

            # Without --remove, a member that is down goes first, and then the last name.
            for node in (leader, endpoint):
                self.assertEqual(node.terminate(), 0)
            kept[0].kill()
            nodes.ctl("put", "k", "v")
            kept[1].wait(
                lambda: [node["name"] for node in cluster_status(nodes)["nodes"] if not node["up"]] == [kept[0].name], f"only {kept[0].name} to be down"
            )
            said = nodes.ctl("cluster", "resize", "5", "--require-healthy", "--timeout=1s", status=1)
            self.assertIn(f"{kept[0].name} cannot vote now", said)
            self.assertEqual(cluster_status(nodes)["size"], 3)
            nodes.ctl("cluster", "resize", "1", "--require-healthy")
            nodes.wait_voters([kept[1]])
            self.assertEqual(nodes.ctl("get", "k", via=[kept[1]]), "k\nv\n")

    def test_a_removal_that_would_cost_the_quorum_waits_and_continues_without_its_endpoint(self):
        with Nodes(5, size=5) as nodes:
            *down, endpoint, _, removed = nodes.form()
            for node in down:
                node.kill()
            nodes.ctl("put", "k", "v")
            resize = Started([CTL, "cluster", "resize", "4", "--remove", removed.name], nodes.ctl_environment([endpoint]))
            self.addCleanup(resize.close)
            resize.expect("unhealthy cluster")
            self.assertEqual(len(endpoint.roster()["voters"]), 5)
            endpoint.kill()
            nodes.start(down)
            resize.expect("The cluster has 4 of 4 voters.")
            self.assertEqual(resize.wait(), 0)
            nodes.start([endpoint])
            nodes.wait_voters(nodes.members[:4])
