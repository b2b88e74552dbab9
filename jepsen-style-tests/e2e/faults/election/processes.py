"""The processes that the scenario kills and pauses: services, their watchers, and the proxy."""

import contextlib
import math
import os
import pathlib
import select
import signal
from collections.abc import Callable, Iterator

from chaos.programs import Program
from cluster import HANG_LIMIT_S, Member, wait_until
from cluster.guard import VARIABLE
from cluster.links import Links
from cluster.ports import ReservedPort, reserve_ports
from e2e.support.pidfd import pidfd_open, pidfd_send_signal


def is_paused(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"
    except OSError:
        return False


@contextlib.contextmanager
def signalled(pid: int, number: int) -> Iterator[None]:
    """Kills the process, or pauses it until the block ends. The block begins once the kernel shows the effect."""
    descriptor = pidfd_open(pid)
    try:
        pidfd_send_signal(descriptor, number)
        wait_until(
            lambda: is_paused(pid) if number == signal.SIGSTOP else bool(select.select([descriptor], [], [], 0)[0]),
            HANG_LIMIT_S,
            f"signal {number} to reach process {pid}",
            every_s=0.001,
        )
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            pidfd_send_signal(descriptor, signal.SIGCONT)
        os.close(descriptor)


class Service:
    """One process of a candidate, which starts at once."""

    def __init__(self, program: Program, cluster_directory: str, clock: Callable[[], float]):
        self.program = program
        self.killed_s = math.inf
        self._cluster_variable = os.fsencode(f"{VARIABLE}={cluster_directory}\0")
        self._clock = clock
        program.start()

    def kill(self) -> None:
        # Taken before the signal, because the successor may lead before this thread runs again.
        self.killed_s = min(self.killed_s, self._clock())
        self.program.kill()

    def watchers(self) -> list[int]:
        """Returns the processes that watch this one. A C++ service's watcher is not its child, so this reads command lines."""
        marks = [f"\0{words}{self.program.pid}\0".encode() for words in ("watch-process\0", "--pid\0", "--pid=")]
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                words = pathlib.Path("/proc", pid, "cmdline").read_bytes()
                if any(mark in words for mark in marks) and self._cluster_variable in pathlib.Path("/proc", pid, "environ").read_bytes():
                    found.append(int(pid))
        return found


class Proxy:
    """A TCP proxy for the clients of all members. Members advertise its ports, so clients that follow the member list use it too."""

    def __init__(self, program: str):
        self._program = program
        self._relay = Links(program, os.devnull)
        self._routes: dict[str, tuple[tuple[int, int], tuple[int, int]]] = {}
        self._ports: list[ReservedPort] = []

    @property
    def pid(self) -> int:
        return self._relay.pid

    def add(self, member: Member) -> None:
        """Puts the proxy in front of a member that has not started yet."""
        clients, unused = reserve_ports(2)  # the relay requires a port for peers too
        self._ports += (clients, unused)
        self._routes[member.name] = (clients.number, member.advertised_client_port), (unused.number, member.peer_port)
        self._relay.forward(member.name, *self._routes[member.name])
        member.advertised_client_port = clients.number

    def restart(self) -> None:
        self._relay.close()
        self._relay = Links(self._program, os.devnull)
        for name, route in self._routes.items():
            self._relay.forward(name, *route)

    def close(self) -> None:
        self._relay.close()
        for port in self._ports:
            port.release()
