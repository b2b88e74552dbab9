#!/usr/bin/env python3
"""Tests that scripts/test runs each test and step of a tier once, and that every failure counts.

It uses the real CTest and the rules of cmake/tests.cmake, and stubs for all other programs.
"""

import collections
import fcntl
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
PLAIN = {
    "wal_test": "unit main",
    "engine_test": "unit asan",
    "sim_fixed": "sim main covered",
    "crash": "e2e load",
    "unlabelled": "",
    "sim_fresh": "sim full",
    "console": "e2e full load",
    "helm_chart": "e2e full packaging",
    "disk": "e2e timing",
}
SANITIZED = {"wal_test": "unit", "client_stress": "e2e", "sanitized_server": "e2e full"}
# The labels of each test, by build.
BUILDS = {
    "dev": PLAIN,
    "release": PLAIN,
    "asan": SANITIZED | {"engine_test": "unit asan"},
    "tsan": SANITIZED | {"net_test": "unit threads"},
    "fuzz": {"fuzz_http2": "fuzz"},
}
CHECKS = [".ci/tidy", ".ci/a_test.py", ".ci/lint"]
PLATFORMS = ["scripts/test-on-debian-13", "scripts/test-on-conda", "scripts/test-on-arm64"]
STEPS = [*CHECKS, *PLATFORMS, "build/asan/bin/conclave-sim", "build/release/bin/conclave-sim"]
TIER_2_REMEMBERED = ["dev:unlabelled", "asan:engine_test", "tsan:net_test", "tsan:client_stress"]
TIER_2_ALWAYS = [*CHECKS, "dev:wal_test", "dev:sim_fixed", "dev:crash"]
TIER_3_TESTS = [f"{build}:{test}" for build, tests in BUILDS.items() for test in tests if build != "dev" and test != "sim_fixed"]
PROJECT = f"""cmake_minimum_required(VERSION 3.25)
project(p NONE)
include("{ROOT}/cmake/tests.cmake")
enable_testing()
include(${{CMAKE_BINARY_DIR}}/declarations.cmake)
"""


class TiersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        record = f'echo "$1" >>{cls.root}/build/ran\ncase " $FAILS " in *" $1 "*) exit 1 ;; esac\n[ "$1" != "$SKIPS" ] || exit 77\n'
        cls.write("record", f"#!/bin/sh\n{record}")
        for path in STEPS:
            cls.write(path, f"#!/bin/sh\nexec {cls.root}/record {path}\n")
        cls.write("scripts/install-deps", "#!/bin/sh\n")
        cls.write("stubs/cmake", '#!/bin/sh\n[ "$*" != "$FAILS" ]\n')
        cls.write(".gitignore", "/build/\n")
        cls.write("CMakeLists.txt", PROJECT)
        for path in "scripts/test scripts/use-conda .ci/records .ci/inputs.py .ci/test_output.py .ci/summary CMakePresets.json".split():
            shutil.copy(ROOT / path, cls.root / path)
        subprocess.run(["git", "init", "-q", cls.root], check=True)
        for build, tests in BUILDS.items():
            lines = (f"conclave_add_test({name} LABELS {labels} COMMAND {cls.root}/record {build}:{name})\n" for name, labels in tests.items())
            cls.write(f"build/{build}/declarations.cmake", "".join(lines))
            subprocess.run(["cmake", "-GNinja", "-B", f"build/{build}"], cwd=cls.root, check=True, stdout=subprocess.DEVNULL)

    @classmethod
    def write(cls, path, text):
        (cls.root / path).parent.mkdir(parents=True, exist_ok=True)
        (cls.root / path).write_text(text)
        (cls.root / path).chmod(0o755)

    def setUp(self):
        self.cache = self.enterContext(tempfile.TemporaryDirectory())

    def expect(self, arguments, status, ran=None, fails="", skips=""):
        """Runs scripts/test, checks its exit status and that it ran exactly these tests and steps, and returns its output."""
        self.write("build/ran", "")
        path = f"{self.root}/stubs:{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
        environment = os.environ | {"PATH": path, "XDG_CACHE_HOME": self.cache, "FAILS": fails, "SKIPS": skips}
        command = [self.root / "scripts/test", *arguments.split()]
        done = subprocess.run(command, env=environment, text=True, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(status, done.returncode, done.stdout)
        self.assertEqual(status == 0, "All tests passed." in done.stdout)
        if ran is not None:
            self.assertEqual(collections.Counter(ran), collections.Counter((self.root / "build/ran").read_text().split()))
        return done.stdout

    def test_tier_2_always_runs_tier_1_and_the_real_processes(self):
        self.expect("--ci", 0, TIER_2_ALWAYS + TIER_2_REMEMBERED)
        self.assertIn("Not run again", self.expect("--ci", 0, TIER_2_ALWAYS))
        self.assertNotIn("Not run again", self.expect("--ci --again", 0, TIER_2_ALWAYS + TIER_2_REMEMBERED))

    def test_a_failure_in_the_background_fails_tier_2(self):
        for fails, step in (
            (".ci/a_test.py", "test the scripts in .ci"),
            ("--build --preset dev --target unsanitized_tests simulator_tests", "build dev unsanitized_tests simulator_tests"),
            ("asan:engine_test", "test asan"),
        ):
            with self.subTest(step):
                self.assertIn(f"FAILED in the step '{step}'.", self.expect("--ci", 1, fails=fails))

    def test_tier_3_continues_after_failures_and_then_repeats_only_those(self):
        said = self.expect("--full", 1, STEPS + TIER_3_TESTS, fails=".ci/lint asan:sanitized_server", skips="release:console")
        self.assertIn("FAILED in the step 'lint'.\nFAILED in the step 'test asan-server'.\n", said)
        self.expect("--full", 0, [*STEPS, "asan:sanitized_server", "release:console"])

    def test_a_group_runs_only_its_tests_and_keeps_the_reports_of_other_groups(self):
        self.expect("--full models", 0, ["release:sim_fresh"])
        self.expect("--full timing", 1, ["release:disk"], fails="release:disk")
        self.assertTrue((self.root / "build/test-reports/models/models.xml").exists())
        self.expect("--full models --again", 0, ["release:sim_fresh"])

    def test_a_failure_outside_the_tiers_removes_the_record(self):
        self.expect("--label timing", 0, ["release:disk"])
        self.expect("--full timing", 0, [])
        self.expect("--label timing", 1, ["release:disk"], fails="release:disk")
        self.expect("--full timing", 0, ["release:disk"])
        self.expect("--fuzz", 0, ["fuzz:fuzz_http2"])
        self.expect("--fuzz", 0, ["fuzz:fuzz_http2"])

    def test_a_run_outside_the_tiers_needs_no_cache(self):
        self.cache = os.devnull
        self.expect("--label timing", 0, ["release:disk"])

    def test_a_skipped_step_is_no_pass(self):
        self.assertIn("A whole step was skipped: lint", self.expect("--ci", 77, skips=".ci/lint"))
        self.expect("--full platforms", 77, skips="scripts/test-on-debian-13")

    def test_a_wrong_argument_runs_nothing(self):
        self.assertIn("tier 3 has no group 'model'", self.expect("--full timing model", 1, []))
        self.assertIn("--again needs", self.expect("--quick --again", 1, []))

    def test_a_second_run_in_the_checkout_is_rejected(self):
        with (self.root / "build/test.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertIn("another run of scripts/test", self.expect("--full models", 1, []))

    def test_a_label_after_full_is_no_group(self):
        self.expect("--full --label sim", 0, ["release:sim_fixed", "release:sim_fresh"])


if __name__ == "__main__":
    unittest.main()
