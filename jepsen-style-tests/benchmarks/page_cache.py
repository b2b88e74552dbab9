"""Loads the members' stores into the page cache, and counts the page faults that still go to the disk.

Some hosts evict idle pages even with free memory, so a store that takes long to fill is partly on disk when its load begins.
etcd's compaction then reads it page by page while it blocks writes, and the row measures the eviction instead of the server.
"""

import pathlib
from collections.abc import Iterable

CHUNK_BYTES = 1 << 20
MAJOR_FAULTS_FIELD = 9  # of /proc/<pid>/stat, after the program's name


def read_store(data_dir: str) -> int:
    """Reads every file of a running member except its WAL, and returns the number of bytes."""
    total, buffer = 0, bytearray(CHUNK_BYTES)
    for path in pathlib.Path(data_dir).rglob("*"):
        if path.is_file() and "wal" not in path.relative_to(data_dir).parts:
            try:
                with open(path, "rb", buffering=0) as file:
                    while count := file.readinto(buffer):
                        total += count
            except FileNotFoundError:  # the member has just deleted it
                pass
    return total


def major_faults(pids: Iterable[int]) -> int:
    """Returns how often the processes have waited for the disk to read a mapped page."""
    return sum(int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[MAJOR_FAULTS_FIELD]) for pid in pids)
