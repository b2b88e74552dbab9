"""The language of the cases: a case is a list of steps, each done on both sides and compared.

A step begins on both sides before it is finished on either, so that both work at once. What `finish` returns is the
answer that is compared; None means that there is nothing to compare. Texts may name variables in braces, as
Side.expand says.
"""

import dataclasses
import re
import signal
import time
from typing import Callable, Protocol

import grpc
from google.protobuf.message import DecodeError

from cluster import HANG_LIMIT_S, wait_until
from cluster.ports import reserve_ports
from e2e.compat.differential.random_watches import UNSYNCED
from e2e.compat.differential.side import Command, Side, message_text
from e2e.support import rpc
from e2e.support.rpc import message_of

# Addresses at which nothing listens, the same for both sides.
UNUSED = [f"127.0.0.1:{port.number}" for port in reserve_ports(3)]
# In a Stream's script: wait until no watcher of the cluster is still catching up.
SYNCED = object()


class Step(Protocol):
    """What the runner asks of a step."""

    title: str

    def begin(self, side: Side) -> object: ...

    def finish(self, side: Side, begun: object) -> str | None: ...


@dataclasses.dataclass
class Case:
    """Steps on an emptied store. `via` says who is asked: the leader, a follower, or all endpoints at once. With
    `certified` clients must show certificates, which name users: root's, if a command does not say --cert {NAME} and
    --key {NAME_key}. With `short_leases` the cluster has the default election timeout, which allows a TTL of 2 s. A `timing`
    case needs an idle machine and runs only with --timing."""

    name: str
    steps: list[Step]
    via: str = "leader"
    certified: bool = False
    short_leases: bool = False
    timing: bool = False


def answer(side: Side, stdout: str, stderr: str, code: int | str, any_order: bool = False) -> str:
    """What a command said and how it ended, normalised, in one text."""
    stdout, stderr = side.normalise(stdout, any_order), side.normalise(stderr, any_order)
    return f"{stdout}-- stderr\n{stderr}-- exit {code}\n"


@dataclasses.dataclass
class Run:
    """An etcdctl command, start to end. `saves` maps variables to patterns with one group over its output."""

    title: str
    stdin: str = ""
    saves: dict[str, str] = dataclasses.field(default_factory=dict)
    any_order: bool = False
    endpoints: str | None = None
    until: str | None = None  # run again until the output matches, for what only becomes true
    timeout_s: float = HANG_LIMIT_S

    def begin(self, side: Side) -> Command:
        command = side.etcdctl(self.title, self.endpoints)
        command.write(side.expand(self.stdin))
        command.close_input()
        return command

    def finish(self, side: Side, begun: Command) -> str:
        code = begun.wait(self.timeout_s)
        deadline = time.monotonic() + self.timeout_s
        while self.until and not re.search(self.until, begun.stdout) and time.monotonic() < deadline:
            time.sleep(0.1)
            begun = self.begin(side)
            code = begun.wait(self.timeout_s)
        for variable, pattern in self.saves.items():
            match = re.search(pattern, begun.stdout)
            if match is None:
                return f"nothing to save as {variable}: no {pattern!r} in:\n{begun.stdout}{begun.stderr}"
            side.variables[variable] = match[1]
        return answer(side, begun.stdout, begun.stderr, code, self.any_order)


@dataclasses.dataclass
class Decoded:
    """A command with `-w protobuf`, whose output must be a response of the method; compared is the message."""

    arguments: str
    method: str
    stdin: str = ""

    @property
    def title(self) -> str:
        return f"{self.arguments} -w protobuf"

    def begin(self, side: Side) -> Command:
        command = side.etcdctl(self.title)
        command.write(side.expand(self.stdin))
        command.close_input()
        return command

    def finish(self, side: Side, begun: Command) -> str:
        code = begun.wait(HANG_LIMIT_S)
        try:
            text = message_text(rpc.response_type(self.method).FromString(begun.output))
        except DecodeError as error:
            text = f"{error}: {begun.output!r}\n"
        return answer(side, text, begun.stderr, code)


@dataclasses.dataclass
class Start:
    """Starts an etcdctl command that goes on; `name` is how later steps speak of it."""

    name: str
    arguments: str
    stdin: str = ""

    @property
    def title(self) -> str:
        return f"{self.arguments} &"

    def begin(self, side: Side) -> None:
        side.commands[self.name] = side.etcdctl(self.arguments)
        side.commands[self.name].write(side.expand(self.stdin))

    def finish(self, side: Side, begun: object) -> None:
        return None


