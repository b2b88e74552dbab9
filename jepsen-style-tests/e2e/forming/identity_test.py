"""Copied, moved and rolled-back members, reused addresses, and nodes that the leader cannot reach.

python3 -m e2e forming_identity
"""

import re
import shutil
import signal
import time
import unittest

from cluster.production import join_flags
from e2e.support.joining import Nodes


def copy_data(nodes, node, to):
    """Stops the node, copies its data, and starts it again."""
    node.kill()
    shutil.copytree(node.data_dir, to)
    nodes.start([node])


def use_static_flags(voters):
    for node in voters:
        node.cluster_flags = ["--initial-cluster=" + ",".join(f"{voter.name}={voter.peer_url}" for voter in voters)]


def rotate_addresses(moved):
    """Stops the nodes, and gives each the peer address of the previous one."""
    addresses = [(node.peer_address, node.listen_peer_port) for node in moved]
    for index, node in enumerate(moved):
        node.kill()
        node.peer_address, node.listen_peer_port = addresses[index - 1]


def wait_listed(nodes, moved):
    for node in moved:
        node.wait(lambda node=node: f"{node.name}, {node.peer_url}," in nodes.ctl("member", "list"), "its new peer URL")


def blocked_at(node):
    return [waiting["name"] for waiting in node.roster().get("waiting", ()) if waiting.get("blocked")]


