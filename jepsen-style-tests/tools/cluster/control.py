"""What a running cluster can be told, one JSON object a line, and what it answers.

    {"do":"pause","member":"m1"}                 {"ok":true}
    {"do":"cut","from":"m0","to":"leader"}       {"ok":true}
    {"do":"pause","member":"m7"}                 {"ok":false,"error":"unknown member 'm7': ..."}

COMMANDS is the list. conclave-cluster has the same commands for the shell.
"""

import dataclasses
import json
from collections.abc import Callable

from cluster.cluster import Cluster
from cluster.faults import FaultRefused, Faults
from cluster.member import Member, MemberFailed
from cluster.named_clients import NamedClients
from cluster.quantities import parse_bytes, parse_ms, parse_permille, parse_seconds
from cluster.waiting import HANG_LIMIT_S, wait_until


class BadRequest(Exception):
    """Nothing was done; the text says what is wrong with the request."""


@dataclasses.dataclass(frozen=True)
class Field:
    """A field of a request, or an argument in the shell, where `parse` reads it. A str names a member or a client."""

    name: str
    kind: type
    shown: str
    parse: Callable[[str], object] = str
    default: object = None  # None: it must be given, but for ALL_OTHERS


@dataclasses.dataclass(frozen=True)
class Command:
    """`run` gets the faults, and the fields in this order."""

    does: str
    run: Callable[..., None]
    fields: tuple[Field, ...]


def _power_loss(faults: Faults, members: list[Member]) -> None:
    faults.power_loss(*members)


def _stop(_: Faults, member: Member) -> None:
    if not member.is_running():
        raise FaultRefused(f"{member.name} is not running")
    member.terminate()


MEMBER = Field("member", str, "MEMBER")
MEMBER_OR_ALL = Field("member", str, "MEMBER|all")
ALL_OTHERS = Field("to", str, "MEMBER")
ONE_WAY = Field("one_way", bool, "--one-way", bool, False)
CLIENT = Field("client", str, "CLIENT")
NEW_CLIENT = Field("client", str, "NAME")
MS = Field("ms", int, "TIME", parse_ms)


def _about_member(does: str, run: Callable[..., None], *fields: Field) -> Command:
    return Command(does, run, (MEMBER, *fields))


def _about_link(does: str, run: Callable[..., None], *fields: Field) -> Command:
    return Command(does, run, (Field("from", str, "MEMBER"), ALL_OTHERS, *fields, ONE_WAY))


COMMANDS = {
    "pause": _about_member("pauses a member (SIGSTOP); its connections stay open", Faults.pause),
    "resume": _about_member("resumes a paused member (SIGCONT)", Faults.resume),
    "kill": _about_member("kills a member (kill -9)", Faults.kill),
    "power_loss": Command("kills a member and discards its unsynced data", _power_loss, (MEMBER_OR_ALL,)),
    "stop": _about_member("stops a member (SIGTERM) and waits until it exits", _stop),
    "start": _about_member("restarts a member with its data", Faults.start),
    "cut": _about_link("drops all traffic between two members", Faults.cut),
    "delay": _about_link("adds latency between two members, in each direction", Faults.delay, MS),
    "slow": _about_link("limits the bandwidth between two members, in each direction", Faults.slow, Field("bytes_per_s", int, "BYTES", parse_bytes)),
    "lose": _about_link(
        "simulates packet loss: delays this share of the traffic, as a TCP retransmission does", Faults.lose, Field("permille", int, "SHARE", parse_permille)
    ),
    "cut_clients": _about_member("drops all traffic between a member and its clients", Faults.cut_clients),
    "delay_clients": _about_member("adds latency to a member's client requests and responses", Faults.delay_clients, MS),
    "reset": _about_member("resets a member's peer and client connections, once", Faults.reset),
    "lose_answers": _about_member("lets a member execute requests, but drops the responses and then resets the connections", Faults.lose_answers),
    "cut_off": Command("drops all traffic of one client (see `client`); its connections stay open", Faults.cut_program, (CLIENT,)),
    "disconnect": Command("resets the connections of one client, and each new one", Faults.disconnect_program, (CLIENT,)),
    "lose_client_answers": Command("lets members execute one client's requests, but drops the responses", Faults.lose_program_answers, (CLIENT,)),
    "slow_disk": _about_member("adds latency to each disk sync of a member", Faults.slow_disk, MS),
    "full_disk": _about_member("makes a member's disk full", Faults.full_disk),
    "fail_disk": _about_member("makes each disk write and sync of a member fail", Faults.fail_disk),
    "set_clock": _about_member(
        "offsets a member's wall clock, and sets the rate of all its clocks",
        Faults.set_clock,
        Field("offset_s", float, "OFFSET", parse_seconds),
        Field("rate", float, "RATE", float, 1.0),
    ),
}
# Those without fields.
OTHERS = {
    "heal": "removes all faults, resumes paused members and restarts stopped ones",
    "wait": "waits until all members are healthy",
    "status": "prints the state of the members, the leader and the active faults",
}


