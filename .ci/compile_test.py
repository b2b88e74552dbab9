#!/usr/bin/env python3
"""Tests that cmake/compile shares an object between two clones, but only if their precompiled headers have the same sources."""

import os
import pathlib
import subprocess
import tempfile
import unittest

COMPILE = pathlib.Path(__file__).resolve().parent.parent / "cmake/compile"
COMPILERS = ("c++", "clang++-19")  # ccache does not recognise GCC by the name c++, which CMake prefers
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(sample CXX)
set(CMAKE_CXX_COMPILER_LAUNCHER "${COMPILE}" "${PROJECT_SOURCE_DIR}" ccache)
add_executable(sample main.cc)
target_include_directories(sample PRIVATE .)
target_precompile_headers(sample PRIVATE <status.h>)
"""


def build_and_run(clone, compiler, status):
    """Returns the exit status of a program that takes it from a precompiled header, and whether its object came from ccache."""
    clone.mkdir()
    (clone / "CMakeLists.txt").write_text(PROJECT)
    (clone / "status.h").write_text(f"constexpr int kStatus = {status};\n")
    (clone / "main.cc").write_text("int main() { return kStatus; }\n")
    log = clone / "ccache.log"
    environment = {"PATH": os.environ["PATH"], "CXX": compiler, "CCACHE_DIR": str(clone.parent / "cache"), "CCACHE_STATSLOG": str(log)}
    for command in (["cmake", "-G", "Ninja", "-B", "build", f"-DCOMPILE={COMPILE}"], ["ninja", "-C", "build"]):
        subprocess.run(command, cwd=clone, env=environment, check=True, stdout=subprocess.DEVNULL)
    was_cached = "direct_cache_hit" in log.read_text().split("main.cc")[-1]
    return subprocess.run([clone / "build/sample"], check=False).returncode, was_cached


class CompileTest(unittest.TestCase):
    def test_a_clone_reuses_an_object_unless_the_precompiled_header_changed(self):
        for compiler in COMPILERS:
            with self.subTest(compiler), tempfile.TemporaryDirectory() as name:
                folder = pathlib.Path(name).resolve()
                self.assertEqual((3, False), build_and_run(folder / "first", compiler, 3))
                self.assertEqual((3, True), build_and_run(folder / "same", compiler, 3))
                self.assertEqual((4, False), build_and_run(folder / "changed", compiler, 4))


if __name__ == "__main__":
    unittest.main()
