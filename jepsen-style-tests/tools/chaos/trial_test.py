"""Tests of scenarios in Python with stand-ins for the cluster and for the program of the clients."""

import argparse
import contextlib
import http.server
import io
import json
import os
import stat
import tempfile
import threading
import time
import types
import unittest
import unittest.mock
from typing import Any, Callable

from chaos import catalogue, command, trial_command
from chaos.display import Display
from chaos.load import compared
from chaos.nemesis_test import Bench, Noted
from chaos.run_test import CLIENTS
from chaos.scenario import ScenarioError
from chaos.target import Refused
from chaos.trial import Trial
from cluster import HANG_LIMIT_S, wait_until


class Status(http.server.BaseHTTPRequestHandler):
    """Answers as a member that leads."""

    def do_POST(self) -> None:
        said = json.dumps({"version": "9.9", "leader": "7", "raftTerm": "2", "header": {"member_id": "7"}}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(said)))
        self.end_headers()
        self.wfile.write(said)

    def log_message(self, *_: object) -> None:
        pass


class FakeCluster:
    """Members that only note what is done to them; all have the address of one that answers."""

    def __init__(self, address: str, directory: str):
        self.bench = Bench()
        self.members = [Noted(self.bench, f"m{number}") for number in range(3)]
        for member in self.members:
            member.client_address = address
        self.size = 3
        self.faults = Noted(self.bench)
        self.faults.take_requests = list
        self.directory = directory
        self.endpoints = self.client_endpoints = [address] * 3
        self.environment = {"CONCLAVE_ENDPOINTS": address, "PATH": os.environ["PATH"]}

    def __enter__(self) -> "FakeCluster":
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def why_not(self, fault: str) -> str | None:
        return "its clocks are its own" if fault == "set_clock" else None


class TrialTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.clients = os.path.join(self.folder, "conclave-chaos-clients")
        with open(self.clients, "w", encoding="utf-8") as script:
            script.write(CLIENTS)
        os.chmod(self.clients, stat.S_IRWXU)
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Status))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.shutdown)
        self.cluster = FakeCluster(f"127.0.0.1:{server.server_port}", self.folder)
        self.enterContext(unittest.mock.patch("chaos.trial.Cluster", lambda *_, **__: self.cluster))
        self.enterContext(unittest.mock.patch("chaos.leaders.ANSWER_WITHIN_S", HANG_LIMIT_S))  # a busy machine is no member that stands still

    def result_of(self, scenario: Callable[[Trial], Any]) -> dict[str, Any]:
        program = types.SimpleNamespace(kind="conclave", path="")
        trial = Trial("a test", program, os.path.join(self.folder, "conclave-chaos"), argparse.Namespace(), display=Display(io.StringIO()))
        with contextlib.redirect_stderr(io.StringIO()):
            return trial_command.run_once(trial, scenario)

    def test_load_and_a_fault(self) -> None:
        def scenario(trial: Trial) -> None:
            with trial.cluster(), trial.load("PASS", returns_within_s=HANG_LIMIT_S):
                with trial.fault("kill", "m1"):
                    trial.wait(0.1)

        result = self.result_of(scenario)
        self.assertEqual(result["verdict"], "PASS", result["properties"])
        self.assertEqual([(fault["text"], fault["members"]) for fault in result["faults"]], [("m1 killed", ["m1"])])
        self.assertIsNotNone(result["recoveries"][0]["served_s"])
        self.assertEqual(
            [one["name"] for one in result["properties"]],
            ["service returns within 60 s of the last heal", "all members hold the same", "members end only by faults"],
        )
        self.assertEqual((result["members"], result["server"]["version"]), (["m0", "m1", "m2"], "9.9"))
        self.assertTrue(result["leaders"])
        self.assertLessEqual(result["clients"][0]["at_s"], result["seconds"], "times count from the start of the run")

    def test_hears_that_service_is_back_before_the_next_fault(self) -> None:
        def scenario(trial: Trial) -> None:
            with trial.cluster(), trial.load("PASS", returns_within_s=HANG_LIMIT_S):
                for _ in range(2):
                    with trial.fault("kill", "m1"):
                        pass
                    # Not trial.wait, which would read the report.
                    wait_until(trial._load._events.qsize, HANG_LIMIT_S, "the clients to report that they are served")

        result = self.result_of(scenario)
        self.assertEqual(result["verdict"], "PASS", result["properties"])
        self.assertEqual([one["served_s"] is not None for one in result["recoveries"]], [True, True])

    def test_what_the_load_finds_is_a_violation(self) -> None:
        def scenario(trial: Trial) -> None:
            with trial.cluster(), trial.load("PASS", "FAIL"):
                trial.check("something else holds", True)

        self.assertEqual(self.result_of(scenario)["verdict"], "FAIL")

    def test_a_fault_that_hits_nothing_is_refused(self) -> None:
        def has_no_clock(trial: Trial) -> None:
            with trial.cluster(), trial.fault("clock", "m0", amount=1):
                pass

        with self.assertRaisesRegex(Refused, "no clock of m0: its clocks are its own"):
            self.result_of(has_no_clock)

        def is_down(trial: Trial) -> None:
            with trial.cluster(), trial.fault("kill", "m0"), trial.fault("pause", "m0"):
                pass

        with self.assertRaisesRegex(Refused, "no pause of m0: down already"):
            self.result_of(is_down)

    def test_a_member_that_ends_by_itself_is_a_violation(self) -> None:
        def scenario(trial: Trial) -> None:
            with trial.cluster() as cluster:
                cluster.members[1].is_running = lambda: False
                cluster.members[1].log_tail = lambda: "panic: index out of range"
                with trial.fault("kill", "m1"):
                    trial.wait(0.1)

        result = self.result_of(scenario)
        self.assertEqual((result["verdict"], result["faults"]), ("FAIL", []))
        self.assertIn("index out of range", result["properties"][-1]["explanation"])

    def test_checks(self) -> None:
        def verdict(*checks: tuple[bool, int]) -> str:
            return str(self.result_of(lambda trial: [trial.check("it holds", held, checked=count) for held, count in checks])["verdict"])

        self.assertEqual(verdict((True, 1)), "PASS")
        self.assertEqual(verdict((True, 1), (False, 1)), "FAIL")
        self.assertEqual(verdict((True, 1), (True, 0)), "UNKNOWN")
        self.assertEqual(verdict(), "INVALID")

    def test_what_does_not_come_about_is_a_violation(self) -> None:
        def scenario(trial: Trial) -> None:
            trial.check("it begins well", True)
            raise TimeoutError("not within 10 s: a leader")

        result = self.result_of(scenario)
        self.assertEqual((result["verdict"], result["properties"][-1]["explanation"]), ("FAIL", "not within 10 s: a leader"))

    def test_what_a_scenario_does_by_itself(self) -> None:
        def scenario(trial: Trial) -> None:
            now = time.monotonic()
            trial.happened_to(["m1"], "melt", "m1 melted", now + 1, now + 2)
            trial.clients_did([{"at_s": now + 3}])

        result = self.result_of(scenario)
        for noted_s, later_s in ((result["faults"][0]["to_s"], 2), (result["clients"][0]["at_s"], 3)):
            self.assertTrue(later_s <= noted_s <= later_s + result["seconds"] + 0.002, (noted_s, result["seconds"]))

    def test_programs_beside_the_cluster(self) -> None:
        lines = "while echo here; do sleep 0.05; done"

        def scenario(trial: Trial) -> None:
            with (
                trial.cluster(),
                trial.service({"voice": {"command": ["sh", "-c", lines]}}, [{"agrees": {"program": "voice", "line": "here", "within": "0.1s"}}]),
            ):
                with trial.fault("kill-program", "voice"):
                    trial.wait(0.2)
                (voice,), healed_s = trial._copies, trial.clock()
                wait_until(lambda: voice.lines and voice.lines[-1][0] > healed_s, HANG_LIMIT_S, "a line of the restarted program")

        result = self.result_of(scenario)
        self.assertEqual(
            [(one["name"], one["verdict"]) for one in result["properties"][:2]], [("all copies agree: voice", "PASS"), ("programs end only by faults", "PASS")]
        )

    def test_a_scenario_keeps_its_own_junit_option(self) -> None:
        parser = argparse.ArgumentParser()
        trial_command.add_options(parser, lambda own: own.add_argument("--junit"), "conclave")
        options = parser.parse_args(["--junit=own.xml"])
        self.assertEqual((options.junit, options.junit_path), ("own.xml", None))

    def test_members_that_differ_are_named(self) -> None:
        self.assertEqual(compared(self.clients, {"m0": "one", "m1": "two"})["verdict"], "PASS")
        found = compared(self.clients, {"m0": "one", "m1": "other"})
        self.assertEqual((found["verdict"], found["explanation"]), ("FAIL", "m0 is not m1"))


