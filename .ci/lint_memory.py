"""Remembers which checks have passed, in $XDG_CACHE_HOME/conclave/lint (~/.cache/conclave/lint), which all clones share.

A record is an empty file. Its name is a hash of the tool and of the content that passed, and does not depend on the clone's path.
"""

import functools
import hashlib
import os
import pathlib
import subprocess
import sys

FAILED = ".failed"  # ends the name of a failure's record, which overrides the baseline


def folder() -> pathlib.Path:
    return pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "conclave/lint")


def digest(*facts: str) -> str:
    return hashlib.sha256("\0".join(facts).encode(errors="surrogateescape")).hexdigest()


def read(path: str) -> str:
    return pathlib.Path(path).read_bytes().decode(errors="surrogateescape")


@functools.cache
def _digest_of_version(path: str, _inode: int, _changed: int, _size: int) -> str:
    return digest(read(path))


def digest_of_file(path: str) -> str:
    """Returns the hash of a file's content. Reads the file again only if it has changed."""
    status = os.stat(path)
    return _digest_of_version(path, status.st_ino, status.st_ctime_ns, status.st_size)


@functools.cache
def version_of(*command: str) -> str:
    """Returns the output of a command that prints a version. Exits if the tool is missing."""
    try:
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout
    except FileNotFoundError:
        sys.exit(f"lint: {command[0]} is missing: run scripts/install-deps --ci")


class Records:
    """The records of one tool, which is identified by its version and settings. With `again`, earlier records are ignored."""

    def __init__(self, *tool: str, again: bool):
        self._tool = digest(*tool)
        self._again = again

    def _path(self, content: str, ending: str = "") -> pathlib.Path:
        return folder() / (digest(self._tool, content) + ending)

    def has(self, content: str) -> bool:
        return not self._again and self._path(content).exists()

    def has_failed(self, content: str) -> bool:
        return self._path(content, FAILED).exists()

    def last_pass(self, content: str) -> int:
        """Returns the time of the record, or 0 if there is none."""
        return self._path(content).stat().st_mtime_ns if self.has(content) else 0

    def add(self, content: str) -> None:
        folder().mkdir(parents=True, exist_ok=True)
        self._path(content).touch()
        self._path(content, FAILED).unlink(missing_ok=True)

    def add_failure(self, content: str) -> None:
        folder().mkdir(parents=True, exist_ok=True)
        self._path(content, FAILED).touch()
        self._path(content).unlink(missing_ok=True)
