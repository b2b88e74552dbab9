"""Tests the verdict of the scenario `minority` on invented measurements."""

import dataclasses
import unittest

from chaos.minority import verdict
from chaos.minority.verdict import OPERATIONS, Gap, Measured, longest_gap_s, table, violations

GOOD = Measured("kill", "leader", gaps=dict.fromkeys(OPERATIONS, Gap(2.5, "m1")), logged_mib=60, wal_mib=48, growth_mib=15, return_s=1.0)


class VerdictTest(unittest.TestCase):
    def test_a_failover_passes(self) -> None:
        self.assertEqual(violations(GOOD, True), [])

    def test_successes_outside_the_fault_do_not_count(self) -> None:
        self.assertEqual(longest_gap_s([9, 71], 10, 70), 60)

    def test_gaps_at_the_start_in_the_middle_and_at_the_end_count(self) -> None:
        for successes_s in ([22, 23], [24, 12], [11, 13]):
            self.assertEqual(longest_gap_s(successes_s, 10, 25), 12)

    def test_an_outage_of_any_operation_fails(self) -> None:
        for operation in OPERATIONS:
            case = dataclasses.replace(GOOD, gaps=GOOD.gaps | {operation: Gap(10, "m2", "no space")})
            self.assertEqual(violations(case, False), [f"m2 served no {operation} for 10.0 s (last error: no space)"])

    def test_a_retained_log_fails(self) -> None:
        for case, text in ((dataclasses.replace(GOOD, wal_mib=64), "WAL"), (dataclasses.replace(GOOD, growth_mib=60), "memory")):
            self.assertIn(text, violations(case, True)[0])
            self.assertEqual(violations(case, False), [])

    def test_a_short_log_does_not_test_the_sizes(self) -> None:
        self.assertTrue(verdict.tests_sizes(GOOD))
        self.assertFalse(verdict.tests_sizes(dataclasses.replace(GOOD, logged_mib=15)))

    def test_an_error_fails(self) -> None:
        self.assertEqual(violations(dataclasses.replace(GOOD, errors=["lost its session"]), True), ["lost its session"])

    def test_a_missing_measurement_fails(self) -> None:
        for case in (dataclasses.replace(GOOD, return_s=None), dataclasses.replace(GOOD, gaps={})):
            self.assertEqual(violations(case, True), ["the case did not finish"])

    def test_the_table_marks_missing_measurements(self) -> None:
        rows = [line.replace(" ", "").split("|")[1:4] for line in table([GOOD, Measured("pause", "follower")]).splitlines()]
        self.assertEqual(rows[2:], [["kill", "leader", "2.50s"], ["pause", "follower", "-"]])
