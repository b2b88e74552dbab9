#!/usr/bin/env python3
"""Tests of the lint step: each tool reports a bug in a new file and passes a good one, and no record hides a finding.

Run it as .ci/lint_test.py, after scripts/install-deps --ci.
"""

import contextlib
import importlib.machinery
import importlib.util
import io
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parent.parent
LOADER = importlib.machinery.SourceFileLoader("lint", str(ROOT / ".ci/lint"))
lint = importlib.util.module_from_spec(importlib.util.spec_from_loader("lint", LOADER))
LOADER.exec_module(lint)

OLD = ".ci/lint-old-files"
MOVED = "namespace std { template <class T> T&& move(T& t) { return static_cast<T&&>(t); } }\nstruct Text { Text(Text&&); int size() const; };\n"
USED = "inline int Size(Text a) {\n  Text b = std::move(a);\n  return a.size() + b.size();\n}\n"
BUG = MOVED + USED
UNTYPED = "def f(x):\n    return x\n"
PAGE = "jepsen-style-tests/tools/chaos/page"
FROZEN = "jepsen-style-tests/e2e/compat/released/0123abc"
CONSOLE = {
    "server/console/biome.jsonc": (ROOT / "server/console/biome.jsonc").read_text(),
    "server/console/tsconfig.json": json.dumps(
        {"extends": str(ROOT / "server/console/tsconfig.json"), "compilerOptions": {"types": [], "lib": ["es2015"]}, "include": ["src", "test"]}
    ),
    str(lint.lint_web.REPORT): 'SCRIPTS = ("b.js", "a.js")\n',
}


def write(files):
    for path, text in files.items():
        pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(path).write_text(text)


def git(*arguments):
    subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a", "-c", "init.defaultBranch=main", *arguments], check=True, capture_output=True)


def commit(files, later=0):
    """Commits the files, and then `later` empty commits."""
    write(files)
    git("add", ".")
    for _ in range(1 + later):
        git("commit", "--allow-empty", "-m", "a")


