"""The loss of a quorum or of all data directories, and restores with --bootstrap-from.

python3 -m e2e forming_recovery
"""

import json
import pathlib
import re
import shutil
import unittest

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.ctl import Started
from e2e.support.joining import Nodes
from e2e.support.settings import CTL


def set_everywhere(nodes, flag, value):
    for node in nodes:
        node.set_flag(flag, value)


def wipe_all(nodes):
    for node in nodes:
        node.wipe()


def revision(nodes):
    return json.loads(nodes.ctl("get", "k", "-w", "json"))["header"]["revision"]


class LossTest(unittest.TestCase):
    def test_a_lone_survivor_blocks_the_bootstrap_and_recovers_only_with_the_flag(self):
        with Nodes(3) as nodes:
            *lost, survivor = voters = nodes.form()
            nodes.ctl("put", "k", "v", via=[survivor])
            cluster_id, member_id = survivor.ids()
            self.assertEqual(survivor.terminate(), 0)
            for node in lost:
                node.wipe()
            for node in lost:
                node.start()
                node.wait_waiting("no cluster was found")
            lost[0].wait_waiting(f"until {survivor.peer_url} reports that it is empty")

            survivor.start()
            for node in lost:
                node.wait_waiting("the quorum is lost")
                self.assertFalse(node.has_data())
            flag = survivor.wait(lambda: re.search(r"--recover=(\w+:\w+)", survivor.log()), "the advice")[1]
            self.assertEqual([int(each, 16) for each in flag.split(":")], [cluster_id, member_id])
            status = json.loads(nodes.ctl("cluster", "status", "-w", "json", via=[survivor]))
            self.assertEqual([node["name"] for node in status["nodes"] if node["role"] == "waiting"], ["n0", "n1"])

            # The flag is harmless on the other nodes, and at later starts.
            set_everywhere(nodes, "--recover", flag)
            for node in voters:
                self.assertEqual(node.terminate(), 0)
            nodes.form()
            ids = [node.ids() for node in voters]
            self.assertNotEqual(ids[0][0], cluster_id)
            for node in voters:
                self.assertEqual(node.terminate(), 0)
            nodes.form()
            self.assertEqual([node.ids() for node in voters], ids)
            self.assertEqual(nodes.ctl("get", "k", via=[lost[0]]), "k\nv\n")

    def test_a_killed_survivor_of_a_young_cluster_advises_recovery_and_keeps_its_writes(self):
        with Nodes(3) as nodes:
            *lost, survivor = nodes.form()
            nodes.ctl("put", "k", "v", via=[survivor])
            survivor.kill()  # the write is only in its log
            for node in lost:
                node.wipe()
            for node in nodes:
                node.start()
            flag = survivor.wait(lambda: re.search(r"--recover=(\w+:\w+)", survivor.log()), "the advice")[1]
            self.assertNotIn("empty their data directories", survivor.log())
            self.assertEqual(survivor.terminate(), 0)
            survivor.set_flag("--recover", flag)
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k", via=[lost[0]]), "k\nv\n")

    def test_the_empty_nodes_name_the_survivor_with_the_latest_log(self):
        for stale_at in (0, 1):
            with self.subTest(stale_at=stale_at), Nodes(5, size=5) as nodes:
                voters = nodes.form()
                stale, latest, lost = voters[stale_at], voters[1 - stale_at], voters[2:]
                flag = "--recover={:x}:{:x}".format(*latest.ids())
                self.assertEqual(stale.terminate(), 0)
                nodes.ctl("put", "k", "v", via=[latest])
                for node in nodes:
                    node.kill()
                for node in lost:
                    node.wipe()
                for node in nodes:
                    node.start()
                stale.wait(lambda: "take the flag from an empty node" in stale.log(), "the advice")  # noqa: B023
                for node in lost:
                    node.wait_waiting(flag)

    def test_the_loss_of_all_data_gives_an_empty_cluster_unless_the_bootstrap_member_is_none(self):
        with Nodes(3) as nodes:
            nodes.form()
            nodes.ctl("put", "k", "v")
            cluster_id = nodes[0].ids()[0]
            set_everywhere(nodes, "--bootstrap-member", "none")
            wipe_all(nodes)
            for node in nodes:
                node.start()
            for node in nodes:
                node.wait_waiting("no node is the bootstrap member")
            for node in nodes:
                node.kill()
                self.assertFalse(node.has_data())

            set_everywhere(nodes, "--bootstrap-member", None)
            nodes.form()
            self.assertNotEqual(nodes[0].ids()[0], cluster_id)
            self.assertEqual(nodes.ctl("get", "k"), "")


