"""One row on one server: a fresh cluster, a load or none, and the figures as a dictionary."""

import json
import os
import statistics
import subprocess
import time
from collections.abc import Iterable

from benchmarks.compaction import Compactor
from benchmarks.device import DeviceWrites
from benchmarks.page_cache import major_faults, read_store
from benchmarks.production import secured_cluster
from benchmarks.rows import Row
from benchmarks.sized import SERVER_FLAGS, Dataset, compaction_period_s
from cluster import Binary, Cluster

LOAD_S = 8.0
DATASET_LOAD_S = 20.0
KILL_AFTER_S = 1.0
KILL_RUN_S = 4.0  # etcd's gap after a kill is up to 3 s
IDLE_SETTLE_S = 3.0
IDLE_S = 20.0


class Runner:
    """`bench` is conclave-bench; `seconds` the length of one load, or None for the row's default; `kills` how often the leader is killed."""

    def __init__(self, bench: str, seconds: float | None, kills: int, page_dir: str | None = None):
        self._bench = bench
        self._seconds = seconds
        self._kills = kills
        self._page_dir = page_dir

    def measure(self, row: Row, binary: Binary) -> dict:
        """The row's figures, by their keys, and what else conclave-bench said."""
        if row.kind == "production":
            with secured_cluster(binary, row.members) as (cluster, user):
                assert user.client is not None
                return self._load(row, cluster, f"--cacert={user.authority}", f"--cert={user.client.cert}", f"--key={user.client.key}")
        with Cluster(binary, row.members, flags=SERVER_FLAGS if row.dataset else ()) as cluster:
            cluster.leader()
            if row.dataset:
                return self._load_dataset(row, row.dataset, cluster)
            return {"load": self._load, "kill": self._kill, "idle": self._idle}[row.kind](row, cluster)

    def _command(self, row: Row, cluster: Cluster, seconds: float) -> list[str]:
        return [self._bench, "--json", f"--endpoints={','.join(cluster.endpoints)}", f"--duration={seconds}",
                f"--server-pids={','.join(str(member.pid) for member in cluster.members)}", *row.arguments]

    def _load(self, row: Row, cluster: Cluster, *arguments: str, default_s: float = LOAD_S) -> dict:
        command = [*self._command(row, cluster, self._seconds or default_s), *arguments]
        if self._page_dir is not None:
            command.append(f"--html={os.path.join(self._page_dir, f'{row.name}-{cluster.binary.kind}.html')}")
        result = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
        result["p50_us"] = result["latency_us"]["p50"]
        return result

    def _load_dataset(self, row: Row, dataset: Dataset, cluster: Cluster) -> dict:
        """Loads all keys, then measures under compaction. The warm-up lasts until overwritten values are first removed."""
        dataset.fill(self._bench, cluster.endpoints)
        for member in cluster.members:
            read_store(member.data_dir)
        pids = [member.pid for member in cluster.members]
        faults_before = major_faults(pids)
        period_s = compaction_period_s(self._seconds or DATASET_LOAD_S)
        with Compactor(cluster.endpoints[0], period_s) as compactor, \
                DeviceWrites(cluster.members[0].data_dir, after_s=2 * period_s) as device:
            result = self._load(row, cluster, *dataset.arguments(), f"--warm-up={2 * period_s}", default_s=DATASET_LOAD_S)
        result["compactions"] = compactor.compactions
        result["major_faults"] = major_faults(pids) - faults_before
        value_bytes = dataset.value_bytes * row.members
        if result["device_bytes_per_op"] is not None:
            result["dirtied_bytes_per_value_byte"] = result["device_bytes_per_op"] / value_bytes
        if device.bytes is not None and result["operations"]:
            result["device_bytes_per_value_byte"] = device.bytes / result["operations"] / value_bytes
        return result

    def _kill(self, row: Row, cluster: Cluster) -> dict:
        """kill -9 of the leader in the middle of a load, again and again."""
        gaps = []
        for _ in range(self._kills):
            leader = cluster.leader()
            command = [argument for argument in self._command(row, cluster, KILL_RUN_S)
                       if not argument.startswith("--server-pids")]
            load = subprocess.Popen([*command, "--warm-up=0.5"], stdout=subprocess.PIPE, text=True)
            time.sleep(0.5 + KILL_AFTER_S)
            leader.kill()
            output, _ = load.communicate(timeout=60)
            gaps.append(json.loads(output)["longest_gap_ms"])
            cluster.start()
        return {"gap_median_ms": statistics.median(gaps), "gap_worst_ms": max(gaps), "gaps_ms": gaps}

    def _idle(self, row: Row, cluster: Cluster) -> dict:
        time.sleep(IDLE_SETTLE_S)
        pids = [member.pid for member in cluster.members]
        before, began = cpu_s(pids), time.monotonic()
        time.sleep(IDLE_S)
        used = cpu_s(pids) - before
        return {"core_percent": 100 * used / (time.monotonic() - began)}


def cpu_s(pids: Iterable[int]) -> float:
    """Returns the user and system time of the processes so far, including threads that have exited."""
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as stat:
            fields = stat.read().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")
