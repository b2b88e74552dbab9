"""Clusters whose members take --certs-dir, each with its own copy of the folder that `conclavectl cert init` creates."""

import dataclasses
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


def give_member_folder(certs: pathlib.Path, member: Member) -> None:
    """Copies the member folder for this member, or updates its copy, and sets --certs-dir."""
    copy = f"{member.data_dir}.certs"
    shutil.copytree(certs / "member", copy, dirs_exist_ok=True)
    if f"--certs-dir={copy}" not in member.cluster_flags:
        member.cluster_flags = [*member.cluster_flags, f"--certs-dir={copy}"]
