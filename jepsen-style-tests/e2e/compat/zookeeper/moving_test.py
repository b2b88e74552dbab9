"""The commands for a move from and to ZooKeeper, as far as they need no Java.

python3 -m e2e zookeeper_moving [unittest's arguments]
"""

import contextlib
import re
import subprocess

from cluster import HANG_LIMIT_S
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.compat.zookeeper.importing import read_tree, without_ephemerals
from e2e.support.backup_agent import Agent, backup
from e2e.support.ctl import Started, restore_snapshot, run_ctl, tool_environment
from e2e.support.settings import CTL, SERVER
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import Mode, Op, Wire, create_body, four_letters, set_body


def serves(address):
    with contextlib.suppress(OSError):
        return four_letters(address, "isro") == "rw"


class MovingTest(ListenerTest):
    def test_export_of_a_snapshot_or_a_backup_imports_as_the_same_tree(self):
        self.start()
        folder = self.file("").parent
        wire = self.session()
        with Agent(str(folder / "archive"), self.cluster.endpoints) as agent:
            wire.ok(Op.CREATE, create_body("/a", None))
            wire.ok(Op.CREATE, create_body("/a/lock", flags=Mode.EPHEMERAL))
            wire.ok(Op.SET_DATA, set_body("/a", bytes(100_000)))
            agent.catch_up()
            agent.stop()
        before = read_tree(wire)
        self.ctl("snapshot", "save", str(folder / "saved.db"))
        self.assertIn("left out 1 ephemeral", self.ctl("snapshot", "export-zookeeper", str(folder / "saved.db"), f"--output={folder}/one"))
        self.assertIn("backup restore", self.ctl("snapshot", "export-zookeeper", str(folder / "archive"), f"--output={folder}/two", fails=True))
        backup("restore", folder / "archive", "--bump-revision=0", f"--output={folder}/restored.db.gz")
        with open(folder / "restored.db.gz", "rb") as restored:
            subprocess.run(
                [CTL, "snapshot", "export-zookeeper", "-", f"--output={folder}/two"],
                stdin=restored,
                check=True,
                timeout=HANG_LIMIT_S,
                env=tool_environment(),
                stdout=subprocess.DEVNULL,
            )
        self.assertEqual(*((folder / name / "version-2/snapshot.100000000").read_bytes() for name in ("one", "two")))

        done = run_ctl("snapshot", "import-zookeeper", folder / "two", f"--output={folder}/tree.db", "--allow-data-loss", "--quota-backend-bytes=100000")
        self.assertIn("exceeds the quota of 100000 bytes", done.stderr)
        restore_snapshot(self.member, folder / "tree.db")
        self.assertEqual(read_tree(self.session()), without_ephemerals(before, zxid=1 << 32))

    def test_members_form_a_cluster_with_the_settings_of_a_zoo_cfg(self):
        folder = self.file("").parent
        reserved = reserve_ports(9)
        for port in reserved:
            self.addCleanup(port.release)
        peers, clients, etcd = ([port.number for port in reserved[at::3]] for at in range(3))
        (folder / "dynamic").write_text("".join(f"server.{n}={HOST}:{peers[n]}:1:participant;{HOST}:{clients[n]}\n" for n in range(3)))
        for n in range(3):
            (folder / f"data{n}").mkdir()
            (folder / f"data{n}/myid").write_text(f"{n}\n")
            (folder / "zoo.cfg").write_text(f"tickTime=1500\nskipACL=yes\ndataDir={folder}/data{n}\ndynamicConfigFile={folder}/dynamic\n")
            done = run_ctl("snapshot", "convert-zoo-cfg", folder / "zoo.cfg")
            self.assertIn("zoo.cfg:2: skipACL has no counterpart: ", done.stderr)
            # A test cannot use the fixed port of etcd's API.
            (folder / f"{n}.yml").write_text(re.sub(rf':{2379 + 10 * n}"', f':{etcd[n]}"', done.stdout))
            member = Started(["setpriv", "--pdeathsig", "KILL", "--", SERVER, f"--config-file={folder}/{n}.yml"], tool_environment())
            self.addCleanup(member.close)
        self.eventually(lambda: all(serves((HOST, port)) for port in clients), "the members to serve")
        with Wire((HOST, clients[0]), timeout_ms=10**6) as first, Wire((HOST, clients[2]), timeout_ms=1) as last:
            self.assertEqual((first.timeout_ms, last.timeout_ms), (30_000, 3000))
