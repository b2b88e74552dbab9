"""The cluster that a run works on: one that it starts, or one that runs on this machine already."""

import contextlib
import dataclasses
import ipaddress
import itertools
import os
import tempfile
import time
import urllib.parse
from typing import Any, Iterator, Mapping, Sequence

from cluster import Binary, Cluster, Faults, ProductionCluster
from cluster.guard import VARIABLE, Guard
from cluster.stale_variables import remove_stale_variables

from chaos.scenario import ZOOKEEPER_VARIABLE
from chaos.security import ROOT, Security, generate_tls, insist
from chaos.store import Credentials, NoAnswer, ask, encoded, using

ALARMS_WITHIN_S = 10.0
NO_ALARM_S = 1.5
LOGIN_WITHIN_S = 10.0
NO_SECURITY = Security()
# The clients of a listener without TLS do not authenticate, and short runs must see containers removed.
ZOOKEEPER_FLAGS = ("--zookeeper-require-auth=false", "--zookeeper-reap-interval=1s")
# By a part of the error.
REMEDIES = {
    "user name is empty": "authentication is enabled; give --user",
    "authentication failed": "the user or the password is wrong",
    "authentication is not enabled": "authentication is not enabled; leave --user out",
    "CommonName": "its JSON gateway rejects a client certificate with a common name; use one without, and --user",
    "CERTIFICATE_VERIFY_FAILED": "its certificate is not valid for this address and CA; check --cacert",
    "CERTIFICATE_REQUIRED": "it requires a client certificate; give --cert and --key",
    "WRONG_VERSION_NUMBER": "it does not use TLS",
}


class Refused(Exception):
    """What was asked for cannot or must not be done; the text says why."""


@dataclasses.dataclass(frozen=True)
class Target:
    """`addresses` are the members' own, by name; `endpoints` are for clients, and `environment` is for programs that use it:
    they are killed if this process is. Of a cluster that is not ours there are no `members`, and nothing breaks it."""

    addresses: Mapping[str, str]
    endpoints: Sequence[str]
    directory: str
    environment: Mapping[str, str]
    members: Sequence[Any] = ()
    faults: Faults | None = None
    zookeeper: str = ""  # the connect string of the members' ZooKeeper listeners, if the workloads use them

    def version(self) -> str:
        """What the server says of itself."""
        for address in self.addresses.values():
            with contextlib.suppress(NoAnswer):
                return str(ask(address, "maintenance/status")["version"])
        return "unknown"


def lift_alarms(addresses: Sequence[str]) -> None:
    """What an operator does when disks have space again. A member looks at its disk once a second, and raises the alarm once more
    until it has seen that: so they are lifted until none has come for longer than that."""
    last_seen = began = time.monotonic()
    for address in itertools.cycle(addresses):
        now = time.monotonic()
        if now - last_seen > NO_ALARM_S or now - began > ALARMS_WITHIN_S:
            return
        with contextlib.suppress(NoAnswer):
            for alarm in ask(address, "maintenance/alarm").get("alarms", []):
                last_seen = now
                ask(address, "maintenance/alarm", action="DEACTIVATE", **alarm)
        time.sleep(0.05)


@contextlib.contextmanager
def started(binary: Binary, size: int, keep: bool, flags: tuple[str, ...] = (), security: Security = NO_SECURITY, zookeeper: bool = False) -> Iterator[Target]:
    """Members of our own, all of whose links can be broken; they are gone afterwards."""
    remove_stale_variables()
    os.environ.pop(ZOOKEEPER_VARIABLE, None)  # it names another cluster, which no fault reaches
    failure: BaseException | None = None
    tls = generate_tls if security.credentials.tls else None
    flags = (*ZOOKEEPER_FLAGS, *flags) if zookeeper and not security.production else flags
    flags = security.server_flags(flags)
    cluster = (
        ProductionCluster(binary, size, keep, flags, links=True, root_password=security.new_root().password)
        if security.production
        else Cluster(binary, size, keep=keep, flags=flags, tls=tls, links=True, zookeeper=zookeeper)
    )
    with cluster:
        try:
            with _secured(cluster, security) as credentials:
                environment = cluster.environment_of(credentials.user) if isinstance(cluster, ProductionCluster) else cluster.environment
                yield Target(
                    {member.name: member.client_address for member in cluster.members},
                    cluster.client_endpoints,
                    cluster.directory,
                    environment | credentials.for_programs(),
                    cluster.members,
                    cluster.faults,
                    cluster.zookeeper_connect_string if zookeeper else "",
                )
        except BaseException as error:  # not the members' fault: the cluster would print their logs
            failure = error
    if failure is not None:
        raise failure


