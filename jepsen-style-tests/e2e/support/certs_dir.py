"""Clusters whose members take --certs-dir, each with its own copy of the folder that `conclavectl cert init` creates."""

import dataclasses
import pathlib
import shutil
import subprocess
from collections.abc import Mapping

from cluster import HANG_LIMIT_S, Member, Pair, Tls
from e2e.support.ctl import tool_environment
from e2e.support.settings import CTL


def run_ctl(*arguments: object, stdin: str = "", environment: Mapping[str, str] | None = None,
            check: bool = True) -> "subprocess.CompletedProcess[str]":
    """Runs conclavectl without the user's contexts. With `check`, it must succeed."""
    done = subprocess.run([CTL, *map(str, arguments)], input=stdin, text=True, capture_output=True, timeout=HANG_LIMIT_S, check=False,
                          env={**tool_environment(), "XDG_CONFIG_HOME": "/nonexistent", **(environment or {})})
    assert not check or done.returncode == 0, f"{arguments}: {done.stderr}"
    return done


@dataclasses.dataclass(frozen=True)
class CertsDirTls(Tls):
    """Makes a Cluster use https and root's certificate. `give_member_folder` adds the members' flag."""

    def flags(self) -> list[str]:
        return []


def tls_of(certs: pathlib.Path) -> CertsDirTls:
    """Returns the `tls` argument of Cluster for a folder of `cert init`."""
    root = certs / "clients/root"
    pair = Pair(str(root / "tls.crt"), str(root / "tls.key"))
    return CertsDirTls(str(root / "ca.crt"), pair, pair)


def give_member_folder(certs: pathlib.Path, member: Member) -> None:
    """Copies the member folder for this member, or updates its copy, and sets --certs-dir."""
    copy = f"{member.data_dir}.certs"
    shutil.copytree(certs / "member", copy, dirs_exist_ok=True)
    if f"--certs-dir={copy}" not in member.cluster_flags:
        member.cluster_flags = [*member.cluster_flags, f"--certs-dir={copy}"]
