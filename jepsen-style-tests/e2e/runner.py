"""Runs the tests that e2e/catalogue.py declares.

    python3 -m e2e --list                      all tests, with their tiers and needs
    python3 -m e2e                             the tests of tier 1
    python3 -m e2e --tier 2                    the tests of tiers 1 and 2
    python3 -m e2e tls auth                    these tests
    python3 -m e2e ranges --seconds 10         one test with options of its own, which `ranges --help` lists
    python3 -m e2e ctl_run -k lease            some cases of a test that uses unittest

The exit status is 0 if all tests passed, 77 if one could not run on this machine, and 1 or 2 otherwise.
"""

import argparse
import importlib
import importlib.util
import inspect
import itertools
import os
import random
import shutil
import subprocess
import sys
import time
import unittest
from collections.abc import Sequence
from types import ModuleType

from e2e import DEFAULT_BIN, REPOSITORY, SKIPPED
from e2e.catalogue import TESTS, Test
from e2e.support.old_kernel import forbid_newer_calls

PROGRAM = "python3 -m e2e"
FOLDER = os.path.dirname(os.path.abspath(__file__))
# scripts/install-deps installs Debian's Python packages, which only this interpreter finds.
DEBIAN_PYTHON = "/usr/bin/python3"
HELP = {"-h", "--help"}
INSTALL_OPTIONS = {1: "--tests", 2: "--ci"}


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=PROGRAM,
        usage="%(prog)s [OPTION...] [NAME...] [OPTION OF THE TEST...]",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        add_help=False,
        allow_abbrev=False,
    )
    parser.add_argument(
        "--bin", type=os.path.abspath, default=str(DEFAULT_BIN), metavar="FOLDER", help="the folder of the programs under test (default: build/dev/bin)"
    )
    parser.add_argument("--server", default="", metavar="PROGRAM", help="test another server, such as etcd, instead of FOLDER/conclave")
    parser.add_argument("--timing", action="store_true", help="run the latency checks of the tests that have any; needs an idle machine")
    parser.add_argument("--tier", type=int, choices=(1, 2, 3), help="select the tests of this tier and of the lower ones")
    parser.add_argument("--list", action="store_true", help="print the tests instead of running them")
    parser.add_argument("--list-for-cmake", action="store_true", help=argparse.SUPPRESS)
    return parser


def print_list(tests: Sequence[Test]) -> None:
    print(f"{'NAME':29} {'TIER':5} {'LABELS':24} NEEDS")
    for test in tests:
        print(f"{test.name:29} {test.tier or '-':<5} {test.labels:24} {test.programs} {test.tools}".rstrip())


def print_for_cmake() -> None:
    """Prints the arguments of conclave_add_test for each test that has a tier, one test a line."""
    for test in TESTS.values():
        if test.tier:
            labels = f"{test.labels} script" if test.module else test.labels
            environment = ["PYTHONDONTWRITEBYTECODE=1", *test.environment.split()] if test.module else test.environment.split()
            print(test.name, "LABELS", labels, "ENVIRONMENT", *environment, "NEEDS", *test.programs.split())


def report_missing(test: Test, options: argparse.Namespace) -> int:
    """Prints the first program or tool that the test needs and does not find. Returns the exit status, or 0 if none is missing."""
    for name in test.programs.split():
        if name == "conclave" and options.server:
            if shutil.which(options.server) is None:
                print(f"{test.name}: cannot find the server {options.server}", file=sys.stderr)
                return 1
        elif not os.path.exists(os.path.join(options.bin, name)):
            print(f"{test.name}: {name} is not in {options.bin}; build it, or name another folder with --bin", file=sys.stderr)
            return 1
    for tool in test.tools.split():
        if not any(map(shutil.which, tool.split("|"))):
            problem = f"{test.name}: {tool.replace('|', ' or ')} is not installed; {install_hint(test)}"
            print(f"SKIPPED: {problem}" if test.skips else problem, file=sys.stderr)
            return SKIPPED if test.skips else 1
    return 0


def install_hint(test: Test) -> str:
    return f"run scripts/install-deps {INSTALL_OPTIONS.get(test.tier, '--full')}"


def import_test(test: Test) -> ModuleType:
    folder, _, name = test.module.rpartition("/")
    if folder:
        sys.path.insert(0, str(REPOSITORY / folder))
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] in ("e2e", "benchmarks", "chaos", "cluster"):
            raise
        sys.exit(f"{test.name}: {sys.executable} has no module {error.name}; {install_hint(test)}")


def defines(module: ModuleType, name: str) -> bool:
    """Returns true if the module has a function of this name that it has not imported."""
    return getattr(getattr(module, name, None), "__module__", None) == module.__name__


