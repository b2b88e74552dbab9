"""Computes a test's fingerprint: the hash of everything that its result depends on. It is the same in a clone at another path.

Every test depends on its CTest declaration and the machine's packages. A compiled test also depends on its program and on the data
files of its folder. A Python test depends on the build's programs and on every file of the checkout, except those that it
cannot read: unit tests, the simulator, pages that its code does not name, and test code that it does not reach.
"""

import ast
import dataclasses
import functools
import glob
import hashlib
import os
import pathlib
import re
import runpy
import shutil
import subprocess
from collections.abc import Iterable

TESTS_ROOT = "jepsen-style-tests"
CATALOGUE = f"{TESTS_ROOT}/e2e/catalogue.py"
RUNNER = f"{TESTS_ROOT}/e2e/runner.py"
SCENARIO_LIST = f"{TESTS_ROOT}/tools/chaos/catalogue.py"
IMPORT_ROOTS = (TESTS_ROOT, f"{TESTS_ROOT}/tools", "packaging", ".")

# These files choose and order the tests. A test's entry in the catalogue counts as its declaration.
SCHEDULING = re.compile(rf"\.ci/|\.github/|scripts/test$|cmake/test_costs\.txt$|{re.escape(CATALOGUE)}$")
COMPILED_TEST_CODE = re.compile(rf".*_test\.cc$|{TESTS_ROOT}/(simulator|explore|fuzz)/")
BUILD_INPUT = re.compile(r".*(\.cc|\.h|\.cmake|/CMakeLists\.txt|\.py|\.md)$")
# Test code imports other test code only from its own suite and from e2e/support, which e2e_runner_test enforces.
SUITE = re.compile(rf"{TESTS_ROOT}/(benchmarks|e2e/[^/]+/[^/]+)")
# The commit (cmake/write_version.cmake) and the linker's build ID change with every commit, and affect no test.
COMMIT_BYTES = (re.compile(rb"conclave-commit:.{16}", re.DOTALL), re.compile(rb"\x04\0\0\0\x14\0\0\0\x03\0\0\0GNU\0.{20}", re.DOTALL))
READS_CHECKOUT = b"conclave10SourcePath"  # the symbol of base/source_path.h
# The caller's variables that change what a test checks.
SETTINGS = re.compile(r"(CONCLAVE|E2E|GTEST)_|\w+SAN_OPTIONS$|LD_(PRELOAD|LIBRARY_PATH)$|PYTHON(OPTIMIZE|PATH)$")


@dataclasses.dataclass(frozen=True)
class Test:
    """A test as CTest declares it."""

    name: str
    command: tuple[str, ...]
    environment: tuple[str, ...]
    labels: frozenset[str]
    directory: str  # the folder in the build that corresponds to its CMakeLists.txt
    rules: tuple[str, ...]  # the other properties that can change its result, such as its time limit


@functools.cache
def _hash_version(path: str, _version: tuple[int, int, int]) -> str:
    content = pathlib.Path(path).read_bytes()
    if content.startswith(b"\x7fELF"):
        for pattern in COMMIT_BYTES:
            content = pattern.sub(b"", content)
    else:  # not in a program, whose debug information names the clone that filled ccache
        content = content.replace(os.getcwd().encode(), b"")
    return hashlib.sha256(content).hexdigest()


def hash_file(path: str) -> str:
    """Returns the hash of the file's present content, or "missing"."""
    if not os.path.isfile(path):
        return "missing"
    status = os.stat(path)
    return f"{_hash_version(path, (status.st_size, status.st_mtime_ns, status.st_ctime_ns))} {status.st_mode & 0o100}"


