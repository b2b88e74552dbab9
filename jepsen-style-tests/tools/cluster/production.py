"""The cluster of docs/operations/production.md on loopback, with I/O threads, a read replica and the ZooKeeper port."""

import contextlib
import http.client
import os
import pathlib
import re
import secrets
import ssl
import subprocess
from collections.abc import Callable, Sequence

from cluster.binary import Binary
from cluster.certificates import Pair, Tls
from cluster.cluster import Cluster
from cluster.member import HOST, POLL_TIMEOUT_S, Member
from cluster.ports import reserve_ports
from cluster.programs import find_beside
from cluster.status import ANSWER_WITHIN_S
from cluster.waiting import HANG_LIMIT_S, wait_until

# The caller's flags may override these.
DEFAULTS = {"auto-compaction-retention": "1h", "config-cert-auth": "true", "io-lanes": "2"}
# The cluster sets these flags, or cannot work with them.
RESERVED = (
    "name",
    "data-dir",
    "wal-dir",
    "config-file",
    "listen-client-urls",
    "listen-client-http-urls",
    "advertise-client-urls",
    "listen-peer-urls",
    "initial-advertise-peer-urls",
    "advertise-host",
    "listen-metrics-urls",
    "listen-zookeeper-urls",
    "initial-cluster",
    "initial-cluster-state",
    "join",
    "join-insecure",
    "cluster-size",
    "bootstrap-member",
    "replica",
    "certs-dir",
)


def _usage_of(binary: Binary) -> str:
    done = subprocess.run([binary.path, "--help"], stdin=subprocess.DEVNULL, capture_output=True, check=False, timeout=HANG_LIMIT_S)
    return (done.stdout + done.stderr).decode(errors="replace")


def check_options(binary: Binary, flags: Sequence[str]) -> None:
    """Raises ValueError if a production cluster cannot run with this server or these flags."""
    if binary.kind != "conclave":
        raise ValueError(f"--production needs conclave as the server, not {binary.kind}")
    for flag in flags:
        if (name := flag.lstrip("-").partition("=")[0]) in RESERVED:
            raise ValueError(f"cannot pass --{name} to the servers: --production chooses their roles, folders and addresses")
    if "--replica" not in _usage_of(binary):
        raise ValueError(f"--production cannot use {binary.path}: it has no --replica; choose a later release")


def join_flags(voters: Sequence[Member]) -> list[str]:
    """Returns the flags with which these members form a cluster. The first one creates it."""
    return ["--join=" + ",".join(voter.peer_address for voter in voters), f"--cluster-size={len(voters)}"]


class ProductionMember(Member):
    """A member that finds its cluster with --join, and has a metrics listener."""

    metrics_port = 0

    @property
    def metrics_url(self) -> str:
        return f"http://{HOST}:{self.metrics_port}"

    def is_healthy(self, timeout_s: float = POLL_TIMEOUT_S) -> bool:
        """Returns true if the member is healthy and has joined, so that it votes or serves as a replica."""
        return bool(self._monitoring_page("/readyz", timeout_s)) and super().is_healthy(timeout_s)

    def term_as_leader(self) -> int:
        """Returns the term in which the member leads, or 0. Reads the metrics, because the gateway's status needs a token."""
        page = self._monitoring_page("/metrics", ANSWER_WITHIN_S) if self.is_running() and not self.is_paused() else ""
        term = re.search(r"^conclave_raft_term (\d+)$", page, re.MULTILINE)
        return int(term[1]) if term and "\netcd_server_is_leader 1\n" in page else 0

    def _monitoring_page(self, path: str, timeout_s: float) -> str:
        """Returns a page of the metrics listener, or an empty string if the request fails."""
        with contextlib.closing(http.client.HTTPConnection(HOST, self.metrics_port, timeout=timeout_s)) as connection:
            try:
                connection.request("GET", path)
                response = connection.getresponse()
                return response.read().decode() if response.status == http.HTTPStatus.OK else ""
            except (OSError, http.client.HTTPException):
                return ""


