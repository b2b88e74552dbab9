"""Debian's MIT Kerberos KDC on loopback, with its database and all other files in a workspace."""

import os
import pathlib
import socket
import subprocess

from cluster import HANG_LIMIT_S, wait_until
from cluster.member import HOST
from e2e.compat.zookeeper.programs.workspace import Workspace

REALM = "CONCLAVE.TEST"
# No setting leaves a reason to ask DNS.
CONFIGURATION = """
[libdefaults]
default_realm = {realm}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1

[realms]
{realm} = {{
  kdc = {address}
}}
"""
KDC_CONFIGURATION = """
[realms]
{realm} = {{
  kdc_listen = {address}
  kdc_tcp_listen = {address}
  database_name = {folder}/database
  key_stash_file = {folder}/stash
}}

[logging]
default = STDERR
"""


class Kdc:
    """The constructor creates the realm, and blocks until the KDC listens. Its clients need `environment`."""

    def __init__(self, workspace: Workspace):
        self.folder = workspace.directory
        (port,) = workspace.ports(1)
        self.configuration = self.folder / "krb5.conf"
        for path, text in ((self.configuration, CONFIGURATION), (self.folder / "kdc.conf", KDC_CONFIGURATION)):
            path.write_text(text.format(realm=REALM, address=f"{HOST}:{port}", folder=self.folder))
        self.environment = {"KRB5_CONFIG": str(self.configuration), "KRB5_KDC_PROFILE": f"{self.folder}/kdc.conf", "KRB5CCNAME": f"FILE:{self.folder}/tickets"}
        self._run("/usr/sbin/kdb5_util", "create", "-s", "-P", "master-password")
        workspace.start("kdc", ["/usr/sbin/krb5kdc", "-n"], self.environment)

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((HOST, port)) == 0

        wait_until(listens, HANG_LIMIT_S, "the KDC to listen")

    def _run(self, *command: str) -> None:
        done = subprocess.run(
            command, env=os.environ | self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=HANG_LIMIT_S, check=False
        )
        assert done.returncode == 0, f"{' '.join(command)}: {done.stdout}{done.stderr}"

    def add(self, *principals: str) -> None:
        for principal in principals:
            self._run("/usr/sbin/kadmin.local", "add_principal", "-randkey", principal)

    def new_keys(self, name: str, *principals: str) -> pathlib.Path:
        """Gives each principal a key with the next version, and appends it to the keytab NAME. Returns the keytab's path."""
        keytab = self.folder / f"{name}.keytab"
        self._run("/usr/sbin/kadmin.local", "ktadd", "-k", str(keytab), *principals)
        return keytab

    def log_in(self, principal: str, keytab: pathlib.Path) -> None:
        """Replaces all tickets in the cache of `environment`."""
        self._run("kinit", "-k", "-t", str(keytab), principal)
