#!/usr/bin/env python3
"""Tests that no file escapes the lint: it counts as changed unless the recorded commit vouches for it."""

import contextlib
import io
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
import changed  # noqa: E402

FILES = ["a.cc", "b.cc", "old.cc"]


def commit():
    git = ["git", "-c", "user.name=a", "-c", "user.email=a"]
    for command in (["init", "-q"], ["add", "."], ["commit", "-q", "-m", "a"]):
        subprocess.run([*git, *command], check=True)


def write(path, text):
    pathlib.Path(path).parent.mkdir(exist_ok=True)
    pathlib.Path(path).write_text(text)


class ChangedTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        for path in (*FILES, changed.CHECKS):
            write(path, path)
        write(changed.OLD_FILES, "old.cc\n")
        commit()
        write(changed.RECORD, changed.git("rev-parse", "HEAD"))
        commit()

    def test_nothing_has_changed_at_first(self):
        self.assertEqual([], changed.among(FILES))

    def test_a_change_counts_however_many_commits_follow(self):
        write("a.cc", "changed")
        self.assertEqual(["a.cc"], changed.among(FILES))
        for number in range(25):
            write("other", str(number))
            commit()
        self.assertEqual(["a.cc"], changed.among(FILES))

    def test_untracked_and_moved_files_count(self):
        pathlib.Path("a.cc").rename("moved.cc")
        commit()
        write("new file.cc", "")
        self.assertEqual(["moved.cc", "new file.cc"], changed.among(["b.cc", "moved.cc", "new file.cc"]))

    def test_a_file_that_is_no_longer_old_counts(self):
        write(changed.OLD_FILES, "")
        self.assertEqual(["old.cc"], changed.among(FILES))

    def test_all_files_count_when_the_checks_change(self):
        write(changed.CHECKS, "more")
        self.assertEqual(FILES, changed.among(FILES))

    def test_all_files_count_without_the_recorded_commit(self):
        for record in ("1" * 40, "", "b.cc"):
            write(changed.RECORD, record)
            self.assertEqual(FILES, changed.among(FILES))


if __name__ == "__main__":
    unittest.main()
