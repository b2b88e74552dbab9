"""Measures how much `conclavectl backup run` raises the p99 latency of puts. Run it on an idle machine. It fails above 20 %.

Three members take puts at --rate, in turns without and with an agent that has its first snapshot behind it. With --snapshots, the
agent also saves and verifies one snapshot after the other. With --mebibytes, the store is filled first, and the peak memory of the
agent and of a restore is worth reading.

    python3 -m benchmarks.backup_agent
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time

from benchmarks import add_programs
from cluster import Binary, Cluster, wait_until
from e2e.support.backup_agent import Agent, backup_environment
from e2e.support.memory import MIB, load

RATIO_MAX = 1.2
VALUE_BYTES = 1 << 10
SNAPSHOT_LIMIT_S = 3600


def p99_of_puts(options: argparse.Namespace, cluster: Cluster) -> float:
    """Returns microseconds."""
    report = subprocess.run(
        [options.bench, f"--endpoints={','.join(cluster.endpoints)}", "--op=put", "--outstanding=64", "--value-size=256",
         f"--rate={options.rate}", f"--duration={options.seconds}", "--warm-up=1", "--json"], check=True, capture_output=True, text=True)
    return float(json.loads(report.stdout)["latency_us"]["p99"])


def wait_for_usage(process: "subprocess.Popen[bytes]") -> str:
    """Blocks until the process has exited with status 0, and returns its peak memory and CPU time."""
    peak_kib, ended = 0, 0
    while not ended:
        # ru_maxrss would include the memory of this script, from before the exec.
        with open(f"/proc/{process.pid}/status", encoding="ascii") as file:
            peak_kib = next((int(line.split()[1]) for line in file if line.startswith("VmHWM")), peak_kib)
        time.sleep(0.02)
        ended, status, usage = os.wait4(process.pid, os.WNOHANG)
    assert status == 0, f"the process ended with wait status {status}"
    return f"{peak_kib >> 10} MiB of memory and {usage.ru_utime + usage.ru_stime:.1f} s of CPU"


def p99_with_agent(options: argparse.Namespace, cluster: Cluster, archive: str) -> tuple[float, str]:
    """Returns the p99 of puts, and what the agent has used."""
    flags = ["--interval=10s", *(["--snapshot-every=1s"] if options.snapshots else [])]
    with Agent(archive, cluster.endpoints, *flags, program=options.ctl) as agent:
        wait_until(lambda: agent.metrics().get("verified_timestamp_seconds"), SNAPSHOT_LIMIT_S, "a verified snapshot", every_s=0.5)
        agent.catch_up()
        p99 = p99_of_puts(options, cluster)
        agent.catch_up()
        agent.process.terminate()
        return p99, wait_for_usage(agent.process)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench", ctl="conclavectl")
    parser.add_argument("--rate", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=20)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--mebibytes", type=int, default=0)
    parser.add_argument("--snapshots", action="store_true")
    parser.add_argument("--to", help="folder for the archive, such as one on another disk (default: the members' disk)")
    options = parser.parse_args()
    ratios = []
    with (Cluster(Binary.of(options.server), 3, flags=("--quota-backend-bytes=-1",)) as cluster,
          tempfile.TemporaryDirectory(dir=options.to) as archive):
        load(cluster.leader(), options.mebibytes * MIB // VALUE_BYTES, VALUE_BYTES)
        for _ in range(options.rounds):
            alone = p99_of_puts(options, cluster)
            busy, usage = p99_with_agent(options, cluster, archive)
            ratios.append(busy / alone)
            print(f"p99 of puts: {alone:.0f} us alone, {busy:.0f} us with the agent, which took {usage}", flush=True)
        began = time.monotonic()
        restore = subprocess.Popen([options.ctl, "backup", "restore", archive, f"--output={archive}/restored.db"], env=backup_environment())
        print(f"the restore took {wait_for_usage(restore)}, in {time.monotonic() - began:.1f} s")
    print(f"the p99 of puts with the agent is {statistics.median(ratios):.2f} times that without it (median; at most {RATIO_MAX})")
    return 0 if statistics.median(ratios) <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