class CaseLoader(unittest.TestLoader):
    """Loads the cases of a module that a test runs, as catalogue.py describes."""

    def __init__(self, test: Test, module: ModuleType, timing: bool):
        super().__init__()
        self._omitted = TESTS[test.without].arguments.split()[1::2] if test.without else []
        if timing:
            source = inspect.getsource(module)
            only_timing = "def timing_" in source and "TIMING" not in source
            self.testMethodPrefix = "timing_" if only_timing else ("test", "timing_")  # type: ignore[assignment]  # for str.startswith

    def getTestCaseNames(self, case: type[unittest.TestCase]) -> list[str]:
        return [name for name in super().getTestCaseNames(case) if not any(text in f"{case.__module__}.{case.__qualname__}.{name}" for text in self._omitted)]


def run_module(test: Test, module: ModuleType, server: str, words: Sequence[str]) -> int:
    """Runs a module in the way that catalogue.py describes, and returns the exit status."""
    command = f"{PROGRAM} {test.name}"
    if defines(module, "main"):
        parser = argparse.ArgumentParser(prog=command, description=module.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
        if defines(module, "add_options"):
            module.add_options(parser)
        options = parser.parse_args(words)
        return (module.main(options) if inspect.signature(module.main).parameters else module.main()) or 0
    if defines(module, "run") and defines(module, "options"):
        trial_command = importlib.import_module("chaos.trial_command")
        return trial_command.main(module.__file__, module.run, module.options, command.split(), ["--server", server, *words])
    loader = CaseLoader(test, module, os.environ["E2E_TIMING"] == "1")
    result = unittest.main(module, argv=[command, *words], testLoader=loader, verbosity=2, exit=False).result
    if result.testsRun == 0 and not result.skipped and result.wasSuccessful():
        sys.exit(f"{test.name}: no case was selected")
    return 0 if result.wasSuccessful() else 1


def run_one(test: Test, options: argparse.Namespace, words: Sequence[str]) -> int:
    """Runs the test in this process, and returns the exit status."""
    prints_help = test.module and HELP & set(words)  # the help of a scenario needs conclave-chaos
    if not prints_help and (status := report_missing(test, options)):
        return status
    server = os.path.abspath(shutil.which(options.server) or options.server) if options.server else f"{options.bin}/conclave"
    os.environ.update(E2E_BIN=options.bin, E2E_SERVER=server, E2E_TIMING=str(int(options.timing or "timing" in test.labels.split())))
    os.environ.update(setting.split("=", 1) for setting in test.environment.split())
    if test.io_threads:
        os.environ["CONCLAVE_IO_LANES"] = "2"
    words = [*(word.format(bin=options.bin, fresh_seed=random.randrange(1, 1_000_000)) for word in test.arguments.split()), *words]
    if test.old_kernel:
        forbid_newer_calls()
    if not test.module:
        chaos = f"{options.bin}/conclave-chaos"
        os.execv(chaos, [chaos, "run", "--server", server, "--seed", "1", *words])
    return run_module(test, import_test(test), server, words)


def run_many(tests: Sequence[Test], options: argparse.Namespace) -> int:
    """Runs each test in a process of its own, one after the other. Prints a summary, and returns the exit status."""
    shared = [f"--bin={options.bin}", f"--server={options.server}", *(["--timing"] if options.timing else [])]
    verdicts, summary = set(), []
    for test in tests:
        print(f"== {test.name}", flush=True)
        began = time.monotonic()
        status = subprocess.run([sys.executable, FOLDER, *shared, test.name], check=False).returncode
        verdict = {0: "passed", SKIPPED: "SKIPPED"}.get(status, "FAILED")
        verdicts.add(verdict)
        summary.append(f"{verdict:8} {time.monotonic() - began:5.0f} s  {test.name}")
    print("== summary", *summary, sep="\n")
    return 1 if "FAILED" in verdicts else SKIPPED if "SKIPPED" in verdicts else 0


def switch_to_debian_python(arguments: Sequence[str]) -> None:
    """Restarts the runner with Debian's interpreter if this one, such as that of pyenv, lacks the packages of the tests."""
    if importlib.util.find_spec("grpc") is None and sys.executable != DEBIAN_PYTHON and os.path.exists(DEBIAN_PYTHON):
        os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, FOLDER, *arguments])


def main(arguments: Sequence[str]) -> int:
    parser = make_parser()
    options, rest = parser.parse_known_args(arguments)
    names = list(itertools.takewhile(TESTS.__contains__, rest))
    words = rest[len(names) :]
    if len(names) != 1 and HELP & set(words):
        parser.print_help()
        return 0
    if words and (len(names) != 1 or options.list):
        parser.error(f"{words[0]} is neither a test nor a shared option; --list prints the tests, and only a single test takes options")
    if names and options.tier:
        parser.error("give either names or --tier")
    if options.list_for_cmake:
        print_for_cmake()
        return 0
    tests = [TESTS[name] for name in names] or [test for test in TESTS.values() if 0 < test.tier <= (options.tier or 1)]
    if options.list:
        print_list(tests if names or options.tier else list(TESTS.values()))
        return 0
    switch_to_debian_python(arguments)
    return run_one(tests[0], options, words) if len(names) == 1 else run_many(tests, options)
