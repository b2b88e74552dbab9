"""Validates the flags that a run passes to every server (`--flag`, or `flags` in a scenario)."""

from typing import Any

from chaos.target import Refused

# The tool gives each member its own value for these, or depends on the value that it gives.
RESERVED = (
    "name",
    "data-dir",
    "wal-dir",
    "config-file",
    "listen-client-urls",
    "advertise-client-urls",
    "listen-peer-urls",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-state",
    "initial-cluster-token",
    "listen-zookeeper-urls",
)


def server_flags(given: Any) -> tuple[str, ...]:
    """Returns the flags. Raises Refused if one is malformed or reserved. The server validates the rest when it starts."""
    if not isinstance(given, list):
        raise Refused(f"`flags` is {given!r}: expected a list, such as [--snapshot-count=1000]")
    for flag in given:
        if not isinstance(flag, str) or not flag.startswith("-") or not flag.strip("-"):
            raise Refused(f"invalid server flag {flag!r}: expected --NAME or --NAME=VALUE, as in --flag=--snapshot-count=1000")
        name = flag.lstrip("-").partition("=")[0]
        if name in RESERVED:
            raise Refused(f"cannot pass --{name} to the servers: conclave-chaos chooses each member's name, directory and addresses")
    return tuple(given)
