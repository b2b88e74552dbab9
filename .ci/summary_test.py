#!/usr/bin/env python3
"""Tests that .ci/summary finds every kind of skip, and counts the cases, in the reports of a real ctest."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

SUMMARY = pathlib.Path(__file__).resolve().parent / "summary"
UNITTEST = """import unittest
class A(unittest.TestCase):
    def test_runs(self): pass
    def test_skips(self): self.skipTest("no fish")
unittest.main()
"""


def summarise(script, *options):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "one.py").write_text(script)
        (folder / "CTestTestfile.cmake").write_text(f'add_test(one "{sys.executable}" one.py)\nset_tests_properties(one PROPERTIES SKIP_RETURN_CODE 77)\n')
        subprocess.run(["ctest", "--output-junit", "dev.xml"], cwd=folder, check=False, capture_output=True)
        (folder / "cmake").mkdir()
        (folder / "cmake/test_costs.txt").write_text("# a comment\none 50\nother 20\n")
        done = subprocess.run([SUMMARY, *options, folder], cwd=folder, capture_output=True, text=True, check=False)
        return done.returncode, (folder / "cmake/test_costs.txt").read_text() if options else done.stdout


class SummaryTest(unittest.TestCase):
    def test_a_test_that_skips_nothing_passes(self):
        status, said = summarise(r"import os; os.write(1, b'3 records were skipped <\x1b\x00\xff>')")
        self.assertEqual(0, status)
        self.assertRegex(said, r"s  one \(dev\)\nNo test was skipped.\n")

    def test_every_kind_of_skip_is_listed(self):
        for script, listed in (
            ("raise SystemExit(77)", "the whole test"),
            ("print('SKIPPED: console: no Chromium'); raise SystemExit(77)", "console: no Chromium"),
            ("print('SKIPPED: zsh: not installed')", "zsh: not installed"),
            ("print('[  SKIPPED ] Suite.Name (0 ms)')", "Suite.Name"),
            (UNITTEST, "skipped=1"),
        ):
            with self.subTest(script=script):
                status, said = summarise(script)
                self.assertEqual(77, status)
                self.assertIn(f"Skipped:\n  one (dev): {listed}\n", said)

    def test_counts_only_the_cases_and_seeds_that_passed(self):
        for script, cases, seeds, entries in (
            ("print('done')", 1, 0, 1),
            ("print('[  PASSED  ] 1234 tests.')", "1,234", 0, 1),
            (UNITTEST, 1, 0, 1),
            ("print('  PASS                 100')", 1, 100, 1),
            ("print('[  PASSED  ] 7 tests.\\n  PASS                 100'); raise SystemExit(1)", 0, 0, 0),
        ):
            with self.subTest(script=script):
                self.assertIn(f"Passed: {cases} test cases and {seeds} simulator seeds, in {entries} of 1 ", summarise(script)[1])

    def test_only_a_test_that_passed_changes_its_cost(self):
        self.assertEqual((0, "# a comment\nother 20\n"), summarise("pass", "--costs"))
        self.assertEqual((0, "# a comment\none 50\nother 20\n"), summarise("raise SystemExit(1)", "--costs"))


if __name__ == "__main__":
    unittest.main()
