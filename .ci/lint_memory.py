"""Remembers the sources in which clang-tidy has found nothing, so that it looks only at what has changed since.

An empty file in $XDG_CACHE_HOME/conclave-lint (~/.cache/conclave-lint) stands for each such unit. Its name is the sum of all that
the finding depends on: the tool, its settings, the compiler's flags and every file that is included. Removing the folder costs
only time.
"""

import functools
import hashlib
import os
import pathlib
import re
import shlex
import subprocess
from collections.abc import Iterable

CONFIGURATION = pathlib.Path(".clang-tidy")


@functools.cache
def sum_of(path: str) -> str:
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


def included(command: str, directory: str) -> list[str]:
    """Every file that the compiler reads for the command, the first one too; none if it cannot tell."""
    words = shlex.split(re.sub(r" -(o|MT|MF) \S+| -(c|MD)(?= )", "", command))
    done = subprocess.run([*words, "-M"], cwd=directory, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return []
    rule = done.stdout.replace("\\\n", " ").partition(":")[2]
    return sorted({os.path.abspath(os.path.join(directory, path)) for path in rule.split()})


class CleanUnits:
    """Of one tool, in the checkout in whose root the program runs."""

    def __init__(self, tool: str):
        home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        self._folder = pathlib.Path(home, "conclave-lint")
        version = subprocess.run([tool, "--version"], capture_output=True, text=True, check=True).stdout
        self._tool = version + CONFIGURATION.read_text()

    def name(self, unit: dict[str, str], reported: Iterable[str]) -> str | None:
        """Of a unit, an entry of compile_commands.json, where findings in the files `reported` count."""
        files = included(unit["command"], unit["directory"])
        if not files:
            return None
        wanted = {os.path.abspath(path) for path in reported}
        # The unit itself only names sources, by their place on this machine.
        unit_file = os.path.abspath(unit["file"])
        facts = [self._tool, unit["command"].replace(unit["file"], "")]
        # Sorted without the checkout's path, which can come before or after that of the system's headers.
        facts += sorted(f"{path.removeprefix(os.getcwd())} {sum_of(path)} {path in wanted}" for path in files if path != unit_file)
        return hashlib.sha256("\n".join(facts).replace(os.getcwd(), "").encode()).hexdigest()

    def has(self, name: str | None) -> bool:
        return name is not None and (self._folder / name).exists()

    def add(self, name: str | None) -> None:
        if name is not None:
            self._folder.mkdir(parents=True, exist_ok=True)
            (self._folder / name).touch()
