"""The election's checker passes a valid history, and names each anomaly that is inserted into it."""

import math
import unittest

from chaos.evidence import Write
from e2e.support.election.checker import COVERED, EXCLUSIVE, FENCED, RISING, check
from e2e.support.election.history import ELECTION, WORK_KEY, History, Injection

# C leads from 1 s, and renews until 6 s. It is paused from 3 s to 8 s, and Python leads from 7 s.
BEFORE_PAUSE = ["holds 2 1000000 4000000", "wrote 2 1000000", "holds 2 2000000 4000000"]
OLD = [*BEFORE_PAUSE, "failed 2 8000000", "stops 2 8100000"]
NEW = ["holds 3 7000000 4000000", "wrote 3 7000000"]
EARLY = ["holds 3 5500000 4000000"]
QUEUE = {f"{ELECTION}/a": [Write(0, 2, "C"), Write(7, 10, None)], f"{ELECTION}/b": [Write(0, 3, "Python"), Write(9, 20, None)]}
WORK = [Write(1, 5, "2 1000000"), Write(7, 12, "3 7000000")]


def problems(old=OLD, new=NEW, killed_s=math.inf, work=(), keys=None, fault="pause-service", during=(3, 8), language="C"):
    history = History(writes={**QUEUE, WORK_KEY: [*WORK, *work], **(keys or {})}, injections=[Injection(fault, 2, *during)])
    history.add_process("Python", new, 0)
    history.add_process("C", old, 0, killed_s)
    return {name: outcome.verdict for name, outcome in check(history, [(fault, language)]).items() if outcome.verdict != "PASS"}


class CheckerTest(unittest.TestCase):
    def test_a_paused_leader_may_be_replaced_only_after_its_latest_deadline(self):
        self.assertEqual(problems(), {})
        self.assertEqual(problems(new=EARLY), {EXCLUSIVE: "FAIL"})

    def test_a_leader_may_be_replaced_early_only_after_its_death(self):
        self.assertEqual(problems(BEFORE_PAUSE, EARLY, killed_s=5.4, fault="kill-service"), {})
        self.assertEqual(problems(BEFORE_PAUSE, EARLY, killed_s=5.6, fault="kill-service"), {EXCLUSIVE: "FAIL"})

    def test_a_leader_may_be_replaced_early_only_after_it_has_stopped(self):
        self.assertEqual(problems([*BEFORE_PAUSE, "stops 2 5400000"], EARLY, fault="step-down"), {})
        self.assertEqual(problems([*BEFORE_PAUSE, "stops 2 5600000"], EARLY, fault="step-down"), {EXCLUSIVE: "FAIL"})

    def test_a_running_leader_counts_up_to_its_last_line(self):
        for old, verdict in ((BEFORE_PAUSE, "PASS"), ([*BEFORE_PAUSE, "wrote 2 5600000"], "FAIL"), (OLD, "FAIL")):
            history = History()
            history.add_running_process("C", old, 0)
            history.add_running_process("Python", EARLY, 0)
            self.assertEqual(check(history, [])[EXCLUSIVE].verdict, verdict)

    def test_a_deposed_leader_must_not_get_a_new_deadline(self):
        self.assertEqual(problems([*BEFORE_PAUSE, "holds 2 8000000 1000", "failed 2 8000000"]), {EXCLUSIVE: "FAIL"})

    def test_only_the_first_in_the_queue_may_write(self):
        for revision, token in ((6, 3), (11, 2), (13, 2), (21, 3)):
            with self.subTest(revision=revision):
                self.assertEqual(problems(work=[Write(8, revision, f"{token} 8000000")]), {FENCED: "FAIL"})

    def test_a_step_down_request_is_no_candidate(self):
        self.assertEqual(problems(keys={f"{ELECTION}/z/step-down": [Write(0, 1, "")]}), {})

    def test_a_rejected_write_must_not_be_acknowledged(self):
        self.assertEqual(problems([*BEFORE_PAUSE, "wrote 2 8000000"]), {FENCED: "FAIL"})

    def test_a_token_must_not_fall_or_repeat(self):
        for token in (1, 3):
            self.assertEqual(problems(new=[*NEW, "stops 3 9000000", f"holds {token} 9500000 1000"]), {RISING: "FAIL"})

    def test_a_fault_counts_only_with_its_effect(self):
        for change in (
            {"language": "Python"},
            {"during": (6.5, 8)},
            {"during": (3, 4)},
            {"old": BEFORE_PAUSE},
            {"fault": "kill-service"},
            {"fault": "pause-proxy", "during": (3, 4)},
        ):
            with self.subTest(**change):
                self.assertEqual(problems(**change), {COVERED: "UNKNOWN"})

    def test_an_empty_history_passes_no_check(self):
        self.assertEqual({outcome.verdict for outcome in check(History(), [("step-down", "C")]).values()}, {"UNKNOWN"})
