#!/usr/bin/env python3
"""Tests of the step that compiles files by themselves: it finds a lacking include, and every file has its turn.

Run it as .ci/alone_test.py.
"""

import contextlib
import datetime
import importlib.machinery
import importlib.util
import io
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parent.parent
LOADER = importlib.machinery.SourceFileLoader("alone", str(ROOT / ".ci/alone"))
alone = importlib.util.module_from_spec(importlib.util.spec_from_loader("alone", LOADER))
LOADER.exec_module(alone)

FIRST = datetime.date(2026, 12, 22)
COMMAND = ["g++", "-std=c++20", "-I.", "-Wall", "-Werror", "-fsyntax-only"]
FILES = {
    "a/size.h": "#pragma once\nstruct Size { int bytes; };\n",
    "a/good.h": '#pragma once\n#include "a/size.h"\ninline int BytesOf(Size size) { return size.bytes; }\n',
    "a/good.cc": '#include "a/good.h"\n',
    "a/lacking.h": "#pragma once\ninline int Twice(Size size) { return 2 * size.bytes; }\n",
    "a/lacking.cc": '#include "a/lacking.h"\n',
    "a/second.h": "#pragma once\ninline int Thrice(Size size) { return 3 * size.bytes; }\n",
    "a/second.cc": '#include "a/size.h"\n#include "a/second.h"\n',
}
PUBLIC_FILES = {
    "client/include/p/public.h": '#pragma once\n#include "p/other.h"\n',
    "client/include/p/other.h": "#pragma once\n",
    "a/user.cc": '#include "a/size.h"\n#include "p/public.h"\n#include "p/other.h"\n',
}


class AloneTest(unittest.TestCase):
    def setUp(self):
        root = self.enterContext(tempfile.TemporaryDirectory())
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(root)
        self.write(FILES)
        commands = {path: COMMAND for path in FILES if path.endswith(".cc")}
        self.commands = self.enterContext(mock.patch.object(alone, "read_commands", return_value=commands))
        git = ["git", "-c", "user.name=a", "-c", "user.email=a"]
        for command in (["init", "-q"], ["add", "."], ["commit", "-q", "-m", "a"]):
            subprocess.run([*git, *command], check=True)

    def write(self, files: dict[str, str]) -> None:
        for path, text in files.items():
            pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
            pathlib.Path(path).write_text(text)

    def said(self, *arguments: str) -> tuple[int, str]:
        with contextlib.redirect_stdout(io.StringIO()) as said:
            return alone.main(list(arguments)), said.getvalue()

    def test_a_lacking_include_is_found(self):
        for path, unit in (("a/lacking.cc", "a/lacking.cc"), ("a/lacking.h", "a/lacking.cc"), ("a/second.h", "a/second.h")):
            with self.subTest(path=path):
                status, said = self.said(path)
                self.assertEqual(1, status)
                self.assertRegex(said, "Size.+ was not declared")
                self.assertIn(f"Again: .ci/alone {unit}\n", said)

    def test_good_files_pass(self):
        for path in ("a/size.h", "a/good.h", "a/second.cc"):
            self.assertEqual((0, "alone: 1 of 1 files compile by themselves\n"), self.said(path))

    def test_public_headers_are_compiled_as_their_users_see_them(self):
        self.write(PUBLIC_FILES)
        self.commands.return_value = {"a/good.cc": COMMAND, "a/user.cc": [*COMMAND, "-Iclient/include"]}
        self.assertEqual(self.said("client/include/p/public.h", "client/include/p/other.h")[0], 0)

    def test_a_path_that_is_no_such_file_is_refused(self):
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
            self.said("a/god.cc")
        self.assertIn("a/god.cc", said.getvalue())

    def test_changed_files_are_compiled_every_day(self):
        status, said = self.said("--day", "2026-12-22")
        self.assertEqual(1, status)
        self.assertIn("`.ci/alone --day 2026-12-22`", said)
        self.assertIn("alone: 2 of 4 files", said)

    def test_changed_takes_no_share_of_the_day(self):
        with mock.patch.object(alone, "share_of", return_value={"a/lacking.cc"}):
            with mock.patch.object(alone.changed, "among", return_value=["a/good.h"]):
                self.assertEqual((0, "alone: 1 of 1 files compile by themselves\n"), self.said("--changed"))
                self.assertIn("alone: 1 of 2 files", self.said()[1])

    def test_every_file_has_its_turn_once(self):
        units = {f"a/{number}.cc" for number in range(1000)}
        days = [FIRST + datetime.timedelta(days) for days in range(alone.SHARES)]
        shares = [alone.share_of(units, day) for day in days]
        self.assertEqual(len(units), sum(map(len, shares)))
        self.assertEqual(units, set().union(*shares))
        self.assertLess(max(map(len, shares)), 2 * len(units) / alone.SHARES)


if __name__ == "__main__":
    unittest.main()
