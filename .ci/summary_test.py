#!/usr/bin/env python3
"""Tests that .ci/summary finds every kind of skip, explains failures, and counts the cases, in the reports of a real ctest."""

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
PASSED_CASE = "[ RUN      ] Suite.Good\nnoise\n[       OK ] Suite.Good (1 ms)\n"
FAILED_CASE = "[ RUN      ] Suite.Bad\na.cc:7: Failure\n\nno fish\n[  FAILED  ] Suite.Bad (2 ms)\n"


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

    def test_a_failure_is_listed_with_its_cause(self):
        race = "SUMMARY: ThreadSanitizer: data race a.cc:9"
        bad = ["Suite.Bad", "  a.cc:7: Failure", "  no fish"]
        for output, listed in (
            (PASSED_CASE + FAILED_CASE + PASSED_CASE + "[  FAILED  ] Suite.Bad\n", bad),
            (FAILED_CASE * 5, [*bad * 3, "and 2 more"]),
            (PASSED_CASE + "[ RUN      ] Suite.Crash\nCHECK failed\n", ["Suite.Crash", "  CHECK failed"]),
            (PASSED_CASE.replace("noise", race) + PASSED_CASE, [race]),
            ("\n".join("abcdefgh") + "x" * 300, [*"cdefg", "h" + "x" * 199]),
        ):
            with self.subTest(output=output):
                said = summarise(f"print({output!r}); raise SystemExit(1)")[1]
                self.assertIn("Failed:\n  one (dev)\n" + "".join(f"    {line}\n" for line in listed) + "No test", said)

    def test_a_failure_of_unittest_is_listed_with_its_exception(self):
        said = summarise(UNITTEST.replace("skipTest", "fail"))[1]
        self.assertRegex(said, r"Failed:\n  one \(dev\)\n    test_skips .*\n(      .*\n)+      AssertionError: no fish\nNo test")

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
