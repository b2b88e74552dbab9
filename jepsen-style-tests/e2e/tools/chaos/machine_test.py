"""Tests on real processes that a copy behaves like a machine: its descendants, its start, its peers, its disk and its clock.

python3 -m e2e chaos_machine
"""

import argparse
import contextlib
import fcntl
import os
import pathlib
import re
import signal
import sys
import tempfile
import time
import unittest
from unittest import mock

from chaos import scenario
from chaos.machine import Machine
from chaos.places import Places
from chaos.reaper import NOT_RUNNING, descendants, signal_all
from chaos.target import Refused
from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Binary, wait_until
from e2e.support.settings import CHAOS, SERVER

ENVIRONMENT = {"CONCLAVE_ENDPOINTS": ""}
# A daemon without the copy's session, parent or environment. It keeps forking, and all its processes hold a lock.
DAEMON = "env -i setsid -f flock -s {data-dir} sh -c 'echo up; while :; do setsid -f sleep 0.05; done'; exec sleep 600"
COUNTER = 'while sleep 0.1; do echo status; done | "$0" {number} {data-dir}/raft $(echo {addresses:raft} | tr , " ") >{data-dir}/status'
WRITER = """
import os, sys, time
os.chdir(sys.argv[1])
print("found", sorted(os.listdir()))
synced = os.open("synced", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
open("unsynced", "w").close()
while True:
    os.write(synced, bytes(8192))
    os.fsync(synced)
    print("offset", round(time.time() - os.stat("synced").st_mtime, -4))
    time.sleep(0.02)
"""


