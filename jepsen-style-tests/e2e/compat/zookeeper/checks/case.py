"""The list of checks, and the fixture and the assertions that they use."""

import contextlib
from collections.abc import Callable
from typing import Any

from kazoo.client import KazooClient

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.zookeeper.wire import Address, Wire

SASL_USER, SASL_PASSWORD = "ann", "a secret"

Check = Callable[["Case"], None]
CHECKS: list[Check] = []


def check(function: Check) -> Check:
    CHECKS.append(function)
    return function


def slow_check(function: Check) -> Check:
    """Registers a check that mostly waits for time to pass, so that it starts before the others."""
    CHECKS.insert(0, function)
    return function


def equal(got: object, wanted: object) -> None:
    assert got == wanted, f"got {got!r:.300}, wanted {wanted!r:.300}"


def raises(error: type[Exception], function: Callable[..., object], *arguments: object, **named: object) -> None:
    with contextlib.suppress(error):
        function(*arguments, **named)
        raise AssertionError(f"no {error.__name__}")


def eventually(condition: Callable[[], object], what: str) -> None:
    wait_until(condition, HANG_LIMIT_S, what)


def start_kazoo(address: Address, cleanups: contextlib.ExitStack, chroot: str = "", **options: Any) -> KazooClient:
    client = KazooClient(f"{address[0]}:{address[1]}{chroot}", timeout=HANG_LIMIT_S, **options)
    cleanups.callback(client.close)
    cleanups.callback(client.stop)
    client.start(HANG_LIMIT_S)
    return client


class Case(contextlib.ExitStack):
    """`zk` is a kazoo client that all checks share. `p` is an empty node of this check, and `a` and `b` are paths below it."""

    def __init__(self, address: Address, zk: KazooClient, path: str):
        super().__init__()
        self.address, self.zk, self.p, self.a, self.b = address, zk, path, f"{path}/a", f"{path}/b"
        zk.create(path, makepath=True)

    def wire(self, **handshake_fields: Any) -> Wire:
        return self.enter_context(Wire(self.address, **handshake_fields))

    def client(self, chroot: str = "", **options: Any) -> KazooClient:
        return start_kazoo(self.address, self, chroot, **options)

    def resume(self, wire: Wire, **handshake_fields: Any) -> Wire:
        return self.wire(session=wire.session, password=wire.password, **handshake_fields)

    def stat(self, path: str) -> Any:
        return self.zk.exists(path)
