"""Tests of the faults between programs and a real member, with gRPC and HTTP clients, with and without TLS.

python3 -m e2e chaos_link_faults
"""

import base64
import contextlib
import itertools
import json
import os
import sys
import tempfile
import time
import unittest

from chaos.kinds import KINDS, Hit
from chaos.programs import Program
from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Member, Pair, Tls, wait_until
from cluster.links import Impact
from e2e import REPOSITORY
from e2e.support.settings import SERVER

QUICK_RECONNECT = {"GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS": "20"}  # else an idle channel notices a new connection after 5 s
WRITER = ("env", f"PYTHONPATH={REPOSITORY}/jepsen-style-tests", sys.executable, "-B", "-m", __name__)
PROTOCOLS = ("http", "grpc")


def post(member: Member, method: str, **fields: bytes) -> dict:
    with contextlib.closing(member.http_connection()) as connection:
        connection.request("POST", f"/v3/kv/{method}", json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()}))
        return json.loads(connection.getresponse().read())


def write_for_ever(protocol: str, port: str, *files: str) -> None:
    """The program under test: puts its pid and a counter, and prints the outcome of each put."""
    key = os.environ["NAME"].encode()
    member = Member(None, "", "", int(port), 0, Tls(files[0], Pair(*files[1:]), Pair(*files[1:])) if files else None)
    failures: tuple = (OSError,)
    if protocol == "grpc":
        from grpc import RpcError

        from e2e.support import rpc

        connection, failures = rpc.Connection(member.client_address, member.client_tls), (RpcError,)
    for number in itertools.count():
        value = f"{os.getpid()}/{number}"
        try:
            if protocol == "grpc":
                connection.call("KV.Put", key=key, value=value.encode())
            else:
                post(member, "put", key=key, value=value.encode())
            print(f"ok {value}", flush=True)  # one string: a kill can cut unbuffered output between the arguments of print
        except failures:
            print(f"failed {value}", flush=True)
        time.sleep(0.03)


def outcomes(program: Program, outcome: str) -> list[str]:
    return [line.split()[1] for _, line in program.lines if line.startswith(outcome)]


def wait_for_more(program: Program, outcome: str, count: int = 3) -> None:
    wanted = len(outcomes(program, outcome)) + count
    wait_until(lambda: len(outcomes(program, outcome)) >= wanted, HANG_LIMIT_S, f"{program.name} prints {outcome}")


