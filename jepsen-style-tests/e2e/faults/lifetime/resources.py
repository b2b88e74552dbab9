"""Measures what the servers use, and checks that it does not grow with the age of the cluster."""

import bisect
import contextlib
import dataclasses
import os
import pathlib
import re
from collections.abc import Callable, Sequence

from chaos.evidence import Interval
from chaos.trial import Trial
from e2e.faults.lifetime.checker import GROWTH_MAX, check_growth, check_growth_with_gaps
from e2e.faults.lifetime.machines import Machine

SAMPLE_EVERY_S = 3.0
MIB = 1 << 20
# In a shorter run, the history and the WAL are still filling up during the second quarter.
JUDGED_FROM_S = 480


@dataclasses.dataclass(frozen=True)
class Sample:
    """The figures are those of the largest member, except for the CPU time, which all have used since the previous sample."""

    at_s: float
    memory_mib: float
    disk_mib: float
    open_files: int
    cpu_s: float


def _disk_bytes(folder: str) -> int:
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(OSError):  # the server has removed it
                total += os.stat(os.path.join(parent, name)).st_blocks * 512
    return total


class Resources:
    def __init__(self, machines: Sequence[Machine], clock: Callable[[], float]):
        self._machines = machines
        self._clock = clock
        self._cpu_s: dict[int, float] = {}  # by pid
        self._samples: list[Sample] = []

    def tick(self) -> None:
        """Takes a sample if one is due."""
        if self._samples and self._clock() < self._samples[-1].at_s + SAMPLE_EVERY_S:
            return
        rows, cpu_s = [], {}
        for machine in filter(Machine.is_running, self._machines):
            process = pathlib.Path(f"/proc/{machine.pid}")
            with contextlib.suppress(OSError):  # it has just exited
                if resident := re.search(r"^VmRSS:\s+(\d+)", (process / "status").read_text(), re.MULTILINE):
                    times = (process / "stat").read_text().rpartition(")")[2].split()[11:13]
                    cpu_s[machine.pid] = sum(map(int, times)) / os.sysconf("SC_CLK_TCK")
                    rows.append((int(resident[1]) / 1024, _disk_bytes(machine.data_dir) / MIB, len(os.listdir(process / "fd"))))
        used_s = sum(total - self._cpu_s.get(pid, 0) for pid, total in cpu_s.items())
        self._cpu_s = cpu_s
        if rows:
            memory, disk, files = map(max, zip(*rows, strict=True))
            self._samples.append(Sample(self._clock(), memory, disk, int(files), used_s))

    def report(self, trial: Trial, operations: Sequence[tuple[float, int]], span: Interval, left_out: Sequence[Interval]) -> None:
        """Gives the series to the report, and checks them if the span is long enough. `operations` are the workloads' counts by time."""
        counts, cpu = sorted(operations), []
        for before, sample in zip(self._samples, self._samples[1:], strict=False):
            first, end = (bisect.bisect(counts, at_s, key=lambda count: count[0]) for at_s in (before.at_s, sample.at_s))
            if done := sum(count for _, count in counts[first:end]):
                cpu.append((sample.at_s, sample.cpu_s * 1e6 / done))
        series = [
            ("memory", "MiB", [(one.at_s, one.memory_mib) for one in self._samples]),
            ("disk", "MiB", [(one.at_s, one.disk_mib) for one in self._samples]),
            ("open files", "files", [(one.at_s, float(one.open_files)) for one in self._samples]),
            ("CPU per operation", "µs", cpu),
        ]
        for name, unit, samples in series:
            trial.measured(name, unit, samples)
            if span[1] - span[0] >= JUDGED_FROM_S:
                check = check_growth_with_gaps if samples is cpu else check_growth  # the workloads pause for each restore and recovery
                trial.add(check(samples, span, left_out, unit).to_dict(f"{name}: the last quarter is within {GROWTH_MAX} times the second"))
        if span[1] - span[0] < JUDGED_FROM_S:
            trial.happened(f"the use of resources is not checked in a run of less than {JUDGED_FROM_S // 60} minutes")
