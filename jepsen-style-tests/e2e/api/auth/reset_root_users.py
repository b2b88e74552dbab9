"""Checks the cases of `conclavectl auth reset-root` that need root, or wait for a timeout: other users, and a lost quorum."""

import os
import pathlib
import shutil

from cluster import Binary, Cluster, Member
from e2e.api.auth.reset_root_test import accepts, assert_fails, assert_rejects, enable_authentication, reset
from e2e.support.settings import SERVER

NOBODY = 65534


def run_as_nobody(member: Member) -> None:
    """Gives the member an unprivileged user, and a copy of the program that this user can reach."""
    folder = pathlib.Path(member.data_dir).parent
    os.chown(folder, NOBODY, NOBODY)
    member.binary = Binary.of(shutil.copy(SERVER, folder))
    member.wrapper = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=KILL")


def main() -> None:
    with Cluster(Binary.of(SERVER), 3) as cluster:
        enable_authentication(cluster)
        for other in cluster.members[1:]:
            other.kill()
        assert_fails(reset(cluster.members[0], "new"), "a reset needs a quorum")
        cluster.start()
        assert accepts(cluster.members[0], "lost")
    if os.geteuid() != 0:
        print("SKIPPED: requests of other users: this needs root")
        return
    with Cluster(Binary.of(SERVER), prepare=run_as_nobody) as cluster:
        enable_authentication(cluster)
        (member,) = cluster.members
        assert_rejects(member, "it belongs to user 0", spoil=lambda path: path.chmod(0o644))
        assert reset(member, "new").returncode == 0 and accepts(member, "new")
