"""Snapshots and continuous backups restore the ZooKeeper tree. `migrate` and `make-mirror` leave it out.

python3 -m e2e zookeeper_copies [unittest's arguments]
"""

import signal

from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, restore_member
from e2e.support.ctl import LONG_TTL_S, Started, restore_snapshot, run_ctl, tool_environment
from e2e.support.settings import CTL
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import Mode, Op, create_body, i64, read_body, set_body

TREE = {"key": b"zk.", "range_end": b"zk0"}
ALL_KEYS = {"key": b"\0", "range_end": b"\0"}
LEFT_OUT = 'has a ZooKeeper tree, so keys that begin with "zk." or "zk/" are left out'


def call(member, method, **fields):
    with rpc.Connection(member.client_address) as connection:
        return connection.call(method, **fields)


def keys_of(member, **span):
    return [row.key for row in call(member, "KV.Range", **(span or ALL_KEYS)).kvs]


def leases_of(member):
    return {lease.ID for lease in call(member, "Lease.LeaseLeases").leases}


class RestoreTest(ListenerTest):
    def fill(self):
        """Writes every kind of node, and returns the session that owns /a/lock."""
        owner = self.session()
        owner.ok(Op.CREATE, create_body("/a", None))
        owner.ok(Op.CREATE, create_body("/a/lock", b"mine", Mode.EPHEMERAL))
        owner.ok(Op.CREATE, create_body("/a/large", bytes(300_000)))
        owner.ok(Op.CREATE_CONTAINER, create_body("/container", flags=Mode.CONTAINER))
        owner.ok(Op.CREATE_TTL, create_body("/ttl", flags=Mode.TTL) + i64(10**9))
        with self.session() as ended:
            ended.ok(Op.CREATE, create_body("/a/gone", flags=Mode.EPHEMERAL))
        return owner

    def save_and_restore(self, *flags):
        """Replaces the member's data with a restore of its snapshot, and returns the notes of the restore."""
        path = f"{self.cluster.directory}/saved.db"
        self.ctl("snapshot", "save", path)
        return restore_snapshot(self.member, path, *flags)

    def expect_working_tree(self, rows, owner):
        self.assertEqual(call(self.member, "KV.Range", **TREE).kvs, rows)
        self.assertIn("read-only", self.ctl("del", "zk/a/lock", fails=True))
        self.assertEqual(call(self.member, "Lease.LeaseTimeToLive", ID=owner.session).grantedTTL, 61)
        resumed = self.resume(owner)
        self.assertEqual(resumed.ok(Op.GET_DATA, read_body("/a/lock")).buffer(), b"mine")
        self.assertEqual(resumed.ok(Op.CREATE, create_body("/a/n", flags=Mode.SEQUENTIAL)).string(), "/a/n0000000003")
        resumed.end()
        self.assertEqual(sorted(self.session().ok(Op.GET_CHILDREN, read_body("/a")).strings()), ["large", "n0000000003"])

    def test_snapshot_restores_nodes_sessions_and_ephemerals(self):
        self.start()
        owner = self.fill()
        rows = call(self.member, "KV.Range", **TREE).kvs
        self.assertIn("The ZooKeeper tree was restored", self.save_and_restore())
        self.assertIn("The ZooKeeper tree was restored", self.save_and_restore("--bump-revision=1000", "--mark-compacted"))
        self.expect_working_tree(rows, owner)

    def test_archive_restores_the_changes_after_its_snapshot(self):
        self.start()
        archive = f"{self.cluster.directory}/archive"
        with Agent(archive, self.cluster.endpoints) as agent:
            agent.catch_up()
            owner = self.fill()
            agent.catch_up()
            agent.stop()
        rows = call(self.member, "KV.Range", **TREE).kvs
        self.assertIn("OK: 1 snapshots", backup("verify", archive))
        self.assertIn("The ZooKeeper tree was restored", restore_member(self.member, archive))
        self.assertEqual(call(self.member, "KV.Range", **TREE).kvs, rows)
        restore_member(self.member, archive, "--bump-revision=0")  # sessions can resume only after this kind
        self.expect_working_tree(rows, owner)

    def test_keys_that_only_resemble_a_tree_stay_ordinary_keys(self):
        self.start(listening=False)
        self.ctl("put", "zk.format", "conclave-zookeeper-tree-1")
        self.assertRegex(self.save_and_restore(), 'restored as ordinary keys.*key "zk.node" is missing')
        self.assertEqual(self.ctl("del", "zk.", "zk0").split(), ["1"])

    def test_import_rejects_a_directory_without_zookeeper_files(self):
        directory = self.file("").parent
        done = run_ctl("snapshot", "import-zookeeper", directory, "--output", directory / "tree.db", check=False)
        self.assertEqual((done.returncode, [path.name for path in directory.iterdir()]), (1, ["file"]))
        self.assertIn("name the dataDir of zoo.cfg", done.stderr)
        self.assertEqual(run_ctl("snapshot", "import-zookeeper", directory, check=False).returncode, 128)


