"""The runner's command line, and the rules of the package's layout."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from cluster import HANG_LIMIT_S
from e2e import REPOSITORY, SKIPPED
from e2e.catalogue import TESTS, Test
from e2e.runner import CaseLoader

ROOT = REPOSITORY / "jepsen-style-tests"


def run(*words, python_options=(), **variables):
    done = subprocess.run(
        [sys.executable, *python_options, ROOT / "e2e", *words],
        env=os.environ | variables,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=HANG_LIMIT_S,
    )
    return done.returncode, done.stdout


class RunnerTest(unittest.TestCase):
    def expect(self, status, text, *words, **variables):
        found, output = run(*words, **variables)
        self.assertEqual(found, status, output)
        self.assertIn(text, output)

    def test_lists_a_tier_with_only_the_standard_library(self):
        status, output = run("--list", "--tier", "2", python_options=["-S"])
        names = {line.split()[0] for line in output.splitlines()}
        self.assertEqual(status, 0, output)
        self.assertEqual(names & {"crash", "tls", "console", "auth_timing", "released_record"}, {"crash", "tls"})

    def test_names_a_missing_program(self):
        with tempfile.TemporaryDirectory() as empty:
            self.expect(1, f"tls: conclave is not in {empty}", "--bin", empty, "tls")

    def test_a_missing_tool_fails_or_skips(self):
        self.expect(1, "protoc is not installed; run scripts/install-deps --ci", "duplicate_keys_test", PATH="/nonexistent")
        self.expect(SKIPPED, "SKIPPED: chaos_report_browser: chromium or", "chaos_report_browser", PATH="/nonexistent")

    def test_the_worst_result_is_the_exit_status(self):
        self.expect(0, "passed", "crash_gaps_test", "normalise_test")
        self.expect(SKIPPED, "SKIPPED ", "chaos_report_browser", "crash_gaps_test", PATH="/nonexistent")
        self.expect(1, "FAILED ", "duplicate_keys_test", "chaos_report_browser", "crash_gaps_test", PATH="/nonexistent")

    def test_ignores_no_argument(self):
        self.expect(2, "nope is neither a test", "nope")
        self.expect(2, "only a single test takes options", "crash_gaps_test", "normalise_test", "-v")
        self.expect(2, "unrecognized arguments: --nope", "crash_gaps_test", "--nope")
        self.expect(1, "no case was selected", "crash_gaps_test", "-k", "nope")
        self.expect(1, "FAILED", "crash_gaps_test", "NoSuchCase")

    def test_prints_the_options_of_a_test(self):
        self.expect(0, "--mebibytes", "--bin", "/nonexistent", "ranges", "--help")


class SelectionTest(unittest.TestCase):
    class Sample(unittest.TestCase):
        test_quick = test_slow = timing_short = print

    def selected(self, source, timing, without=""):
        with mock.patch("inspect.getsource", return_value=source), mock.patch.dict(TESTS, quick=Test("quick", "", "", arguments="-k _quick")):
            return CaseLoader(Test("sample", "", "", without=without), unittest, timing).getTestCaseNames(self.Sample)

    def test_timing_cases_run_only_with_timing(self):
        self.assertEqual(self.selected("def timing_short", timing=False), ["test_quick", "test_slow"])
        self.assertEqual(self.selected("def timing_short", timing=True), ["timing_short"])

    def test_timing_keeps_the_other_cases_if_they_check_more_or_are_the_only_ones(self):
        for source in ("def timing_short; if TIMING", ""):
            self.assertEqual(self.selected(source, timing=True), ["test_quick", "test_slow", "timing_short"])

    def test_the_cases_of_another_test_are_omitted(self):
        self.assertEqual(self.selected("", timing=False, without="quick"), ["test_slow"])


class LayoutTest(unittest.TestCase):
    def test_omitted_cases_run_in_an_earlier_tier(self):
        for test in (test for test in TESTS.values() if test.without):
            other = TESTS[test.without]
            self.assertEqual(other.module, test.module)
            self.assertIn(other.tier, range(1, test.tier))
            self.assertRegex(other.arguments, r"^-k \w+( -k \w+)*$")

    def test_every_test_file_is_declared(self):
        declared = {test.module for test in TESTS.values()}
        for folder in ("e2e", "benchmarks", "tools/chaos", "tools/cluster"):
            for path in (ROOT / folder).rglob("*_test.py"):
                self.assertIn(".".join(path.relative_to(ROOT).with_suffix("").parts).removeprefix("tools."), declared)

    def test_half_of_the_real_process_tests_have_io_threads(self) -> None:
        for tiers in ({1}, {2}, {1, 2, 3}):
            tests = [test for test in TESTS.values() if test.tier in tiers and "e2e" in test.labels.split()]
            self.assertGreaterEqual(sum(test.io_threads for test in tests), len(tests) / 2, f"add tests of tiers {tiers} to WITH_IO_THREADS")

    def test_suites_share_code_only_through_support(self):
        for path in (*(ROOT / "e2e").glob("*/**/*.py"), *(ROOT / "benchmarks").rglob("*.py")):
            own = pathlib.Path(*path.relative_to(ROOT).parts[:3])
            for module in re.findall(r"^ *(?:from|import) (e2e\.(?!support\b)[\w.]+)", path.read_text(), re.MULTILINE):
                self.assertEqual(pathlib.Path(*module.split(".")[:3]), own, f"{path} imports {module}")
