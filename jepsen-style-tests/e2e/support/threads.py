"""Looks at the threads of a server."""

import contextlib
import pathlib


def io_threads_of(pid: int) -> int:
    """Returns the number of I/O threads that the process runs."""
    count = 0
    for path in pathlib.Path(f"/proc/{pid}/task").glob("*/comm"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has exited
            count += path.read_text().startswith("io-")
    return count
