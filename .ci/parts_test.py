#!/usr/bin/env python3
"""Tests that `scripts/test --full` runs each test and each step once. It uses the real ctest, and stubs for all other programs."""

import collections
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.append(str(ROOT / "jepsen-style-tests"))
from e2e import catalogue  # noqa: E402

# The labels of each test, by build. The release build has the real Python tests, and examples of the others.
BUILDS = {
    "release": {
        "wal_test": "unit", "sim_fresh": "sim full", "sim_mutants": "sim full", "sim_forming_test_full_1": "full",
        "lifetime_1": "full", "lifetime_long": "full", "unforeseen": "full", "unlabelled": "",
    } | {test.name: test.labels for test in catalogue.TESTS.values() if test.tier},
    "asan": {"engine_test": "unit asan", "wal_test": "unit", "client_stress": "e2e", "sanitized_server": "full"},
    "tsan": {"net_test": "unit threads", "wal_test": "unit", "client_stress": "e2e", "sanitized_server": "full"},
    "fuzz": {"fuzz_http2": "fuzz"},
}
STEPS = [".ci/tidy", ".ci/a_test.py", ".ci/lint", ".ci/alone", "scripts/test-on-debian-13", "scripts/test-on-conda",
         "build/asan/bin/conclave-sim", "build/release/bin/conclave-sim"]
EVERYTHING = collections.Counter([*STEPS, *(f"{build}:{test}" for build, tests in BUILDS.items() for test in tests)])


class PartsTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        record = self.root / "record"
        self.write("record", f'#!/bin/sh\necho "$1" >>{self.root}/ran\ncase "$1" in "$FAILS") exit 1 ;; "$SKIPS") exit 77 ;; esac\n')
        self.write("ran", "")
        for path in STEPS:
            self.write(path, f"#!/bin/sh\nexec {record} {path}\n")
        for path in ("scripts/install-deps", "stubs/cmake", "stubs/git"):
            self.write(path, "#!/bin/sh\n")
        for path in ("scripts/test", "scripts/use-conda", ".ci/parts", ".ci/summary", "CMakePresets.json"):
            shutil.copy(ROOT / path, self.root / path)
        for build, tests in BUILDS.items():
            self.declare(build, tests)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        (self.root / path).chmod(0o755)

    def declare(self, build, tests):
        self.write(f"build/{build}/CTestTestfile.cmake", "".join(
            f'add_test({name} {self.root}/record {build}:{name})\n'
            f'set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77 LABELS "{labels.replace(" ", ";")}")\n'
            for name, labels in tests.items()))

    def run_script(self, *arguments, fails="", skips=""):
        """Returns the exit status, the output, and how often each test and step has run so far."""
        environment = os.environ | {"PATH": f"{self.root}/stubs:{os.path.dirname(sys.executable)}:{os.environ['PATH']}",
                                    "FAILS": fails, "SKIPS": skips}
        done = subprocess.run([self.root / "scripts/test", *arguments], env=environment, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout, collections.Counter((self.root / "ran").read_text().split())

    def test_a_whole_run_runs_everything_once_and_reports_each_part_despite_a_failure(self):
        parts = [line.split()[0] for line in self.run_script("--parts")[1].splitlines()]
        status, said, ran = self.run_script("--full", fails=".ci/lint", skips="release:unforeseen")
        self.assertEqual(EVERYTHING, ran)
        verdicts = re.findall(r"^(\w+) +\d+ s  (\S+)$", said.partition("==== all parts")[2], re.MULTILINE)
        self.assertEqual([({"lint": "FAILED", "rest": "SKIPPED"}.get(part, "passed"), part) for part in parts], verdicts)
        self.assertEqual(1, status)

    def test_a_whole_run_with_a_skipped_step_is_no_pass(self):
        self.write(".ci/parts", "#!/bin/sh\n")  # for speed
        self.assertEqual(77, self.run_script("--full", skips="scripts/test-on-debian-13")[0])

    def test_a_whole_run_fails_without_the_list_of_parts(self):
        self.write(".ci/parts", "#!/bin/sh\nexit 1\n")
        status, _, ran = self.run_script("--full")
        self.assertEqual((1, {}), (status, ran))

    def test_a_part_runs_only_its_tests_and_keeps_the_reports_of_other_parts(self):
        status, _, ran = self.run_script("--full", "lifetime-long")
        self.assertEqual((0, {"release:lifetime_long": 1}), (status, ran))
        self.assertNotIn(self.run_script("--full", "lifetime", fails="release:lifetime_1")[0], (0, 77))
        self.assertEqual({"lifetime.xml", "lifetime-long.xml"}, {path.name for path in self.root.glob("build/test-reports/*/*")})

    def test_an_empty_or_unknown_part_fails_and_runs_nothing(self):
        self.declare("release", {"wal_test": "unit"})
        for part, message in (("chaos", "no test is in the part 'chaos'"), ("chao", "tier 3 has no part 'chao'")):
            status, said, ran = self.run_script("--full", part)
            self.assertEqual((1, {}), (status, ran))
            self.assertIn(message, said)

    def test_a_label_after_full_is_no_part(self):
        status, _, ran = self.run_script("--full", "--label", "sim")
        self.assertEqual((0, {"release:sim_fresh", "release:sim_mutants"}), (status, set(ran)))


if __name__ == "__main__":
    unittest.main()
