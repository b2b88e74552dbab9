"""Finds the child processes of a program under test."""

import contextlib
import os
import pathlib


def children_of(pid: int) -> list[int]:
    found = []
    for other in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if int(pathlib.Path(f"/proc/{other}/stat").read_bytes().rpartition(b")")[2].split()[1]) == pid:
                found.append(int(other))
    return found
