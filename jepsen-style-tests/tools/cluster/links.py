"""The links of a cluster: the program conclave-links stands between its members, and between them and their clients."""

import base64
import collections
import dataclasses
import functools
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from cluster.member import Member

RELAY = "conclave-links"
CLIENTS = "clients"  # the other end of links to client ports


class ClientProgram(Protocol):
    """A client that leads a session, whose processes and their descendants count as the program. At each start it calls `on_start`,
    if that is set: with 0 before the process exists, and then with its pid."""

    name: str
    on_start: Callable[[int], None] | None

    @property
    def pid(self) -> int:
        """The pid of its latest process."""


@dataclasses.dataclass
class NamedClient:
    """A ClientProgram that the relay knows by its own ports, and not by its process."""

    name: str
    on_start: Callable[[int], None] | None = None
    pid: int = -1


@dataclasses.dataclass(frozen=True)
class MemberUse:
    """The members that a program has been connected to."""

    unused_s: dict[str, float]  # by member, the time since its last connection was closed; 0 while one is open
    latest: str  # the member that it used last, or ""


@dataclasses.dataclass(frozen=True)
class Impact:
    """What the faults of a program have done to its connections."""

    cut: bool
    disconnected: bool
    lost_answers: bool
    unanswered: bytes  # the first bytes that it sent on connections that lost answers
    partitioned: bool = False
    blackholed: bool = False  # a connection died silently


@dataclasses.dataclass(frozen=True)
class Request:
    """An answered request of a tracked program."""

    program: str
    at: float  # when the relay saw the answer, by time.monotonic()
    name: str  # the method, then a space and the key if it has one
    writes: bool  # it can change keys
    changed: bool  # its answer shows that it did
    revision: int  # at which its answer proves that it put a key, or 0
    is_lost: bool  # the relay discarded the answer


@dataclasses.dataclass(frozen=True)
class Sprung:
    """The request that has sprung the trap."""

    program: str
    name: str


def _server_files(member: Member) -> tuple[str, str, bool] | None:
    """Returns the certificate and the key in the member's flags, and true if they are those of a CA from which it issues its own."""
    flags = dict(flag.partition("=")[::2] for flag in member.cluster_flags)
    if "--cert-file" in flags and "--key-file" in flags:
        return flags["--cert-file"], flags["--key-file"], False
    folder = flags.get("--certs-dir")
    return None if folder is None else (f"{folder}/member-ca.crt", f"{folder}/member-ca.key", True)


def _client_keys(member: Member) -> list[str]:
    """Returns the keys of the client certificates that the cluster has issued."""
    if member.client_tls is None:
        return []
    own = pathlib.Path(member.client_tls.client.key)
    # `conclavectl cert` gives each user a folder, and an Authority has one for all.
    keys = own.parent.parent.glob("*/tls.key") if own.parent.parent.name == "clients" else own.parent.glob("*.key")
    return [str(key) for key in (own, *keys) if key.name != "ca.key"]