class IdentityTest(unittest.TestCase):
    def test_clones_wait_until_one_is_recovered_as_a_separate_cluster(self):
        with Nodes(6) as nodes:
            originals, clones = nodes.form(), nodes.members[3:]
            nodes.ctl("put", "owner", "production")
            for original, clone in zip(originals, clones, strict=True):
                nodes.ctl("get", "owner", via=[original])
                copy_data(nodes, original, clone.data_dir)
                clone.cluster_flags = [*join_flags(clones), "--join-insecure"]
                clone.start()
                reason = clone.wait_waiting("is a copy of member")
            originals[0].wait(lambda: "n5" in blocked_at(originals[0]), "the clone in the roster")

            originals[2].kill()
            self.assertEqual(clones[2].terminate(), 0)
            clones[2].start()
            clones[2].wait_waiting("is a copy of member")

            clones[2].kill()
            clones[2].set_flag("--recover", re.search(r"--recover=(\w+:\w+)", reason)[1])
            for clone in clones[:2]:
                clone.wipe()
            nodes.start(clones)
            self.assertIn("production", nodes.ctl("put", "owner", "rehearsal", "--prev-kv", via=clones))
            nodes.form()
            self.assertEqual(nodes.ctl("get", "owner", via=originals), "owner\nproduction\n")

    def test_a_copy_of_a_static_member_stops_when_the_original_returns(self):
        with Nodes(4) as nodes:
            *voters, clone = nodes
            use_static_flags(voters)
            nodes.start(voters)
            voters[2].kill()
            shutil.copytree(voters[2].data_dir, clone.data_dir)
            clone.cluster_flags = []
            clone.start()
            clone.wait(lambda: "connected to member" in clone.log(), "a connection")
            voters[2].start()
            clone.wait_waiting("is a copy of member")
            voters[2].wait_ready()

    def test_a_copy_that_announces_the_url_of_its_original_cannot_connect(self):
        with Nodes(4) as nodes:
            *others, original = nodes.form()
            original.kill()
            clone = nodes[3]
            shutil.copytree(original.data_dir, clone.data_dir)
            clone.name, clone.peer_address = original.name, original.peer_address  # as with its own DNS
            clone.start()
            for node in others:
                node.wait(lambda node=node: "so it may be a copy of the member" in node.log(), "the rejection")
            nodes.start([original])
            clone.wait_waiting("is a copy of member")
            self.assertNotIn("connected to member", clone.log())

    def test_members_that_exchange_their_addresses_correct_the_member_list(self):
        for count in (2, 3):
            with self.subTest(count), Nodes(3) as nodes:
                moved = nodes.form()[:count]
                rotate_addresses(moved)
                nodes.form()
                wait_listed(nodes, moved)

    def test_a_late_member_finds_a_leader_that_is_listed_at_a_placeholder(self):
        with Nodes(3) as nodes:
            late, follower, leader = nodes.form()
            rotate_addresses(nodes.members)
            follower.set_flag("--election-timeout", 10000)  # outlasts the pause
            nodes.start([follower, leader])
            nodes.ctl("move-leader", f"{leader.ids()[1]:x}")
            leader.wait(lambda: "n2, http://127.0.0.1:1," in nodes.ctl("member", "list"), "its placeholder")
            leader.send_signal(signal.SIGSTOP)  # so that the late member learns the placeholder first
            late.start()
            late.wait(lambda: "connected to member" in late.log().rpartition("starting Conclave")[2], "a connection to the follower")
            leader.send_signal(signal.SIGCONT)
            nodes.form()
            wait_listed(nodes, nodes.members)

    def test_a_renamed_member_moves_after_the_command_that_it_names(self):
        with Nodes(4) as nodes:
            first, _, old = nodes.form()
            moved, ids = nodes[3], old.ids()
            self.assertEqual(old.terminate(), 0)
            shutil.copytree(old.data_dir, moved.data_dir)
            moved.start()
            command = re.search(r"conclavectl (member update [^;]+)", moved.wait_waiting("another name and address"))[1]
            nodes.ctl(*command.split(), via=[first])
            moved.wait_ready()
            self.assertEqual(moved.ids(), ids)
            first.wait(lambda: not blocked_at(first), "an empty list of blocked nodes")
            moved.kill()
            old.start()
            old.wait_waiting("has moved to another address")

    def test_a_second_cluster_forms_only_after_the_first_has_released_the_address(self):
        with Nodes(6) as nodes:
            first, second, reused = nodes.form()
            cluster_id, member_id = reused.ids()
            reused.wipe()
            staging = nodes.members[2:5]
            for node in staging:
                node.cluster_flags = [*join_flags(staging), "--join-insecure"]
                node.start()
            for node in staging:
                node.wait_waiting("--join leads to none of its members")
            self.assertNotIn("waiting", first.roster())
            reused.kill()
            first.wait(lambda: first.request("/v3/cluster/member/remove", {"ID": str(member_id)})[0] == 200, "the removal", every_s=0.25)
            reused.start()
            reused.wait_waiting("remove it from that cluster's --join")
            reused.kill()
            for node in (first, second):
                node.kill()
                node.cluster_flags = [*join_flags([first, second]), "--join-insecure"]
            nodes.start([first, second])
            nodes.start(staging)
            self.assertNotEqual(reused.ids()[0], cluster_id)
            nodes[5].start()  # with the first cluster's former --join, which has that address
            nodes[5].wait_waiting("--join leads to two clusters")

    def roll_back_a_follower(self, nodes):
        leader = nodes.leader()
        node = next(each for each in nodes if each is not leader)
        copy_data(nodes, node, f"{node.data_dir}.old")
        for value in "12":
            nodes.ctl("put", "k", value, via=[node])
        node.wipe()
        shutil.move(f"{node.data_dir}.old", node.data_dir)
        node.start()
        return node

    def test_a_rolled_back_member_rejoins_with_a_new_id(self):
        with Nodes(3) as nodes:
            ids = [node.ids() for node in nodes.form()]
            node = self.roll_back_a_follower(nodes)
            node.wait(lambda: "was rolled back" in node.log(), "the verdict")
            nodes.form()
            self.assertNotIn(node.ids(), ids)
            self.assertEqual(nodes.ctl("get", "k", via=[node]), "k\n2\n")

    def test_a_rolled_back_static_member_never_starts_again(self):
        with Nodes(3) as nodes:
            use_static_flags(nodes.members)
            nodes.start(nodes.members)
            node = self.roll_back_a_follower(nodes)
            self.assertEqual(node.wait_exited(), 1)
            for each in nodes:
                each.kill()
            node.start()
            self.assertEqual(node.wait_exited(), 1)
            self.assertIn("was rolled back", node.log().splitlines()[-1])

    def test_an_unreachable_node_displaces_no_voter(self):
        with Nodes(5, flags=["--replace-after=1s"]) as nodes:
            first, second, dead = nodes.form()
            spare, dead_id = nodes[3], dead.ids()[1]
            reachable, spare.peer_address = spare.peer_address, nodes[4].peer_address
            dead.kill()
            spare.start()
            spare.wait_waiting("the leader cannot reach this node")
            first.wait(lambda: blocked_at(first) == ["n3"], "the blocked node in the roster")
            self.assertIn(str(dead_id), first.roster()["voters"])
            spare.kill()
            spare.peer_address = reachable
            nodes.start([spare])
            nodes.wait_voters([first, second, spare])
            self.assertNotIn(f"node n3 at {nodes[4].peer_url}", first.log() + second.log())

    def test_a_replica_prevents_an_empty_cluster_and_follows_a_restored_one(self):
        with Nodes(4) as nodes:
            voters, replica = nodes.form(), nodes[3]
            replica.set_flag("--replica")
            nodes.start([replica])
            backup = f"{nodes.directory}/backup.db"
            nodes.ctl("put", "k", "saved", via=voters[:1])
            nodes.ctl("snapshot", "save", backup, via=voters[:1])
            nodes.ctl("put", "k", "lost", via=[replica])
            self.wipe_beside_a_replica(voters)
            voters[0].kill()
            voters[0].set_flag("--bootstrap-from", backup)
            nodes.form()
            replica.wait_ready()
            self.assertEqual(replica.ids()[0], voters[0].ids()[0])
            self.assertEqual(nodes.ctl("get", "k", via=[replica]), "k\nsaved\n")

    def wipe_beside_a_replica(self, voters):
        for node in voters:
            node.wipe()
        for node in voters:
            node.start()
        voters[0].wait_waiting("only the read replica")

    def lose_the_voters_of_a_replica(self, nodes):
        """Leaves the voters waiting without data, and the replica stopped."""
        voters, replica = nodes.form(), nodes[3]
        replica.set_flag("--replica")
        nodes.start([replica])
        nodes.ctl("put", "k", "last copy", via=[replica])
        self.wipe_beside_a_replica(voters)
        ids = replica.ids()
        self.assertEqual(replica.terminate(), 0)
        voters[0].wait_waiting("has data, but no longer responds")
        return voters, replica, ids

    def test_a_cluster_is_recovered_from_its_replica(self):
        with Nodes(4) as nodes:
            voters, replica, ids = self.lose_the_voters_of_a_replica(nodes)
            replica.set_flag("--replica", None)
            replica.set_flag("--recover", "{:x}:{:x}".format(*ids))
            nodes.start([replica])
            voters[0].wait_waiting("--join leads to none of its members")
            time.sleep(3)  # ten rounds
            voters[0].wait_waiting("--join leads to none of its members")
            for node in voters:
                node.kill()
                node.cluster_flags = [*join_flags([replica, *voters[:2]]), "--join-insecure"]
            nodes.start(voters[:2])
            nodes.wait_voters([replica, *voters[:2]])
            self.assertEqual(nodes.ctl("get", "k", via=voters[:1]), "k\nlast copy\n")

    def test_a_replica_keeps_its_data_from_an_empty_cluster(self):
        with Nodes(4) as nodes:
            voters, replica, ids = self.lose_the_voters_of_a_replica(nodes)
            for node in voters:
                node.kill()
            nodes.form()
            replica.start()
            replica.wait(lambda: "that cluster was created empty" in replica.log(), "the reason in its log")
            self.assertEqual(replica.ids(), ids)
            self.assertEqual(nodes.ctl("get", "k", "--consistency=s", via=[replica]), "k\nlast copy\n")
            diagnosis = nodes.ctl("doctor", via=[replica, *voters], status=8)
            self.assertIn("2 different clusters", diagnosis)
            self.assertNotIn("--bootstrap-from", diagnosis)
            voters[0].wait(lambda: blocked_at(voters[0]) == ["n3"], "the replica in the new cluster's roster")

    def test_a_replica_follows_a_recovery_although_its_join_lists_a_replaced_machine(self):
        with Nodes(5) as nodes:
            survivor, lost, replaced = nodes.form()
            replica, successor = nodes.members[3:]
            replica.set_flag("--replica")
            nodes.start([replica])
            nodes.remove(replaced, stop=True)
            voters = [survivor, lost, successor]
            for node in voters:
                node.cluster_flags = [*join_flags(voters), "--join-insecure"]
            nodes.start([successor])
            nodes.wait_voters(voters)
            nodes.ctl("put", "k", "kept", via=[survivor])
            nodes.ctl("get", "k", via=[replica])
            survivor.set_flag("--recover", "{:x}:{:x}".format(*survivor.ids()))
            survivor.kill()
            lost.wipe()
            successor.wipe()
            nodes.start([survivor, lost])
            replica.wait(lambda: int(replica.roster().get("header", {}).get("cluster_id", 0)) == survivor.ids()[0], "the new cluster")
            replica.wait_ready()
            self.assertEqual(nodes.ctl("get", "k", via=[replica]), "k\nkept\n")