class CommandTest(unittest.TestCase):
    def said_by(self, *words: str) -> tuple[int, str]:
        """The status, and what people read."""
        said = io.StringIO()
        with contextlib.redirect_stderr(said), contextlib.redirect_stdout(said):
            try:
                return command.main(words), said.getvalue()
            except SystemExit as end:
                return int(end.code or 0), said.getvalue()

    def test_finds_scenarios_by_name(self) -> None:
        self.assertTrue(str(trial_command.given_in_python(["--scenario", "crash", "--rounds", "3"])).endswith("crash/scenario.py"))
        self.assertIsNone(trial_command.given_in_python(["--scenario=worker"]), "it is in YAML")
        self.assertIsNone(trial_command.given_in_python(["--time", "2m"]))
        for name, path in catalogue.scenarios().items():
            with self.subTest(name):
                self.assertGreater(len(catalogue.title_of(path)), 10)

    def test_all_have_help_of_their_own(self) -> None:
        for name, option in (
            ("crash", "--all-rounds"),
            ("compaction", "--kills"),
            ("damage", "--alone"),
            ("disk", "--topic"),
            ("membership", "--rounds"),
            ("catchup", "--cuts"),
            ("failover", "--rounds"),
        ):
            with self.subTest(name):
                status, said = self.said_by("run", "--scenario", name, "--help")
                self.assertEqual(status, 0, said)
                self.assertIn(f"{option} ", said)

    def test_a_reader_that_stops_early_is_no_error(self) -> None:
        reader, writer = os.pipe()
        os.close(reader)
        with open(writer, "w", encoding="utf-8") as pipe, contextlib.redirect_stdout(pipe):
            self.assertEqual(command.print_all(["a line"]), 0)

    def test_says_what_is_wrong(self) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".py") as empty:
            for words, reason in (
                (("run", "--scenario", "nope"), "no scenario 'nope'"),
                (("run", "--scenario", empty.name), "there is no `def run"),
                (("run", "--scenario"), "expected one argument"),
                (("schedule", "--scenario", "crash"), "has no schedule"),
                (("run", "--scenario", "crash", "--nope"), "unrecognized arguments: --nope"),
            ):
                with self.subTest(words):
                    status, said = self.said_by(*words)
                    self.assertEqual(status, 3)
                    self.assertIn(reason, said)
            with self.assertRaises(ScenarioError):
                trial_command.load(empty.name)
