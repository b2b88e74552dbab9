"""Faults of a real cluster, by Python and by the command conclave-cluster.

python3 -m e2e cluster_faults
"""

import base64
import contextlib
import http.client
import json
import os
import signal
import subprocess
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, FaultRefused, Member, wait_until
from cluster.status import status_of
from e2e.support.settings import BIN, SERVER
from e2e.support.threads import io_threads_of
from e2e.support.zookeeper.wire import four_letters

COMMAND = f"{BIN}/conclave-cluster"
SLOW_MS = 150


def put(endpoint: str, value: str, timeout_s: float = HANG_LIMIT_S) -> float:
    """Writes by the gateway, again if an election interrupts it, and returns how many seconds it took; raises OSError on timeout."""
    pair = {"key": base64.b64encode(b"k").decode(), "value": base64.b64encode(value.encode()).decode()}

    def written() -> bool:
        with contextlib.closing(http.client.HTTPConnection(endpoint, timeout=timeout_s)) as connection:
            connection.request("POST", "/v3/kv/put", json.dumps(pair))
            response = connection.getresponse()
            said = response.read()
        assert response.status in (200, 503), said
        return response.status == 200

    began = time.monotonic()
    wait_until(written, timeout_s, f"a put at {endpoint}")
    return time.monotonic() - began


def processes_of(directory: str) -> list[int]:
    """Those that were started for the cluster in this directory, or that name it."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            for file in ("cmdline", "environ"):
                with open(f"/proc/{pid}/{file}", "rb") as text:
                    if directory.encode() in text.read():
                        found.append(int(pid))
    return found


class FaultsTest(unittest.TestCase):
    """One cluster for all: the tests leave it healed."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(Binary.of(SERVER), 3, links=True))
        cls.faults = cls.cluster.faults

    def _endpoint(self, member: Member) -> str:
        return self.cluster.client_endpoints[self.cluster.members.index(member)]

    def _leader(self, other_than: Member | None = None) -> Member:
        def found() -> Member | None:
            leader = self.cluster.leader_now()
            return None if leader is other_than else leader

        return wait_until(found, HANG_LIMIT_S, "a leader", every_s=0.01)

    def _heal_and_catch_up(self) -> None:
        self.faults.heal()
        self.assertEqual(self.faults.in_force(), [])

        def equal() -> bool:
            states = [status_of(member) for member in self.cluster.members]
            return None not in states and len({(state.applied_index, state.leader) for state in states if state}) == 1

        wait_until(equal, HANG_LIMIT_S, "all members have applied the same", every_s=0.01)

    def test_members_have_the_io_threads_of_the_catalogue(self) -> None:
        for member in self.cluster.members:
            self.assertEqual(io_threads_of(member.pid), 2 if member.binary.kind == "conclave" else 0)

    def test_a_leader_that_is_cut_off_is_replaced_and_catches_up(self) -> None:
        old = self._leader()
        others = [member for member in self.cluster.members if member is not old]
        for member in others:
            self.faults.cut(old, member)
        new = self._leader(other_than=old)
        put(self._endpoint(new), "new")
        with self.assertRaises(OSError):
            put(self._endpoint(old), "old", timeout_s=0.3)
        self._heal_and_catch_up()

    def test_pause_kill_and_clients(self) -> None:
        leader = self._leader()
        self.faults.pause(leader)
        new = self._leader(other_than=leader)
        self.faults.kill(leader)
        self.faults.cut_clients(new)
        with self.assertRaises(OSError):
            put(self._endpoint(new), "cut", timeout_s=0.2)
        self._heal_and_catch_up()
        self.faults.delay_clients(new, 50)
        self.assertGreaterEqual(put(self._endpoint(new), "late"), 0.1)
        self.faults.heal()

    def test_disks_and_clocks(self) -> None:
        for member in self.cluster.members:
            self.faults.slow_disk(member, SLOW_MS)
        self.assertGreaterEqual(put(self.cluster.client_endpoints[0], "slow"), SLOW_MS / 1000)
        self.faults.heal()
        follower = next(member for member in self.cluster.members if member is not self._leader())
        if self.faults.why_not("set_clock") is None:
            self.faults.set_clock(follower, -86400)
        else:
            with self.assertRaises(FaultRefused):
                self.faults.set_clock(follower, -86400)
        self.faults.fail_disk(follower)
        put(self._endpoint(self._leader()), "two are enough")
        wait_until(lambda: not follower.is_running(), HANG_LIMIT_S, "a member whose disk fails has ended")
        self._heal_and_catch_up()


class CommandTest(unittest.TestCase):
    def _start(self, *command: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [COMMAND, "run", "--server", SERVER, "--members=1", "--", *command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def test_run_has_faults_and_the_commands_exit_status(self) -> None:
        script = f"{COMMAND} pause m0 && {COMMAND} status; {COMMAND} pause m7; {COMMAND} resume m0; exit 7"
        with self._start("sh", "-c", script) as tool:
            said, _ = tool.communicate(timeout=HANG_LIMIT_S)
        self.assertRegex(said, r"m0 +127\.0\.0\.1:\d+ +paused")
        self.assertIn("unknown member 'm7': expected m0, leader or follower", said)
        self.assertEqual(tool.returncode, 7, said)

    def test_run_has_the_exit_status_under_a_parent_that_ignores_sigchld(self) -> None:
        command = ["env", "--ignore-signal=CHLD", COMMAND, "run", "--server", SERVER, "--members=1", "--", "sh", "-c", "exit 5"]
        self.assertEqual(subprocess.run(command, timeout=HANG_LIMIT_S, check=False).returncode, 5)

    def test_zookeeper_gives_each_member_a_listener(self) -> None:
        command = [COMMAND, "run", "--server", SERVER, "--zookeeper", "--", "sh", "-c", "echo $CONCLAVE_ZOOKEEPER; cat"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tool:
            assert tool.stdout is not None
            addresses = {address.partition(":")[::2] for address in tool.stdout.readline().strip().split(",")}
            self.assertEqual(len(addresses), 3)
            for host, port in addresses:
                # An election on a loaded machine may interrupt the service.
                wait_until(lambda address=(host, int(port)): four_letters(address, "isro") == "rw", HANG_LIMIT_S, f"port {port} to serve")
        self.assertEqual(tool.returncode, 0)

    def test_a_killed_tool_leaves_nothing(self) -> None:
        with self._start("sh", "-c", "setsid sleep 1000 & echo $CONCLAVE_CLUSTER; sleep 1000; true") as tool:
            assert tool.stdout is not None
            directory = tool.stdout.readline().strip()
            self.assertGreaterEqual(len(processes_of(directory)), 4)
            tool.send_signal(signal.SIGKILL)
            wait_until(lambda: not os.path.exists(directory) and not processes_of(directory), HANG_LIMIT_S, f"{directory} is gone")
