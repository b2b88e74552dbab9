"""Tests of a whole run with stand-ins for the cluster and for the program of the clients."""

import contextlib
import io
import os
import stat
import tempfile
import textwrap
import time
import unittest

from chaos.display import Display, plain, summary
from chaos.load import ClientsFailed
from chaos.nemesis_test import Bench, Noted
from chaos.run import Plan, Run, worst
from chaos.schedule import Fault, Schedule
from chaos.target import Refused, Target, loopback_address
from cluster import HANG_LIMIT_S

# Gives each workload the verdict that it is called by, and finds members equal unless one is called "other".
CLIENTS = textwrap.dedent("""\
    #!/usr/bin/python3
    import json, sys, time

    def say(kind, **fields):
        print(json.dumps({"is": kind, **fields}), flush=True)

    if "--compare" in sys.argv:
        members = sys.argv[sys.argv.index("--endpoints") + 1].split(",")
        differs = "other" in members
        say("verdict", verdict="FAIL" if differs else "PASS", anomaly="state-diverged" if differs else "",
            explanation=" is not ".join(members) if differs else "", checked=len(members), unit="members")
        sys.exit(1 if differs else 0)
    names = sys.argv[sys.argv.index("--workloads") + 1].split(",")
    say("started", at_s=time.monotonic(), workloads=names)
    if names == ["gone"]:
        sys.exit("no memory left")
    for line in sys.stdin:
        now = time.monotonic()
        if line == "healed\\n":
            for name in names:
                say("served", workload=name, at_s=now)
        elif line == "finish\\n":
            for name in names:
                say("second", at_s=now, workload=name, ok=9, fail=0, info=0, p50_us=1, p99_us=2, max_us=3)
                shown = [{"process": "client 3", "called_at_s": now, "returned_at_s": None, "outcome": "info", "text": "put \\x1b[2J"}]
                if name == "silent":
                    continue
                checked = 0 if name == "idle" else 9
                say("verdict", workload=name, checker="order", verdict=name if name.isupper() else "PASS", anomaly="", explanation="",
                    checked=checked, unit="operations",
                    operations=shown if name == "FAIL" else [])
            say("end", at_s=now, operations=9)
            break
    """)


class FakePlan(Plan):
    """Works on members that only note what is done to them."""

    def target(self) -> contextlib.AbstractContextManager[Target]:
        bench = Bench()
        members = [Noted(bench, f"m{number}") for number in range(3)]
        return contextlib.nullcontext(Target({}, ["127.0.0.1:1"], tempfile.gettempdir(), {}, members, Noted(bench)))


class RunTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.clients = os.path.join(folder, "clients")
        with open(self.clients, "w", encoding="utf-8") as script:
            script.write(CLIENTS)
        os.chmod(self.clients, stat.S_IRWXU)

    def run_with(self, *workloads: str, members: tuple[str, ...] = ("m0",)) -> dict:
        plan = FakePlan("a test", None, (), 3, self.clients, workloads, 1, 100, HANG_LIMIT_S)
        schedule = Schedule(0.3, (Fault("kill", 0.1, 0.1, members),))
        return Run(plan, schedule, Display(io.StringIO())).go()

    def test_a_run(self):
        began = time.monotonic()
        result = self.run_with("PASS")
        self.assertEqual(result["verdict"], "PASS")
        self.assertEqual([fault["text"] for fault in result["faults"]], ["m0 killed"])
        self.assertEqual(len(result["recoveries"]), 1)
        self.assertLess(result["clients"][0]["at_s"], time.monotonic() - began + 0.001, "times count from the start of the run")
        self.assertTrue(summary(result)[-1].startswith("PASS: a test, 0.3s, 1 fault, 9 operations"))

    def test_the_worst_verdict_counts(self):
        self.assertEqual(self.run_with("PASS", "UNKNOWN")["verdict"], "UNKNOWN")
        self.assertEqual(self.run_with("FAIL", "UNKNOWN")["verdict"], "FAIL")
        self.assertEqual(worst([]), "INVALID")

    def test_what_was_not_checked_is_no_pass(self):
        self.assertEqual(self.run_with("PASS", "idle")["verdict"], "UNKNOWN")
        self.assertEqual(self.run_with("PASS", "silent")["verdict"], "INVALID")

    def test_a_violation_is_shown_as_text(self):
        result = self.run_with("FAIL")
        (shown,) = result["verdicts"][0]["operations"]
        self.assertEqual(shown.keys(), {"process", "called_s", "returned_s", "outcome", "text"})
        lines = "\n".join(summary(result))
        self.assertIn(r"client 3: put \x1b[2J", lines)
        self.assertEqual(plain("ключ\r\n"), r"ключ\r\n")

    def test_nothing_broken_is_no_pass(self):
        self.assertEqual(self.run_with("PASS", members=("m7",))["verdict"], "INVALID")

    def test_clients_that_end_are_no_verdict(self):
        with self.assertRaisesRegex(ClientsFailed, "no memory left"):
            self.run_with("gone")


class LoopbackTest(unittest.TestCase):
    """Of the check alone, which never connects to anything nor looks a name up."""

    def test_load_stays_on_this_machine(self):
        for address in (
            "192.0.2.1:2379",
            "name.invalid:2379",
            "127.name.invalid:2379",
            "localhost.invalid:2379",
            "127.0.0.1",
            "[::2]:2379",
            "127.0.0.1@192.0.2.1:2379",
            "",
        ):
            with self.subTest(address), self.assertRaisesRegex(Refused, "not on this machine"):
                loopback_address(address, "endpoint")
        taken = [loopback_address(address, "endpoint") for address in ("127.0.0.1:2379", "localhost:1", "[::1]:2379", "127.1.2.3:4")]
        self.assertEqual(taken, ["127.0.0.1:2379", "127.0.0.1:1", "[::1]:2379", "127.1.2.3:4"])
