"""The checkers of the scenario `lifetime` accept valid histories, and find each anomaly."""

import math
import time
import unittest
from unittest import mock

from e2e.faults.lifetime.checker import Operation, Rollback, check_growth, check_growth_with_gaps, check_ledger, check_queue, check_tokens
from e2e.faults.lifetime.users.zookeeper import ZooKeeperClients

RECOVERY = Rollback(kept_until_s=15, stopped_s=35)
RESTORE = Rollback(kept_until_s=15, stopped_s=35, undone_from_s=25)


def at(seconds, number=0, key="k"):
    return Operation(key, number, seconds, seconds + 1)


class LedgerTest(unittest.TestCase):
    WRITES = (at(0, 0), at(10, 1), at(20, 2), at(30, 3), at(50, 4), Operation("k", 5, 60, math.inf))

    def allowed(self, seconds, *rollbacks):
        return [number for number in range(7) if check_ledger(self.WRITES, [at(seconds, number)], rollbacks).verdict == "PASS"]

    def test_a_read_finds_the_last_acknowledged_write_or_a_concurrent_one(self):
        self.assertEqual(self.allowed(40), [3])
        self.assertEqual(self.allowed(29.5), [2, 3])

    def test_a_write_without_an_answer_may_or_may_not_take_effect(self):
        self.assertEqual(self.allowed(70), [4, 5])

    def test_a_recovery_may_undo_only_the_writes_that_the_survivor_may_lack(self):
        self.assertEqual(self.allowed(40, RECOVERY), [1, 2, 3])
        self.assertEqual(self.allowed(55, RECOVERY), [4])

    def test_a_restore_must_undo_the_writes_after_its_time(self):
        self.assertEqual(self.allowed(40, RESTORE), [1, 2])

    def test_no_read_is_no_pass(self):
        self.assertEqual(check_ledger(self.WRITES, [], ()).verdict, "UNKNOWN")


class TokensTest(unittest.TestCase):
    def test_a_lower_token_fails_only_after_the_higher_one_has_returned(self):
        self.assertEqual(check_tokens([at(0, 5), at(2, 9), at(2.5, 7), at(6, 9)]).verdict, "PASS")
        self.assertEqual(check_tokens([at(0, 5), at(2, 9), at(2.5, 7), at(6, 8)]).at_s, 6)


class QueueTest(unittest.TestCase):
    def verdict(self, added_s, seen, taken_s, rollbacks=()):
        return check_queue([at(0, key="first"), at(added_s)], {"first", *seen}, list(map(at, taken_s)), 100, rollbacks).verdict

    def test_an_item_must_reach_a_consumer(self):
        self.assertEqual(self.verdict(20, ["k"], [22]), "PASS")
        self.assertEqual(self.verdict(20, [], []), "FAIL")
        self.assertEqual(self.verdict(100, [], []), "PASS")  # after the last look at the queue

    def test_output_that_arrives_during_the_check_loses_no_item(self):
        programs = [mock.Mock(), mock.Mock()]
        outputs = ((["added a 0 1", "saw a 1 2", "empty - 3 4"], ["saw b 7 8", "empty - 7 9"]), (["empty - 4 5", "added b 5 6"], ["empty - 10 11"]))
        for program, (early, late) in zip(programs, outputs, strict=True):
            type(program).lines = mock.PropertyMock(side_effect=[list(enumerate(early)), list(enumerate(early + late))])
        outcomes = ZooKeeperClients.check(mock.Mock(programs=programs, clock=time.monotonic), ())
        self.assertEqual(outcomes["zookeeper: each item of a queue is taken once"].verdict, "PASS")

    def test_an_item_is_taken_once(self):
        self.assertEqual(self.verdict(10, ["k"], [22, 40]), "FAIL")

    def test_a_rollback_excuses_only_what_it_may_have_undone(self):
        self.assertEqual(self.verdict(20, [], [], [RECOVERY]), "PASS")
        self.assertEqual(self.verdict(10, [], [], [RECOVERY]), "FAIL")
        self.assertEqual(self.verdict(10, ["k"], [22, 40], [RECOVERY]), "PASS")
        self.assertEqual(self.verdict(10, ["k"], [12, 40], [RECOVERY]), "FAIL")


class GrowthTest(unittest.TestCase):
    def verdict(self, value_at, left_out=()):
        return check_growth([(seconds, value_at(seconds)) for seconds in range(100, 500)], (100, 500), left_out, "MiB").verdict

    def test_growth_in_the_first_quarter_passes_and_a_steady_leak_fails(self):
        self.assertEqual(self.verdict(lambda seconds: min(seconds, 200)), "PASS")
        self.assertEqual(self.verdict(lambda seconds: seconds), "FAIL")

    def test_the_limit_is_one_and_a_half_times(self):
        self.assertEqual(self.verdict(lambda seconds: 150 if seconds >= 400 else 100), "PASS")
        self.assertEqual(self.verdict(lambda seconds: 151 if seconds >= 400 else 100), "FAIL")

    def test_a_gap_of_a_whole_quarter_hides_no_leak(self):
        for value_at, verdict in ((lambda seconds: 100, "PASS"), (lambda seconds: seconds - 100, "FAIL")):
            samples = [(seconds, value_at(seconds)) for seconds in range(100, 500) if not 190 < seconds < 310]
            self.assertEqual(check_growth(samples, (100, 500), (), "µs").verdict, "UNKNOWN")
            self.assertEqual(check_growth_with_gaps(samples, (100, 500), (), "µs").verdict, verdict)

    def test_a_full_disk_is_left_out(self):
        self.assertEqual(self.verdict(lambda seconds: 900 if 400 <= seconds <= 470 else 100, [(400, 470)]), "PASS")
        self.assertEqual(self.verdict(lambda seconds: 100, [(400, 500)]), "UNKNOWN")
