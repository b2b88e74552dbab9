#!/usr/bin/env python3
"""Tests that .ci/records repeats a test after each change that can affect it, and after no similar change that cannot."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parent.parent
E2E = "jepsen-style-tests/e2e"
# Each test notes that it ran. A file in the folder `orders` makes it do more.
SCRIPT = '#!/bin/sh\necho "$1" >>"$OUTSIDE/ran"\n[ ! -e "$OUTSIDE/orders/$1" ] || . "$OUTSIDE/orders/$1"\n'
CATALOGUE = """import types
TESTS = {name: types.SimpleNamespace(module=module, programs=programs, arguments="", tools="a|helper") for name, module, programs in (
    ("auth", "e2e.api.auth.users_test", "conclave"), ("guide", "e2e.client.guide_test", "conclave"),
    ("crash", "", "conclave-chaos"), ("tarball", "e2e.compat.tarball", ""))}
"""
FILES = {
    ".gitignore": "/build/\n",
    "run": SCRIPT,
    "build/release/bin/conclave": "server",
    "build/release/bin/wal_test": SCRIPT + "# ROOT/build/release/bin/conclave-wal\n",
    "build/release/bin/pages_test": SCRIPT + "# _ZN8conclave10SourcePathB5cxx11E\n",
    "build/release/bin/stress": SCRIPT,
    "cmake/tsan.supp": "",
    "cmake/test_costs.txt": "",
    "docs/guide.md": "",
    "docs/other.md": "",
    "raft/wal/golden.txt": "",
    "raft/wal/wal_test.cc": "",
    "client/python/conclave.py": "",
    "jepsen-style-tests/tools/chaos/catalogue.py": 'OWN = "crash/scenario.py"\n',
    f"{E2E}/catalogue.py": CATALOGUE,
    f"{E2E}/runner.py": "import e2e.support.old_kernel\n",
    f"{E2E}/support/old_kernel.py": "",
    f"{E2E}/api/auth/users_test.py": "from e2e.support import tool\n",
    f"{E2E}/api/auth/roles_test.py": "",
    f"{E2E}/api/auth/cases/first.py": "",
    f"{E2E}/client/guide_test.py": 'PAGE = "docs/guide.md"\n',
    f"{E2E}/compat/tarball.py": "",
    f"{E2E}/faults/crash/scenario.py": "",
    f"{E2E}/support/tool.py": "import e2e.support.shell\n",
    f"{E2E}/support/shell.py": "",
}
DECLARATIONS = """
foreach(name auth guide crash tarball)
  add_test(${name} ROOT/run ${name})
endforeach()
foreach(name wal_test pages_test stress)
  add_test(${name} ROOT/build/release/bin/${name} ${name})
endforeach()
set_tests_properties(wal_test PROPERTIES
  WORKING_DIRECTORY ROOT/build/release/raft/wal ENVIRONMENT TSAN_OPTIONS=suppressions=ROOT/cmake/tsan.supp:a=1)
