"""Checks `conclavectl auth reset-root`, and the request files that a member must reject."""

import json
import os
import pathlib
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.ctl import run_ctl
from e2e.support.settings import SERVER

HASH = "$2b$04$" + "C" * 53


def reset(member, password, *flags):
    return run_ctl("auth", "reset-root", "--data-dir", member.data_dir, "--interactive=false", *flags, stdin=password + "\n", check=False)


def accepts(member, password):
    return run_ctl("--endpoints", member.client_address, f"--user=root:{password}", "user", "list", check=False).returncode == 0


def enable_authentication(cluster, root="root:lost"):
    for command in (f"user add {root}", "auth enable"):
        run_ctl("--endpoints", cluster.endpoints[0], *command.split())


def assert_fails(done, error):
    assert done.returncode != 0 and error in done.stderr, done


def assert_rejects(member, cause, cluster_id=None, version=1, spoil=lambda path: None):
    folder = pathlib.Path(member.data_dir, "member")
    cluster_id = cluster_id or json.loads((folder / "identity.json").read_text())["cluster_id"]
    (folder / "draft").touch(0o600)
    (folder / "draft").write_text(f"{version} {cluster_id} 1 {HASH}\n")
    spoil(folder / "draft")
    os.rename(folder / "draft", folder / "reset-root")
    wait_until(lambda: cause in member.log_tail(), HANG_LIMIT_S, cause)
    assert not os.path.lexists(folder / "reset-root") and accepts(member, "lost")


class ResetRootTest(unittest.TestCase):
    def cluster(self, size=1, root="root:lost", flags=()):
        cluster = self.enterContext(Cluster(Binary.of(SERVER), size, flags=("--bcrypt-cost=4", *flags), steady=True))
        enable_authentication(cluster, root)
        return cluster

    def test_changes_the_password_on_all_members_and_is_audited(self):
        audit = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "audit.log")
        cluster = self.cluster(3, flags=(f"--audit-log={audit}",))
        member = cluster.members[0]
        self.assertEqual(reset(member, "found-again").stdout, "Password updated\n")
        for each in cluster.members:
            self.assertEqual((accepts(each, "lost"), accepts(each, "found-again")), (False, True))
        (line,) = wait_until(lambda: [line for line in audit.read_text().splitlines() if '"data-dir"' in line], HANG_LIMIT_S, "the audit line")
        self.assertLessEqual({"method": "/etcdserverpb.Auth/UserChangePassword", "outcome": "OK"}.items(), json.loads(line).items())
        self.assertEqual(list(pathlib.Path(member.data_dir).glob("member/reset-root*")), [])
        self.assertNotIn("found-again", audit.read_text() + member.log_tail())

    def test_member_rejects_foreign_and_stale_requests(self):
        (member,) = self.cluster().members
        assert_rejects(member, "for another cluster", cluster_id="1234")
        assert_rejects(member, "unknown format", version=2)
        assert_rejects(member, "other users can write it", spoil=lambda path: path.chmod(0o666))
        assert_rejects(member, "too old", spoil=lambda path: os.utime(path, (0, time.time() - 3600)))

    def test_command_fails_if_nothing_changed(self):
        (member,) = self.cluster(root="root --no-password").members
        assert_fails(reset(member, "new"), "added with --no-password")
        assert_fails(reset(member, "x" * 73), "at most 72 bytes")
        member.terminate()
        assert_fails(reset(member, "new", "--wait=100ms"), "no running member took the request")
        self.assertEqual(list(pathlib.Path(member.data_dir).glob("member/reset-root*")), [])
        assert_fails(run_ctl("auth", "reset-root", "--data-dir", member.data_dir + "/member", check=False), "No such file")
