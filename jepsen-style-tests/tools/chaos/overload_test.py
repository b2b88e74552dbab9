"""Tests that a missed latency bound on an overloaded machine is UNKNOWN, and that nothing else is."""

import argparse
import io
import os
import tempfile
import time
import unittest
from unittest import mock

from chaos import overload, run_test
from chaos.display import Display
from chaos.overload import AMPLE_S, Overload
from chaos.recovery import Recoveries
from chaos.report_data import read_result
from chaos.run import Run
from chaos.schedule import Fault, Schedule
from chaos.trial import Trial


def busy(from_s, to_s):
    """A run of 100 s on a machine that was overloaded in one interval."""
    return Overload([(at_s, min(max(at_s, from_s), to_s)) for at_s in range(101)])


def recovered(*heals):
    """The verdict on heals, each with its time and how long the workload took. None is never."""
    recoveries = Recoveries(["lock"], within_s=2)
    for healed_s, took_s in heals:
        recoveries.healed(healed_s)
        if took_s is not None:
            recoveries.served("lock", healed_s + took_s)
    recoveries.broken(100)
    return recoveries.property()


class OverloadTest(unittest.TestCase):
    def test_only_the_time_of_the_miss_counts(self):
        missed = {"verdict": "FAIL", "explanation": "took 3 s", "latency": True, "at_s": 20}
        found = busy(10, 25).applied(missed)
        self.assertEqual(found["verdict"], "UNKNOWN")
        self.assertRegex(found["explanation"], "overloaded .*100%.*took 3 s")
        self.assertEqual(busy(19, 100).applied(missed), missed)

    def test_without_a_time_the_whole_run_counts(self):
        missed = {"verdict": "FAIL", "explanation": "", "latency": True}
        self.assertEqual([busy(0, to_s).applied(missed)["verdict"] for to_s in (70, 90)], ["FAIL", "UNKNOWN"])
        self.assertEqual(Overload().applied(missed), missed)

    def test_other_verdicts_stay(self):
        for verdict in ({"verdict": "FAIL", "at_s": 20}, {"verdict": "PASS", "latency": True}):
            self.assertEqual(busy(0, 100).applied(verdict), verdict)

    def test_one_miss_on_an_idle_machine_fails(self):
        self.assertEqual(busy(10, 20).applied(recovered((11, 3), (50, 1)))["verdict"], "UNKNOWN")
        self.assertEqual(busy(10, 20).applied(recovered((11, 3), (50, 3)))["verdict"], "FAIL")

    def test_an_outage_fails_on_any_machine(self):
        self.assertEqual(busy(0, 100).applied(recovered((95, None)))["verdict"], "UNKNOWN")
        self.assertEqual(busy(0, 100).applied(recovered((100 - AMPLE_S, None)))["verdict"], "FAIL")

    def test_an_overloaded_machine_gets_ample_time(self):
        self.assertTrue(busy(0, 100).extends_wait(10, 9 + AMPLE_S))
        self.assertFalse(busy(0, 100).extends_wait(10, 11 + AMPLE_S))
        self.assertFalse(busy(0, 10).extends_wait(10, 15))


class WholeRunTest(unittest.TestCase):
    """With a stand-in for the kernel's counter. It is either constant, or grows faster than time."""

    PRESSURES = ((lambda: 0.0, "FAIL"), (lambda: 10 * time.monotonic(), "UNKNOWN"))

    def test_a_run(self):
        clients = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "clients")
        with open(clients, "w", encoding="utf-8") as script:
            script.write(run_test.CLIENTS.replace('say("served", workload=name, at_s=now)', 'say("served", workload=name, at_s=now + 0.1)'))
        os.chmod(clients, 0o700)
        for pressure, verdict in self.PRESSURES:
            with mock.patch.object(overload, "processor_waits_s", pressure):
                plan = run_test.FakePlan("a test", None, (), 3, clients, ("PASS",), 1, 100, 0.01)
                result = Run(plan, Schedule(0.3, (Fault("kill", 0.1, 0.1, ("m0",)),)), Display(io.StringIO())).go()
            self.assertEqual(result["verdict"], verdict, result["properties"])
            self.assertEqual(read_result(result)["cpu_waits"], result["cpu_waits"])

    def test_a_python_scenario(self):
        for pressure, verdict in self.PRESSURES:
            trial = Trial("a test", mock.Mock(), "", argparse.Namespace())
            with mock.patch.object(overload, "processor_waits_s", pressure), mock.patch.object(Trial, "_meet"):
                with trial.watched(mock.MagicMock(members=[])):
                    trial.wait(0.05)
            trial.check("fast", False, latency=True)
            self.assertEqual(trial.result()["verdict"], verdict)
            trial.check("safe", False)
            self.assertEqual([one["verdict"] for one in trial.result()["properties"]], [verdict, "FAIL"])
