"""TLS and users of a run: the options, and how a cluster is set up for them."""

import argparse
import contextlib
import dataclasses
import os
import secrets
import time
from typing import Any, Callable, Sequence

from cluster import HANG_LIMIT_S, Authority, Cluster, ProductionCluster, Tls

from chaos.store import Credentials, NoAnswer, ask, prefix_range, using

ROOT = "root"
PASSWORD_VARIABLE = "ETCDCTL_PASSWORD"
PASSWORD_BYTES_MAX = 72
PERMISSIONS = ("read", "write", "readwrite")
FILES = {"cacert": "ca.crt", "cert": "tls.crt", "key": "tls.key"}  # the options, and their files in --certs-dir
# The answers to a step of the setup that an earlier attempt has completed.
DONE_ALREADY = ("already exists", "user name is empty")


def add_options(parser: argparse.ArgumentParser) -> None:
    """Adds the options. Their defaults are None, because a scenario may have others."""
    group = parser.add_argument_group("TLS and users")
    group.add_argument("--tls", action="store_true", default=None, help="use mutual TLS for clients and peers, with a generated CA")
    group.add_argument("--auth", action="store_true", default=None, help="enable authentication; all clients are root unless --user is given")
    group.add_argument(
        "--user",
        metavar="NAME[:PASSWORD]",
        help="enable authentication and create this user; with --endpoints, authenticate "
        f"as this user (default password: ${PASSWORD_VARIABLE}, or a generated one)",
    )
    group.add_argument(
        "--grant",
        dest="grants",
        action="append",
        metavar="PERMISSION:PREFIX",
        help="limit the user of your programs to a prefix, as in readwrite:jobs/; may be repeated",
    )
    group.add_argument("--cacert", metavar="FILE", help="with --endpoints: the CA of the members' certificates")
    group.add_argument("--cert", metavar="FILE", help="with --endpoints: the client certificate")
    group.add_argument("--key", metavar="FILE", help="with --endpoints: the client's private key")
    group.add_argument("--certs-dir", metavar="DIR", help=f"with --endpoints: a folder with these three files, as {', '.join(FILES.values())}")
    group.add_argument("--ce", "--cer", dest="cert", help=argparse.SUPPRESS)  # abbreviations that --certs-dir would make ambiguous


def command_words(arguments: argparse.Namespace) -> list[str]:
    """Returns the options that were given on the command line, without the password."""
    given = vars(arguments)
    words = [f"--{name}" for name in ("production", "tls", "auth") if given.get(name)]
    words += [f"--user={given['user'].partition(':')[0]}"] if given.get("user") else []
    words += [f"--grant={grant}" for grant in given.get("grants") or ()]
    words += [f"--certs-dir={given['certs_dir']}"] if given.get("certs_dir") else []
    return words + [f"--{name}={given[name]}" for name in FILES if given.get(name)]


@dataclasses.dataclass(frozen=True)
class Security:
    """`credentials` are those of the user's programs. A user without `grants` has the role root."""

    credentials: Credentials = Credentials()
    grants: tuple[tuple[str, str], ...] = ()  # permission and prefix
    production: bool = False  # a ProductionCluster provides the certificates and enables authentication

    @staticmethod
    def of(setting: Callable[[str, Any], Any], starts_cluster: bool, has_programs: bool) -> "Security":
        """Returns what the options say, which `setting` looks up by name and default. Raises ValueError."""
        production = switch(setting, "production")
        tls, auth = switch(setting, "tls", production), switch(setting, "auth", production)
        if production and not starts_cluster:
            raise ValueError("--production starts a cluster and --endpoints names one that runs: give one of them")
        if production and not (tls and auth):
            raise ValueError("--production always uses TLS and authentication: remove `tls: false` and `auth: false` from the scenario")
        folder = setting("certs-dir", None)
        files = {
            name: _file(name, setting(name, None)) or _file("certs-dir", None if folder is None else os.path.join(folder, file)) for name, file in FILES.items()
        }
        grants = _grants(setting("grants", []))
        user, password = _user(setting("user", ROOT if auth and starts_cluster else None), starts_cluster)
        if starts_cluster and any(files.values()):
            raise ValueError("--certs-dir, --cacert, --cert and --key are for --endpoints: use --tls for a cluster that conclave-chaos starts")
        if bool(files["cert"]) != bool(files["key"]):
            raise ValueError("--cert and --key must be given together")
        if not starts_cluster and (grants or (auth and not user)):
            raise ValueError("cannot set up users with --endpoints: that cluster is already running; authenticate with --user")
        if grants and user in ("", ROOT):
            raise ValueError("--grant needs --user with a name other than root")
        if grants and not has_programs:
            raise ValueError("--grant limits your programs, but the run has none: give a --scenario")
        credentials = Credentials(tls or any(files.values()), files["cacert"], files["cert"], files["key"], user=user, password=password)
        return Security(credentials, grants, production)

    def server_flags(self, given: Sequence[str]) -> tuple[str, ...]:
        """Returns the flags for the servers. Cheap password checks keep logins from delaying the recovery after a fault."""
        is_cheap = self.credentials.user and not any("bcrypt-cost" in flag for flag in given)
        return (*given, "--bcrypt-cost=4") if is_cheap else tuple(given)

    def new_root(self) -> Credentials:
        """Returns credentials for root, with a new password unless the user's programs are root."""
        own = self.credentials
        return own if own.user == ROOT else dataclasses.replace(own, user=ROOT, password=secrets.token_hex(16))

    def enable_authentication(self, address: str, root: Credentials) -> Credentials:
        """Creates the users, enables authentication, and returns a user with the role root. Raises TimeoutError."""
        own = self.credentials
        role = own.user if self.grants else ROOT
        for name in dict.fromkeys((ROOT, role)):
            insist(address, "auth/role/add", name=name)
        for user, its_role in {root: ROOT, own: role}.items():
            insist(address, "auth/user/add", name=user.user, password=user.password)
            insist(address, "auth/user/grant", user=user.user, role=its_role)
        for permission, prefix in self.grants:
            insist(address, "auth/role/grant", name=role, perm={"permType": permission.upper(), **prefix_range(prefix)})
        insist(address, "auth/enable")
        return root if self.grants else own


