"""Tests of the conditions, the table and the disk stall of `scripts/benchmark --stress`. They start no server and need no Go."""

import dataclasses
import os
import select
import subprocess
import sys
import tempfile
import types
import unittest

from cluster import HANG_LIMIT_S, interceptor

from benchmarks.conditions import USUAL, Condition, parse_condition
from benchmarks.slow_sync import delay_syncs, stalled_syncs
from benchmarks.stress import format_table
from benchmarks.stress_run import Harm

SYNC_EACH_LINE = """
import os, sys
for line in sys.stdin:
    os.fsync(os.open(sys.argv[1], os.O_RDONLY))
    print("synced", flush=True)
"""


class StressTest(unittest.TestCase):
    def test_parses_every_setting(self):
        text = "trip=120ms,mbit=80,client=1.5s,sync=2ms,import=8x4096,share=10,silence=4s,freeze=5s,stall=1m,restart=1"
        self.assertEqual(parse_condition(text), Condition(text, 0.12, 80, 1.5, 0.002, (8, 4096), 10, 4, 5, 60, 1))
        self.assertEqual([parse_condition(text).text for text in USUAL], list(USUAL))

    def test_rejects_a_wrong_setting_by_name(self):
        for text, message in {
            "trip=1s,stal=3s": "unknown setting 'stal'",
            "stall=3": "'stall=3': expected a time",
            "import=8": "'import=8': expected callers and bytes",
            "share=0": "'share=0': expected a number from 1 to 100",
            "import=1x1,import=2x2": "sets import twice",
        }.items():
            with self.subTest(text), self.assertRaisesRegex(ValueError, message):
                parse_condition(text)

    def test_the_table_pairs_the_servers_and_marks_a_failed_run(self):
        harmed = Harm(elections=1, exits=3, puts=1200, failed_puts=4, gap_s=15.04, lost_sessions=20, lost_watches=2, kept_term=False)
        spared = dataclasses.replace(harmed, elections=0, failed_puts=0, kept_term=True)
        rows = format_table([(Condition("stall=15s"), [harmed, spared]), (Condition("trip=0s"), [spared, None])]).splitlines()[2:]
        self.assertEqual(rows[0], "| `stall=15s` | 1 / 0 | 3 / 3 | 4 of 1,200 / 0 | 15.0 / 15.0 | 20 / 20 | 2 / 2 | lost / kept |")
        self.assertEqual(rows[1], "| `trip=0s` | 0 / ? | 3 / ? | 0 / ? | 15.0 / ? | 20 / ? | 2 / ? | kept / ? |")

    def test_a_stall_holds_a_sync_until_it_ends(self):
        if reason := interceptor.why_not():
            self.skipTest(reason)
        member = types.SimpleNamespace(is_running=lambda: True)
        delay_syncs(member, 0)
        command = [*member.wrapper, sys.executable, "-c", SYNC_EACH_LINE, self.enterContext(tempfile.NamedTemporaryFile()).name]
        program = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=os.environ | member.environment))
        member.pid = program.pid

        def syncs_within(seconds):
            return bool(select.select([program.stdout], [], [], seconds)[0]) and program.stdout.readline() == b"synced\n"

        program.stdin.write(b"\n")
        self.assertTrue(syncs_within(HANG_LIMIT_S))
        with stalled_syncs([member]):
            program.stdin.write(b"\n")
            self.assertFalse(syncs_within(0.3))
        self.assertTrue(syncs_within(HANG_LIMIT_S))
