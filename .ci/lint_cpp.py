"""The two slow checks of C++: clang-tidy, and a compilation of each file alone, which finds missing includes.

All presets but `debug` hide a missing include behind precompiled headers or joined sources.
"""

import concurrent.futures
import fcntl
import functools
import json
import os
import pathlib
import random
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

import lint_baseline
import lint_memory

BUILD = pathlib.Path("build/lint")
CLANG_TIDY = "clang-tidy-16"
TIDY_SPELLINGS = {"-std=c++23": "-std=c++2b"}
PUBLIC_HEADERS = ("client/include/", "raft/include/")  # an #include leaves these folders out
# A file can stop compiling alone without a change of its own: by a header, or by a flag. Compiling all files takes hours.
OLDEST_PER_RUN = 100
COUNTS = re.compile(r"^\d+ warnings?.* generated\.\n|^Error while processing .*\n", re.MULTILINE)

Job = TypeVar("Job")
Unit = tuple[list[str], list[str]]  # a compiler with its flags, and the files that it compiles together
Result = tuple[set[str], str]  # the files that a check covered, and its findings


def in_parallel(check: Callable[[Job], Result], jobs: Iterable[Job]) -> Iterator[Result]:
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        yield from pool.map(check, jobs)


def run(command: list[str]) -> tuple[int, str]:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    return done.returncode, done.stdout