class Control:
    """Runs requests on a cluster; to be used by the main thread, for it starts members."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._clients = NamedClients(cluster)

    def answer(self, line: str) -> dict[str, object]:
        """Returns when it is done, or refused; never raises for what the line says."""
        try:
            request = json.loads(line)
            if not isinstance(request, dict):
                raise BadRequest('expected an object, as in {"do":"status"}')
            return {"ok": True} | self._run(request)
        except json.JSONDecodeError as wrong:
            return {"ok": False, "error": f"not JSON: {wrong}"}
        except (BadRequest, FaultRefused, MemberFailed, TimeoutError, OSError) as wrong:
            return {"ok": False, "error": str(wrong)}

    def _run(self, request: dict[str, object]) -> dict[str, object]:
        name = request.pop("do", None)
        command = COMMANDS.get(name) if isinstance(name, str) else None
        fields = command.fields if command is not None else (NEW_CLIENT,) if name == "client" else ()
        if command is None and name not in (*OTHERS, "client"):
            raise BadRequest(f"cannot do {json.dumps(name)}: expected one of {', '.join([*COMMANDS, *OTHERS, 'client'])}")
        if unknown := request.keys() - {field.name for field in fields}:
            raise BadRequest(f"{name} has no field {', '.join(sorted(unknown))}")
        if command is not None:
            self._run_with_fields(command, request)
        elif name == "client":
            return self._clients.add(str(self._value(NEW_CLIENT, request)))
        elif name == "heal":
            self._cluster.faults.heal()
        elif name == "wait":
            for member in self._cluster.members:
                wait_until(member.is_healthy, HANG_LIMIT_S, f"{member.name} is healthy")
        return self.status() if name == "status" else {}

    def _run_with_fields(self, command: Command, request: dict[str, object]) -> None:
        values = [self._value(field, request) for field in command.fields]
        if ALL_OTHERS not in command.fields:
            return command.run(self._cluster.faults, *values)
        here, there, *rest = values
        if here is there:
            raise BadRequest("a member has no link to itself")
        for other in self._cluster.members:
            if other is not here and there in (None, other):
                command.run(self._cluster.faults, here, other, *rest)

    def _value(self, field: Field, request: dict[str, object]) -> object:
        value = request.get(field.name, field.default)
        if value is None and field is ALL_OTHERS:
            return None
        if value is None:
            raise BadRequest(f"the field {field.name} is missing")
        if field.kind is float and type(value) is int:
            value = float(value)
        # A bool is an int to Python, and to nobody else.
        if type(value) is not field.kind or (isinstance(value, int) and value < 0):
            raise BadRequest(f"{field.name} cannot be {json.dumps(value)}")
        if field is CLIENT:
            return self._clients.find(str(value))
        if field is MEMBER_OR_ALL:
            return self._cluster.members if value == "all" else [self._member(str(value))]
        return self._member(str(value)) if field.kind is str and field is not NEW_CLIENT else value

    def _member(self, name: str) -> Member:
        by_name = {member.name: member for member in self._cluster.members}
        if self._cluster.replica is not None:
            by_name["replica"] = self._cluster.replica
        if name in by_name:
            return by_name[name]
        if name not in ("leader", "follower"):
            raise BadRequest(f"unknown member {name!r}: expected {', '.join(by_name)}, leader or follower")
        leader = wait_until(self._cluster.leader_now, HANG_LIMIT_S, "a leader of the cluster")
        assert leader is not None
        if name == "leader":
            return leader
        followers = [member for member in by_name.values() if member not in (leader, self._cluster.replica) and member.is_running()]
        if not followers:
            raise BadRequest("no follower is running")
        return followers[0]

    def status(self) -> dict[str, object]:
        """How the members are, who leads, and which faults of links, disks and clocks are in force."""
        leader = self._cluster.leader_now()
        members = [
            {
                "name": member.name,
                "endpoint": endpoint,
                "pid": member.pid if member.is_running() else None,
                "state": "dead" if not member.is_running() else "paused" if member.is_paused() else "running",
            }
            for member, endpoint in zip(self._cluster.members, self._cluster.client_endpoints, strict=True)
        ]
        replica = {} if self._cluster.replica is None else {"replica": self._cluster.replica.name}
        return {"leader": None if leader is None else leader.name, "members": members, "faults": self._cluster.faults.in_force(), **replica}
