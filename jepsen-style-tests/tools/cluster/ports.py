"""Free TCP ports on loopback that stay ours while members are down.

A port is taken from below the range that the kernel gives to outgoing connections, so no client can sit on it while its
member restarts, and is marked by a locked file, so that tests running beside this one choose others.
"""

import contextlib
import fcntl
import functools
import os
import random
import socket
import tempfile
from typing import Iterator

from cluster.waiting import wait_until

FIRST_PORT = 10_000
LAST_PORT = 32_000  # Linux hands out 32768 and above by default
ATTEMPTS_MAX = 10_000
# They are part of the data of released versions (released/data.py): nobody gets them by chance.
RELEASED_PORTS = range(12_780, 12_800)
RELEASED_PORTS_WITHIN_S = 120
# Computed at import, so that a test that changes tempfile.tempdir still shares the locks with all others.
LOCK_DIRECTORY = os.path.join(tempfile.gettempdir(), f"conclave-test-ports-{os.getuid()}")


class ReservedPort:
    """A port number and the lock that keeps it; the lock goes with `release` or with the process."""

    def __init__(self, number: int, lock: int):
        self.number = number
        self._lock = lock

    def release(self) -> None:
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1


def _is_bindable(number: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        # As servers do: connections that ended a moment ago are no reason to refuse.
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", number))
        except OSError:
            return False
    return True


def _try_reserve(number: int) -> ReservedPort | None:
    os.makedirs(LOCK_DIRECTORY, mode=0o700, exist_ok=True)
    lock = os.open(os.path.join(LOCK_DIRECTORY, str(number)), os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(lock)
        return None
    if not _is_bindable(number):
        os.close(lock)
        return None
    return ReservedPort(number, lock)


def reserve_ports(count: int) -> list[ReservedPort]:
    """`count` different free ports; raises OSError when the machine seems to have none left."""
    reserved: list[ReservedPort] = []
    for _ in range(ATTEMPTS_MAX):
        if len(reserved) == count:
            return reserved
        # flock belongs to the open file, so a number drawn twice is refused the second time.
        number = random.randint(FIRST_PORT, LAST_PORT)
        port = None if number in RELEASED_PORTS else _try_reserve(number)
        if port is not None:
            reserved.append(port)
    for port in reserved:
        port.release()
    raise OSError(f"no {count} free ports between {FIRST_PORT} and {LAST_PORT}")


@contextlib.contextmanager
def hold_released_ports() -> Iterator[None]:
    """RELEASED_PORTS, once whoever has them has let them go."""
    held: list[ReservedPort] = []
    try:
        for number in RELEASED_PORTS:
            held.append(wait_until(
                functools.partial(_try_reserve, number), RELEASED_PORTS_WITHIN_S, f"port {number} to be free"))
        yield
    finally:
        for port in held:
            port.release()