def configure() -> list[dict[str, str]]:
    """Generates the headers of the messages, and returns the entries of compile_commands.json. Exits if CMake fails."""
    BUILD.mkdir(parents=True, exist_ok=True)
    with open(BUILD / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for command in (
            ["cmake", "--preset", "debug", "-B", str(BUILD), "-DCONCLAVE_JOINED_SOURCES=ON"],
            ["cmake", "--build", str(BUILD), "--target", "conclave_generated_headers"],
        ):
            status, output = run(command)
            if status != 0:
                sys.exit(f"{output}\nlint: `{' '.join(command)}` failed")
        entries: list[dict[str, str]] = json.loads((BUILD / "compile_commands.json").read_text())
    return entries


def unit_of(entry: dict[str, str]) -> Unit:
    words = shlex.split(entry["command"])
    at = words.index("-o")
    # Only joined sources may have the warning that cmake/joined_sources.cmake turns off.
    command = [word for word in words[:at] + words[at + 2 :] if word not in ("-c", entry["file"], "-Wno-subobject-linkage")]
    sources = re.findall(r'#include "(.+)"', lint_memory.read(entry["file"])) if "/Unity/" in entry["file"] else [entry["file"]]
    return command, [os.path.relpath(source) for source in sources]


def included_as(header: str) -> str:
    return re.sub("^(" + "|".join(PUBLIC_HEADERS) + ")", "", header)


class Build:
    """The units of the build with joined sources, and the flags of the debug preset. Constructing it runs CMake."""

    def __init__(self) -> None:
        self.units = [unit_of(entry) for entry in configure()]
        self._commands = {source: command for command, sources in reversed(self.units) for source in sources if os.path.isfile(source)}
        self._includes = {source: re.findall(r'^#include [<"]([^>"]+)', lint_memory.read(source), re.MULTILINE) for source in sorted(self._commands)}

    def command_for(self, path: str) -> list[str]:
        """Returns a source's own command. Other files get that of a source that includes them, or else that of the first unit."""
        if path in self._commands:
            return self._commands[path]
        name = included_as(path)
        command = next((self._commands[source] for source, names in self._includes.items() if name in names), self.units[0][0])
        return [*command, f"-isystem{os.path.abspath(BUILD / 'generated')}", *(f"-I{os.path.abspath(folder)}" for folder in PUBLIC_HEADERS)]

    def source_for(self, path: str) -> str:
        """Returns the source that includes this header first, and so compiles it alone too. Returns the path if there is none."""
        first = [included_as(path)]
        return next((source for source, names in self._includes.items() if names[:1] == first), path)

    def units_for(self, paths: list[str]) -> list[Unit]:
        """Groups the sources as the build does, to read their headers once. A header is a unit only if none of them includes it."""
        left, units = set(paths), []
        for command, sources in self.units:
            if chosen := [source for source in sources if source in left]:
                left -= set(chosen)
                units.append((command, chosen))
        included = {name for path in paths for name in self._includes.get(path, ())}
        return units + [(self.command_for(path), [path]) for path in sorted(left) if included_as(path) not in included]


def compile_alone(build: Build, paths: list[str]) -> Iterator[Result]:
    covered: dict[str, set[str]] = {}
    for path in paths:
        covered.setdefault(build.source_for(path), set()).add(path)

    def check(path: str) -> Result:
        files = ["-include", path, "-x", "c++", "/dev/null"] if path.endswith(".h") else [path]
        status, output = run([*build.command_for(path), "-fsyntax-only", *files])
        return covered[path], f"{output}{path} does not compile alone\n" if status != 0 else ""

    return in_parallel(check, covered)


def files_read(command: list[str], source: str) -> list[str]:
    """Returns all files that a source includes, relative to the checkout if they are in it. Returns none if one is missing."""
    status, rule = run([*command, "-w", "-M", source])
    words = re.split(r"(?<!\\)\s+", rule.replace("\\\n", " ").partition(":")[2].strip()) if status == 0 else []
    paths = {os.path.abspath(word.replace("\\ ", " ")) for word in words} - {os.path.abspath(source)}
    return sorted(path.removeprefix(os.getcwd() + "/") for path in paths)


def tidy_unit(records: lint_memory.Records, paths: set[str], unit: Unit) -> Result:
    """Runs clang-tidy, unless the unit has passed with the same flags and includes. Only findings in `paths` count."""
    command, sources = [word for word in unit[0] if word != "-Werror"], unit[1]
    # The file is private and the flags are arguments. With a shared compilation database, a second run in the same checkout
    # could replace either, and clang-tidy would silently take the flags of another unit.
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as joined:
        joined.writelines(f'#include "{os.path.abspath(source)}"  // NOLINT(bugprone-suspicious-include)\n' for source in sources)
        joined.flush()
        files = files_read(command, joined.name)
        covered = paths.intersection(files) or {*sources, *(path for path in paths if path.endswith(".h"))}

        def inputs() -> str:
            flags = shlex.join(command).replace(os.getcwd(), "")
            return lint_memory.digest(flags, *sources, *sorted(covered), *files, *map(lint_memory.digest_of_file, files))

        before = inputs()
        if records.has(before):
            return covered, ""
        options = ["--quiet", f"--config-file={lint_baseline.CHECKS}", f"--header-filter=/({'|'.join(map(re.escape, sorted(covered)))})$"]
        arguments = [TIDY_SPELLINGS.get(word, word) for word in command[1:]]
        status, output = run([CLANG_TIDY, *options, joined.name, "--", *arguments])
    findings = COUNTS.sub("", output).strip() or (f"{CLANG_TIDY} exited with status {status} on {sources[0]}" if status != 0 else "")
    if not files and not findings:
        findings = f"{command[0]} cannot list the includes of {sources[0]}"
    if not findings and inputs() == before:
        records.add(before)
    return covered, findings and findings + "\n"


def content_of(path: str) -> str:
    return lint_baseline.content_of(path, lint_memory.read(path))


class Checks:
    """Chooses the files that need each check, and records those that pass. Runs CMake once, and only if a file needs a check."""

    def __init__(self, everything: list[str], changed: bool, again: bool, named: bool):
        self._contents = {path: content_of(path) for path in everything}
        self._changed, self._again, self._named = changed, again, named
        # Every kind of run stores the baseline, or else changes between this run and the first with --changed could be trusted.
        self._trusted_alone, self._trusted_tidy = lint_baseline.trusted(self._contents)

    @functools.cached_property
    def _build(self) -> Build:
        return Build()

    def _unknown(self, paths: list[str], records: lint_memory.Records, trusted: set[str]) -> list[str]:
        def is_known(content: str) -> bool:
            return records.has(content) or (content in trusted and not records.has_failed(content))

        return [path for path in paths if not is_known(self._contents[path])]

    def _to_compile(self, paths: list[str], records: lint_memory.Records) -> list[str]:
        if self._changed:
            return self._unknown(paths, records, self._trusted_alone)
        if self._again or self._named:
            return paths
        # Shuffled, so that a machine which never keeps its records still reaches every file.
        oldest = sorted(random.sample(paths, len(paths)), key=lambda path: records.last_pass(self._contents[path]))
        return sorted({*self._unknown(paths, records, self._trusted_alone), *oldest[:OLDEST_PER_RUN]})

    def _record(self, records: lint_memory.Records, paths: Iterable[str]) -> None:
        for path in paths:
            if content_of(path) == self._contents[path]:  # or else it was edited during the check
                records.add(self._contents[path])

    def _forget(self, records: lint_memory.Records, paths: Iterable[str]) -> None:
        """A file that has passed can fail after a change to another file."""
        for path in paths:
            records.add_failure(self._contents[path])

    def alone(self, paths: list[str]) -> str:
        records = lint_memory.Records("alone", lint_memory.version_of(*os.environ.get("CXX", "c++").split(), "--version"), again=self._again)
        chosen = self._to_compile(paths, records)
        print(f"lint: compiling {len(chosen)} of {len(paths)} C++ files alone", flush=True)
        findings = ""
        for covered, output in compile_alone(self._build, chosen) if chosen else ():
            (self._forget if output else self._record)(records, covered)
            findings += output
        return findings

    def clang_tidy(self, paths: list[str]) -> str:
        records = lint_memory.Records(lint_memory.version_of(CLANG_TIDY, "--version"), lint_memory.read(lint_baseline.CHECKS), again=self._again)
        chosen = self._unknown(paths, records, self._trusted_tidy) if self._changed else paths
        print(f"lint: clang-tidy checks {len(chosen)} of {len(paths)} new C++ files", flush=True)
        results = list(in_parallel(functools.partial(tidy_unit, records, set(chosen)), self._build.units_for(chosen))) if chosen else []
        # A header can pass in one unit and fail in another, which instantiates its templates.
        failed = {path for covered, output in results if output for path in covered}
        self._forget(records, failed & self._contents.keys())
        self._record(records, {path for covered, _ in results for path in covered} - failed)
        return "".join(output for _, output in results)
