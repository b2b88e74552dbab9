"""A cluster of 1 or 3 members in a directory of its own."""

import hashlib
import signal
import shutil
import socket
import ssl
import sys
import tempfile
from typing import Callable, Self

from cluster.binary import Binary
from cluster.certificates import Tls
from cluster.faults import Faults
from cluster.guard import VARIABLE, Guard
from cluster.member import HOST, POLL_TIMEOUT_S, Member
from cluster.ports import ReservedPort, reserve_ports
from cluster.status import ask_to_move_leader, leader_among, status_of
from cluster.steady import start_steady
from cluster.waiting import HANG_LIMIT_S, wait_until

TOKEN = "conclave-tests"


def member_id(peer_url: str) -> int:
    """The id that a member with this one peer URL gets at bootstrap: see etcd-v3-behaviour.md section 9.1."""
    return int.from_bytes(hashlib.sha1((peer_url + TOKEN).encode()).digest()[:8], "big")


def _serves_zookeeper(port: int, tls: ssl.SSLContext | None) -> bool:
    try:
        with (socket.create_connection((HOST, port), POLL_TIMEOUT_S) as plain,
              plain if tls is None else tls.wrap_socket(plain, server_hostname=HOST) as connection):
            connection.sendall(b"isro")
            return connection.recv(1) + connection.recv(1) == b"rw"
    except OSError:
        return False


def _raise_exit(number: int, _frame: object) -> None:
    sys.exit(128 + number)


