"""Gives clients their own ports at the relay, so that a fault can hit one of several clients in a process."""

import re

from cluster.cluster import Cluster
from cluster.faults import FaultRefused
from cluster.guard import VARIABLE
from cluster.links import NamedClient
from cluster.member import HOST


def addresses(environment: dict[str, str]) -> dict[str, object]:
    """Returns the fields of a response that tell a program how to connect."""
    zookeeper = {"zookeeper": environment["CONCLAVE_ZOOKEEPER"]} if "CONCLAVE_ZOOKEEPER" in environment else {}
    return {
        "endpoints": environment["CONCLAVE_ENDPOINTS"].split(","),
        "environment": {name: value for name, value in environment.items() if name != VARIABLE},
        **zookeeper,
    }


class NamedClients:
    """The named clients of a cluster. They keep their ports until the cluster stops."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._environments: dict[str, dict[str, str]] = {}

    def add(self, name: str) -> dict[str, object]:
        """Returns the client's addresses, and opens them if the name is new. Raises FaultRefused or OSError."""
        if not re.fullmatch(r"[\w.-]{1,64}", name, re.ASCII):
            raise FaultRefused(f"invalid client name {name!r}: use up to 64 letters, digits, dots, dashes and underscores")
        if name not in self._environments:
            members = self._cluster.members
            ports = self._forward(name, [member.client_port for member in members], zookeeper=False)
            endpoints = ",".join(f"{'' if members[0].client_tls is None else 'https://'}{HOST}:{port}" for port in ports)
            environment = self._cluster.environment | {"CONCLAVE_ENDPOINTS": endpoints, "ETCDCTL_ENDPOINTS": endpoints}
            if listeners := self._cluster.zookeeper_listeners:
                environment["CONCLAVE_ZOOKEEPER"] = ",".join(f"{HOST}:{port}" for port in self._forward(name, listeners, zookeeper=True))
            self._environments[name] = environment
        return addresses(self._environments[name])

    def find(self, name: str) -> NamedClient:
        """Returns the target for the client's faults. Raises FaultRefused if it was not added."""
        if name not in self._environments:
            raise FaultRefused(f"unknown client {name!r}: the command `client` gives a client its own endpoints")
        return NamedClient(name)

    def _forward(self, name: str, listeners: list[int], zookeeper: bool) -> list[int]:
        ports = self._cluster.reserve(len(listeners))
        for member, port, listener in zip(self._cluster.members, ports, listeners, strict=True):
            self._cluster.faults.forward_client(name, member, port, listener, zookeeper)
        return ports