def as_root(cluster: Cluster) -> contextlib.AbstractContextManager[None]:
    """Makes the tool's own calls to a running production cluster authenticate as root. Has no effect on other clusters."""
    if not isinstance(cluster, ProductionCluster) or (tls := cluster.members[0].client_tls) is None:
        return contextlib.nullcontext()
    root = Credentials(True, tls.authority, tls.client.cert, tls.client.key, user=ROOT, password=cluster.root_password)
    return using(root, [*cluster.endpoints, *cluster.client_endpoints])


def generate_tls(directory: str) -> Tls:
    """Creates a CA and certificates. The client's has no common name, because etcd's JSON gateway rejects one if authentication is enabled."""
    authority = Authority(os.path.join(directory, "tls"), "conclave-chaos")
    return Tls(authority.cert, authority.issue("member"), authority.issue("", usage="clientAuth"))


def insist(address: str, method: str, **fields: Any) -> None:
    """Repeats a step of the setup until it is done, because an election may interrupt it. Raises TimeoutError."""
    deadline = time.monotonic() + HANG_LIMIT_S
    while True:
        try:
            ask(address, method, HANG_LIMIT_S, **fields)
            return
        except NoAnswer as error:
            if any(text in str(error) for text in DONE_ALREADY):
                return
            if time.monotonic() > deadline:
                raise TimeoutError(f"cannot enable authentication: {method}: {error}") from None
        time.sleep(0.1)


def switch(setting: Callable[[str, Any], Any], name: str, default: bool = False) -> bool:
    """Returns a setting that is true or false. Raises ValueError."""
    value = setting(name, default)
    if not isinstance(value, bool):
        raise ValueError(f"`{name}` is {value!r}: expected true or false")
    return value


def _file(name: str, path: str | None) -> str:
    if path is not None and not os.path.isfile(path):
        raise ValueError(f"cannot read --{name} {path!r}: no such file")
    return os.path.abspath(path) if path else ""


def _user(given: Any, starts_cluster: bool) -> tuple[str, str]:
    if given is None:
        return "", ""
    if not isinstance(given, str) or not given.partition(":")[0]:
        raise ValueError("invalid --user: expected NAME or NAME:PASSWORD")
    name, _, password = given.partition(":")
    password = password or os.environ.get(PASSWORD_VARIABLE) or (secrets.token_hex(16) if starts_cluster else "")
    if not password:
        raise ValueError(f"no password for user {name!r}: give --user NAME:PASSWORD, or set {PASSWORD_VARIABLE}")
    if starts_cluster and len(password.encode()) > PASSWORD_BYTES_MAX:
        raise ValueError(f"the password of user {name!r} is too long: at most {PASSWORD_BYTES_MAX} bytes")
    return name, password


def _grants(given: Any) -> tuple[tuple[str, str], ...]:
    if not isinstance(given, list):
        raise ValueError(f"`grants` is {given!r}: expected a list, such as [readwrite:jobs/]")
    by_prefix: dict[str, str] = {}
    for grant in given:
        permission, colon, prefix = str(grant).partition(":")
        if permission not in PERMISSIONS or not colon:
            raise ValueError(f"invalid grant {grant!r}: expected read:PREFIX, write:PREFIX or readwrite:PREFIX")
        # A role has one permission for a range, so a second grant would replace the first.
        by_prefix[prefix] = permission if by_prefix.get(prefix, permission) == permission else "readwrite"
    return tuple((permission, prefix) for prefix, permission in by_prefix.items())
