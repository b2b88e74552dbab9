"""A process that carries out one `Run` for the pool. Members and programs must be started by a main thread, so threads would not do."""

import contextlib
import ctypes
import dataclasses
import enum
import multiprocessing
import multiprocessing.connection
import os
import signal
import sys
import traceback
from typing import Any, Callable

from chaos.display import Display
from chaos.history import History
from chaos.run import EXPECTED, Plan, Progress, Run
from chaos.schedule import Schedule
from chaos.service_rounds import Round

PR_SET_PDEATHSIG = 1
ASK_EVERY_S = 0.05
END_WITHIN_S = 30.0


@dataclasses.dataclass(frozen=True)
class Up:
    """The first message. See `Dealer.up`."""

    is_up: bool
    shared: str


@dataclasses.dataclass(frozen=True)
class Shares:
    """See `Dealer.shares`."""

    resource: str


@dataclasses.dataclass(frozen=True)
class Finished:
    """The last message of a run that was carried out."""

    result: dict[str, Any]
    played: Schedule
    history: History


@dataclasses.dataclass(frozen=True)
class Failed:
    """The last message of a run that could not be carried out."""

    reason: str


class State(enum.Enum):
    HELD = enum.auto()  # its members start, but not its programs
    STARTING = enum.auto()  # until the service is up
    WORKING = enum.auto()
    ASKING = enum.auto()  # for a round
    ENDING = enum.auto()  # it has got no further round


class _Dealer:
    """The worker's end of the connection."""

    def __init__(self, connection: multiprocessing.connection.Connection):
        self._connection = connection

    def wait_for_start(self) -> bool:
        return bool(self._connection.recv())

    def up(self, is_up: bool, shared: str) -> None:
        self._connection.send(Up(is_up, shared))

    def shares(self, resource: str) -> None:
        self._connection.send(Shares(resource))

    def next_round(self, progress: Progress, wait: Callable[[float], None]) -> Round | None:
        self._connection.send(progress)
        while not self._connection.poll(ASK_EVERY_S):
            wait(0.001)
        dealt: Round | None = self._connection.recv()
        return dealt


def _main(connection: multiprocessing.connection.Connection, parent: int, plan: Plan, schedule: Schedule, display: Display, history: History) -> None:
    signal.signal(signal.SIGINT, lambda *_: None)  # the pool ends its workers; an ignored signal would be inherited
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:
        return
    try:
        run = Run(plan, schedule, display, history, _Dealer(connection))
        connection.send(Finished(run.go(), run.played, history))
    except EXPECTED as error:
        connection.send(Failed(str(error)))
    except Exception:
        connection.send(Failed(traceback.format_exc().rstrip()))


class Worker:
    """Starts the process at once. After `release` it sends `Up`, a `Progress` before each round, and in the end `Finished` or `Failed`."""

    def __init__(self, plan: Plan, schedule: Schedule, display: Display, history: History):
        self.state = State.HELD
        context = multiprocessing.get_context("fork")
        self.connection, theirs = context.Pipe()
        sys.stdout.flush()
        self._process = context.Process(target=_main, args=(theirs, os.getpid(), plan, schedule, display, history))
        self._process.start()
        theirs.close()

    def release(self, checks_sharing: bool) -> None:
        """Lets the programs start."""
        self.state = State.STARTING
        self._send(checks_sharing)

    def receive(self) -> Up | Shares | Progress | Finished | Failed:
        """Blocks until the next message."""
        try:
            message: Up | Shares | Progress | Finished | Failed = self.connection.recv()
        except (EOFError, OSError):
            self._process.join(END_WITHIN_S)
            return Failed(f"the process of a cluster has exited with status {self._process.exitcode}")
        return message

    def deal(self, dealt: Round | None) -> None:
        """Answers a `Progress`."""
        self.state = State.ENDING if dealt is None else State.WORKING
        self._send(dealt)

    def _send(self, message: Round | bool | None) -> None:
        with contextlib.suppress(OSError):  # `receive` reports the exit
            self.connection.send(message)

    def abort(self) -> None:
        """Makes the process remove its cluster and exit, without a result."""
        self._process.terminate()

    def close(self) -> None:
        """Blocks until the process has exited."""
        self.connection.close()
        self._process.join(END_WITHIN_S)
        self._process.kill()
        self._process.join()