class Checkout(unittest.TestCase):
    """A repository without commits on a machine without records. Two commits count as recent."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.folder / "cache"), LINT_BASE=""))
        self.enterContext(mock.patch.object(lint, "RUFF", str(ROOT / lint.RUFF)))
        self.enterContext(mock.patch.object(lint.lint_baseline, "RECENT_COMMITS", 2))
        self.configure = self.enterContext(mock.patch.object(lint.lint_cpp, "configure", side_effect=self.database))
        self.real_run = lint.lint_cpp.run
        self.runs = self.enterContext(mock.patch.object(lint.lint_cpp, "run", side_effect=self.real_run))
        self.enterContext(mock.patch.object(lint.lint_cpp, "OLDEST_PER_RUN", 0))
        self.flags = {}
        git("init", str(self.folder / "main"))
        self.enterContext(contextlib.chdir(self.folder / "main"))
        write({OLD: "", ".gitignore": "build\n", **{name: (ROOT / name).read_text() for name in (".clang-tidy", "ruff.toml")}})

    def database(self):
        """Joins the sources in the folder `joined`, and compiles each other source by itself."""
        write({"build/Unity/all.cxx": "".join(f'#include "{path}"\n' for path in sorted(pathlib.Path.cwd().glob("joined/*.cc")))})
        files = ["build/Unity/all.cxx", *sorted(map(str, pathlib.Path().glob("*.cc")))]
        compiler = f"c++ -std=c++20 -I{os.getcwd()} -Wall -Werror"
        return [{"command": f"{compiler} {self.flags.get(file, '')} -o a.o -c {file}", "file": file} for file in files]

    def lint(self, *arguments):
        self.runs.reset_mock()
        self.configure.reset_mock()
        with contextlib.redirect_stdout(io.StringIO()) as said:
            return lint.main(list(arguments)), said.getvalue()

    def work(self):
        """Returns how often the last run started clang-tidy, and how many files it compiled alone."""
        commands = [call.args[0] for call in self.runs.call_args_list]
        return sum(command[0] == "clang-tidy-16" for command in commands), sum("-fsyntax-only" in command for command in commands)

    def passes(self, *arguments, work=None):
        status, said = self.lint(*arguments)
        self.assertEqual(0, status, said)
        if work is not None:
            self.assertEqual(work, self.work())
        return said

    def fails(self, finding, *arguments):
        status, said = self.lint(*arguments)
        self.assertIn(finding, said)
        self.assertEqual(1, status)
        return said

    def clone(self, *options):
        target = tempfile.mkdtemp(dir=self.folder)
        git("clone", *options, pathlib.Path.cwd().as_uri(), target)
        return contextlib.chdir(target)

    def forget(self):
        shutil.rmtree(self.folder / "cache")


class ToolsTest(Checkout):
    def test_each_tool_finds_a_bug(self):
        cases = (
            ("a.cc", BUG, "a.cc:5:10: warning: 'a' used after it was moved"),
            ("a.h", "#pragma once\n" + BUG, "a.h:6:10: warning: 'a' used after it was moved"),
            ("b.cc", '#include "a/missing.h"\n', "'a/missing.h' file not found"),
            ("a/a.sh", "rm $1/*\n", "a/a.sh:1:1: error"),
            ("a/run", "#!/bin/bash\necho $1\n", "a/run:2:6: note: Double quote"),
            ("a/name.py", "print(a)\n", "a/name.py:1:7: F821 Undefined name"),
            ("a/a_test.py", "print(a)\n", "a/a_test.py:1:7: F821 Undefined name"),
            ("a/layout_test.py", "a=1\n", "a/layout_test.py:1:"),
            ("a/a.py", UNTYPED, "a/a.py:1: error: Function is missing a type annotation"),
            ("jepsen-style-tests/tools/chaos/b.py", UNTYPED, "b.py:1: error: Function is missing a type"),
            ("jepsen-style-tests/tools/cluster/c.py", UNTYPED, "c.py:1: error: Function is missing a type"),
            ("a/a.c", "#include <c.h>\n", "c.h:1:38: warning: implicit conversion"),
            ("server/console/src/a.ts", 'export const a: number = "1";\n', "src/a.ts(1,14): error TS2322"),
            ("server/console/src/b.tsx", "export const a = (b: number) => b === b;\n", "src/b.tsx:1: lint/suspicious/noSelfCompare"),
            ("server/console/test/a.ts", "export async function a() {}\na();\n", "test/a.ts:2: lint/nursery/noFloatingPromises"),
            (f"{PAGE}/a.js", "\nalert(misspelt);\n", "page/a.js:2: lint/correctness/noUndeclaredVariables"),
            (f"{PAGE}/b.js", "const shared = 1;\n", "page/b.js:1: lint/correctness/noUnusedVariables"),
            ("client/a.go", "func main() {}\n", "expected 'package'"),
            ("client/A.java", "class A { int a = 1 / 0; }\n", "[divzero]"),
        )
        commit({})
        commit({**CONSOLE, "client/c/c.h": "static inline char f(int a) { return a; }\n", **{path: text for path, text, _ in cases}})
        said = self.fails("To mend: ", "--changed")
        for path, _, finding in cases:
            with self.subTest(path=path):
                kind = lint.kind_of(path)
                self.assertIn(f"{kind} is not installed" if kind in lint.lint_languages.missing_kinds() else finding, said)

    def test_good_files_pass(self):
        write({**CONSOLE, f"{PAGE}/b.js": "const shared = 1;\n", f"{PAGE}/a.js": "alert(shared);\n", "a.cc": MOVED})
        write({"a/a.sh": '#!/bin/bash\necho "$1"\n', "a/a.py": "def f(x: int) -> int:\n    return x\n", "a/a_test.py": UNTYPED, "a/a.txt": "rm $1/*\n"})
        self.assertIn("lint: nothing found in the new files (1 c++, 1 shell, 3 python, 2 web, 0 c, 0 go, 0 java)\n", self.passes())

    def test_the_lock_file_names_no_package_host(self):
        packages = json.loads((ROOT / "server/console/package-lock.json").read_text())["packages"]
        self.assertEqual([], [name for name, package in packages.items() if "resolved" in package])

    def test_a_header_is_reported_with_the_source_that_includes_it(self):
        write({"a.h": "#pragma once\n" + BUG, "a.cc": '#include "a.h"\n'})
        self.assertEqual(1, self.fails("a.h:6:10").count("used after it was moved"))

    def test_old_files_are_linted_only_if_they_are_named(self):
        write({"a.cc": BUG, "a_test.py": "print( a)\n", OLD: "a.cc\na_test.py\n"})
        self.passes()
        self.assertNotIn("ruff-format", self.fails("F821", "a_test.py"))
        self.fails("a.cc:5:10", "./a.cc")

    def test_a_path_that_is_no_file_is_rejected(self):
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
            self.lint("absent.cc")
        self.assertIn("absent.cc", said.getvalue())

    def test_only_new_python_is_formatted(self):
        new, kept = ["jepsen-style-tests/script", f"{FROZEN}.py"], ["old.py", f"{FROZEN}/a.py"]
        write({OLD: "old.py\n", **dict.fromkeys(new + kept, "#!/usr/bin/env python3\na=1\n")})
        said = self.fails("run `.ci/lint --format`")
        self.assertEqual(new, [path for path in new + kept if path in said])
        self.passes("--format")
        self.assertEqual(new, [path for path in new + kept if "a = 1" in pathlib.Path(path).read_text()])
        self.passes()


class AloneTest(Checkout):
    def setUp(self):
        super().setUp()
        commit({"size.h": "#pragma once\nstruct Size { int bytes; };\n", "joined/a.cc": '#include "size.h"\n', OLD: "joined/old.cc\n"})

    def test_a_missing_include_fails_although_a_joined_source_has_it(self):
        for path in ("joined/new.cc", "joined/old.cc", "joined/new.h"):
            with self.subTest(path=path):
                write({path: "Size Get();\n"})
                for _ in range(2):
                    self.fails(f"{path} does not compile alone", "--changed")
                write({path: '#include "size.h"\nSize Get();\n'})
                self.passes("--changed")

    def test_a_header_must_not_depend_on_an_earlier_include(self):
        write({"b.h": "Size Get();\n", "b.cc": '#include "size.h"\n#include "b.h"\n'})
        self.fails("b.h does not compile alone", "--changed")

    def test_a_changed_header_is_compiled_with_its_source(self):
        commit({"b.h": '#include "size.h"\n', "b.cc": '#include "b.h"\nSize Get();\n'})
        self.passes("--changed", work=(1, 1))
        write({"b.h": "\n"})
        self.fails("b.cc does not compile alone", "--changed")

    def test_a_warning_of_gcc_fails(self):
        write({"joined/old.cc": "void F() { int unused; }\n"})
        self.fails("unused-variable", "--changed")

    def test_public_headers_are_compiled_as_their_users_see_them(self):
        write({"client/include/p/a.h": '#include "p/b.h"\n', "client/include/p/b.h": "int F();\n"})
        self.passes("--changed", work=(2, 2))


class RecordsTest(Checkout):
    """The file landed.cc has a finding, which shows whether a run trusts the files that landed before the recent commits."""

    def setUp(self):
        super().setUp()
        commit({"landed.cc": BUG + "int landed;\n", "old.cc": BUG + "int old;\n", OLD: "old.cc\n"}, later=2)

    def test_without_changes_neither_the_first_run_nor_the_next_starts_cmake(self):
        for _ in range(2):
            self.passes("--changed")
            self.configure.assert_not_called()

    def test_the_first_run_checks_recent_and_uncommitted_files(self):
        commit({"earlier.cc": BUG + "int earlier;\n"})
        commit({"recent.cc": BUG + "int recent;\n"}, later=1)
        write({"new file.h": BUG})
        said = self.fails("recent.cc:5:10", "--changed")
        self.assertIn("new file.h:5:10", said)
        self.assertEqual((2, 2), self.work())
        self.configure.assert_called_once()

    def test_the_first_run_checks_all_work_since_the_merge_base(self):
        for ref in ("refs/remotes/upstream/main", "refs/remotes/origin/main", "refs/tags/pushed"):
            with self.subTest(ref=ref), self.clone(), mock.patch.dict(os.environ, LINT_BASE="pushed"):
                git("update-ref", ref, "HEAD")
                commit({"a.cc": BUG}, later=2)
                self.assertNotIn("landed.cc", self.fails("a.cc:5:10", "--changed"))
                self.forget()

    def test_a_change_after_any_run_is_checked_however_many_commits_follow(self):
        self.passes(".gitignore")
        commit({"a.cc": BUG}, later=3)
        self.assertNotIn("landed.cc", self.fails("a.cc:5:10", "--changed"))

    def test_a_finding_stays_after_an_interrupted_and_a_failed_first_run(self):
        commit({"a.cc": BUG, "b.cc": MOVED})
        with mock.patch.object(lint.lint_cpp, "configure", side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt):
            self.lint("--changed")
        commit({}, later=2)
        for work in ((2, 2), (1, 0)):
            self.fails("a.cc:5:10", "--changed")
            self.assertEqual(work, self.work())

    def test_a_killed_clang_tidy_is_no_pass(self):
        write({"a.cc": MOVED})
        with mock.patch.object(lint.lint_cpp, "run", lambda words: (-9, "1 warning generated.\n") if "--quiet" in words else self.real_run(words)):
            self.fails("exited with status -9", "--changed")
        self.passes("--changed", work=(1, 0))

    def test_a_file_that_is_edited_during_its_check_gets_no_record(self):
        write({"a.cc": BUG})
        with mock.patch.object(lint.lint_cpp, "run", lambda words: ("--quiet" in words and write({"a.cc": MOVED})) or self.real_run(words)):
            self.passes("--changed")
        write({"a.cc": BUG})
        self.fails("a.cc:5:10", "--changed")

    def test_a_header_that_fails_in_one_unit_gets_no_record(self):
        write({"a.h": f"{MOVED}#ifdef USE\n{USED}#endif\n", "a.cc": '#include "a.h"\n', "b.cc": '#define USE\n#include "a.h"\n'})
        for _ in range(2):
            self.fails("a.h:6:10", "--changed")

    def test_a_clone_at_another_path_checks_only_its_change(self):
        commit({"landed.cc": MOVED, "a.cc": "#include <stddef.h>\n"})
        self.passes(work=(2, 2))
        with self.clone():
            self.passes(work=(0, 0))
            write({"a.cc": "int a;\n"})
            self.passes("--changed", work=(1, 1))

    def test_a_move_needs_no_check_unless_the_code_changes(self):
        commit({"one/x.h": "int X();\n", "one/y.h": "int Y();\n", "a.cc": '#include "one/x.h"\n#include "one/y.h"\n'})
        self.passes("--changed")
        git("mv", "one", "two")
        git("mv", "landed.cc", "moved.cc")
        write({"a.cc": '#include "two/y.h"\n\n#include "two/x.h"\n'})
        self.passes("--changed", work=(0, 0))
        write({"a.cc": '#include "two/y.h"\n'})
        self.passes("--changed", work=(1, 1))

    def test_a_file_that_leaves_the_old_files_is_linted(self):
        git("mv", "old.cc", "moved.cc")
        write({OLD: "moved.cc\n"})
        self.passes("--changed", work=(0, 0))
        commit({OLD: ""})
        self.fails("moved.cc:5:10", "--changed")
        self.forget()
        self.fails("moved.cc:5:10", "--changed")

    def test_new_checks_apply_to_all_files_unless_they_landed_before_the_first_run(self):
        write({".clang-tidy": "Checks: -*,bugprone-use-after-move\n"})
        self.fails("landed.cc:5:10", "--changed")
        commit({})
        self.fails("landed.cc:5:10", "--changed")
        self.forget()
        self.passes("--changed", work=(0, 0))

    def test_a_record_holds_only_for_its_checks_and_its_tool(self):
        write({"a.cc": BUG, ".clang-tidy": "Checks: -*,bugprone-sizeof-container\n"})
        self.passes("--changed")
        git("checkout", ".clang-tidy")
        self.fails("a.cc:5:10", "--changed")
        write({"a.cc": MOVED})
        self.passes("--changed", work=(1, 1))
        with mock.patch.object(lint.lint_memory, "version_of", return_value="another version"):
            self.passes("--changed", work=(1, 1))

    def test_a_shallow_clone_is_no_pass_without_a_baseline_and_hides_nothing_from_later_runs(self):
        commit({"a.cc": BUG})
        with self.clone("--depth=1"):
            for _ in range(2):
                status, said = self.lint("--changed")
                self.assertEqual(77, status)
                self.assertIn("git fetch --deepen", said)
            write({OLD: "old.cc\nlanded.cc\na.cc\n"})
            self.assertEqual(77, self.lint()[0])
            self.passes("--again")
        self.assertNotIn("can miss", self.fails("a.cc:5:10", "--changed"))
        commit({"a.cc": MOVED})
        with self.clone("--depth=1"):
            self.passes("--changed")
        commit({"b.cc": BUG + "int b;\n"})
        with self.clone("--depth=1"):
            self.fails("b.cc:5:10", "--changed")

    def test_an_archive_warns_and_checks_later_changes(self):
        shutil.rmtree(".git")
        git("init")
        self.assertIn("can miss older changes", self.passes("--changed", work=(0, 0)))
        write({"a.cc": BUG})
        self.assertNotIn("landed.cc", self.fails("a.cc:5:10", "--changed"))

    def test_the_full_lint_runs_clang_tidy_on_the_baseline_too(self):
        self.passes("--changed")
        self.fails("landed.cc:5:10")
        self.assertEqual((1, 0), self.work())

    def test_the_full_lint_sees_a_changed_include_and_again_ignores_all_records(self):
        write({"a.h": MOVED, "landed.cc": f'#include "a.h"\n#ifdef USE\n{USED}#endif\n'})
        self.passes(work=(1, 1))
        self.passes(work=(0, 0))
        self.passes("--again", work=(1, 2))
        write({"a.h": MOVED + "#define USE\n"})
        self.passes("--changed")
        self.fails("landed.cc:5:10")

    def test_a_failure_removes_the_record_of_an_unchanged_file(self):
        write({"a.h": "struct Needed {};\n", "a.cc": '#include <stddef.h>\n#include "a.h"\nNeeded needed;\n'})
        self.passes("--changed")
        write({"a.h": "\n"})
        self.passes("--changed")
        self.fails("a.cc does not compile alone", "--again")
        self.fails("a.cc does not compile alone", "--changed")

    def test_the_full_lint_compiles_the_files_in_turn_and_so_finds_a_dropped_include(self):
        write({"a.h": "struct Needed {};\n", "a.cc": '#include <stddef.h>\n#include "a.h"\nNeeded needed;\n', OLD: "old.cc\nlanded.cc\na.cc\na.h\n"})
        self.passes()
        write({"a.h": "\n"})
        self.passes()
        lint.lint_cpp.OLDEST_PER_RUN = 1
        for _ in ("landed.cc", "old.cc"):
            self.passes(work=(0, 1))
        self.fails("a.cc does not compile alone")

    def test_a_named_file_is_compiled_although_it_has_passed(self):
        write({"a.cc": "int F(long a) { return a; }  // NOLINT\n"})
        self.passes("a.cc")
        self.flags = {"a.cc": "-Wconversion"}
        self.fails("a.cc does not compile alone", "a.cc")

    def test_a_file_of_the_baseline_is_checked_from_its_failure_until_it_passes(self):
        self.flags = {"old.cc": "-include absent.h"}
        self.passes("--changed")
        self.fails("old.cc does not compile alone", "--again")
        self.fails("old.cc does not compile alone", "--changed")
        self.flags = {}
        write({"landed.cc": MOVED})
        self.passes("--changed", work=(1, 2))
        self.passes("--changed", work=(0, 0))

    def test_changed_with_again_ignores_the_records_and_keeps_the_baseline(self):
        write({"a.cc": MOVED})
        self.passes("--changed")
        self.passes("--changed", "--again", work=(1, 1))

    def test_each_unit_is_checked_and_recorded_with_its_own_flags(self):
        write({"landed.cc": MOVED, **dict.fromkeys(("a.cc", "b.cc"), f"{MOVED}#ifdef USE\n{USED}#endif\n")})
        self.passes()
        self.flags = {"b.cc": "-DUSE"}
        self.assertNotIn("a.cc", self.fails("b.cc:6:10"))
        self.assertEqual((1, 0), self.work())

    def test_a_second_run_in_the_checkout_does_not_replace_a_unit(self):
        write({"a.cc": f"{MOVED}#ifdef USE\n{USED}#endif\n", "b.cc": MOVED})
        self.flags = {"a.cc": "-DUSE"}
        others = ["b.cc"]

        def run(words):
            if "--quiet" in words and others:
                self.assertEqual(0, lint.main([others.pop()]))
            return self.real_run(words)

        with mock.patch.object(lint.lint_cpp, "run", run):
            self.fails("a.cc:6:10", "a.cc")


if __name__ == "__main__":
    unittest.main()
