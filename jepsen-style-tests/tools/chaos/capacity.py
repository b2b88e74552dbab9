"""Measures how many clusters this machine carries."""

import collections
import contextlib
import os
import time
from typing import NamedTuple

from chaos.overload import processor_waits_s
from chaos.reaper import descendants

CLUSTERS_PER_CORE = 6  # at most, by default
CLUSTERS_MAX = 24  # likewise
WINDOW_S = 1.0
SPARE_SHARE = 0.15  # of the cores, for the bursts of restarts
FAIR_SHARE = 0.35  # of the cores, which the clusters may use even if other programs want all
SAMPLE_EVERY_S = 0.25
# Tasks per core that run or wait to. On a saturated machine a cluster gets less CPU than it needs, so its use would look small.
QUEUE_MAX, QUEUE_CROWDED = 3.0, 6.0
QUEUE_WEIGHT = 0.2  # of the latest sample in the moving average
CLUSTER_CORES_MIN = 0.1
SPARE_BYTES = 512 << 20
CROWDED_SHARE = 0.7  # of the time, some process waited for a CPU; below overload.BUSY_SHARE


class Sample(NamedTuple):
    at_s: float
    idle_s: float  # of all usable cores
    own_s: float  # the CPU time of this process and its descendants
    waited_s: float
    free_bytes: int
    runnable: int = 0


def _cores() -> float:
    """Returns the number of usable cores, also in a container with a CPU quota."""
    cores = float(len(os.sched_getaffinity(0)))
    with contextlib.suppress(OSError, ValueError), open("/sys/fs/cgroup/cpu.max", encoding="utf-8") as file:
        quota, period = file.read().split()
        cores = min(cores, int(quota) / int(period))
    return cores


def _free_bytes() -> int:
    with open("/proc/meminfo", encoding="utf-8") as file:
        free = next(int(line.split()[1]) << 10 for line in file if line.startswith("MemAvailable"))
    with contextlib.suppress(OSError, ValueError), open("/sys/fs/cgroup/memory.max", encoding="utf-8") as limit:
        with open("/sys/fs/cgroup/memory.stat", encoding="utf-8") as stat:
            free = min(free, int(limit.read()) - sum(int(line.split()[1]) for line in stat if line.startswith(("anon ", "shmem "))))
    return free


def _own_ticks() -> int:
    """The time of a process that has ended moves to its parent."""
    ticks = 0
    for pid in (os.getpid(), *descendants(os.getpid())):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as stat:
            ticks += sum(map(int, stat.read().rpartition(b")")[2].split()[11:15]))
    return ticks


def _sample() -> Sample:
    usable = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    with open("/proc/stat", encoding="utf-8") as file:
        rows = {fields[0]: fields for fields in map(str.split, file)}
    ticks = sum(int(fields[4]) + int(fields[5]) for name, fields in rows.items() if name in usable)
    per_s = os.sysconf("SC_CLK_TCK")
    return Sample(time.monotonic(), ticks / per_s, _own_ticks() / per_s, processor_waits_s(), _free_bytes(), int(rows["procs_running"][1]) - 1)


class Capacity:
    """Call `measure` several times a second."""

    def __init__(self) -> None:
        self.cores = _cores()
        self.default_jobs = min(CLUSTERS_MAX, max(2, int(CLUSTERS_PER_CORE * self.cores)))
        self._first = _sample()
        self._samples = collections.deque([self._first])
        self._queue = self._first.runnable / (os.cpu_count() or 1)

    def measure(self) -> None:
        if time.monotonic() >= self._samples[-1].at_s + SAMPLE_EVERY_S:
            self._samples.append(_sample())
            self._queue += QUEUE_WEIGHT * (self._samples[-1].runnable / (os.cpu_count() or 1) - self._queue)
        while len(self._samples) > 2 and self._samples[-1].at_s - self._samples[1].at_s >= WINDOW_S:
            self._samples.popleft()

    def has_room(self, running: int, starting: int) -> bool:
        """Returns true if one more cluster fits beside those that run and those that do not load the machine yet."""
        old, new = self._samples[0], self._samples[-1]
        if new.at_s - old.at_s < WINDOW_S / 2 or self._queue > QUEUE_MAX or self.is_crowded():
            return False
        idle, own = (new.idle_s - old.idle_s) / (new.at_s - old.at_s), self._own_cores()
        cores_each = max(CLUSTER_CORES_MIN, own / max(1, running + starting))
        bytes_each = max(0, self._first.free_bytes - new.free_bytes) / max(1, running)
        free_cores = max(min(idle, self.cores - own) - SPARE_SHARE * self.cores, FAIR_SHARE * self.cores - own)
        return (starting + 1) * cores_each <= free_cores and (starting + 2) * bytes_each + SPARE_BYTES <= new.free_bytes

    def is_crowded(self) -> bool:
        """Returns true if the clusters contribute to a load that would soon make time limits meaningless."""
        old, new = self._samples[0], self._samples[-1]
        has_waits = new.waited_s - old.waited_s > CROWDED_SHARE * max(WINDOW_S, new.at_s - old.at_s)
        return self._queue > QUEUE_CROWDED or (has_waits and self._own_cores() > 2 * FAIR_SHARE * self.cores)

    def _own_cores(self) -> float:
        old, new = self._samples[0], self._samples[-1]
        return max(0.0, new.own_s - old.own_s) / max(SAMPLE_EVERY_S, new.at_s - old.at_s)