class ProcessesTest(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        specs, _ = scenario.parse({"w": {"command": ["sh", "-c", DAEMON]}}, [], folder)
        self.places = Places(specs, ENVIRONMENT, folder, None)
        self.stack = self.enterContext(contextlib.ExitStack())
        self.copy = self.stack.enter_context(contextlib.closing(Machine("w", specs[0], self.places, {}, folder, time.monotonic)))

    def start(self):
        before = len(self.copy.lines)
        self.copy.start()
        wait_until(lambda: len(self.copy.lines) > before, HANG_LIMIT_S, "the daemon")

    def is_daemon_alive(self):
        directory = os.open(self.places.data_dir("w"), os.O_RDONLY)
        try:
            fcntl.flock(directory, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(directory)
        return False

    def test_no_process_of_a_forking_daemon_escapes(self):
        for _ in range(20):
            self.start()
            self.copy.pause()
            self.assertLessEqual(set(descendants(self.copy.pid).values()), set(NOT_RUNNING))
            self.copy.resume()
            self.assertNotIn("T", descendants(self.copy.pid).values())
            self.copy.kill()
            self.assertFalse(self.is_daemon_alive())

    def test_a_pause_reaches_a_child_that_one_scan_has_missed(self):
        scans = [{10: "S"}, {10: "T"}, {10: "T", 12: "S"}, *[{10: "T", 12: "T"}] * 2]  # 11 forks 12 and ends during the second
        with mock.patch("chaos.reaper.descendants", side_effect=scans), mock.patch("os.kill") as kill:
            self.assertEqual(signal_all(1, signal.SIGSTOP), set())
        self.assertEqual([call.args[0] for call in kill.call_args_list], [10, 12])

    def test_a_daemon_survives_its_parent_but_not_the_run(self):
        self.start()
        self.copy.kill_parent()
        self.assertEqual((self.copy.is_running(), self.is_daemon_alive()), (False, True))
        self.start()
        self.stack.close()
        self.assertFalse(self.is_daemon_alive())

    def test_a_copy_that_signals_its_session_can_restart(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        specs, _ = scenario.parse({"w": {"command": ["sh", "-c", "kill -TERM -$(cut -d ' ' -f 6 /proc/$$/stat)"]}}, [], folder)
        copy = self.stack.enter_context(contextlib.closing(Machine("w", specs[0], self.places, {}, folder, time.monotonic)))
        for _ in range(2):
            copy.start()
            wait_until(lambda: not copy.is_running(), HANG_LIMIT_S, "the copy to exit")
        self.assertEqual([life.status for life in copy.lives], [-signal.SIGTERM] * 2)

    def test_a_placeholder_without_a_copy_is_refused(self):
        with self.assertRaisesRegex(scenario.ScenarioError, "{port:api}"):
            self.places.filled("{address:api}", "w")
        with self.assertRaisesRegex(scenario.ScenarioError, "{data-dir:COPY}"):
            self.places.filled("{data-dir}")
        self.assertEqual(self.places.filled("{data-dir:w}"), self.places.data_dir("w"))
        self.assertEqual(self.places.filled("${port:x} {port} {port:80} {name}", "w"), "${port:x} {port} {port:80} w")


class ServiceTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.object(sys, "argv", [CHAOS]))  # the preloaded library is beside it
        self.trial = Trial("test", Binary.of(SERVER), CHAOS, argparse.Namespace())

    def reached(self):
        return [fault.get("reached") for fault in self.trial.result()["faults"]]

    def verdict(self, name):
        return next(one for one in self.trial.result()["properties"] if one["name"].startswith(name))

    def wait_for_lines(self, history, pattern, count=1, stream="lines"):
        since_s = self.trial.clock() if stream == "lines" else 0
        wait_until(lambda: sum(at_s > since_s and bool(re.search(pattern, text)) for at_s, text in history()[stream]["w"]) >= count, HANG_LIMIT_S, pattern)

    def test_a_partition_replaces_the_leader_of_a_raft_service_and_store_faults_do_not_count(self):
        counter = str(pathlib.Path(SERVER).parent / "examples" / "counter")
        programs = {"w": {"command": ["sh", "-c", COUNTER, counter], "copies": 3, "env": {"COUNTER_LISTEN": "127.0.0.1:{port:raft}"}}}
        probe = {"program": "w", "run": ["sh", "-c", "tail -1 {data-dir}/status | grep 'leader {number} '"], "within": HANG_LIMIT_S, "overlap": 3}
        with self.trial.cluster(1), self.trial.service(programs, [{"leader-probe": probe}]):
            for kind, target in (("pause", "m0"), ("partition-program", "leading-copy")):
                with self.trial.fault(kind, target, past_lease=True):
                    pass
        self.assertEqual([len(reached) for reached in self.reached()], [0, 1])
        self.assertIn("1 leaders were replaced", self.verdict("exactly one")["explanation"])

    def test_network_faults_find_a_daemon_and_its_member(self):
        client = (
            "import socket, sys, time; link = socket.create_connection(sys.argv[1].split(',')[2].split(':')); "
            "link.send(b'GET /version HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n'); print(link.recv(8)); time.sleep(600)"
        )
        command = ["sh", "-c", 'setsid -f "$@"; sleep 600', "sh", sys.executable, "-c", client, "{endpoints}"]
        with self.trial.cluster(), self.trial.service({"w": {"command": command, "ready": {"line": "HTTP"}}}):
            for kind, target in (("cut-program", "w"), ("cut-clients", "m0"), ("cut-clients", "used-member")):
                with self.trial.fault(kind, target):
                    pass
        self.assertEqual(self.reached(), [["w"], [], ["m2"]])

    def test_disk_and_clock_faults_count_only_where_they_work(self):
        programs = {
            "w": {"command": [sys.executable, "-c", WRITER, "{data-dir}"], "preload": True, "ready": {"line": "offset"}},
            "idle": {"command": "sleep 600", "preload": True},
        }
        with self.trial.cluster(1), self.trial.service(programs) as history:
            with self.trial.fault("power-loss-program", "w", "idle"):
                pass
            self.assertEqual([text for _, text in history()["lines"]["w"] if "found" in text], ["found []", "found ['synced']"])
            with self.trial.fault("clock-program", "w", "idle", amount=50_000):
                self.wait_for_lines(history, "offset 50000")
            with self.trial.fault("slow-disk-program", "w", "idle", amount=20):
                self.wait_for_lines(history, r"offset -?0", 10)
            for kind, error in (("full-disk-program", "No space"), ("fail-disk-program", "Input/output")):
                with self.trial.fault(kind, "w", "idle"):
                    self.wait_for_lines(history, error, stream="errors")
                    wait_until(lambda: history()["lives"]["w"] == history()["lives"]["w"], HANG_LIMIT_S, "its life to end")
        self.assertEqual((self.reached(), self.trial.result()["verdict"]), ([["w"]] * 5, "PASS"))

    def test_a_power_loss_that_misses_a_file_does_not_count(self):
        command = ["sh", "-c", "echo $$ >{data-dir}/pid; echo a | sed s/a/b/ >{data-dir}/by-stdio; echo up; sleep 600"]
        with self.trial.cluster(1), self.trial.service({"w": {"command": command, "preload": True, "ready": {"line": "up"}}}):
            with self.trial.fault("power-loss-program", "w"):
                pass
        self.assertIn("without effect on the file by-stdio of w", self.trial.result()["faults"][0]["text"])
        self.assertEqual(self.trial.result()["verdict"], "INVALID")

    def test_messages_on_closed_connections_do_not_cross_a_partition(self):
        receive = "import socket; port = socket.create_server(('127.0.0.1', {port:in}))\nwhile True: print(port.accept()[0].recv(99).decode())"
        send = "while sleep 0.05; do now=$(date +%s.%N); echo -n $now >/dev/tcp/${0/:/\\/}; echo sent; done"
        programs = {"peer": {"command": [sys.executable, "-c", receive], "ready": {"line": "."}}, "w": {"command": ["bash", "-c", send, "{address:in:peer}"]}}
        with self.trial.cluster(1), self.trial.service(programs) as history, self.trial.fault("partition-program", "w"):
            began = time.time()
            self.wait_for_lines(history, "sent", 10)
            self.assertEqual([text for _, text in history()["lines"]["peer"] if float(text or 0) > began], [])

    def test_a_copy_that_cannot_restart_fails_and_each_run_has_a_new_directory(self):
        programs = {"w": {"command": ["sh", "-c", "mkdir {data-dir}/lock && echo up && sleep 600"], "ready": {"line": "^up"}}}
        with self.trial.cluster(1):
            for _ in range(2):
                with self.trial.service(programs), self.trial.fault("kill-program", "w"):
                    pass
        self.assertRegex(self.verdict("restarted programs")["explanation"], "w is not ready .* it has exited")

    def test_a_service_that_is_never_ready_gets_no_verdict(self):
        with self.trial.cluster(1), self.assertRaisesRegex(Refused, "its probe gave status 1"):
            self.enterContext(self.trial.service({"w": {"command": "sleep 600", "ready": {"run": "false", "within": 0.1}}}))
