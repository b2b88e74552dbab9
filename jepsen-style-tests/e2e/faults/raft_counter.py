"""Runs the example of conclave::raft as three processes under load, and kills them with SIGKILL.

It kills the leader, keeps a member down until it needs a snapshot, kills all three at once, and leaves one without file descriptors.
The history of additions and reads must be linearizable, and every member must end with the same value.
"""

import argparse
import contextlib
import dataclasses
import itertools
import random
import resource
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable

from cluster.ports import reserve_ports
from e2e.support.settings import EXAMPLES

HANG_LIMIT_S = 60.0


@dataclasses.dataclass
class Operation:
    command: str
    began: float
    ended: float
    value: int | None  # None if the outcome is unknown


class Counter:
    """One member. Its standard input takes one request at a time."""

    def __init__(self, arguments: list[str]):
        self._arguments = [arguments[0], "start", *arguments[1:]]
        self._lock = threading.Lock()
        subprocess.run([arguments[0], "create", *arguments[1:]], check=True)
        self.start()

    def start(self) -> None:
        process = subprocess.Popen(self._arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        with self._lock:
            self._process = process

    def kill(self) -> None:
        assert self._process.poll() in (None, -9), f"{self._arguments} exited with {self._process.returncode}"
        self._process.kill()
        self._process.wait()

    def limit_descriptors(self, limit: int) -> int:
        """Sets the soft limit, and returns the previous one."""
        return resource.prlimit(self._process.pid, resource.RLIMIT_NOFILE, (limit, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))[0]

    def ask(self, line: str) -> str:
        """Returns the response, which is empty if the process is dead."""
        with self._lock, contextlib.suppress(BrokenPipeError):
            self._process.stdin.write(f"{line}\n".encode())
            return self._process.stdout.readline().decode().strip()
        return ""

    def status(self, field: str) -> int:
        words = self.ask("status").split()
        assert words, f"{self._arguments} has exited"
        return int(words[words.index(field) + 1])


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + HANG_LIMIT_S
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.02)


def run_client(counter: Counter, history: list[Operation], stop: threading.Event) -> None:
    for command in itertools.cycle(("add 1", "add 1", "get")):
        if stop.is_set():
            return
        began = time.monotonic()
        response = counter.ask(command)
        history.append(Operation(command, began, time.monotonic(), int(response) if response.isdigit() else None))
        time.sleep(0.001 if response else 0.05)


def check(history: list[Operation], final: int) -> None:
    """Each addition returns its place in the order, so linearizability can be checked directly."""
    known = [operation for operation in history if operation.value is not None]
    added = [operation.value for operation in known if operation.command == "add 1"]
    assert len(set(added)) == len(added), "two additions returned the same value, so one was lost"
    attempts = sum(operation.command == "add 1" for operation in history)
    assert max(added) <= final <= attempts, f"the final value is {final}, after {attempts} additions that reached {max(added)}"
    highest = 0
    finished = sorted(known, key=lambda operation: operation.ended, reverse=True)
    for operation in sorted(known, key=lambda operation: operation.began):
        while finished[-1].ended < operation.began:
            highest = max(highest, finished.pop().value)
        assert operation.value >= highest + (operation.command == "add 1"), f"{operation} began after {highest} was returned"


def inject_faults(counters: list[Counter], history: list[Operation], choose: random.Random) -> None:
    def progress(additions: int) -> None:
        first = len(history)
        wait_for("progress", lambda: sum(done.command == "add 1" and done.value is not None for done in history[first:]) >= additions)

    progress(50)
    leader = counters[0].status("leader") or 1
    counters[leader - 1].kill()
    progress(20)
    counters[leader - 1].start()
    progress(20)

    behind = choose.choice(counters)
    behind.kill()
    progress(500)  # the example keeps 100 entries before its last snapshot
    behind.start()
    wait_for("a snapshot", lambda: behind.status("installed") > 0)

    progress(choose.randrange(1, 100))
    for counter in counters:
        counter.kill()
    for counter in counters:
        counter.start()
    progress(20)


def exhaust_descriptors(starved: Counter, other: Counter) -> None:
    """Fills more than two WAL segments while one member cannot open files."""
    limit = starved.limit_descriptors(0)
    for _ in range(40):
        wait_for("a large command", lambda: other.ask("add " + "x" * 2**20) == "not a number")
    assert starved.status("applied") < other.status("applied"), "the member needed no new file"
    starved.limit_descriptors(limit)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--seed", type=int, default=1)


def main(options: argparse.Namespace) -> None:
    addresses = [f"127.0.0.1:{port.number}" for port in reserve_ports(3)]
    history: list[Operation] = []
    stop = threading.Event()
    with tempfile.TemporaryDirectory(prefix="conclave-counter-") as folder, contextlib.ExitStack() as cleanup:
        counters = [Counter([f"{EXAMPLES}/counter", str(number), f"{folder}/{number}", *addresses]) for number in (1, 2, 3)]
        for counter in counters:
            cleanup.callback(counter.kill)
        cleanup.callback(stop.set)
        clients = [threading.Thread(target=run_client, args=(counter, history, stop)) for counter in counters]
        for client in clients:
            client.start()
        choose = random.Random(options.seed)
        for _ in range(options.rounds):
            inject_faults(counters, history, choose)
        stop.set()
        for client in clients:
            client.join()
        exhaust_descriptors(counters[0], counters[1])
        wait_for("equal values", lambda: len(values := {counter.ask("get") for counter in counters}) == 1 and values.pop().isdigit())
        check(history, int(counters[0].ask("get")))
    print(f"{len(history)} operations are linearizable")