class CopyTest(ListenerTest):
    """`member` has a tree with more keys than one page of a copy, and `plain` has none."""

    def setUp(self):
        self.start()
        self.plain = self.enterContext(ListeningCluster(1, listening=False)).members[0]
        self.wire = self.session()
        self.wire.ok(Op.CREATE, create_body("/lock", b"held", Mode.EPHEMERAL))
        self.wire.pipeline((Op.CREATE, create_body(f"/n{number}")) for number in range(200))

    def run_in_background(self, *arguments):
        process = Started([CTL, *arguments], tool_environment())
        self.addCleanup(process.close)
        return process

    def migrate(self, source, destination, meanwhile, *flags):
        process = self.run_in_background("migrate", f"--from={source.client_url}", f"--endpoints={destination.client_url}", *flags)
        process.expect("0 revisions behind")
        meanwhile()
        process.send_signal(signal.SIGINT)
        process.expect("ZooKeeper sessions were left out")
        self.assertEqual(process.wait(), 0, process.output())
        self.assertNotIn("comparing all keys again", process.output())
        return process.output()

    def use_tree(self):
        self.session().ok(Op.CREATE, create_body("/late", flags=Mode.EPHEMERAL_SEQUENTIAL))
        self.wire.ok(Op.SET_DATA, set_body("/n0", b"changed"))

    def test_migrate_leaves_out_the_tree_and_sessions_of_the_source(self):
        lease = call(self.member, "Lease.LeaseGrant", TTL=LONG_TTL_S).ID
        for key in (b"a", b"zk", b"zk0"):
            call(self.member, "KV.Put", key=key, lease=lease)
        self.assertIn(f"the source {LEFT_OUT}", self.migrate(self.member, self.plain, self.use_tree))
        self.assertEqual((keys_of(self.plain), leases_of(self.plain)), ([b"a", b"zk", b"zk0"], {lease}))

    def test_migrate_keeps_the_tree_and_sessions_of_the_destination(self):
        for key in (b"a", b"zk/ordinary", b"zz"):
            call(self.plain, "KV.Put", key=key)
        self.assertIn(f"the destination {LEFT_OUT}", self.migrate(self.plain, self.member, self.use_tree))
        self.assertEqual([key for key in keys_of(self.member) if not key.startswith(b"zk")], [b"a", b"zz"])
        call(self.plain, "KV.DeleteRange", key=b"zz")
        self.assertIn("not empty", run_ctl("migrate", f"--from={self.plain.client_url}", f"--endpoints={self.member.client_url}", check=False).stderr)
        self.migrate(self.plain, self.member, self.use_tree, "--replace")
        self.assertEqual([key for key in keys_of(self.member) if not key.startswith(b"zk")], [b"a"])
        self.assertEqual(self.wire.ok(Op.GET_DATA, read_body("/lock")).buffer(), b"held")

    def test_mirror_leaves_out_the_tree_unless_a_prefix_selects_it(self):
        source = f"--endpoints={self.member.client_url}"
        self.run_in_background("make-mirror", source, self.plain.client_url).expect(f"the source {LEFT_OUT}")
        self.run_in_background("make-mirror", source, self.plain.client_url, "--prefix=zk/lock", "--dest-prefix=copy")
        self.use_tree()
        self.ctl("put", "zz", "last")
        self.eventually(lambda: keys_of(self.plain) == [b"copy", b"zz"], "the mirrors to copy two keys")

    def test_mirror_does_not_write_to_the_tree_of_the_destination(self):
        for key in (b"zk/ordinary", b"zz"):
            call(self.plain, "KV.Put", key=key)
        mirror = ("make-mirror", f"--endpoints={self.plain.client_url}", self.member.client_url)
        self.assertIn("cannot mirror into the destination's ZooKeeper tree", run_ctl(*mirror, "--prefix=zk/", check=False).stderr)
        self.run_in_background(*mirror).expect(f"the destination {LEFT_OUT}")
        self.eventually(lambda: keys_of(self.member, key=b"zz"), "the key after the tree")
