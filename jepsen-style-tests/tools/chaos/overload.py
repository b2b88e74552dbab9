"""Detects an overloaded machine, on which a missed latency bound says nothing about the system under test.

A verdict takes part if it has `"latency": true`. The times that count are its `misses` ([{"from_s", "to_s"}], one for each missed
bound), or else the seconds around its `at_s`, or else the whole run. All other verdicts stay as they are.
"""

import bisect
import contextlib
import itertools
import threading
from typing import Any, Callable, Iterator, Sequence

BUSY_SHARE = 0.8  # of the time, some process waited for a CPU
AMPLE_S = 30.0  # an outage of this length is a failure on any machine
BEFORE_S, AFTER_S = 4.0, 1.0  # around `at_s`
SAMPLE_EVERY_S = 0.5


def processor_waits_s() -> float:
    """Returns how long some process has waited for a CPU since the machine started, or 0 if the kernel does not report it."""
    try:
        with open("/proc/pressure/cpu", encoding="utf-8") as pressure:
            return int(pressure.readline().rpartition("total=")[2]) / 1e6
    except (OSError, ValueError):
        return 0.0


class Overload:
    """The CPU pressure over a run. `samples` are pairs of a time and the seconds waited until then, in order."""

    def __init__(self, samples: Sequence[Sequence[float]] = ()):
        self.samples = [[at_s, waited_s] for at_s, waited_s in samples]

    @contextlib.contextmanager
    def recording(self, clock: Callable[[], float]) -> Iterator[None]:
        """Takes samples on a thread until the block ends."""
        stop = threading.Event()

        def sample() -> None:
            self.samples.append([round(clock(), 3), round(processor_waits_s(), 3)])

        def sample_until_stopped() -> None:
            while not stop.wait(SAMPLE_EVERY_S):
                sample()

        sample()
        thread = threading.Thread(target=sample_until_stopped, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
            sample()

    def share(self, from_s: float, to_s: float) -> float:
        """Returns the share of the time in which a process waited, between the nearest samples that enclose the interval."""
        if not self.samples:
            return 0.0
        first = self.samples[max(0, bisect.bisect_right(self.samples, from_s, key=lambda sample: sample[0]) - 1)]
        last = self.samples[min(len(self.samples) - 1, bisect.bisect_left(self.samples, to_s, key=lambda sample: sample[0]))]
        return min(1.0, (last[1] - first[1]) / (last[0] - first[0])) if last[0] > first[0] else 0.0

    def spans(self, end_s: float) -> list[dict[str, float]]:
        """Returns the intervals until `end_s` in which the machine was overloaded."""
        found: list[dict[str, float]] = []
        for (from_s, _), (to_s, _) in itertools.pairwise(self.samples):
            if from_s < end_s and self.share(from_s, to_s) > BUSY_SHARE:
                began_s = found.pop()["from_s"] if found and found[-1]["to_s"] == from_s else from_s
                found.append({"from_s": began_s, "to_s": min(to_s, end_s)})
        return found

    def extends_wait(self, healed_s: float, now_s: float) -> bool:
        """Returns true while a service that is not back since the heal should get more time, to tell a delay from an outage."""
        return now_s <= healed_s + AMPLE_S and self.share(healed_s, now_s) > BUSY_SHARE

    def applied(self, verdict: dict[str, Any]) -> dict[str, Any]:
        """Returns the verdict, as UNKNOWN if it is a latency failure and the machine was overloaded during every miss."""
        if verdict["verdict"] != "FAIL" or not verdict.get("latency"):
            return verdict
        at_s = verdict.get("at_s")
        around = (0.0, float("inf")) if at_s is None else (at_s - BEFORE_S, at_s + AFTER_S)
        windows = [(miss["from_s"], miss["to_s"]) for miss in verdict.get("misses", ())] or [around]
        share = min(self.share(*window) for window in windows)
        if share <= BUSY_SHARE:
            return verdict
        reason = (
            f"The machine was overloaded (processes waited for a CPU {share:.0%} of the time), so the missed time limit proves nothing. "
            "Repeat the run on an idle machine, or raise the limit."
        )
        return verdict | {"verdict": "UNKNOWN", "explanation": reason + (f" Measured: {verdict['explanation']}" if verdict["explanation"] else "")}
