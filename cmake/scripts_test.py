"""Tests the scripts that the build runs: the compiler launcher, the check of the sources' marks, and the record of the commit."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest

CMAKE = pathlib.Path(__file__).resolve().parent


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conclave build ")))
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder)}

    def execute(self, *command, check=True):
        return subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, check=check)


class CompileTest(InFolder):
    def compile(self, code, *options):
        (self.folder / "a b.cc").write_text(code)
        return self.execute(CMAKE / "compile", self.folder, "ccache", "c++", "-Wall", *options, "-c", "a b.cc", check=False)

    def assert_compiled_once(self):
        self.assertIn("cache_miss\t1", self.execute("ccache", "--print-stats").stdout.splitlines())

    def test_builds_with_and_without_werror_share_an_object(self):
        for options in ([], ["-Werror"]):
            self.assertEqual(self.compile("void F() {}", *options).returncode, 0)
        self.assert_compiled_once()

    def test_a_warning_fails_only_with_werror_even_if_it_is_cached(self):
        for options, status in ((["-Werror"], 1), ([], 0), (["-Werror"], 1)):
            done = self.compile("void F() { int unused; }", *options)
            self.assertEqual(done.returncode, status)
            self.assertIn("unused variable", done.stderr)
        self.assert_compiled_once()

    def test_an_error_always_fails(self):
        for options in ([], ["-Werror"]):
            done = self.compile("void F() { G(); }", *options)
            self.assertEqual(done.returncode, 1)
            self.assertIn("not declared", done.stderr)

    def test_clang_shares_an_object_between_builds_until_a_precompiled_header_changes(self):
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.25)\nproject(p CXX)\nadd_executable(a a.cc)\ntarget_precompile_headers(a PRIVATE a.h)\n"
        )
        (self.folder / "a.cc").write_text("int main() { return kStatus; }")
        for build, status in (("one", 3), ("two", 3), ("three", 4)):
            (self.folder / "a.h").write_text(f"constexpr int kStatus = {status};")
            self.execute(
                "cmake",
                "-G",
                "Ninja",
                "-B",
                build,
                "-DCMAKE_CXX_COMPILER=clang++-19",
                "-DCMAKE_CXX_FLAGS=-Xclang -fno-pch-timestamp",
                f"-DCMAKE_CXX_COMPILER_LAUNCHER={CMAKE}/compile;{self.folder};ccache",
            )
            self.execute("ninja", "-C", build, "CMakeFiles/a.dir/cmake_pch.hxx.pch")
            time.sleep(1.1)  # ccache stores nothing that depends on a file of the current second
            self.execute("ninja", "-C", build)
            self.assertEqual(self.execute(f"{build}/a", check=False).returncode, status)
        self.assertIn("direct_cache_hit\t1", self.execute("ccache", "--print-stats").stdout.splitlines())

        # An upgrade gives the header an old date. An object of the stale precompiled header must not outlive a clean.
        (self.folder / "a.h").write_text("constexpr int kStatus = 5;")
        os.utime(self.folder / "a.h", (1, 1))
        (self.folder / "a.cc").touch()
        time.sleep(1.1)
        for target in ("all", "clean", "all"):
            self.execute("ninja", "-C", "three", target)
        self.assertEqual(self.execute("three/a", check=False).returncode, 5)
        self.assertIn("/var/lib/dpkg/status", self.execute("ninja", "-C", "three", "-t", "deps").stdout)

    def test_a_clone_at_another_path_shares_joined_objects_until_a_source_changes(self):
        plain = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for compiler, flags in (("clang++-19", "-Xclang -fno-pch-timestamp"), ("g++", "")):
            for clone, status in (("with space", 3), ("one", 3), ("a/longer-path", 3), ("three", 4)):
                root = plain / compiler / clone
                (root / "src").mkdir(parents=True)
                (root / "CMakeLists.txt").write_text(
                    "cmake_minimum_required(VERSION 3.25)\nproject(p CXX)\nadd_executable(a src/a.cc src/b.cc)\n"
                    "set_target_properties(a PROPERTIES UNITY_BUILD ON)\ntarget_precompile_headers(a PRIVATE <stdio.h>)\n"
                    "target_include_directories(a PRIVATE ${PROJECT_SOURCE_DIR})\n"
                    'target_compile_options(a PRIVATE "-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")\n'
                )
                (root / "src/a.cc").write_text("int F();\nint main() { puts(__FILE__); return F(); }")
                (root / "src/b.cc").write_text(f"int F() {{ return {status}; }}")
                build = root / "build/dev"
                options = [f"-DCMAKE_CXX_COMPILER={compiler}", f"-DCMAKE_CXX_FLAGS={flags}"]
                self.execute("cmake", "-GNinja", root, "-B", build, *options, f"-DCMAKE_CXX_COMPILER_LAUNCHER={CMAKE}/compile;{root};ccache")
                time.sleep(1.1)
                self.execute("ninja", "-C", build, f"CMakeFiles/a.dir/cmake_pch.hxx.{'gch' if compiler == 'g++' else 'pch'}")
                time.sleep(1.1)
                self.execute("ccache", "--zero-stats")
                self.execute("ninja", "-C", build)
                self.assertEqual("direct_cache_hit\t1" in self.execute("ccache", "--print-stats").stdout, clone == "a/longer-path")
                done = self.execute(build / "a", check=False)
                self.assertEqual((done.returncode, done.stdout), (status, "src/a.cc\n"))
                self.assertIn("no work to do", self.execute("ninja", "-C", build).stdout)
                (root / "src/b.cc").touch()
                self.assertIn("Building", self.execute("ninja", "-C", build, "-n").stdout)


class SourceMarksTest(InFolder):
    def test_only_a_new_or_lost_mark_reruns_cmake(self):
        (self.folder / "CMakeLists.txt").write_text(
            f'cmake_minimum_required(VERSION 3.25)\nproject(p NONE)\ninclude("{CMAKE}/source_marks.cmake")\n'
            "conclave_watch_source_marks(src)\nadd_custom_target(other)\n"
        )
        (self.folder / "src").mkdir()
        self.execute("cmake", "-G", "Ninja", "-B", "build")
        for text, reruns in (
            ("int a;", False),
            ('#include "base/probe.h"', True),
            ('int b;\n#include "base/probe.h"', False),
            ("TEST(A, B)", True),
            ("TEST_F(ATiming, B)", True),
            ("TEST_F(ATiming, C)", False),
        ):
            (self.folder / "src/a.cc").write_text(text)
            self.assertEqual("Configuring done" in self.execute("ninja", "-C", "build", "other").stdout, reruns, text)


class VersionTest(InFolder):
    def setUp(self):
        super().setUp()
        (self.folder / "cmake").mkdir()
        script = re.sub(r'set\(commit "[0-9a-f]{40}"', 'set(commit "$Format:%H$"', (CMAKE / "write_version.cmake").read_text())
        (self.folder / "cmake/write_version.cmake").write_text(script)  # as in a checkout, even if this is an archive
        shutil.copy(CMAKE.parent / ".gitattributes", self.folder)
        self.execute("git", "init")
        self.execute("git", "add", ".")
        self.execute("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m", "first")
        self.head = self.execute("git", "rev-parse", "HEAD").stdout[:8]
        self.output = self.folder / "version.cc"

    def commit_of(self, source):
        self.execute("cmake", f"-DSOURCE_DIR={source}", "-DVERSION=1.2.3", f"-DOUTPUT={self.output}", "-P", source / "cmake/write_version.cmake")
        return re.search(r'"conclave-commit:(.*)"', self.output.read_text())[1]

    def test_the_file_changes_only_with_the_checkout(self):
        self.assertEqual(self.commit_of(self.folder), self.head)
        os.utime(self.output, (1, 1))
        self.assertEqual(self.commit_of(self.folder), self.head)
        self.assertEqual(self.output.stat().st_mtime, 1)
        (self.folder / ".gitattributes").write_text("")
        self.assertEqual(self.commit_of(self.folder), f"{self.head}-dirty")

    def test_an_archive_knows_its_commit(self):
        self.execute("git", "archive", "--prefix=unpacked/", "--output=source.tar", "HEAD")
        self.execute("tar", "xf", "source.tar")
        self.assertEqual(self.commit_of(self.folder / "unpacked"), self.head)

    def test_a_copy_does_not_take_the_commit_of_the_repository_around_it(self):
        shutil.copytree(self.folder / "cmake", self.folder / "copy/cmake")
        self.assertEqual(self.commit_of(self.folder / "copy"), "unknown")