class Links:
    """The running relay. It ends with this process, however that ends. Any thread may change links."""

    def __init__(self, program: str, log_path: str):
        self._turn = threading.Lock()  # of one command and its answer
        self._program_faults: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
        with open(log_path, "ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", program],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                bufsize=1,
                start_new_session=True,
            )

    def _tell(self, command: dict[str, object]) -> dict[str, Any]:
        """Returns the answer once the relay has done it; raises OSError when it cannot."""
        assert self._process.stdin is not None and self._process.stdout is not None
        with self._turn:
            try:
                self._process.stdin.write(json.dumps(command) + "\n")
                answer = self._process.stdout.readline()
            except BrokenPipeError:
                answer = ""
        if not answer:
            raise OSError(f"conclave-links exited with status {self._process.wait()}")
        said: dict[str, Any] = json.loads(answer)
        if not said["ok"]:
            raise OSError(f"conclave-links: {said['error']}")
        return said

    @property
    def pid(self) -> int:
        return self._process.pid

    def forward(self, member: str, clients: tuple[int, int], peers: tuple[int, int]) -> None:
        """Listens on the first port of each pair, and forwards its connections to the second. Raises OSError."""
        self._tell({"do": "add", "member": member, "clients": clients, "peers": peers})

    def forward_one(self, kind: str, listener: str, ports: tuple[int, int], client: str = "") -> None:
        """Does the same for one port, for "clients", "zookeeper" or "programs". All its connections belong to `client`, if that is given."""
        self._tell({"do": "add", "member": listener, kind: ports, "client": client})

    def stand_before(self, member: Member, for_clients: int, for_member: int) -> None:
        """Takes two ports: from now on clients reach the member through `for_clients`, and the other members through the port
        that they know, for the member listens for them at `for_member`. To be called before it starts."""
        member.advertised_client_port, member.listen_peer_port = for_clients, for_member
        self.forward(member.name, (for_clients, member.client_port), (member.peer_port, for_member))
        # By its process the relay knows who dials.
        member.on_start = functools.partial(self._set_process, member.name)

    def _set_process(self, member: str, pid: int) -> None:
        self._tell({"do": "process", "member": member, "pid": pid})

    def change(self, source: str, target: str, **faults: int | bool) -> None:
        """Of the way from one end to the other: cut, delay_ms, bytes_per_s, lost_permille, loses_answers. The rest stays as it is."""
        self._tell({"do": "link", "from": source, "to": target} | faults)

    def change_program(self, program: ClientProgram, fault: str, begins: bool) -> bool:
        """Begins or ends a fault of a program: cut, disconnected, loses_answers or partitioned. Faults that overlap are counted.
        Returns true if the fault is in force afterwards."""
        faults = self._program_faults[program.name]
        faults[fault] = max(0, faults[fault] + (1 if begins else -1))
        program.on_start = functools.partial(self.set_session, program.name)
        self.set_session(program.name, program.pid)
        return faults[fault] > 0

    def set_session(self, program: str, session: int) -> None:
        """Attributes the connections of this session and its descendants to the program."""
        faults = {fault: count > 0 for fault, count in self._program_faults[program].items()}
        self._tell({"do": "program", "name": program, "session": session} | faults)

    def take_impact(self, program: str) -> Impact:
        """Returns what the program's faults have done since the last call."""
        said = self._tell({"do": "take_impact", "name": program})
        unanswered = base64.b64decode(said["unanswered"])
        return Impact(said["cut"], said["disconnected"], said["lost_answers"], unanswered, said["partitioned"], said["blackholed"])

    def blackhole(self, program: ClientProgram) -> None:
        """Makes the program's present connections die silently, or else its next one."""
        self.set_session(program.name, program.pid)
        self._tell({"do": "blackhole", "name": program.name})

    def observe(self, members: Sequence[Member]) -> None:
        """Decodes the new connections of tracked programs, and terminates their TLS. Raises OSError."""
        pairs = {member.name: pair for member in members if (pair := _server_files(member))}
        keys = {key for member in members for key in _client_keys(member)}
        self._tell({"do": "observe", "members": pairs, "client_keys": sorted(keys)})

    def take_requests(self) -> list[Request]:
        """Returns the requests that were answered since the last call."""
        return [Request(*fields) for fields in self._tell({"do": "take_requests"})["requests"]]

    def set_trap(self, programs: Sequence[str], pattern: str, action: str, changed: bool) -> None:
        """Replaces the trap. Raises OSError for an unknown action."""
        self._tell({"do": "set_trap", "programs": list(programs), "pattern": pattern, "action": action, "changed": changed})

    def sprung_trap(self) -> Sprung | None:
        """Returns the request that has sprung the trap, if there is one."""
        fields = self._tell({"do": "sprung_trap"})["sprung"]
        return None if fields is None else Sprung(*fields)

    def clear_trap(self) -> None:
        """Removes the trap and delivers the bytes that it has held."""
        self._tell({"do": "clear_trap"})

    def use_of(self, program: str) -> MemberUse:
        """Returns the members that the program has used since its session was set."""
        said = self._tell({"do": "use", "name": program})
        return MemberUse({member: ms / 1000 for member, ms in said["unused_ms"].items()}, said["latest"])

    def reset(self, member: str) -> None:
        """Resets the member's present connections."""
        self._tell({"do": "reset", "member": member})

    def heal(self) -> None:
        """Makes all links whole, ends the faults of programs, and clears the trap."""
        self._program_faults.clear()
        self._tell({"do": "heal"})

    def close(self) -> None:
        for pipe in (self._process.stdin, self._process.stdout):
            assert pipe is not None
            pipe.close()
        self._process.kill()
        self._process.wait()
