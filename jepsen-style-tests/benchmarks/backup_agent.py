"""Measures how much `conclavectl backup run` raises the p99 latency of puts. Run it on an idle machine. It fails above 20 %.

Two clusters of three members take puts at --rate in short turns, so that a change in the machine's speed affects both alike. One
has an agent, which uploads in every turn and is paused during the turns of the other. With --snapshots, the agent also saves and
verifies one snapshot after the other. With --mebibytes, the stores are filled first, and the peak memory of the agent and of a
restore is worth reading.

    python3 -m benchmarks.backup_agent
"""

import argparse
import json
import math
import os
import signal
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
         f"--rate={options.rate}", f"--duration={options.seconds}", "--warm-up=0.5", "--json"],
        check=True, capture_output=True, text=True)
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


def measure(options: argparse.Namespace, plain: Cluster, archived: Cluster, archive: str) -> list[tuple[float, float]]:
    """Returns the p99 of puts without and with the agent, for each round."""
    flags = ["--interval=1s", *(["--snapshot-every=1s"] if options.snapshots else [])]
    rounds = []
    with Agent(archive, archived.endpoints, *flags, program=options.ctl) as agent:
        wait_until(lambda: agent.metrics().get("verified_timestamp_seconds"), SNAPSHOT_LIMIT_S, "a verified snapshot", every_s=0.5)
        for _ in range(options.rounds):
            agent.process.send_signal(signal.SIGSTOP)
            alone = p99_of_puts(options, plain)
            agent.process.send_signal(signal.SIGCONT)
            rounds.append((alone, p99_of_puts(options, archived)))
        agent.catch_up()
        agent.process.terminate()
        print(f"the agent took {wait_for_usage(agent.process)}")
    return rounds


def report(rounds: list[tuple[float, float]]) -> float:
    """Prints the median of the rounds' ratios with its 95 % confidence interval, and returns the median."""
    alone, busy = (statistics.median(column) for column in zip(*rounds, strict=True))
    print(f"the median p99 of puts is {alone:.0f} us alone, and {busy:.0f} us with the agent")
    ratios = sorted(second / first for first, second in rounds)
    # The number of ratios below the true median has a binomial distribution.
    outside = max(0, math.floor(len(ratios) / 2 - 0.98 * math.sqrt(len(ratios))) - 1)
    median = statistics.median(ratios)
    print(f"the median ratio is {median:.2f} (95 % interval: {ratios[outside]:.2f} to {ratios[-1 - outside]:.2f}; at most {RATIO_MAX})")
    return median


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench", ctl="conclavectl")
    parser.add_argument("--rate", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=80)
    parser.add_argument("--mebibytes", type=int, default=0)
    parser.add_argument("--snapshots", action="store_true")
    parser.add_argument("--to", help="folder for the archive, such as one on another disk (default: the members' disk)")
    options = parser.parse_args()
    server, flags = Binary.of(options.server), ("--quota-backend-bytes=-1",)
    with (Cluster(server, 3, flags=flags) as plain, Cluster(server, 3, flags=flags) as archived,
          tempfile.TemporaryDirectory(dir=options.to) as archive):
        for cluster in (plain, archived):
            load(cluster.leader(), options.mebibytes * MIB // VALUE_BYTES, VALUE_BYTES)
        ratio = report(measure(options, plain, archived, archive))
        began = time.monotonic()
        restore = subprocess.Popen([options.ctl, "backup", "restore", archive, f"--output={archive}/restored.db"], env=backup_environment())
        print(f"the restore took {wait_for_usage(restore)}, in {time.monotonic() - began:.1f} s")
    return 0 if ratio <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
