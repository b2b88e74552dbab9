"""Long-running commands of conclavectl authenticate again when their token is rejected, or fail with a message.
Commands that need no quorum can authenticate without one.

    python3 -m e2e ctl_token [--timing] [unittest's arguments]

--timing adds a test with a short lease.
"""

import os
import shutil
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.ctl import LONG_TTL_S, Started, ToolTest, tool_environment
from e2e.support.settings import SERVER

RENEWED_TTL_S = 20  # renewed after a third of it, and long enough to survive a stall


class TokenTest(ToolTest):
    def setUp(self) -> None:
        cluster = self.enterContext(Cluster(Binary.of(SERVER), flags=("--bcrypt-cost=4",)))
        self.member = cluster.members[0]
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": cluster.endpoints[0]}
        for command in ("user add root:p", "user grant-role root root", "user add ada:p", "auth enable"):
            self.ctl(*command.split()).check_returncode()
        self.environment["ETCDCTL_USER"] = "root:p"

    def keep_alive(self, ttl_s: int, *flags: str) -> Started:
        process = self.start("lease", "keep-alive", self.ctl("lease", "grant", str(ttl_s)).stdout.split()[1], *flags)
        process.expect("keepalived")
        return process

    def test_commands_continue_after_a_restart(self) -> None:
        self.ctl("put", "key", "first")
        watch = self.start("watch", "key", "--rev=1")
        observer = self.start("elect", "--listen", "boss")
        watch.expect("first")
        keeper = self.keep_alive(RENEWED_TTL_S)
        deleted = self.keep_alive(RENEWED_TTL_S, "--user=ada:p")
        self.ctl("user", "delete", "ada").check_returncode()
        for stop, value in ((self.member.terminate, "second"), (self.member.kill, "third")):
            stop()
            self.member.start()  # forgets all tokens
            self.member.wait_healthy()
            self.ctl("put", "key", value).check_returncode()
            watch.expect(value)
        self.assertEqual(watch.output().split(), "PUT key first PUT key second PUT key third".split())
        self.start("elect", "run", f"--ttl={LONG_TTL_S}", "--value=host7", "boss", "--", "sleep", str(LONG_TTL_S))
        observer.expect("host7")
        keeper.expect("keepalived", keeper.output().count("keepalived") + 1)
        self.assertEqual(deleted.wait(HANG_LIMIT_S), 2)
        self.assertRegex(deleted.output(), "cannot renew lease .*authentication failed")

    def test_watch_fails_if_the_cluster_has_lost_its_revisions(self) -> None:
        self.ctl("put", "key", "lost").check_returncode()
        watch = self.start("watch", "key", "--rev=1")
        watch.expect("lost")
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.member.start()
        self.assertEqual(watch.wait(HANG_LIMIT_S), 5)
        self.assertIn("restored or replaced", watch.output())

    def timing_keep_alive_fails_if_the_cluster_is_unreachable_for_the_ttl(self) -> None:
        keeper = self.keep_alive(3)
        self.member.kill()
        self.assertEqual(keeper.wait(HANG_LIMIT_S), 2)
        self.assertIn("cannot renew lease", keeper.output())


class NoQuorumTest(ToolTest):
    def test_status_and_snapshot_need_no_quorum(self) -> None:
        cluster = self.enterContext(Cluster(Binary.of(SERVER), 2, flags=("--bcrypt-cost=4",)))
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": cluster.endpoints[0]}
        for command in ("user add root:p", "user grant-role root root", "auth enable"):
            self.ctl(*command.split()).check_returncode()
        cluster.members[1].kill()
        wait_until(lambda: cluster.members[0].metric("etcd_server_has_leader") == 0, HANG_LIMIT_S, "the loss of the leader")
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "last.db")
        self.assertIn("authentication failed", self.ctl("snapshot", "save", path, "--user=root:wrong").stderr)
        self.ctl("endpoint", "status", "--user=root:p").check_returncode()
        self.ctl("snapshot", "save", path, "--user=root:p").check_returncode()
        self.assertGreater(os.path.getsize(path), 0)