class Cluster:
    """Members m0, m1, ... in ascending order of their ids. A context manager: entering starts and awaits all of them,
    leaving kills them and removes the directory, which `keep` prevents. The directory is made in `parent`, by default
    where temporary files are. With `tls` its URLs are https. `prepare` gets each member before it starts for the first
    time. With `links` every connection between members, and of clients that use `client_endpoints`, passes a relay, and
    `faults` can do all that it offers; clients then find the members from `client_port` on, if it is given. With `steady`
    a stall of the machine causes no election, and the cluster is slow to replace a leader that hangs. `tls` may be a function
    that makes the certificates in the cluster's directory. With `zookeeper` each member has a plain-text ZooKeeper listener,
    whose clients pass the relay too."""

    def __init__(self, binary: Binary, size: int = 1, keep: bool = False, flags: tuple[str, ...] = (),
                 parent: str | None = None, tls: Tls | Callable[[str], Tls] | None = None,
                 prepare: Callable[[Member], None] | None = None, links: bool = False, client_port: int = 0, steady: bool = False,
                 zookeeper: bool = False):
        self.binary = binary
        self.size = size
        self.members: list[Member] = []
        self.replica: Member | None = None  # the member that is a read replica
        self.directory = ""
        self._keep = keep
        self._parent = parent
        self._make_tls = tls if callable(tls) else None
        self._tls = None if callable(tls) else tls
        self._prepare = prepare
        self._flags = flags
        self._ports: list[ReservedPort] = []
        self._guard: Guard | None = None
        self._with_links = links
        self._client_port = client_port
        self._steady = steady
        self._with_zookeeper = zookeeper
        self._zookeeper_ports: list[int] = []  # those that clients use
        self.zookeeper_listeners: list[int] = []  # the members' own ports
        self._zookeeper_tls: ssl.SSLContext | None = None
        self.faults = Faults(self.members, binary, links)

    def __enter__(self) -> Self:
        # SIGTERM is how a test runner ends a test: it must unwind as Ctrl-C does.
        signal.signal(signal.SIGTERM, _raise_exit)
        try:
            self._lay_out()
            self._add_faults()
            if self._with_zookeeper:
                self._add_zookeeper_listeners()
            for member in self.members if self._prepare is not None else ():
                self._prepare(member)
            self._start_new()
            wait_until(lambda: all(_serves_zookeeper(port, self._zookeeper_tls) for port in self._zookeeper_ports), HANG_LIMIT_S,
                       "all members to serve ZooKeeper clients")
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        if failure is not None:
            self.print_logs()
        self.close()

    def print_logs(self) -> None:
        """Prints the end of each member's log to standard error."""
        for member in self.members:
            print(f"-- the end of {self.binary.kind} {member.name}'s log:\n{member.log_tail()}", file=sys.stderr)

    def _start_new(self) -> None:
        if self._steady:
            start_steady(self.members)
        else:
            self.start()

    def _lay_out(self) -> None:
        self.directory = tempfile.mkdtemp(prefix=f"conclave-test-{self.binary.kind}-", dir=self._parent)
        self._guard = None if self._keep else Guard(self.directory)
        if self._make_tls is not None:
            self._tls = self._make_tls(self.directory)
        self._ports = reserve_ports(2 * self.size)
        numbers = [port.number for port in self._ports]
        self._make_members(list(zip(numbers[: self.size], numbers[self.size:])))

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        """Creates a member, with its flags, for each client port and peer port."""
        # Lists of members are sorted by id; named in that order they look alike on any ports.
        scheme = "https" if self._tls is not None and self._tls.peers else "http"
        pairs.sort(key=lambda pair: member_id(f"{scheme}://127.0.0.1:{pair[1]}"))
        self.members = [
            Member(self.binary, f"m{i}", self.directory, client, peer, self._tls) for i, (client, peer) in enumerate(pairs)
        ]
        flags = [
            "--initial-cluster=" + ",".join(f"{member.name}={member.peer_url}" for member in self.members),
            "--initial-cluster-state=new",
            f"--initial-cluster-token={TOKEN}",
            *(self._tls.flags() if self._tls is not None else ()),
            *self._flags,
        ]
        for member in self.members:
            member.cluster_flags = flags

    def reserve(self, count: int) -> list[int]:
        """Returns free ports that stay reserved until the cluster is closed. Raises OSError."""
        ports = reserve_ports(count)
        self._ports += ports
        return [port.number for port in ports]

    def _add_zookeeper_listeners(self) -> None:
        self.zookeeper_listeners = listeners = self.reserve(self.size)
        self._zookeeper_ports = self.reserve(self.size) if self._with_links else listeners
        scheme = "http" if self._zookeeper_tls is None else "https"
        for member, listener, port in zip(self.members, listeners, self._zookeeper_ports, strict=True):
            member.cluster_flags = [*member.cluster_flags, f"--listen-zookeeper-urls={scheme}://{HOST}:{listener}"]
            if self._with_links:
                self.faults.forward_zookeeper(member, port, listener)

    def _add_faults(self) -> None:
        self.faults = Faults(self.members, self.binary, self._with_links)
        if self._with_links:
            numbers = self.reserve(2 * self.size)
            if self._client_port != 0:
                numbers[::2] = range(self._client_port, self._client_port + self.size)
            self.faults.equip(self.directory, numbers)

    @property
    def endpoints(self) -> list[str]:
        """The client addresses, "127.0.0.1:port"."""
        return [member.client_address for member in self.members]

    @property
    def client_endpoints(self) -> list[str]:
        """Those that faults of the links can reach; without links the same."""
        return [f"{HOST}:{member.advertised_client_port}" for member in self.members]

    @property
    def zookeeper_connect_string(self) -> str:
        """The addresses for ZooKeeper clients, separated by commas. Empty without `zookeeper`."""
        return ",".join(f"{HOST}:{port}" for port in self._zookeeper_ports)

    @property
    def environment(self) -> dict[str, str]:
        """For programs that use the cluster. They are killed with it if this process is killed."""
        scheme = "https://" if self._tls is not None and self._tls.clients else ""
        endpoints = ",".join(f"{scheme}{endpoint}" for endpoint in self.client_endpoints)
        zookeeper = {"CONCLAVE_ZOOKEEPER": self.zookeeper_connect_string} if self._with_zookeeper else {}
        return {VARIABLE: self.directory, "CONCLAVE_CLUSTER": self.directory, "CONCLAVE_ENDPOINTS": endpoints,
                "ETCDCTL_ENDPOINTS": endpoints, "ETCDCTL_API": "3"} | zookeeper

    def start(self, timeout_s: float = HANG_LIMIT_S) -> None:
        """Starts the members that do not run and returns once all are healthy."""
        for member in self.members:
            if not member.is_running():
                member.start()
        for member in self.members:
            member.wait_healthy(timeout_s)

    def why_not(self, fault: str) -> str | None:
        """As Faults.why_not, also before the cluster is entered."""
        return self.faults.why_not(fault)

    def kill(self) -> None:
        """kill -9 of every member, as near to at once as signals get."""
        running = [member for member in self.members if member.is_running()]
        for member in running:
            member.send_kill()
        for member in running:
            member.kill()

    def leader(self, timeout_s: float = HANG_LIMIT_S) -> Member:
        """The member that the running members agree on as leader; waits for there to be one. Asks through the JSON gateway."""
        return wait_until(self._leader_now, timeout_s, f"a leader of {self.binary.kind} {self.endpoints}")

    def move_leader(self, member: Member) -> None:
        """Blocks until the member leads. Asks again if an election gets in the way.

        Uses the JSON gateway, which ignores the user name in a client certificate, so this fails once authentication is enabled."""
        def leads() -> bool:
            leader = self.leader()
            if leader is not member:
                self._ask_to_move_leader(leader, member_id(member.peer_url))
            return leader is member
        wait_until(leads, HANG_LIMIT_S, f"{member.name} to lead")

    def leader_now(self) -> Member | None:
        """The member that leads, also while others are cut off, paused or dead; None while there is none."""
        return leader_among(self.members)

    def _leader_now(self) -> Member | None:
        seen = set()
        for member in filter(Member.is_running, self.members):
            if not (leader_id := self._leader_known_to(member)):
                return None
            seen.add(leader_id)
        by_id = {member_id(member.peer_url): member for member in self.members}
        return by_id.get(seen.pop()) if len(seen) == 1 else None

    def _leader_known_to(self, member: Member) -> int:
        """Returns the ID of the member's leader, or 0 if it knows none or does not answer."""
        status = status_of(member, POLL_TIMEOUT_S)
        return 0 if status is None else int(status.leader)

    def _ask_to_move_leader(self, leader: Member, target_id: int) -> None:
        ask_to_move_leader(leader, target_id)

    def close(self) -> None:
        """Ends every member and removes what they left."""
        self.kill()
        self.faults.close()
        for port in self._ports:
            port.release()
        self._ports = []
        if self._keep:
            print(f"kept {self.directory}", file=sys.stderr)
        elif self.directory:
            shutil.rmtree(self.directory, ignore_errors=True)
        if self._guard is not None:
            self._guard.close()
            self._guard = None