set_tests_properties(tarball PROPERTIES LABELS packaging SKIP_RETURN_CODE 77)
set_tests_properties(stress PROPERTIES LABELS e2e)
"""
SCRIPTS = {"auth", "guide", "crash", "tarball"}
WHOLE_TREE = {"tarball", "pages_test"}
ALL = SCRIPTS | {"wal_test", "pages_test", "stress"}


class RecordsTest(unittest.TestCase):
    def setUp(self):
        self.outside = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.outside / "orders").mkdir()
        self.enterContext(mock.patch.dict(os.environ, TESTS_BEGAN=""))
        self.clone("first")

    def clone(self, name):
        self.root = self.outside / name
        for path, text in (FILES | {"build/release/CTestTestfile.cmake": DECLARATIONS}).items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text.replace("ROOT", str(self.root)))
            (self.root / path).chmod(0o755)
        (self.root / "build/release/raft/wal").mkdir(parents=True)
        shutil.copy(ROOT / "CMakePresets.json", self.root)
        subprocess.run(["git", "init", "-q", self.root], check=True)

    def ran(self, *options, again=False, status=0, **orders):
        """Returns the tests that run. `orders` are shell commands for tests."""
        (self.outside / "ran").write_text("")
        for name in ALL:
            (self.outside / "orders" / name).write_text(orders.get(name, ""))
        environment = os.environ | {"OUTSIDE": str(self.outside), "XDG_CACHE_HOME": str(self.outside / "cache")}
        command = [sys.executable, ROOT / ".ci/records", *["--again"] * again, "release", "build/report.xml", *options]
        done = subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True, check=False)
        self.assertEqual(status, done.returncode, done.stdout + done.stderr)
        self.said = done.stdout
        return set((self.outside / "ran").read_text().split())

    def begin(self):
        """Marks the start of the build."""
        os.environ["TESTS_BEGAN"] = subprocess.check_output([sys.executable, ROOT / ".ci/records", "--begin"], cwd=self.root, text=True)
        time.sleep(0.05)  # the clock of files is coarse

    def declare(self, text):
        with (self.root / "build/release/CTestTestfile.cmake").open("a") as file:
            file.write(text + "\n")

    def test_a_change_repeats_exactly_the_tests_that_it_can_affect(self):
        self.assertEqual(ALL, self.ran())
        for path, repeated in (
            ("build/release/bin/wal_test", {"wal_test"}),
            ("build/release/bin/conclave", SCRIPTS | {"stress"}),
            ("build/release/bin/conclave-wal", SCRIPTS | {"stress", "wal_test"}),
            ("cmake/tsan.supp", ALL - {"stress"}),
            ("cmake/test_costs.txt", set()),
            ("raft/wal/golden.txt", ALL - {"stress"}),
            ("raft/wal/wal_test.cc", WHOLE_TREE),
            ("docs/guide.md", WHOLE_TREE | {"guide"}),
            ("docs/other.md", WHOLE_TREE),
            ("client/python/conclave.py", WHOLE_TREE | SCRIPTS),
            ("client/python/new.py", WHOLE_TREE | SCRIPTS),
            (f"{E2E}/api/auth/users_test.py", WHOLE_TREE | {"auth"}),
            (f"{E2E}/api/auth/roles_test.py", WHOLE_TREE),
            (f"{E2E}/api/auth/cases/first.py", WHOLE_TREE | {"auth"}),
            (f"{E2E}/support/shell.py", WHOLE_TREE | {"auth"}),
            (f"{E2E}/faults/crash/scenario.py", WHOLE_TREE | {"crash"}),
            (f"{E2E}/support/old_kernel.py", WHOLE_TREE | SCRIPTS),
            (f"{E2E}/catalogue.py", set()),
        ):
            with self.subTest(path):
                with (self.root / path).open("a") as file:
                    file.write("# changed\n")
                self.assertEqual(repeated, self.ran())
        (self.root / E2E / "catalogue.py").write_text(CATALOGUE + 'TESTS["auth"].arguments = "-k one"\n')
        self.assertEqual({"auth"}, self.ran())

    def test_records_hold_in_another_clone_unless_they_are_ignored(self):
        server = b"\x7fELF, compiled in " + bytes(self.root)
        (self.root / "build/release/bin/conclave").write_bytes(server)
        self.ran()
        self.clone("a/second")
        (self.root / "build/release/bin/conclave").write_bytes(server)
        self.assertEqual(set(), self.ran())
        self.assertEqual(ALL, set((self.root / "build/report.remembered").read_text().split()))
        self.assertEqual(ALL, self.ran(again=True))

    def test_only_a_whole_pass_is_recorded(self):
        forged = "echo; printf 'a\\r1/7 Test #1: auth ...   Passed\\n1/7 Test #1: auth ...   Passed\\n'; echo the cause; exit 1"
        self.ran(status=8, auth=forged, tarball="exit 77", guide="echo 'SKIPPED: zsh: not installed'", stress="kill -SEGV $$")
        self.assertIn("the cause", self.said)
        self.assertEqual({"auth", "tarball", "guide", "stress"}, self.ran())

    def test_a_failure_removes_an_earlier_pass(self):
        self.ran()
        self.ran(again=True, status=8, auth="exit 1")
        self.assertEqual({"auth"}, self.ran())

    def test_a_test_whose_input_changed_while_it_ran_is_not_recorded(self):
        self.ran("-R", "guide|auth", guide=f"echo changed >{self.root}/docs/guide.md; : >{self.root}/docs/guide.md")
        self.assertEqual({"guide"}, self.ran("-R", "guide|auth"))

    def test_an_edit_after_the_start_of_the_build_prevents_a_record_but_a_new_program_does_not(self):
        self.begin()
        (self.root / "docs/guide.md").write_text("changed")
        (self.root / "build/release/bin/conclave").write_text("built")
        self.ran("-R", "guide|auth")
        self.assertEqual({"guide"}, self.ran("-R", "guide|auth"))

    def test_a_file_that_exists_only_during_a_test_prevents_its_record_unless_git_ignores_it(self):
        self.ran("-R", "auth", auth=f"touch {self.root}/client/python/new.py")
        (self.root / "client/python/new.py").unlink()
        self.assertEqual({"auth"}, self.ran("-R", "auth", auth=f"touch {self.root}/build/output"))
        self.assertEqual(set(), self.ran("-R", "auth"))

    def test_a_file_that_is_removed_after_the_start_of_the_build_prevents_a_record(self):
        self.begin()
        (self.root / "client/python/conclave.py").unlink()
        self.ran("-R", "auth")
        self.assertEqual({"auth"}, self.ran("-R", "auth"))

    def test_a_half_edited_catalogue_prevents_the_records_of_python_tests_only(self):
        self.ran("-R", "auth|wal", auth=f"echo '(' >>{self.root}/{E2E}/catalogue.py")
        (self.root / E2E / "catalogue.py").write_text(CATALOGUE)
        self.assertEqual({"auth"}, self.ran("-R", "auth|wal"))

    def test_a_new_time_limit_repeats_a_test_but_a_new_cost_does_not(self):
        self.ran("-R", "auth|guide")
        self.declare("set_tests_properties(auth PROPERTIES TIMEOUT 100)\nset_tests_properties(guide PROPERTIES COST 100)")
        self.assertEqual({"auth"}, self.ran("-R", "auth|guide"))

    def test_another_version_of_a_declared_tool_repeats_a_test(self):
        os.environ["PATH"] += f":{self.outside}"
        for name, version, repeated in (("helper", "1", {"auth"}), ("other", "1", set()), ("helper", "2", {"auth"})):
            (self.outside / name).write_text(version)
            (self.outside / name).chmod(0o755)
            self.assertEqual(repeated, self.ran("-R", "auth"))

    def test_a_build_that_names_the_checkout_through_a_link_is_rejected_but_a_linked_build_folder_is_not(self):
        (self.root / "build").rename(self.outside / "elsewhere")
        (self.root / "build").symlink_to(self.outside / "elsewhere")
        self.assertEqual({"wal_test"}, self.ran("-R", "wal"))
        (self.outside / "link").symlink_to(self.root)
        (self.root / "build/release/CTestTestfile.cmake").write_text(DECLARATIONS.replace("ROOT", str(self.outside / "link")))
        self.assertEqual(set(), self.ran("-R", "wal", status=1))

    def test_an_archive_in_a_folder_of_another_repository_is_rejected(self):
        (self.root / ".git").rename(self.outside / ".git")
        self.assertEqual(set(), self.ran(status=1))

    def test_a_pass_with_other_sanitizer_options_does_not_count(self):
        with mock.patch.dict(os.environ, ASAN_OPTIONS="detect_leaks=0"):
            self.ran("-R", "wal")
        self.assertEqual({"wal_test"}, self.ran("-R", "wal"))
        with mock.patch.dict(os.environ, EDITOR="other"):
            self.assertEqual(set(), self.ran("-R", "wal"))

    def test_a_unit_test_in_python_depends_on_the_whole_catalogue(self):
        self.declare("set_tests_properties(guide PROPERTIES LABELS unit)")
        self.ran("-R", "guide|auth")
        (self.root / E2E / "catalogue.py").write_text(CATALOGUE + 'del TESTS["crash"]\n')
        self.assertEqual({"guide"}, self.ran("-R", "guide|auth"))

    def test_selecting_no_test_fails(self):
        self.ran("-L", "lost", status=1)

    def test_the_commit_is_not_an_input_but_the_version_is(self):
        def repeated(commit, version):
            script = (ROOT / "cmake/write_version.cmake").read_text()
            source = script.partition("[[")[2].partition("]]")[0].replace("@commit@", commit).replace("@VERSION@", version)
            command = ["c++", "-std=c++20", "-O2", f"-I{ROOT}", "-Wl,--build-id", "-xc++", "-", "-o", self.root / "build/release/bin/conclave"]
            subprocess.run(command, input=source + "int main() {}", text=True, check=True)
            return self.ran("-R", "auth")

        self.assertEqual({"auth"}, repeated("01234567", "0.6.0"))
        self.assertEqual(set(), repeated("89abcdef-dirty", "0.6.0"))
        self.assertEqual({"auth"}, repeated("89abcdef-dirty", "0.7.0"))


if __name__ == "__main__":
    unittest.main()
