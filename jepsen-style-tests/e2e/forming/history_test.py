"""Machines that return after a recovery, and members that share a cluster ID but not a history.

python3 -m e2e forming_history_full
"""

import os
import pathlib
import shutil
import time
import unittest

from cluster import HANG_LIMIT_S
from cluster.production import join_flags

from e2e.support.ctl import Started
from e2e.support.histories import PEERS_KNOWN_S, expect_exit, form, form_static, kill_all, make_alone
from e2e.support.joining import Nodes
from e2e.support.settings import CTL

STOPPED = "has stopped serving and keeps its data"


class StaticTest(unittest.TestCase):
    def test_an_empty_majority_leaves_the_survivor_alone_and_doctor_says_so(self):
        with Nodes(3) as nodes:
            survivor, *wiped = form_static(nodes)
            self.assertEqual(survivor.terminate(), 0)
            for node in wiped:
                node.wipe()
            nodes.start(wiped)
            nodes.ctl("put", "k", "new")
            survivor.start()
            for node in nodes:
                node.wait(lambda each=node: "rejected a connection from member" in each.log() and "wrong history" in each.log(), "the rejection")
            self.assertIn(f"{survivor.ids()[1]:x} has the data of another history", nodes.ctl("doctor", via=wiped, status=8))
            self.assertEqual(nodes.ctl("get", "k", "--consistency=s", f"--command-timeout={HANG_LIMIT_S}s", via=[survivor]), "k\nold\n")

    def test_a_wiped_member_stops_when_a_lagging_one_returns(self):
        with Nodes(3) as nodes:
            intact, wiped, lagging = form_static(nodes)
            self.assertEqual(lagging.terminate(), 0)
            nodes.ctl("put", "k", "acknowledged")
            intact.kill()
            wiped.wipe()
            wiped.start()
            wiped.wait(wiped.has_data, "its new data directory")
            lagging.start()
            expect_exit(wiped, "or wiped")
            nodes.start([intact, lagging])
            self.assertEqual(nodes.ctl("get", "k"), "k\nacknowledged\n")

    def test_old_members_stay_out_after_a_forced_new_cluster(self):
        with Nodes(3) as nodes:
            survivor, *lost = form_static(nodes)
            kill_all(nodes)
            survivor.set_flag("--force-new-cluster")
            nodes.start([survivor])
            for _ in ("beside the survivor", "without it"):
                for node in lost:
                    node.start()
                for node in lost:
                    expect_exit(node, STOPPED)
                survivor.kill()


class JoinTest(unittest.TestCase):
    def expect_to_stay_out(self, nodes, successor, lost):
        for node in lost:
            node.start()
        for node in lost:
            node.wait_waiting(STOPPED)
        successor.wait(lambda: len(successor.roster().get("waiting", ())) == len(lost), "the old voters in its roster")
        self.assertEqual(nodes.ctl("get", "k", via=[successor]), "k\nold\n")
        kill_all(nodes)
        for node in lost:
            node.start()
            node.wait_waiting(STOPPED)
            self.assertTrue(node.has_data())

    def test_recover_needs_a_lost_quorum_and_keeps_the_old_voters_out(self):
        with Nodes(3) as nodes:
            form(nodes)
            survivor = nodes.leader()
            survivor.set_flag("--recover", "{:x}:{:x}".format(*survivor.ids()))
            survivor.kill()
            survivor.start()
            expect_exit(survivor, "has a quorum")
            kill_all(nodes)
            nodes.start([survivor])
            self.expect_to_stay_out(nodes, survivor, [node for node in nodes if node is not survivor])

    def test_old_voters_stay_out_after_a_restore_from_each_source(self):
        for kind in ("snapshot", "archive", "directory"):
            with self.subTest(kind), Nodes(3) as nodes:
                first, *lost = form(nodes)
                source = pathlib.Path(nodes.directory, kind)
                nodes.ctl("snapshot", "save", f"{nodes.directory}/snapshot", via=[first])
                agent = Started([CTL, "backup", "run", f"--to={nodes.directory}/archive"], nodes.ctl_environment())
                try:
                    first.wait(lambda started=agent: "verified" in started.output(), "the agent's snapshot")
                finally:
                    agent.close()
                kill_all(nodes)
                os.rename(first.data_dir, f"{nodes.directory}/directory")
                make_alone(first)
                first.set_flag("--bootstrap-from", source)
                nodes.start([first])
                self.expect_to_stay_out(nodes, first, lost)

    def test_a_rehearsal_does_not_stop_production_even_at_a_members_address(self):
        with Nodes(4) as nodes:
            *production, dead = form(nodes)
            copy = nodes[3]
            make_alone(copy)
            copy.set_flag("--recover", "{:x}:{:x}".format(*dead.ids()))
            dead.kill()
            shutil.move(dead.data_dir, copy.data_dir)
            nodes.start([copy])
            dead.cluster_flags = [*join_flags([copy]), "--join-insecure"]
            nodes.start([dead])
            kill_all(production)
            nodes.start(production)
            self.assertEqual(nodes.ctl("get", "k", via=production), "k\nold\n")

    def test_a_rehearsal_on_a_voters_machine_waits_instead_of_joining_production(self):
        with Nodes(3) as nodes:
            node = form(nodes)[2]
            node.kill()
            os.rename(node.data_dir, f"{nodes.directory}/copy")
            make_alone(node)
            node.set_flag("--bootstrap-from", f"{nodes.directory}/copy")
            node.start()
            node.wait_waiting("to rehearse, use addresses")

    def test_doctor_names_a_rehearsal_that_comes_to_a_members_address_and_production_continues(self):
        with Nodes(4) as nodes:
            *production, dead = form(nodes)
            copy = nodes[3]
            nodes.ctl("snapshot", "save", f"{nodes.directory}/snapshot", via=[dead])
            make_alone(copy)
            copy.set_flag("--bootstrap-from", f"{nodes.directory}/snapshot")
            nodes.start([copy])
            add = {"peerURLs": [copy.peer_url], "isLearner": True}
            dead.wait(lambda: dead.request("/v3/cluster/member/add", add)[0] == 200, "a learner at the rehearsal's address")
            dead.wipe()
            nodes.ctl("cluster", "resize", "2", via=[copy])
            dead.cluster_flags = [*join_flags([copy, dead]), "--join-insecure", "--name=other"]
            nodes.start([dead])
            time.sleep(PEERS_KNOWN_S)
            diagnosis = nodes.ctl("doctor", via=production, status=8)
            for node in (copy, dead):
                self.assertIn(f"Another cluster runs at {node.peer_url}", diagnosis)
            nodes.ctl("put", "k", "new", via=production)

    def test_a_rolled_back_disk_is_noticed_after_a_leader_change(self):
        with Nodes(3) as nodes:
            form(nodes)
            leader = nodes.leader()
            victim, other = (node for node in nodes if node is not leader)
            old_id, image = victim.ids()[1], f"{nodes.directory}/image"
            victim.kill()
            shutil.copytree(victim.data_dir, image)
            form(nodes)
            victim.wipe()
            nodes.ctl("move-leader", other.name)
            shutil.move(image, victim.data_dir)
            victim.start()
            victim.wait(lambda: "rolled back" in victim.log(), "the rollback in its log")
            victim.wait_ready()
            self.assertNotEqual(victim.ids()[1], old_id)
