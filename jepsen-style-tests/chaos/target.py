"""The cluster that a run works on: one that it starts, or one that runs on this machine already."""

import contextlib
import dataclasses
import ipaddress
import itertools
import tempfile
import time
import urllib.parse
from typing import Any, Iterator, Mapping, Sequence

from cluster import Binary, Cluster, Faults
from cluster.guard import VARIABLE, Guard

from chaos.store import NoAnswer, ask

ALARMS_WITHIN_S = 10.0
NO_ALARM_S = 1.5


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
def started(binary: Binary, size: int, keep: bool, flags: tuple[str, ...] = ()) -> Iterator[Target]:
    """Members of our own, all of whose links can be broken; they are gone afterwards."""
    failure: BaseException | None = None
    with Cluster(binary, size, keep=keep, flags=flags, links=True) as cluster:
        target = Target({member.name: member.client_address for member in cluster.members}, cluster.client_endpoints,
                        cluster.directory, cluster.environment, cluster.members, cluster.faults)
        try:
            yield target
        except BaseException as error:  # not the members' fault: the cluster would print their logs
            failure = error
    if failure is not None:
        raise failure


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


@contextlib.contextmanager
def running(endpoints: Sequence[str]) -> Iterator[Target]:
    """A cluster that others have started on this machine. It may be one elsewhere that is reached through a tunnel, so its
    members must say that they are here."""
    endpoints = [loopback_address(endpoint, "endpoint") for endpoint in endpoints]
    try:
        members = ask(endpoints[0], "cluster/member/list")["members"]
    except NoAnswer as error:
        raise Refused(f"no cluster there: {error}") from None
    for member in members:
        for url in member.get("clientURLs", ()):
            loopback_address(urllib.parse.urlsplit(url).netloc, f"member {member.get('name', '')} at")
    with tempfile.TemporaryDirectory(prefix="conclave-chaos-") as directory:
        guard = Guard(directory)
        everybody = ",".join(endpoints)
        environment = {VARIABLE: directory, "CONCLAVE_ENDPOINTS": everybody, "ETCDCTL_ENDPOINTS": everybody, "ETCDCTL_API": "3"}
        yield Target({endpoint: endpoint for endpoint in endpoints}, endpoints, directory, environment)
    guard.close()