@dataclasses.dataclass
class Send:
    """Writes to the input of a started command."""

    name: str
    text: str

    @property
    def title(self) -> str:
        return f"{self.name} <<< {self.text!r}"

    def begin(self, side: Side) -> None:
        side.commands[self.name].write(side.expand(self.text))

    def finish(self, side: Side, begun: object) -> None:
        return None


@dataclasses.dataclass
class Await:
    """Waits until a started command has printed so many lines. The lines are compared here and at its end."""

    name: str
    lines: int

    @property
    def title(self) -> str:
        return f"{self.name} prints {self.lines} lines"

    def begin(self, side: Side) -> None:
        return None

    def finish(self, side: Side, begun: object) -> str:
        command = side.commands[self.name]
        try:
            wait_until(lambda: command.stdout.count("\n") >= self.lines, HANG_LIMIT_S, self.title)
        except TimeoutError as timeout:
            return f"{timeout}\n{side.normalise(command.stdout)}-- stderr\n{side.normalise(command.stderr)}"
        return side.normalise("".join(command.stdout.splitlines(keepends=True)[: self.lines]))


@dataclasses.dataclass
class Silent:
    """A started command prints nothing more for a moment: what it waits for has not happened."""

    name: str
    lines: int
    for_s: float = 0.7

    @property
    def title(self) -> str:
        return f"{self.name} still at {self.lines} lines"

    def begin(self, side: Side) -> float:
        return time.monotonic() + self.for_s

    def finish(self, side: Side, begun: float) -> str:
        time.sleep(max(0.0, begun - time.monotonic()))
        printed = side.commands[self.name].stdout
        return "as it should\n" if printed.count("\n") == self.lines else f"it printed:\n{side.normalise(printed)}"


@dataclasses.dataclass
class End:
    """Ends a started command by a signal (none: it ends by itself) and compares all it said, or its first lines. What
    etcdctl says of calls that the signal cut off depends on the moment: `heed_stderr` false leaves it out."""

    name: str
    by: int | None = signal.SIGINT
    lines: int | None = None
    heed_stderr: bool = True

    @property
    def title(self) -> str:
        return f"the end of {self.name}"

    def begin(self, side: Side) -> Command:
        command = side.commands.pop(self.name)
        if self.by is None:
            command.close_input()
        else:
            command.signal(self.by)
        return command

    def finish(self, side: Side, begun: Command) -> str:
        code = begun.wait(HANG_LIMIT_S)
        stdout = begun.stdout
        if self.lines is not None:
            stdout = "".join(stdout.splitlines(keepends=True)[: self.lines])
        return answer(side, stdout, begun.stderr if self.heed_stderr else "", code)


@dataclasses.dataclass
class Call:
    """A unary call by gRPC. `request` makes the request from the variables."""

    method: str
    request: Callable[[dict[str, str]], object]
    note: str

    @property
    def title(self) -> str:
        return f"{self.method}: {self.note}"

    def begin(self, side: Side) -> str:
        return side.call(self.method, self.request(side.variables))

    def finish(self, side: Side, begun: str) -> str:
        return begun


@dataclasses.dataclass
class PutExpiring:
    """Puts a key on a new lease with the shortest TTL, and saves the lease as {lease}. If the lease expires before the put,
    nothing has changed in the store, and the step takes another lease."""

    key: str

    @property
    def title(self) -> str:
        return f"put {self.key} on a lease with the shortest TTL"

    def begin(self, side: Side) -> str:
        def put() -> str:
            lease = side.connection().call("Lease.LeaseGrant", TTL=1)
            side.variables["lease"] = f"{lease.ID:x}"
            said = side.call("KV.Put", message_of("KV.Put", key=self.key.encode(), value=b"1", lease=lease.ID))
            return "" if said.startswith("NOT_FOUND") else f"TTL {lease.TTL}\n{said}"
        return wait_until(put, HANG_LIMIT_S, self.title)

    def finish(self, side: Side, begun: str) -> str:
        return begun


