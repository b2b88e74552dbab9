"""Every load of conclave-bench against one real member, 500 operations each: whether it does what it says, not how fast.
With --timing each runs for half a second instead, in which it must reach 100 operations.
Then every operation of `scripts/benchmark --maintenance` on a tiny store."""

import json
import os
import subprocess
import tempfile
import time

from benchmarks import maintenance
from benchmarks.maintenance_run import OPERATIONS
from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e.support.settings import BENCH, SERVER, TIMING
from e2e.support.zookeeper.listening import ListeningCluster

BY_COUNT = ["--ops=500", "--warm-up=0", f"--timeout={HANG_LIMIT_S}"]
BY_TIME = ["--duration=0.5", "--warm-up=0.1"]
LOADS = {
    "put": [], "range": ["--key-space=500"], "txn": ["--key-space=500"], "mixed": ["--key-space=500", "--rate=2000"],
    "verify": ["--key-space=500", "--range-keys=30"],
    "watch": ["--watchers=50", "--connections=3", "--outstanding=4"], "keepalive": ["--leases=200", "--connections=2"],
}
ZOOKEEPER_LOADS = {"zk-create": ["--connections=2"], "zk-set": ["--key-space=500"], "zk-get": ["--key-space=600", "--random-values"]}


def run(cluster: Cluster, endpoint: str, load: str, page: str) -> dict:
    length = [f"--timeout={HANG_LIMIT_S}"] if load == "verify" else BY_TIME if TIMING else BY_COUNT
    command = [BENCH, f"--op={load}", f"--endpoints={endpoint}", "--json", *length,
               f"--server-pids={cluster.members[0].pid}", f"--html={page}", *(LOADS | ZOOKEEPER_LOADS)[load]]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)


def complaints(load: str, result: dict, page: str, longest_s: float) -> list[str]:
    """What is wrong with a run that has measured for at most so long."""
    wrong = []
    if result["errors"] or result["first_error"]:
        wrong.append(f"{result['errors']} errors, the first: {result['first_error']}")
    if result["operations"] < 100:
        wrong.append(f"only {result['operations']} operations")
    if load == "mixed" and result["operations"] > 2000 * 1.1 * longest_s:
        wrong.append(f"{result['operations']} operations at 2,000 a second in {longest_s:.2f} s")
    if result["server_cpu_us_per_op"] is None or result["device_bytes_per_op"] is None:
        wrong.append("no figures of the server's")
    if not 0 < result["latency_us"]["p50"] <= result["latency_us"]["max"]:
        wrong.append(f"latencies {result['latency_us']}")
    if "</svg>" not in page:
        wrong.append("no plot on the page")
    return wrong


def passes(cluster: Cluster, endpoint: str, load: str) -> bool:
    """Runs one load, prints its figures and complaints, and returns true if there are none."""
    with tempfile.TemporaryDirectory() as directory:
        page = os.path.join(directory, "page.html")
        began = time.monotonic()
        result = run(cluster, endpoint, load, page)
        longest_s = 0.5 if TIMING else time.monotonic() - began
        with open(page, encoding="utf-8") as file:
            wrong = complaints(load, result, file.read(), longest_s)
    print(f"{load}: {result['operations']} operations, {result['ops_per_s']:.0f}/s, p50 "
          f"{result['latency_us']['p50']:.0f} us, client CPU {result['client_cpu_us_per_op']:.1f} us")
    for each in wrong:
        print(f"  WRONG: {each}")
    return not wrong


def maintenance_passes() -> bool:
    """Returns true if the maintenance benchmark succeeds and has a row for each operation, and three with a p99 latency."""
    with tempfile.TemporaryDirectory() as directory:
        tables = os.path.join(directory, "tables.md")
        status = maintenance.main([f"--server={SERVER}", f"--bench={BENCH}", "--no-reference", "--keys=1050", "--value-bytes=256", "--rate=200",
                                   "--seconds=0.1", f"--timeout={HANG_LIMIT_S}", f"--markdown={tables}"])
        with open(tables, encoding="utf-8") as file:
            rows = [line.split("|") for line in file if line.startswith("| ")][1:]
    p99 = {row[1].strip(): row[-2].strip() for row in rows}
    return status == 0 and set(p99) == {"baseline", *OPERATIONS} and [name for name in p99 if p99[name]] == ["baseline", "save", "replace"]


def main() -> int:
    with Cluster(Binary.of(SERVER)) as cluster:
        passed = [passes(cluster, cluster.endpoints[0], load) for load in LOADS]
    with ListeningCluster(size=1) as listening:
        passed += [passes(listening, listening.connect_string, load) for load in ZOOKEEPER_LOADS]
    passed.append(maintenance_passes())
    return 0 if all(passed) else 1