class LinkFaultsTest(unittest.TestCase):
    """The writers are children of their programs' first process. No fault hits the bystander."""

    with_tls = False

    @classmethod
    def setUpClass(cls) -> None:
        tls, files = None, []
        if cls.with_tls:
            authority = Authority(os.path.join(cls.enterClassContext(tempfile.TemporaryDirectory()), "ca"))
            tls = Tls(authority.cert, authority.issue(), authority.issue("client"))
            files = [tls.authority, tls.client.cert, tls.client.key]
        cls.cluster = cls.enterClassContext(Cluster(Binary.of(SERVER), 1, links=True, tls=tls))
        cls.member = cls.cluster.members[0]
        programs = []
        for name, protocol in (*zip(PROTOCOLS, PROTOCOLS, strict=True), ("bystander", "http")):
            command = ["sh", "-c", '"$@" & wait', "sh", *WRITER, protocol, str(cls.member.advertised_client_port), *files]
            programs.append(Program(name, command, cls.cluster.environment | QUICK_RECONNECT | {"NAME": name}, cls.cluster.directory, time.monotonic))
            cls.addClassCleanup(programs[-1].kill)
            programs[-1].start()
        *cls.writers, cls.bystander = programs

    def setUp(self) -> None:
        self.addCleanup(self.cluster.faults.heal)
        for program in (*self.writers, self.bystander):
            wait_for_more(program, "ok")

    @contextlib.contextmanager
    def fault(self, kind: str):
        hit = Hit(self.cluster.faults, self.writers, [], 0, False)
        failed = len(outcomes(self.bystander, "failed"))
        self.impacts()
        KINDS[kind].begin(hit)
        wait_for_more(self.bystander, "ok")
        yield
        self.assertEqual(len(outcomes(self.bystander, "failed")), failed)
        KINDS[kind].end(hit)
        self.assertEqual(self.cluster.faults.in_force(), [])
        for writer in self.writers:
            wait_for_more(writer, "ok")

    def impacts(self) -> list[Impact]:
        return [self.cluster.faults.take_impact(writer.name) for writer in self.writers]

    def stored(self, program: Program) -> str:
        return base64.b64decode(post(self.member, "range", key=program.name.encode())["kvs"][0]["value"]).decode()

    def assert_nothing_is_written(self) -> None:
        post(self.member, "put", key=b"barrier")  # waits for the puts that the member has already
        before = [self.stored(writer) for writer in self.writers]
        wait_for_more(self.bystander, "ok", 8)
        self.assertEqual([self.stored(writer) for writer in self.writers], before)

    def assert_executed_without_answers(self) -> None:
        for writer in self.writers:
            wait_for_more(writer, "failed", 1)
            answered, values = len(outcomes(writer, "ok")), set()
            # The third value was written on a connection that was made during the fault.
            wait_until(lambda w=writer, v=values: v.add(self.stored(w)) or len(v) > 2, HANG_LIMIT_S, f"puts of {writer.name}")
            self.assertEqual(len(outcomes(writer, "ok")), answered)

    def test_a_cut_is_silent(self) -> None:
        failed = [len(outcomes(writer, "failed")) for writer in self.writers]
        with self.fault("cut-program"):
            self.assert_nothing_is_written()
            self.assertEqual(self.impacts(), [Impact(True, False, False, b"")] * len(self.writers))
        self.assertEqual([len(outcomes(writer, "failed")) for writer in self.writers], failed)

    def test_a_disconnect_outlasts_a_restart_and_the_end_of_an_overlapping_one(self) -> None:
        with self.fault("disconnect-program"):
            for writer in self.writers:
                wait_for_more(writer, "failed")
                self.cluster.faults.disconnect_program(writer)
                self.cluster.faults.disconnect_program(writer, begins=False)
            before = [self.stored(writer).partition("/")[0] for writer in self.writers]
            for writer in self.writers:
                writer.kill()
                writer.start()
            for writer in self.writers:
                wait_for_more(writer, "failed")
            self.assertEqual([self.stored(writer).partition("/")[0] for writer in self.writers], before)
            self.assertEqual(self.impacts(), [Impact(False, True, False, b"")] * len(self.writers))

    def test_lost_answers_of_a_program(self) -> None:
        with self.fault("lose-program-answers"):
            self.assert_executed_without_answers()
            for writer in self.writers:
                wait_for_more(writer, "failed", 1)
            for writer, impact in zip(self.writers, self.impacts(), strict=True):
                self.assertTrue(impact.lost_answers)
                forms = [form for value in outcomes(writer, "failed") for form in (value.encode(), base64.b64encode(value.encode()))]
                self.assertEqual(any(form in impact.unanswered for form in forms), not self.with_tls)

    def test_lost_answers_of_a_member(self) -> None:
        self.cluster.faults.lose_answers(self.member)
        self.assert_executed_without_answers()

    def test_a_reset_fails_the_calls_in_progress(self) -> None:
        writer = self.writers[0]
        failed = len(outcomes(writer, "failed"))
        self.cluster.faults.cut_clients(self.member)
        wait_until(lambda: self.cluster.faults.reset(self.member) or len(outcomes(writer, "failed")) > failed, HANG_LIMIT_S, "a reset")


class TlsLinkFaultsTest(LinkFaultsTest):
    with_tls = True


if __name__ == "__main__":
    write_for_ever(*sys.argv[1:])