@dataclasses.dataclass
class Ask:
    """Begins a unary call by gRPC that may wait; `name` is how later steps speak of it."""

    name: str
    method: str
    request: object

    @property
    def title(self) -> str:
        return f"{self.method} by {self.name} &"

    def begin(self, side: Side) -> None:
        side.calls[self.name] = side.connection().call_later(self.method, None, self.request)

    def finish(self, side: Side, begun: object) -> None:
        return None


@dataclasses.dataclass
class Answered:
    """What a call that was begun is answered. With `within_s`: that nobody answers it so soon."""

    name: str
    within_s: float | None = None

    @property
    def title(self) -> str:
        return f"the answer to {self.name}"

    def begin(self, side: Side) -> None:
        return None

    def finish(self, side: Side, begun: object) -> str:
        try:
            return message_text(side.calls[self.name].result(timeout=self.within_s or HANG_LIMIT_S))
        except grpc.FutureTimeoutError:
            return "none yet\n"
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}\n"


@dataclasses.dataclass
class GiveUp:
    """Cancels a call that was begun."""

    name: str

    @property
    def title(self) -> str:
        return f"{self.name} gives up"

    def begin(self, side: Side) -> None:
        side.calls.pop(self.name).cancel()

    def finish(self, side: Side, begun: object) -> None:
        return None


@dataclasses.dataclass
class Meant:
    """A step whose answers are meant to differ. That of etcd 3.4 is not compared, as later releases have changed it; with
    `defect` that of no etcd is, as all have it wrong. Every other one must match `says`."""

    step: Step
    says: str
    why: str
    defect: bool = False

    @property
    def title(self) -> str:
        return f"{self.step.title}   [{self.why}]"

    def begin(self, side: Side) -> object:
        return self.step.begin(side)

    def finish(self, side: Side, begun: object) -> str:
        text = self.step.finish(side, begun) or ""
        excused = side.is_etcd if self.defect else side.is_old_etcd
        return "as it should\n" if excused or re.search(self.says, text) else f"not {self.says!r}:\n{text}"


class Reply:
    """In a Stream's script: so many responses come before the next request is sent."""

    def __init__(self, count: int = 1):
        self.count = count


@dataclasses.dataclass
class Stream:
    """A bidirectional call by gRPC: a script of requests and Replies. Compared are the responses, in order."""

    method: str
    script: Callable[[dict[str, str]], list]
    note: str

    @property
    def title(self) -> str:
        return f"{self.method}: {self.note}"

    def begin(self, side: Side) -> list[str]:
        received: list[str] = []
        conversation = Conversation(self.script(side.variables), received, side)
        responses = side.connection().stream(self.method, conversation.requests(), timeout_s=HANG_LIMIT_S)
        conversation.read(responses)
        return received

    def finish(self, side: Side, begun: list[str]) -> str:
        return "".join(f"[{i}]\n{text}" for i, text in enumerate(begun))


class Conversation:
    """Sends a script's requests, each when the replies before it are there."""

    def __init__(self, script: list, received: list[str], side: Side):
        self._members = side.cluster.members
        self._script = script
        self._received = received
        self._over = False

    def requests(self):
        """The iterator that gRPC draws requests from, in a thread of its own."""
        expected = 0
        for item in self._script:
            if isinstance(item, Reply):
                expected += item.count
                while len(self._received) < expected and not self._over:
                    time.sleep(0.005)
            elif item is SYNCED:
                wait_until(lambda: not any(member.metric(UNSYNCED) for member in self._members), HANG_LIMIT_S, "synced watchers")
            else:
                yield item
        while not self._over:  # a half-closed stream would be another test
            time.sleep(0.005)

    def read(self, responses) -> None:
        expected = sum(item.count for item in self._script if isinstance(item, Reply))
        try:
            while len(self._received) < expected:
                self._received.append(message_text(next(responses)))
        except StopIteration:
            self._received.append("the stream ended\n")
        except grpc.RpcError as error:
            self._received.append(f"{error.code().name}: {error.details()}\n")
        finally:
            self._over = True
            responses.cancel()


def ctl(arguments: str, stdin: str = "", **options) -> Run:
    """An etcdctl command, as one would type it after `etcdctl`."""
    return Run(arguments, stdin, **options)


def call(method: str, note: str, request=None, **fields) -> Call:
    """A unary call with these fields, or with the request that `request` makes of the variables."""
    return Call(method, request or (lambda _: message_of(method, **fields)), note)
