#!/usr/bin/env python3
"""Tests of the lint step: each tool reports a bug in a new file, passes a good one, and old files are left alone.

Run it as .ci/lint_test.py, after scripts/install-deps --ci.
"""

import contextlib
import importlib.machinery
import importlib.util
import io
import json
import os
import pathlib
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

MOVED = "namespace std { template <class T> T&& move(T& t) { return static_cast<T&&>(t); } }\n" \
        "struct Text { Text(Text&&); int size() const; };\n"
USED = "inline int Size(Text a) {\n  Text b = std::move(a);\n  return a.size();\n}\n"
PAGE = "jepsen-style-tests/tools/chaos/page"
CONSOLE = {
    "server/console/biome.jsonc": (ROOT / "server/console/biome.jsonc").read_text(),
    "server/console/tsconfig.json": json.dumps({
        "extends": str(ROOT / "server/console/tsconfig.json"), "compilerOptions": {"types": []}, "include": ["src", "test"]}),
}


class LintTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.memory = folder.name

    def said(self, files: dict[str, str], old: str = "", arguments: tuple[str, ...] = ()) -> tuple[int, str]:
        """The status and the output of a run in a repository that holds the files."""
        before = os.getcwd()
        with tempfile.TemporaryDirectory() as root, contextlib.redirect_stdout(io.StringIO()) as said:
            subprocess.run(["git", "init", "-q", root], check=True)
            os.chdir(root)
            try:
                checks = (ROOT / ".clang-tidy").read_text()
                for path, text in {".ci/lint-old-files": old, ".clang-tidy": checks, **files}.items():
                    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
                    pathlib.Path(path).write_text(text)
                memory = mock.patch.dict(os.environ, XDG_CACHE_HOME=self.memory)
                with memory, mock.patch.multiple(lint, prepare_cpp=self.write_database, RUFF=str(ROOT / lint.RUFF)):
                    return lint.main(list(arguments)), said.getvalue()
            finally:
                os.chdir(before)

    def write_database(self) -> None:
        lint.DATABASE.parent.mkdir(parents=True)
        command = f"c++ -std=c++20 -I{os.getcwd()} -c a/a.cc"
        lint.DATABASE.write_text(json.dumps([{"directory": os.getcwd(), "command": command, "file": "a/a.cc"}]))

    def test_each_tool_finds_a_bug(self):
        for path, text, finding in (
            ("a/a.cc", MOVED + USED, "a/a.cc:5:10: warning: 'a' used after it was moved"),
            ("a/a.h", "#pragma once\n" + MOVED + USED, "a/a.h:6:10: warning: 'a' used after it was moved"),
            ("a/a.cc", '#include "a/missing.h"\n', "'a/missing.h' file not found"),
            ("a/a.sh", "rm $1/*\n", "a/a.sh:1:1: error"),
            ("a/run", "#!/bin/bash\necho $1\n", "a/run:2:6: note: Double quote"),
            ("a/a.py", "print(a)\n", "a/a.py:1:7: F821 Undefined name"),
            ("a/a_test.py", "print(a)\n", "a/a_test.py:1:7: F821 Undefined name"),
            ("a/a.py", "def f(x):\n    return x\n", "a/a.py:1: error: Function is missing a type annotation"),
            ("jepsen-style-tests/tools/chaos/a.py", "def f(x):\n    return x\n", "a.py:1: error: Function is missing a type"),
            ("jepsen-style-tests/tools/cluster/a.py", "def f(x):\n    return x\n", "a.py:1: error: Function is missing a type"),
        ):
            with self.subTest(path=path, text=text):
                status, said = self.said({path: text})
                self.assertIn(finding, said)
                self.assertIn("To mend: ", said)
                self.assertEqual(1, status)

    def test_the_c_header_is_checked_as_c99(self) -> None:
        status, said = self.said({"client/c/a.h": "static inline char f(int a) { return a; }\n", "a/a.c": "#include <a.h>\n"})
        self.assertIn("a.h:1:38: warning: implicit conversion", said)
        self.assertEqual(1, status)

    def test_go_and_java_are_checked_where_they_are_installed(self) -> None:
        files = {"client/a.go": "func main() {}\n", "client/A.java": "class A { int a = 1 / 0; }\n"}
        with mock.patch.object(lint.changed, "among", return_value=[]):
            _, said = self.said(files, arguments=("--changed",))
        for kind, finding in (("go", "expected 'package'"), ("java", "[divzero]")):
            self.assertIn(f"{kind} is not installed" if kind in lint.lint_languages.missing_kinds() else finding, said)

    def test_the_console_and_its_tests_are_linted_and_type_checked(self) -> None:
        for path, text, finding in (
            ("src/a.ts", 'export const a: number = "1";\n', "src/a.ts(1,14): error TS2322"),
            ("src/a.tsx", "export const a = (b: number) => b === b;\n", "src/a.tsx:1: lint/suspicious/noSelfCompare"),
            ("test/a.ts", "export async function a() {}\na();\n", "test/a.ts:2: lint/nursery/noFloatingPromises"),
        ):
            with self.subTest(path=path):
                status, said = self.said({**CONSOLE, f"server/console/{path}": text})
                self.assertIn(finding, said)
                self.assertEqual(1, status)

    def test_the_scripts_of_the_report_share_their_names(self) -> None:
        files = {**CONSOLE, str(lint.lint_web.REPORT): 'SCRIPTS = ("b.js", "a.js")\n', f"{PAGE}/b.js": "const shared = 1;\n"}
        self.assertEqual(0, self.said({**files, f"{PAGE}/a.js": "alert(shared);\n"})[0])
        status, said = self.said({**files, f"{PAGE}/a.js": "\nalert(misspelt);\n"})
        self.assertIn("page/a.js:2: lint/correctness/noUndeclaredVariables", said)
        self.assertIn("page/b.js:1: lint/correctness/noUnusedVariables", said)
        self.assertEqual(1, status)

    def test_the_lock_file_names_no_package_host(self) -> None:
        packages = json.loads((ROOT / "server/console/package-lock.json").read_text())["packages"]
        self.assertEqual([], [name for name, package in packages.items() if "resolved" in package])

    def test_a_header_is_reported_with_the_source_that_includes_it(self):
        _, said = self.said({"a/a.h": "#pragma once\n" + MOVED + USED, "a/a.cc": '#include "a/a.h"\n'})
        self.assertEqual(1, said.count("used after it was moved"))

    def test_good_files_pass(self):
        status, said = self.said({
            "a/a.cc": MOVED + "int Size(Text a) { return a.size(); }\n",
            "a/a.sh": '#!/bin/bash\necho "$1"\n',
            "a/a.py": "def f(x: int) -> int:\n    return x\n",
            "a/a_test.py": "def f(x):\n    return x\n",
            "a/a.txt": "rm $1/*\n",
        })
        self.assertEqual((0, "lint: nothing found in the new files (1 c++, 1 shell, 2 python, 0 web, 0 c, 0 go, 0 java)\n"), (status, said))

    def test_what_has_not_changed_is_not_looked_at_again(self):
        files = {"a/a.h": "#pragma once\n" + MOVED, "a/a.cc": '#include "a/a.h"\nint Size(Text a) { return a.size(); }\n'}
        looked = []
        run = lint.run
        with mock.patch.object(lint, "run", lambda command: looked.append(command[0]) or run(command)):
            for text in (files["a/a.h"], files["a/a.h"], files["a/a.h"] + "// more\n"):
                self.assertEqual(0, self.said({**files, "a/a.h": text})[0])
            self.assertEqual(["clang-tidy-16"] * 2, looked)
            # Also not what was found: only what is clean is remembered.
            for _ in range(2):
                self.assertEqual(1, self.said({**files, "a/a.cc": files["a/a.cc"] + USED})[0])
            self.assertEqual(["clang-tidy-16"] * 4, looked)

    def test_the_cache_hits_in_a_clone_at_any_path(self) -> None:
        system = pathlib.Path(self.memory, "m.h")
        system.touch()
        with mock.patch.object(lint, "run", wraps=lint.run) as run:
            for parent in (system.with_name("a"), system.with_name("z")):
                parent.mkdir()
                with mock.patch.object(tempfile, "tempdir", str(parent)):
                    self.assertEqual(0, self.said({"a/a.cc": f'#include "{system}"\n'})[0])
        self.assertEqual(1, run.call_count)

    def test_changed_leaves_out_only_unchanged_cpp(self):
        files = {"a/a.cc": MOVED + USED, "a/b.cc": MOVED + USED, "a/a.py": "print(a)\n"}
        with mock.patch.object(lint.changed, "among", return_value=["a/b.cc"]):
            _, said = self.said(files, arguments=("--changed",))
        self.assertNotIn("a/a.cc", said)
        self.assertIn("a/b.cc:5:10: warning", said)
        self.assertIn("a/a.py:1:7: F821", said)

    def test_old_files_are_left_alone(self):
        files = {"a/a.cc": "no C++", "a/a.py": "print(a)\n", "a/b.py": "print(b)\n"}
        _, said = self.said(files, old="a/a.cc\na/a.py\n")
        self.assertNotIn("a/a.", said)
        self.assertIn("a/b.py:1:7: F821", said)


if __name__ == "__main__":
    unittest.main()