@contextlib.contextmanager
def _secured(cluster: Cluster, security: Security) -> Iterator[Credentials]:
    """Enables authentication if it is wanted, gives the tool's own calls their credentials, and yields those of the user's programs."""
    if (tls := cluster.members[0].client_tls) is not None:
        # A program that presented root's certificate would bypass its grants.
        client = cluster.issue_certificate(security.credentials.user) if isinstance(cluster, ProductionCluster) else tls.client
        security = dataclasses.replace(security, credentials=dataclasses.replace(security.credentials, cacert=tls.authority, cert=client.cert, key=client.key))
    own = security.credentials
    if own.user:
        root, caller = security.new_root(), dataclasses.replace(own, user="")
        if isinstance(cluster, ProductionCluster):
            root = caller = dataclasses.replace(root, password=cluster.root_password)
        with using(caller, cluster.endpoints):
            own = security.enable_authentication(cluster.endpoints[0], root)
    with using(own, [*cluster.endpoints, *cluster.client_endpoints]):
        for address in cluster.endpoints if own.user else ():
            insist(address, "kv/range", key=encoded("chaos"))  # succeeds once the member has enabled authentication too
        yield security.credentials


def loopback_address(address: str, what: str) -> str:
    """The address, "127.0.0.1:2379", if it is one of this machine's own loopback; else raises Refused. Names are not looked up:
    only `localhost` is taken, for 127.0.0.1."""
    host, _, port = address.rpartition(":")
    host = {"localhost": "127.0.0.1"}.get(host, host)
    try:
        if port.isdecimal() and ipaddress.ip_address(host.strip("[]")).is_loopback:
            return f"{host}:{port}"
    except ValueError:
        pass  # a name
    raise Refused(f"{what} {address!r} is not on this machine: load goes to loopback addresses only, such as 127.0.0.1:2379")


def _check_access(address: str, user: str) -> None:
    """Raises Refused unless the cluster serves the tool as root, or without authentication, and all its members are on this machine."""
    try:
        members = ask(address, "cluster/member/list", LOGIN_WITHIN_S)["members"]
        if user and ROOT not in ask(address, "auth/user/get", LOGIN_WITHIN_S, name=user).get("roles", ()):
            raise Refused(f"user {user!r} lacks the role root, which the workloads and the comparison of members need")
        ask(address, "kv/range", LOGIN_WITHIN_S, key=encoded("chaos"), serializable=True)
    except NoAnswer as error:
        for text, remedy in REMEDIES.items():
            if text in str(error):
                raise Refused(f"cannot use the cluster at {address}: {remedy}") from None
        raise Refused(f"cannot reach the cluster: {error}") from None
    for member in members:
        for url in member.get("clientURLs", ()):
            loopback_address(urllib.parse.urlsplit(url).netloc, f"member {member.get('name', '')} at")


@contextlib.contextmanager
def running(endpoints: Sequence[str], security: Security = NO_SECURITY) -> Iterator[Target]:
    """A cluster that others have started on this machine. It may be one elsewhere that is reached through a tunnel, so its
    members must say that they are here."""
    tls = security.credentials.tls or any(endpoint.startswith("https://") for endpoint in endpoints)
    if tls and any(endpoint.startswith("http://") for endpoint in endpoints):
        raise Refused("cannot use TLS with an http:// endpoint")
    given = [endpoint.removeprefix("https://").removeprefix("http://") for endpoint in endpoints]
    endpoints = [loopback_address(endpoint, "endpoint") for endpoint in given]
    by_name = all(endpoint.startswith("localhost:") for endpoint in given)
    credentials = dataclasses.replace(security.credentials, tls=tls, server_name="localhost" if by_name else "")
    try:
        if tls:
            _ = credentials.context
    except OSError as error:
        raise Refused(f"cannot load --cacert, --cert and --key: {error}; expected PEM files and an unencrypted key") from None
    with using(credentials, endpoints):
        _check_access(endpoints[0], credentials.user)
        with tempfile.TemporaryDirectory(prefix="conclave-chaos-") as directory:
            guard = Guard(directory)
            everybody = ",".join([f"https://{endpoint}" for endpoint in given] if tls else endpoints)
            environment = {VARIABLE: directory, "CONCLAVE_ENDPOINTS": everybody, "ETCDCTL_ENDPOINTS": everybody, "ETCDCTL_API": "3"}
            yield Target({endpoint: endpoint for endpoint in endpoints}, endpoints, directory, environment | credentials.for_programs())
        guard.close()
