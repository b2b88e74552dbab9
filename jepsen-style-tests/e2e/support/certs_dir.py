"""Clusters whose members take --certs-dir, each with its own copy of the folder that `conclavectl cert init` creates."""

import dataclasses
import os
import pathlib
import shutil

from cluster import Member, Pair, Tls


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


def _replace_file(source: str, target: str) -> None:
    """Copies a file so that a starting member never reads a part of it."""
    os.replace(shutil.copy2(source, f"{target}.new"), target)


def give_member_folder(certs: pathlib.Path, member: Member) -> None:
    """Copies the member folder for this member, or updates its copy, and sets --certs-dir."""
    copy = f"{member.data_dir}.certs"
    shutil.copytree(certs / "member", copy, copy_function=_replace_file, dirs_exist_ok=True)
    if f"--certs-dir={copy}" not in member.cluster_flags:
        member.cluster_flags = [*member.cluster_flags, f"--certs-dir={copy}"]
