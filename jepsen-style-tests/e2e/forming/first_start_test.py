"""When nodes create a cluster and when they do not.

python3 -m e2e forming_first_start
"""

import json
import pathlib
import unittest

from e2e.support.joining import Nodes

PUT = {"key": "aw==", "value": "dg=="}


class FirstStartTest(unittest.TestCase):
    def test_a_cluster_is_created_only_when_every_node_reports_that_it_is_empty(self):
        with Nodes(4) as nodes:
            # Three nodes are up, but one of --join is not.
            early = [nodes[0], nodes[1], nodes[3]]
            for node in early:
                node.start()
            for node in early:
                node.wait_waiting(f"until {nodes[2].peer_url} reports that it is empty")
                self.assertEqual(node.request("/livez")[0], 200)
                self.assertEqual(node.request("/health")[0], 503)
                self.assertFalse(node.has_data())
                self.assertIn("\nconclave_waiting_as_spare 0\n", node.request("/metrics")[1])
                self.assertRegex(node.log(), r"starting Conclave.* version=\d")
            self.assertEqual(nodes[3].terminate(), 0)
            voters = nodes.form()
            self.assertEqual(len({node.ids()[0] for node in voters}), 1)
            nodes.ctl("put", "k", "v", via=[nodes[1]])
            self.assertEqual(nodes.ctl("get", "k", via=[nodes[2]]), "k\nv\n")

    def test_a_node_with_an_unusable_file_exits_instead_of_waiting(self):
        with Nodes(3) as nodes:
            node, invalid = nodes[0], pathlib.Path(nodes.directory, "invalid")
            invalid.write_text("limits: [")
            node.set_flag("--listen-zookeeper-urls", nodes[1].client_url)
            for flag, value in (
                ("--rate-limits-file", invalid),
                ("--zookeeper-sasl-users-file", invalid),
                ("--auth-token", f"jwt,sign-method=RS256,priv-key={invalid}"),
                ("--audit-log", invalid / "log"),
            ):
                node.set_flag(flag, value)
                node.start()
                self.assertEqual(node.wait_exited(), 1)
                self.assertRegex(node.log(), f"conclave: {flag}.*{invalid}")
                node.set_flag(flag, None)
            node.wipe()
            node.set_flag("--audit-log", f"{node.data_dir}/audit.log")
            node.start()
            node.wait_waiting("reports that it is empty")

    def test_cluster_status_warns_of_an_endpoint_in_another_cluster(self):
        with Nodes(1, size=1) as first, Nodes(1, size=1) as second:
            both = first.form() + second.form()
            self.assertEqual(first.ctl("cluster", "status", via=both).count("belongs to another cluster"), 1)
            self.assertNotIn("Warning", first.ctl("cluster", "status", via=[first[0], first[0]]))

    def test_a_node_with_another_token_blocks_the_bootstrap(self):
        with Nodes(3) as nodes:
            nodes[2].set_flag("--initial-cluster-token", "other")
            for node in nodes:
                node.start()
            nodes[0].wait_waiting("another --initial-cluster-token")
            self.assertFalse(any(node.has_data() for node in nodes))

    def test_two_bootstrap_members_block_each_other(self):
        with Nodes(3) as nodes:
            nodes[0].set_flag("--bootstrap-member", "n0")
            nodes[1].set_flag("--bootstrap-member", "n1")
            for node in nodes:
                node.start()
            for node in nodes.members[:2]:
                node.wait_waiting("also regards itself as the bootstrap member")
            self.assertFalse(any(node.has_data() for node in nodes))

    def test_an_unfinished_cluster_serves_no_client_and_reports_the_loss_of_its_founder(self):
        with Nodes(3) as nodes:
            founder, second, absent = nodes
            # This node reports that it is empty, but never asks the others to admit it.
            flags = absent.cluster_flags
            absent.set_flag("--join", absent.peer_address)
            absent.set_flag("--bootstrap-member", "none")
            for node in nodes:
                node.start()
            for node in (founder, second):
                node.wait_waiting("2 of 3 voters have joined")
                status, text = node.request("/v3/kv/put", PUT)
                self.assertEqual(status, 503)
                self.assertIn("the cluster is still forming", text)
            self.assertFalse(json.loads(nodes.ctl("cluster", "status", "-w", "json", via=[second]))["formed"])
            self.assertEqual(second.terminate(), 0)
            second.start()
            second.wait_waiting("still forming")
            # It must have caught up with the founder before the founder loses its data.
            second.wait_waiting("[+]linearizable_read ok")

            founder.wipe()
            founder.start()
            founder.wait_waiting("empty their data directories")
            second.wait(lambda: "empty their data directories" in second.log(), "the advice")
            self.assertFalse(founder.has_data())

            second.wipe()
            for node in nodes:
                node.kill()
            absent.cluster_flags = flags
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "")


class StartedAloneTest(unittest.TestCase):
    """Three machines each ran a cluster of one member, and then get the settings of a common cluster."""

    def start_alone(self, nodes):
        for node in nodes:
            flags, node.cluster_flags = node.cluster_flags, [f"--initial-cluster={node.name}={node.peer_url}"]
            nodes.start([node])
            nodes.ctl("put", "owner", node.name, via=[node])
            self.assertEqual(node.terminate(), 0)
            node.cluster_flags = flags

    def expect_refusal(self, nodes, remedy):
        for node in nodes:
            node.start()
        for node in nodes:
            self.assertEqual(node.wait_exited(), 1)
            error = node.log().splitlines()[-1]
            for text in ("was started alone", f"remove {node.data_dir}/member", remedy):
                self.assertIn(text, error)

    def test_initial_cluster_is_rejected_until_the_data_is_removed(self):
        with Nodes(3) as nodes:
            self.start_alone(nodes)
            for node in nodes:
                node.cluster_flags = ["--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in nodes)]
            self.expect_refusal(nodes, "member add")
            for node in nodes:
                node.wipe()
            nodes.form()

    def test_join_is_rejected_and_the_remedy_keeps_the_data_of_one_machine(self):
        with Nodes(3) as nodes:
            self.start_alone(nodes)
            self.expect_refusal(nodes, "--cluster-size=1")
            kept = nodes[1]
            kept.set_flag("--cluster-size", 1)
            nodes.start([kept])
            for node in (nodes[0], nodes[2]):
                node.wipe()
                node.start()
                node.wait_waiting("is a spare")
            nodes.ctl("cluster", "resize", "3", "--wait", via=[kept])
            nodes.wait_voters(nodes.members)
            self.assertEqual(nodes.ctl("get", "owner", via=[nodes[0]]), "owner\nn1\n")