def output_of(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


@functools.cache
def installed_packages() -> str:
    listing = output_of("dpkg-query", "--show") if shutil.which("dpkg-query") else ""
    return listing + hash_file("build/environment/environment.yml")


def checkout_files() -> list[str]:
    """Returns the files that git tracks or would track, except those that only choose and order the tests."""
    listing = output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return sorted(path for path in set(listing) if os.path.isfile(path) and not SCHEDULING.match(path))


def hash_of_file_names() -> str:
    return hashlib.sha256(os.fsencode("\0".join(checkout_files()))).hexdigest()


def tool_versions(names: str) -> list[str]:
    """Identifies the tools of an entry in the catalogue, which may come from outside the machine's packages."""
    found = [os.path.realpath(path) for name in re.findall(r"[^ |]+", names) if (path := shutil.which(name))]
    return [f"{path} {hash_file(path)}" for path in found]


@functools.cache
def shared_libraries(program: str) -> list[str]:
    """Returns the libraries of the checkout's builds that the program loads. The others belong to packages."""
    listing = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    return re.findall(rf"=> ({re.escape(os.getcwd())}/.+) \(0x", listing)


@functools.cache
def names_in(path: str) -> frozenset[str]:
    """Returns the modules that a Python file imports, and its string constants."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(pathlib.Path(path).read_bytes())):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            names |= {f"{node.module}.{alias.name}" for alias in node.names}
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            names.add(node.value)
    return frozenset(names)


def suite_of(path: str) -> str | None:
    match = SUITE.match(path)
    return match[0] if match else None


class Inputs:
    """The inputs of the tests of one build. The working directory must be the root of the checkout."""

    def __init__(self, build: str, all_tests: Iterable[Test]):
        self._build = os.path.abspath(build)
        self._test_programs = {os.path.basename(test.command[0]) for test in all_tests if test.command}
        self._files = checkout_files()
        self._python = {path for path in self._files if path.endswith(".py")}
        self._neighbours: dict[str, set[str]] = {}

    def fingerprint(self, test: Test) -> str:
        """Returns the hash of the test's inputs as they are now."""
        words, files = self._inputs(test)
        facts = [test.name, *words, installed_packages(), *sorted(f"{os.path.relpath(path)} {hash_file(path)}" for path in files)]
        return hashlib.sha256("\n".join(facts).replace(os.getcwd(), "").encode()).hexdigest()

    def edited_since(self, test: Test, time_ns: int) -> bool:
        """Returns true if an input outside the builds was written since then, even with the same content. The builds may lack that edit."""

        def edited(path: str) -> bool:
            return os.path.exists(path) and os.stat(path).st_ctime_ns > time_ns

        if not self._is_compiled(test) and edited(CATALOGUE):  # first, because a half-edited catalogue cannot be read
            return True
        return any(edited(path) for path in self._inputs(test)[1] if not os.path.relpath(path).startswith("build/"))

    def _inputs(self, test: Test) -> tuple[list[str], set[str]]:
        """Returns the words of the test's declaration, and its files."""
        settings = sorted(f"{name}={value}" for name, value in os.environ.items() if SETTINGS.match(name))
        words = [*test.command, *test.environment, *test.rules, *settings]
        # Such as the program, a sanitizer's suppressions and a file of seeds.
        named = [path for word in words for path in re.split("[=:]", word) if path.startswith(os.getcwd() + os.sep)]
        files = {path for path in named if os.path.isfile(path)}
        if self._is_compiled(test):
            files |= self._files_of_compiled(test, named)
        else:
            entry = catalogue_entry(test.name)
            words += [*entry.values(), *catalogue_entry(entry.get("without", "")).values(), *tool_versions(entry.get("tools", ""))]
            if ".kubernetes." in entry.get("module", ""):
                words += sorted(glob.glob("build/kubernetes/conda-meta/*.json"))
            files |= self._programs_in(f"{self._build}/bin", named) | self._files_of_script(test, entry)
        return words, files

    def _is_compiled(self, test: Test) -> bool:
        return bool(test.command) and test.command[0].startswith(self._build + os.sep)

    def _files_of_compiled(self, test: Test, named: list[str]) -> set[str]:
        program = pathlib.Path(test.command[0]).read_bytes()
        if READS_CHECKOUT in program:
            files = set(self._files)
        else:
            folder = os.path.relpath(test.directory, self._build) + "/"
            files = {path for path in self._files if path.startswith(folder) and not BUILD_INPUT.match(path)}
        files |= set(shared_libraries(test.command[0]))
        files |= set(map(os.fsdecode, re.findall(re.escape(os.fsencode(self._build)) + rb"/bin/[\w./-]+", program)))  # programs that it starts
        if "e2e" in test.labels:  # it starts servers through conclave-cluster
            files |= self._programs_in(f"{self._build}/bin", named[1:])
            files |= {path for path in self._python if path.startswith(f"{TESTS_ROOT}/tools/")}
        return files

    def _programs_in(self, own: str, named: list[str]) -> set[str]:
        """Returns the programs that are not tests, from the folder of programs that the test names first, or else from its own."""
        folders = (match[0] for path in named if (match := re.match(r".*/build/[^/]+/bin\b", path)))
        found = pathlib.Path(next(folders, own)).rglob("*")
        return {str(path) for path in found if path.is_file() and path.name not in self._test_programs and not path.name.endswith("_test")}

    def _files_of_script(self, test: Test, entry: dict[str, str]) -> set[str]:
        start = self._modules_named(entry.get("module", "").replace("/", "."))
        if "conclave-chaos" in entry.get("programs", "").split():
            start |= {SCENARIO_LIST} & self._python
        if "unit" in test.labels:  # some scan the checkout and the catalogue
            return {*self._files, CATALOGUE}
        if not start or "packaging" in test.labels:  # these install or build the checkout
            return set(self._files)
        if RUNNER in self._python:
            start |= {path for name in names_in(RUNNER) for path in self._modules_named(name) if suite_of(path)}
        reached = self._reach(start)
        pages = tuple(name.rpartition("*")[2] for path in reached for name in names_in(path) if name.endswith(".md"))

        def is_input(path: str) -> bool:
            if path.endswith(".md"):
                return path.endswith(pages)
            if path.endswith(".py") and (suite_of(path) or path.endswith("_test.py")):
                return path in reached
            return not COMPILED_TEST_CODE.match(path)

        return set(filter(is_input, self._files))

    def _modules_named(self, name: str) -> set[str]:
        """Returns the files that an import of the name runs, or those that it names as a path."""
        if name.endswith(".py"):
            return {path for path in self._python if path.endswith("/" + name.lstrip("/"))}
        if not re.fullmatch(r"[\w.]+", name):
            return set()
        parts = name.split(".")
        stems = [os.path.normpath(os.path.join(root, *parts[:count])) for root in IMPORT_ROOTS for count in range(1, len(parts) + 1)]
        return {stem + ending for stem in stems for ending in (".py", "/__init__.py")} & self._python

    def _reach(self, start: set[str]) -> set[str]:
        """Returns the Python files that these can run. A suite may load any of its helpers by a computed name."""
        reached: set[str] = set()
        waiting = set(start)
        while waiting:
            path = waiting.pop()
            reached.add(path)
            if path not in self._neighbours:
                self._neighbours[path] = {module for name in names_in(path) for module in self._modules_named(name)}
                if suite := suite_of(path):
                    self._neighbours[path] |= {other for other in self._python if suite_of(other) == suite and not other.endswith("_test.py")}
            waiting |= self._neighbours[path] - reached
        return reached


def catalogue_entry(name: str) -> dict[str, str]:
    """Returns the fields of the test's entry in the catalogue as it is now, or nothing if it has none."""
    test = _catalogue(hash_file(CATALOGUE)).get(name)
    return {field: str(value) for field, value in vars(test).items()} if test else {}


@functools.cache
def _catalogue(version: str) -> dict[str, object]:
    return {} if version == "missing" else dict(runpy.run_path(CATALOGUE)["TESTS"])
