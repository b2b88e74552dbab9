"""Keeps files that are slow to build or fetch in ${XDG_CACHE_HOME:-~/.cache}/conclave, which all clones share."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import sys
from collections.abc import Callable, Iterator

FOLDER = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "conclave").absolute()


@contextlib.contextmanager
def locked(folder: pathlib.Path) -> Iterator[int]:
    """Locks a folder of the cache against other processes and threads. A child that inherits the yielded descriptor keeps the lock."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "wb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"waiting for another process to write {folder}", file=sys.stderr, flush=True)
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield lock.fileno()


def tool_path(name: str) -> pathlib.Path:
    """Returns the folder of a downloaded tool. It exists only if it is complete."""
    return FOLDER / "tools" / name


def cached_tool(name: str, fill: Callable[[pathlib.Path], None]) -> pathlib.Path:
    """Returns the folder of a tool, whose name must identify its version.

    If it is missing, `fill` writes the files into an empty folder, which is then renamed. Passes on the exceptions of `fill`."""
    folder = tool_path(name)
    with locked(folder):
        if not folder.exists():
            unfinished = pathlib.Path(f"{folder}.new")
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir()
            fill(unfinished)
            unfinished.rename(folder)
    return folder