class ProductionCluster(Cluster):
    """`voters` members and, as the last member, a replica. IDs are random, so the names are not in their order.

    Clients are root by their certificate, or by `root_password` on the JSON gateway. The other arguments are those of Cluster.
    Raises ValueError as check_options does, and FileNotFoundError without conclavectl."""

    member_type = ProductionMember

    def __init__(
        self,
        binary: Binary,
        voters: int = 3,
        keep: bool = False,
        flags: tuple[str, ...] = (),
        prepare: Callable[[Member], None] | None = None,
        links: bool = False,
        client_port: int = 0,
        root_password: str = "",
    ):
        check_options(binary, flags)
        super().__init__(binary, voters + 1, keep, flags, prepare=prepare, links=links, client_port=client_port, zookeeper=True)
        self.root_password = root_password or secrets.token_hex(16)
        self._monitored: list[ProductionMember] = []
        try:
            self._ctl_path = find_beside(binary.path, "conclavectl")
        except FileNotFoundError as missing:
            raise FileNotFoundError(f"--production cannot create certificates: {missing}; install conclave-tools") from None

    @property
    def certs(self) -> pathlib.Path:
        """The folder of `conclavectl cert init`."""
        return pathlib.Path(self.directory, "certs")

    @property
    def environment(self) -> dict[str, str]:
        return self.environment_of("root")

    def environment_of(self, user: str) -> dict[str, str]:
        """Returns the variables for the programs of a user who has a certificate. Only root gets root's password."""
        tls = self.tls_of(user)
        password = {"CONCLAVE_ROOT_PASSWORD": self.root_password} if user == "root" else {}
        return (
            super().environment
            | password
            | {
                "ETCDCTL_CACERT": tls.authority,
                "ETCDCTL_CERT": tls.client.cert,
                "ETCDCTL_KEY": tls.client.key,
                "CONCLAVE_METRICS_URLS": ",".join(one.metrics_url for one in self._monitored),
                "CONCLAVE_ZOOKEEPER_KEYSTORE": str(self._keystore_of(user)),
            }
        )

    def leader_now(self) -> Member | None:
        leaders = {term: member for member in self._monitored if (term := member.term_as_leader())}
        return leaders[max(leaders)] if leaders else None

    def issue_certificate(self, user: str) -> Pair:
        """Returns a new client certificate that authenticates as the user. Raises OSError."""
        self._ctl("cert", "client", f"--dir={self.certs}", "--", user)
        self._write_keystore(user)
        return self.tls_of(user).client

    def _keystore_of(self, user: str) -> pathlib.Path:
        return self.certs / f"{user}.pem"

    def _write_keystore(self, user: str) -> None:
        """Writes the user's key and certificate into one file, as ZooKeeper's Java client needs them."""
        pair = self.tls_of(user).client
        self._keystore_of(user).write_bytes(b"".join(pathlib.Path(path).read_bytes() for path in (pair.key, pair.cert)))

    def tls_of(self, user: str) -> Tls:
        """Returns the TLS files of a user who has a certificate."""
        folder = self.certs / "clients" / user
        pair = Pair(str(folder / "tls.crt"), str(folder / "tls.key"))
        return Tls(str(folder / "ca.crt"), pair, pair)

    def _ctl(self, *words: str, typed: str = "") -> None:
        """Runs conclavectl without the user's settings, which describe another cluster. Raises OSError."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "CONCLAVE_"))}
        done = subprocess.run(
            [self._ctl_path, *words], input=typed, env=inherited | {"XDG_CONFIG_HOME": self.directory}, text=True, capture_output=True, check=False
        )
        if done.returncode != 0:
            raise OSError(f"conclavectl {' '.join(words[:2])} failed: {done.stderr.strip()}")

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        self._ctl("cert", "init", f"--dir={self.certs}")
        self._tls = tls = self.tls_of("root")
        self._write_keystore("root")
        self._zookeeper_tls = ssl.create_default_context(cafile=tls.authority)
        self._zookeeper_tls.load_cert_chain(self._keystore_of("root"))
        members = [self.member_type(self.binary, f"m{i}", self.directory, *pair, tls) for i, pair in enumerate(pairs)]
        # The server rejects a flag that a variable sets too, and an earlier release rejects a newer flag.
        usage = _usage_of(self.binary)
        defaults = [
            f"--{name}={value}" for name, value in DEFAULTS.items() if f"--{name}" in usage and not os.environ.get(f"CONCLAVE_{name.upper().replace('-', '_')}")
        ]
        for member, port in zip(members, reserve_ports(self.size), strict=True):
            self._ports.append(port)
            member.metrics_port = port.number
            member.cluster_flags = [
                *join_flags(members[:-1]),
                f"--certs-dir={self.certs}/member",
                f"--listen-metrics-urls={member.metrics_url}",
                *defaults,
                *self._flags,
            ]
        self._monitored = members
        self.members = [*members]
        self.replica = members[-1]
        self.replica.cluster_flags.append("--replica")

    def _start_new(self) -> None:
        self.start()
        wait_until(self._set_root_password, HANG_LIMIT_S, "the cluster to accept root's password")

    def _set_root_password(self) -> bool:
        """Returns false if an election interrupted the change. Raises OSError for other errors."""
        try:
            self._ctl(
                "user",
                "passwd",
                "root",
                "--interactive=false",
                f"--endpoints={self.members[0].client_url}",
                f"--certs-dir={self.certs}/clients/root",
                f"--dial-timeout={HANG_LIMIT_S}s",
                f"--command-timeout={HANG_LIMIT_S}s",
                typed=f"{self.root_password}\n",
            )
        except OSError as error:
            if any(text in str(error) for text in ("leader changed", "request timed out", "no leader")):
                return False
            raise
        return True

    def _leader_now(self) -> Member | None:
        return self.leader_now()
