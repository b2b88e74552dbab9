"""How long writes stood still, from the journal of their acknowledgements."""

import bisect
import collections
import os
from typing import Any, Sequence


def seconds_of(times_us: Sequence[int], took_us: Sequence[int]) -> list[dict[str, Any]]:
    """What was acknowledged in each second, and how late, as reports have it; `at_s` is of the same clock as the times."""
    of_second: dict[int, list[int]] = collections.defaultdict(list)
    for time_us, one_took_us in zip(times_us, took_us, strict=True):
        of_second[time_us // 1_000_000].append(one_took_us)
    seconds = range(min(of_second), max(of_second) + 1) if of_second else ()  # also those without an acknowledgement
    return [{"at_s": second + 1, "workload": "writes", "ok": len(of_second[second]), "fail": 0, "info": 0,
             "p50_us": took[len(took) // 2], "p99_us": took[len(took) * 99 // 100], "max_us": took[-1]}
            for second, took in ((second, sorted(of_second[second]) or [0]) for second in seconds)]


class JournalTail:
    """Reads a journal while it grows: of each acknowledgement, in the order in which they came, which write's it was, its
    time, how long after the write was sent it came, and how long after the first of the attempts that had failed."""

    def __init__(self, path: str):
        self._path = path
        self._file = None
        self._rest = b""
        self.numbers: list[int] = []
        self.times_us: list[int] = []
        self.took_us: list[int] = []
        self.tried_us: list[int] = []

    def read(self) -> None:
        """Takes in what was written since the last time."""
        if self._file is None:
            if not os.path.exists(self._path):
                return
            self._file = open(self._path, "rb")
        lines = (self._rest + self._file.read()).split(b"\n")
        self._rest = lines.pop()
        for line in lines:
            number, _, time, took, tried = line.split()
            self.numbers.append(int(number))
            self.times_us.append(int(time))
            self.took_us.append(int(took))
            self.tried_us.append(int(tried))

    def acknowledged_since(self, time_us: int) -> int:
        """How many writes were acknowledged after the time."""
        self.read()
        return len(self.times_us) - bisect.bisect_right(self.times_us, time_us)

    def waits_us(self, begin_us: int, end_us: int) -> list[float]:
        """How long each write waited of those acknowledged between the two moments, ascending; infinity for one that
        was sent among them and never acknowledged. Numbers are given in the order of sending."""
        self.read()
        window = range(bisect.bisect_left(self.times_us, begin_us), bisect.bisect_right(self.times_us, end_us))
        if not window:
            return []
        numbers = [self.numbers[i] for i in window]
        lost = set(range(min(numbers), max(numbers))) - set(self.numbers)
        return sorted(float(self.took_us[i]) for i in window) + [float("inf")] * len(lost)

    def longest_trying_us(self, since_us: int) -> int:
        """The longest time that it took to get a write through, failed attempts included, of those done after the time."""
        self.read()
        return max(self.tried_us[bisect.bisect_right(self.times_us, since_us):], default=0)

    def seconds(self) -> list[dict[str, Any]]:
        """All so far, as seconds_of has it."""
        self.read()
        return seconds_of(self.times_us, self.took_us)

    def close(self) -> None:
        if self._file is not None:
            self._file.close()


def longest_gap_us(times_us: list[int], begin_us: int, end_us: int) -> int:
    """The longest time without an acknowledgement that begins or ends between the two moments. The time before
    the first acknowledgement and after the last one is unknown and no gap."""
    first = max(0, bisect.bisect_left(times_us, begin_us) - 1)
    last = bisect.bisect_right(times_us, end_us) + 1
    window = times_us[first:last]
    return max((after - before for before, after in zip(window, window[1:])), default=0)
