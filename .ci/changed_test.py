#!/usr/bin/env python3
"""Tests which C++ files tier 2 lints: all that changed since the last landed commit, unless they only moved."""

import contextlib
import io
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True
import changed  # noqa: E402

FILES = ["a.cc", "b.cc", "old.cc"]
SOURCE = '#include "one/x.h"\n#include "two/y.h"\n\nint a;\n'


def commit():
    git = ["git", "-c", "user.name=a", "-c", "user.email=a"]
    for command in (["-c", "init.defaultBranch=main", "init", "-q"], ["add", "."], ["commit", "-q", "-m", "a"]):
        subprocess.run([*git, *command], check=True)


def write(path, text):
    pathlib.Path(path).parent.mkdir(exist_ok=True)
    pathlib.Path(path).write_text(text)


def advance() -> None:
    write(changed.RECORD, changed.git("rev-parse", "HEAD"))
    commit()


class ChangedTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(mock.patch.dict(os.environ, LINT_BASE=""))
        for path in (*FILES, changed.CHECKS):
            write(path, path)
        write(changed.OLD_FILES, "old.cc\n")
        write("a.cc", SOURCE)
        commit()
        advance()
        write("work.h", "a C++ change after the base")
        commit()

    def test_unchanged_files_do_not_count(self) -> None:
        self.assertEqual(["work.h"], changed.among([*FILES, "work.h"]))

    def test_a_change_counts_however_many_commits_follow(self):
        write("a.cc", "changed")
        self.assertEqual(["a.cc"], changed.among(FILES))
        for number in range(25):
            write("other", str(number))
            commit()
        self.assertEqual(["a.cc"], changed.among(FILES))

    def test_a_fresh_clone_checks_only_the_work_after_the_last_advance(self) -> None:
        advance()
        write("b.cc", "changed")
        commit()
        changed.git("clone", "-q", ".", "clone")
        with contextlib.chdir("clone"):
            write(changed.OLD_FILES, "old.cc\nother.cc\n")  # a modified file must not hide the work
            self.assertEqual(["b.cc"], changed.among([*FILES, "work.h"]))

    def test_the_merge_base_overrides_the_record(self):
        changed.git("clone", "-q", ".", ".git/clone")
        changed.git("switch", "-q", "-c", "topic")
        for checkout in (".", ".git/clone"):
            with contextlib.chdir(checkout):
                write("a.cc", "changed")
                self.assertEqual(["a.cc"], changed.among([*FILES, "work.h"]))
                commit()
                advance()
                write("b.cc", "changed")
                commit()
                self.assertEqual(["a.cc", "b.cc"], changed.among([*FILES, "work.h"]))

    def test_a_push_is_compared_with_the_previous_head(self):
        os.environ["LINT_BASE"] = changed.git("rev-parse", "HEAD").strip()
        write("a.cc", "changed")
        commit()
        self.assertEqual(["a.cc"], changed.among([*FILES, "work.h"]))

    def test_a_shallow_clone_checks_all_files(self) -> None:
        changed.git("clone", "-q", "--depth=1", pathlib.Path.cwd().as_uri(), "clone")
        with contextlib.chdir("clone"):
            self.assertEqual(FILES, changed.among(FILES))

    def test_advancing_after_the_last_cpp_change_hides_nothing(self) -> None:
        write("a.cc", "changed")
        commit()
        for number in range(2):
            advance()
            self.assertEqual(["a.cc"], changed.among(FILES))
            write("README.md", str(number))
            commit()
            self.assertEqual(["a.cc"], changed.among(FILES))

    def test_an_untracked_file_counts(self) -> None:
        write("new file.cc", "")
        self.assertEqual(["new file.cc"], changed.among([*FILES, "new file.cc"]))

    def test_a_moved_file_counts_only_if_its_code_changed(self) -> None:
        pathlib.Path("a.cc").rename("moved.cc")
        commit()
        self.assertEqual([], changed.among(["moved.cc"]))
        write("moved.cc", SOURCE.replace("one/", "three/"))
        self.assertEqual([], changed.among(["moved.cc"]))
        write("moved.cc", SOURCE + "int b;\n")
        self.assertEqual(["moved.cc"], changed.among(["moved.cc"]))

    def test_other_include_paths_in_another_order_do_not_count(self) -> None:
        write("a.cc", '#include "base/net/y.h"\n\n#include "one/x.h"\n\nint a;\n')
        self.assertEqual([], changed.among(FILES))

    def test_an_added_removed_or_replaced_include_counts(self) -> None:
        for text in ("#include <map>\n" + SOURCE, SOURCE.partition("\n")[2], SOURCE.replace("x.h", "z.h")):
            write("a.cc", text)
            self.assertEqual(["a.cc"], changed.among(FILES))

    def test_a_moved_old_file_counts_unless_it_stays_on_the_list(self) -> None:
        pathlib.Path("old.cc").rename("moved.cc")
        self.assertEqual(["moved.cc"], changed.among(["moved.cc"]))
        write(changed.OLD_FILES, "moved.cc\n")
        self.assertEqual([], changed.among(["moved.cc"]))

    def test_a_file_that_is_no_longer_old_counts(self):
        write(changed.OLD_FILES, "")
        self.assertEqual(["old.cc"], changed.among(FILES))

    def test_all_files_count_when_the_checks_change(self):
        write(changed.CHECKS, "more")
        self.assertEqual(FILES, changed.among(FILES))

    def test_all_files_count_without_the_recorded_commit(self):
        unrelated = changed.git("-c", "user.name=a", "-c", "user.email=a", "commit-tree", "-m", "b", "HEAD~1^{tree}")
        for record in ("1" * 40, "", "b.cc", "HEAD~1", unrelated):
            write(changed.RECORD, record)
            self.assertEqual(FILES, changed.among(FILES))


if __name__ == "__main__":
    unittest.main()