class RestoreTest(unittest.TestCase):
    def test_a_snapshot_is_restored_once_and_an_old_member_is_rejected(self):
        with Nodes(3) as nodes:
            founder, _, old = nodes.form()
            snapshot, old_data = f"{nodes.directory}/backup.db", f"{nodes.directory}/old"
            nodes.ctl("put", "k", "saved", via=[founder])
            nodes.ctl("snapshot", "save", snapshot, via=[founder])
            nodes.ctl("put", "k", "lost", via=[old])
            old_ids, old_revision = old.ids(), revision(nodes)
            self.assertEqual(old.terminate(), 0)
            shutil.copytree(old.data_dir, old_data)
            wipe_all(nodes)
            set_everywhere(nodes, "--bootstrap-from", snapshot)
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k", via=[old]), "k\nsaved\n")
            self.assertGreater(revision(nodes), old_revision)
            self.assertNotEqual(founder.ids()[0], old_ids[0])

            # The forgotten flag does not roll the cluster back.
            nodes.ctl("put", "k", "new")
            founder.wipe()
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k", via=[founder]), "k\nnew\n")

            old.wipe()
            shutil.copytree(old_data, old.data_dir)
            old.start()
            old.wait_waiting(f"has replaced its cluster {old_ids[0]:x}")
            self.assertTrue(old.has_data())
            self.assertEqual(nodes.ctl("get", "k", via=[founder]), "k\nnew\n")

    def test_a_snapshot_on_another_node_than_the_bootstrap_member_creates_no_empty_cluster(self):
        with Nodes(3) as nodes:
            nodes[1].set_flag("--bootstrap-from", f"{nodes.directory}/backup.db")
            for node in nodes:
                node.start()
            nodes[0].wait_waiting("node n1 has --bootstrap-from")
            self.assertFalse(any(node.has_data() for node in nodes))

    def test_a_missing_or_damaged_snapshot_creates_no_cluster(self):
        with Nodes(1, size=1) as nodes:
            (node,) = nodes.form()
            snapshot = pathlib.Path(nodes.directory, "backup.db")
            nodes.ctl("put", "k", "v")
            nodes.ctl("snapshot", "save", str(snapshot))
            node.wipe()
            intact = snapshot.read_bytes()
            snapshot.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
            for source in (f"{snapshot}.missing", snapshot):
                node.set_flag("--bootstrap-from", source)
                node.start()
                self.assertEqual(node.wait_exited(), 1)
                self.assertIn("no cluster was created", node.log().splitlines()[-1])
                self.assertFalse(node.has_data())
            snapshot.write_bytes(intact)
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k"), "k\nv\n")

    def test_a_backup_archive_is_restored(self):
        with Nodes(3) as nodes:
            nodes.form()
            archive = pathlib.Path(nodes.directory, "archive")
            agent = Started([CTL, "backup", "run", "--to", str(archive), "--interval", "1s"], nodes.ctl_environment())
            self.addCleanup(agent.close)

            def archived(wanted):
                timelines = json.loads(nodes.ctl("backup", "list", str(archive), "-w", "json"))["timelines"] if archive.exists() else []
                return any(timeline["restorable"] and timeline["last_revision"] >= wanted for timeline in timelines)

            for value in ("first", "last"):
                nodes.ctl("put", "k", value)
                old_revision = revision(nodes)
                wait_until(lambda: archived(old_revision), HANG_LIMIT_S, "the upload", every_s=0.25)  # noqa: B023
            agent.kill()
            wipe_all(nodes)
            set_everywhere(nodes, "--bootstrap-from", archive)
            nodes.form()
            self.assertEqual(nodes.ctl("get", "k", via=[nodes[2]]), "k\nlast\n")
            self.assertGreater(revision(nodes), old_revision)
