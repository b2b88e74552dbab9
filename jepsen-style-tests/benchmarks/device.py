"""Counts the bytes that a block device writes, from the kernel's statistics of that device."""

import os
import threading

SECTOR_BYTES = 512
SECTORS_WRITTEN_FIELD = 6


def written_bytes(directory: str) -> int | None:
    """Returns all bytes written so far to the directory's device, or None if it has no block device of its own."""
    device = os.stat(directory).st_dev
    try:
        with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat", encoding="ascii") as stat:
            return int(stat.read().split()[SECTORS_WRITTEN_FIELD]) * SECTOR_BYTES
    except OSError:
        return None


class DeviceWrites:
    """Counts from `after_s` seconds into a `with` block until its end. `bytes` is then the count, or None."""

    def __init__(self, directory: str, after_s: float):
        self._directory = directory
        self._timer = threading.Timer(after_s, self._begin)
        self._before: int | None = None
        self.bytes: int | None = None

    def _begin(self) -> None:
        self._before = written_bytes(self._directory)

    def __enter__(self) -> "DeviceWrites":
        self._timer.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._timer.cancel()
        self._timer.join()
        after = written_bytes(self._directory)
        if self._before is not None and after is not None:
            self.bytes = after - self._before
