"""Parts that the scale scenarios share: loads on one member, its restart and disk usage, and the check of the figures."""

import argparse
import json
import os
import subprocess
import threading
import time
from typing import Callable

import grpc

from benchmarks import add_programs
from benchmarks.scale.figures import Figure, format_table
from cluster import Member, MemberFailed, wait_until
from e2e.support import rpc

RESTART_WITHIN_S = 600


class Bench:
    """conclave-bench on one member."""

    def __init__(self, program: str, member: Member):
        self._program = program
        self._member = member

    def start(self, *arguments: str) -> subprocess.Popen:
        """A load that goes on; see result()."""
        command = [self._program, "--json", f"--endpoints={self._member.client_address}", *arguments]
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", *command], stdout=subprocess.PIPE, text=True)

    @staticmethod
    def result(load: subprocess.Popen) -> dict:
        """What a load says at its end; none of its calls may have failed."""
        said, _ = load.communicate()
        assert load.returncode == 0, f"conclave-bench ended with status {load.returncode}"
        report = json.loads(said)
        assert report["errors"] == 0, f"{report['errors']} calls failed, the first: {report['first_error']}"
        return report

    def run(self, *arguments: str) -> dict:
        """A load from its beginning to its end."""
        return self.result(self.start(*arguments))


def answers(member: Member, key: bytes) -> bool:
    """Whether the member answers a linearizable get on a connection of its own; the key must be there."""
    if not member.is_running():
        raise member.failure("ended after a restart")
    try:
        with rpc.Connection(member.client_address) as connection:
            pairs = connection.call("KV.Range", key=key).kvs
    except grpc.RpcError:
        return False
    assert [pair.key for pair in pairs] == [key], f"{key!r} is lost after kill -9"
    return True


def restart_s(member: Member, key: bytes) -> float:
    """From kill -9 to the first answer."""
    began = time.monotonic()
    member.kill()
    member.start()
    wait_until(lambda: answers(member, key), RESTART_WITHIN_S, f"{member.name} answers a get", every_s=0.002)
    return time.monotonic() - began


class Repeated:
    """Does something over and again, with pauses, while this is entered; what goes wrong is raised at the end."""

    def __init__(self, action: Callable[[], object], pause_s: float):
        self._action = action
        self._pause_s = pause_s
        self._ended = threading.Event()
        self._failure: Exception | None = None
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> "Repeated":
        self._thread.start()
        return self

    def _run(self) -> None:
        try:
            while not self._ended.wait(self._pause_s):
                self._action()
        except Exception as failure:
            self._failure = failure

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self._ended.set()
        self._thread.join()
        if failure is None and self._failure is not None:
            raise self._failure


def disk_bytes(path: str) -> int:
    """What the files below it take up; one that goes meanwhile takes up nothing."""
    total = 0
    for directory, _, names in os.walk(path):
        for name in names:
            try:
                total += os.stat(os.path.join(directory, name)).st_blocks * 512
            except FileNotFoundError:
                pass
    return total


def add_common(parser: argparse.ArgumentParser) -> None:
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--directory", help="where the members' directories are made (default: as temporary files)")
    parser.add_argument("--json", metavar="FILE", help="write every figure to this file")
    parser.add_argument("--keep", action="store_true", help="keep the members' directories")


def add_number(parser: argparse.ArgumentParser, name: str, default: float, what: str) -> None:
    """An option that counts or measures."""
    parser.add_argument(name, type=type(default), default=default, help=f"{what} (default {default:,})")


def run_row(name: str, measure: Callable[[argparse.Namespace], list[Figure]], options: argparse.Namespace) -> int:
    """Runs `measure`, prints its figures, and returns the exit status: 1 if it failed or missed a bound."""
    try:
        figures = measure(options)
    except (AssertionError, TimeoutError, MemberFailed, grpc.RpcError) as failure:
        print(f"{name}: NOT WELL: {failure}", flush=True)
        return 1
    print(format_table(figures))
    missed = [figure for figure in figures if not figure.met]
    if options.json:
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump({"row": name, "met": not missed, "figures": [each.as_dict() for each in figures]}, file,
                      indent=1)
    for figure in missed:
        print(f"{name}: NOT WELL: {figure}", flush=True)
    return 1 if missed else 0
