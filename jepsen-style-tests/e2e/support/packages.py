"""Fetches packages of other languages into the user's cache, once, with those languages' own tools."""

import glob
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

from e2e.support import user_cache


class UnavailableError(Exception):
    """A package is not installed or cannot be fetched. The text says why."""


def fetched(description: pathlib.Path, command: list[str]) -> pathlib.Path:
    """Returns the directory with the packages that the file lists. `command` fetches them into its working directory.
    Raises UnavailableError."""

    def fetch(directory: pathlib.Path) -> None:
        shutil.copy(description, directory)
        if subprocess.run(command, cwd=directory, stdin=subprocess.DEVNULL, check=False).returncode != 0:
            raise UnavailableError(f"{command[0]} cannot fetch the packages of {description}")

    # A venv works only with the Python that created it.
    inputs = repr((description.read_bytes(), command, sys.version_info[:2]))
    return user_cache.cached_tool(f"client-{description.parent.name}-{hashlib.sha256(inputs.encode()).hexdigest()[:8]}", fetch)


def class_path(pom: pathlib.Path) -> str:
    """Returns the class path of the dependencies in a pom.xml. Raises UnavailableError."""
    return f"{fetched(pom, ['mvn', '-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=jars'])}/jars/*"


def node_modules(package: pathlib.Path) -> pathlib.Path:
    """Returns the folder with the dependencies in a package.json. Raises UnavailableError."""
    return fetched(package, ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"]) / "node_modules"


def postgres_bin() -> str:
    """Returns the folder of PostgreSQL's programs. Raises UnavailableError."""
    found = glob.glob("/usr/lib/postgresql/*/bin/initdb")
    if not found:
        raise UnavailableError("PostgreSQL is not installed; run scripts/install-deps --full")
    return os.path.dirname(max(found))


def python_with(requirements: pathlib.Path) -> str:
    """Returns an interpreter that has the packages of a requirements.txt. Raises UnavailableError."""
    install = "/usr/bin/python3 -m venv venv && venv/bin/python -m pip install --quiet --requirement requirements.txt"
    return f"{fetched(requirements, ['sh', '-c', install])}/venv/bin/python"
