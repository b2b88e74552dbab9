"""Rehearsals that are left on machines, and disks that are rolled back.

python3 -m e2e forming_leftovers_full
"""

import os
import pathlib
import shutil
import subprocess
import time
import unittest

from cluster.production import join_flags

from e2e.support.histories import PEERS_KNOWN_S, expect_exit, form, form_static, kill_all, make_alone
from e2e.support.joining import Nodes
from e2e.support.settings import SERVER


def rehearse(nodes, source, standby):
    nodes.ctl("snapshot", "save", f"{nodes.directory}/snapshot", via=[source])
    make_alone(standby)
    standby.set_flag("--bootstrap-from", f"{nodes.directory}/snapshot")
    standby.start()


def marked_term(node):
    """Returns the term of the latest commit mark on the node's disk. Its index and term must be below 128."""
    return pathlib.Path(node.data_dir, "member/commits").read_bytes()[6]


def take_images(nodes):
    """Stops all members, copies their disks, starts them again and writes to the key k."""
    term = max(int(metric(node, "conclave_raft_term")) for node in nodes)
    kill_all(nodes)
    for node in nodes:
        shutil.copytree(node.data_dir, f"{node.data_dir}.image")
    nodes.start(list(nodes))
    nodes.ctl("put", "k", "only-copy")
    for node in nodes:
        nodes.ctl("get", "k", via=[node])
        node.wait(lambda node=node: marked_term(node) > term, "a commit mark of the new term")


def roll_back(node):
    node.wipe()
    os.rename(f"{node.data_dir}.image", node.data_dir)


def metric(node, name):
    return next(line for line in node.request("/metrics")[1].splitlines() if line.startswith(f"{name} ")).split()[1]


def expect_other_cluster(nodes, members, other):
    members[0].wait(lambda: any(metric(each, "conclave_cluster_occupied_addresses") == "1" for each in members), "the other cluster in the metrics")
    assert f"Another cluster runs at {other.peer_url}" in nodes.ctl("doctor", via=members, status=8)


def interrupt_recovery(node, flag, value="true"):
    """Ends a recovery after it has removed the other members, and checks that the node needs the flag to start."""
    obstacle = pathlib.Path(node.data_dir, "member/history.tmp")
    obstacle.unlink(missing_ok=True)
    obstacle.mkdir()
    node.set_flag(flag, value)
    node.start()
    expect_exit(node, "history.tmp")
    obstacle.rmdir()
    node.set_flag(flag, None)
    node.start()
    expect_exit(node, f"was interrupted; to finish it, start again with {flag}")
    node.set_flag(flag, value)


def dry_run(node):
    return subprocess.check_output([SERVER, f"--bootstrap-from={node.data_dir}", "--bootstrap-dry-run"], text=True)


def start_without_quorum(node):
    node.start()
    node.wait(node.roster, "its roster")


class RehearsalTest(unittest.TestCase):
    def test_an_old_rehearsal_waits_at_a_dead_members_address(self):
        with Nodes(4) as nodes:
            *production, dead = form(nodes)
            rehearse(nodes, dead, nodes[3])
            nodes[3].wait_ready()
            nodes[3].kill()
            dead.wipe()
            os.rename(nodes[3].data_dir, dead.data_dir)
            dead.start()
            dead.wait_waiting("if the data is from a rehearsal")
            production[0].wait(lambda: production[0].roster().get("waiting"), "the rehearsal in its roster")
            nodes.ctl("put", "k", "new", via=production)
            kill_all(nodes)
            dead.start()
            dead.wait_waiting("if the data is from a rehearsal")
            nodes.start(production)
            dead.wipe()
            nodes.start([dead])
            self.assertEqual(nodes.ctl("get", "k", via=[dead]), "k\nnew\n")

    def test_a_rehearsal_on_a_spare_waits_and_doctor_names_one_that_began_during_an_outage(self):
        with Nodes(4) as nodes:
            for node in nodes:
                node.cluster_flags = [*join_flags(list(nodes)), "--join-insecure", "--cluster-size=3"]
            for node in nodes:
                node.start()
            production, spare = form(nodes), nodes[3]
            spare.kill()
            rehearse(nodes, production[0], spare)
            spare.wait_waiting("nor in its --join")
            kill_all(nodes)
            nodes.start([spare])
            nodes.start(production)
            expect_other_cluster(nodes, production, spare)
            nodes.ctl("put", "k", "new", via=production)

    def test_a_restored_single_member_restarts_beside_a_rehearsal_on_its_spare(self):
        with Nodes(2, size=1) as nodes:
            member, spare = nodes
            form(nodes)
            nodes.ctl("snapshot", "save", f"{nodes.directory}/first", via=[member])
            member.wipe()
            member.set_flag("--bootstrap-from", f"{nodes.directory}/first")
            nodes.start([member])
            rehearse(nodes, member, spare)
            spare.wait_ready()
            kill_all(nodes)
            for node in (spare, member):
                node.cluster_flags = [*join_flags([member, spare]), "--join-insecure", "--cluster-size=1"]
                nodes.start([node])
            expect_other_cluster(nodes, [member], spare)

    def test_a_rehearsal_from_before_an_upgrade_is_no_successor(self):
        with Nodes(4) as nodes:
            *production, old = form(nodes)
            standby = nodes[3]
            flags = standby.cluster_flags
            rehearse(nodes, old, standby)
            standby.wait_ready()
            standby.kill()
            os.rename(standby.data_dir, f"{nodes.directory}/rehearsal")
            nodes.remove(old, stop=True)
            standby.cluster_flags = flags
            nodes.start([standby])
            for node in production:
                self.assertEqual(node.terminate(), 0)
                os.remove(f"{node.data_dir}/member/history")  # release 0.5.0 records no addresses there
                nodes.start([node])
            time.sleep(PEERS_KNOWN_S)
            standby.wipe()
            os.rename(f"{nodes.directory}/rehearsal", standby.data_dir)
            standby.start()
            standby.wait_waiting("if the data is from a rehearsal")
            time.sleep(PEERS_KNOWN_S)
            nodes.ctl("put", "k", "new", via=production)

    def test_a_forced_rehearsal_does_not_start_in_a_static_members_place(self):
        self.force_and_move_back(interrupted=False)

    def test_an_interrupted_and_repeated_forced_rehearsal_does_not_start_there_either(self):
        self.force_and_move_back(interrupted=True)

    def force_and_move_back(self, interrupted):
        with Nodes(4) as nodes:
            *production, dead = nodes.members[:3]
            for node in nodes.members[:3]:
                node.cluster_flags = ["--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in nodes.members[:3])]
            form(nodes)
            dead.kill()
            standby = nodes[3]
            os.rename(dead.data_dir, standby.data_dir)
            standby.cluster_flags = []
            if interrupted:
                interrupt_recovery(standby, "--force-new-cluster")
            standby.set_flag("--force-new-cluster")
            nodes.start([standby])
            standby.kill()
            os.rename(standby.data_dir, dead.data_dir)
            dead.start()
            expect_exit(dead, "if that was a rehearsal")
            nodes.ctl("put", "k", "new", via=production)


class InterruptedRecoveryTest(unittest.TestCase):
    def test_a_survivor_serves_only_once_its_recovery_has_ended(self):
        with Nodes(3) as nodes:
            survivor = form(nodes)[0]
            ids = survivor.ids()
            kill_all(nodes)
            interrupt_recovery(survivor, "--recover", "{:x}:{:x}".format(*ids))
            nodes.start([survivor])
            survivor.kill()
            survivor.set_flag("--recover", None)
            nodes.start([survivor])
            self.assertNotEqual(survivor.ids()[0], ids[0])
            self.assertEqual(nodes.ctl("get", "k", via=[survivor]), "k\nold\n")

    def test_a_resumed_recovery_fails_beside_the_old_majority_but_not_beside_a_minority(self):
        with Nodes(3) as nodes:
            survivor, *others = form(nodes)
            ids = survivor.ids()
            kill_all(nodes)
            make_alone(survivor)
            interrupt_recovery(survivor, "--recover", "{:x}:{:x}".format(*ids))
            self.assertIn("an interrupted recovery has changed", dry_run(survivor))
            self.assertNotIn("Warning", dry_run(others[0]))
            nodes.start(others)
            survivor.start()
            expect_exit(survivor, "has a quorum")
            nodes.ctl("put", "k", "new", via=others)

            kill_all(others)
            start_without_quorum(others[0])
            nodes.start([survivor])
            self.assertNotEqual(survivor.ids()[0], ids[0])
            survivor.kill()
            self.assertNotIn("an interrupted recovery", dry_run(survivor))

    def test_a_recovery_fails_beside_a_majority_with_a_voter_that_it_does_not_know(self):
        with Nodes(4, links=True) as nodes:
            survivor, known, lost = form(nodes)
            newer = nodes[3]
            cluster_id, member_id = survivor.ids()
            nodes.remove(survivor, stop=True)
            nodes.start([newer])
            nodes.wait_voters([known, lost, newer])
            lost.kill()
            nodes.faults.cut(known, newer)
            for node in (known, newer):
                node.wait(lambda node=node: metric(node, "etcd_server_has_leader") == "0", "the loss of its leader")
            survivor.cluster_flags = [*join_flags(list(nodes)), "--join-insecure", f"--recover={cluster_id:x}:{member_id:x}"]
            survivor.start()
            expect_exit(survivor, "has a quorum")

    def test_a_repeated_recovery_fails_beside_its_successor_without_a_leader(self):
        with Nodes(3) as nodes:
            survivor, *others = form(nodes)
            survivor.set_flag("--recover", "{:x}:{:x}".format(*survivor.ids()))
            kill_all(nodes)
            shutil.copytree(survivor.data_dir, f"{survivor.data_dir}.image")
            for node in others:
                node.wipe()
            nodes.form()
            nodes.ctl("put", "k", "new")
            kill_all(nodes)
            roll_back(survivor)
            start_without_quorum(others[0])
            survivor.start()
            expect_exit(survivor, "has later data")
            nodes.start(others)
            self.assertEqual(nodes.ctl("get", "k", via=others), "k\nnew\n")


class RollbackTest(unittest.TestCase):
    def test_the_intact_member_stops_and_is_the_source_of_a_restore(self):
        with Nodes(3) as nodes:
            intact, *pair = form(nodes)
            take_images(nodes)
            kill_all(nodes)
            for node in pair:
                roll_back(node)
            nodes.start(pair)
            nodes.ctl("put", "k", "forked", via=pair)
            for _ in ("it meets the majority", "it has restarted"):
                intact.kill()
                intact.start()
                intact.wait_waiting("the disks of a majority were rolled back")
            pair[0].wait(lambda: metric(pair[0], "conclave_cluster_contradicted_members") == "1", "the member in its metrics")
            self.assertIn(f"{intact.name} has committed other entries", nodes.ctl("doctor", "--command-timeout=10s", via=pair, status=8))
            self.assertEqual(nodes.ctl("get", "k", via=pair), "k\nforked\n")

            kill_all(nodes)
            for node in nodes:
                os.rename(node.data_dir, f"{node.data_dir}.old-1")
            intact.set_flag("--bootstrap-from", f"{intact.data_dir}.old-1")
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "k\nonly-copy\n")

    def test_a_member_stops_beside_a_majority_that_has_not_written_yet(self):
        self.return_before_a_write(has_later_term=False)

    def test_it_also_stops_if_it_has_seen_a_later_term(self):
        self.return_before_a_write(has_later_term=True)

    def return_before_a_write(self, has_later_term):
        with Nodes(3) as nodes:
            form(nodes)
            take_images(nodes)
            leader = nodes.leader()
            intact = next(node for node in nodes if node is not leader)
            pair = [node for node in nodes if node is not intact]
            if has_later_term:
                term = marked_term(intact)
                self.assertEqual(leader.terminate(), 0)
                intact.wait(lambda: marked_term(intact) > term, "a commit mark of the next term")
            self.assertEqual(intact.terminate(), 0)
            kill_all(pair)
            for node in pair:
                roll_back(node)
            nodes.start(pair)
            intact.start()
            intact.wait_waiting("the disks of a majority were rolled back")
            leader = next(node for node in pair if metric(node, "etcd_server_is_leader") == "1")
            leader.kill()
            nodes.start([leader])
            self.assertEqual(nodes.ctl("get", "k", via=pair), "k\nold\n")

    def test_a_static_member_exits_and_keeps_its_data(self):
        with Nodes(3) as nodes:
            intact, *pair = form_static(nodes)
            take_images(nodes)
            kill_all(nodes)
            for node in pair:
                roll_back(node)
            nodes.start(pair)
            intact.start()
            expect_exit(intact, "the disks of a majority were rolled back")
            kill_all(nodes)
            intact.set_flag("--force-new-cluster")
            nodes.start([intact])
            self.assertEqual(nodes.ctl("get", "k"), "k\nonly-copy\n")

    def test_one_old_disk_or_a_rollback_beside_the_intact_member_stops_no_member(self):
        for count in (1, 2):
            with self.subTest(count), Nodes(3) as nodes:
                form(nodes)
                take_images(nodes)
                for node in nodes:
                    self.assertEqual(node.terminate(), 0)
                for node in nodes.members[:count]:
                    roll_back(node)
                nodes.start([nodes[2], nodes[0]])
                nodes.start(list(nodes))
                for node in nodes:
                    self.assertEqual(nodes.ctl("get", "k", via=[node]), "k\nonly-copy\n")
