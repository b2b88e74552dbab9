"""What a snapshot costs those who write: by hand, on a machine that has nothing else to do.

A store of --mebibytes; puts at --rate a second for --seconds, first alone, then while etcdctl saves one snapshot after the
other to a file. Prints the 99th percentile of puts of each round, and by how much the member's memory grew.

    python3 -m benchmarks.backup
"""

import argparse
import json
import os
import subprocess
import sys
import threading
import time

from benchmarks import add_programs
from cluster import Binary, Cluster, Member
from e2e.support.memory import MIB, PeakMemory, load, restart

VALUE_BYTES = 1 << 10


class Saver:
    """Saves one snapshot after the other while this is entered."""

    def __init__(self, member: Member, file: str):
        self._command = ["etcdctl", f"--endpoints={member.client_address}", "snapshot", "save", file]
        self._file = file
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._save)
        self.took_s: list[float] = []
        self.bytes = 0

    def __enter__(self) -> "Saver":
        self._thread.start()
        return self

    def _save(self) -> None:
        while not self._ended.is_set():
            began = time.monotonic()
            subprocess.run(self._command, check=True, capture_output=True, env={**os.environ, "ETCDCTL_API": "3"})
            self.took_s.append(time.monotonic() - began)
            self.bytes = os.path.getsize(self._file)

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()
        os.remove(self._file)


def puts(options: argparse.Namespace, member: Member) -> dict[str, float]:
    """Percentiles in microseconds."""
    report = subprocess.run(
        [options.bench, f"--endpoints={member.client_address}", "--op=put", "--outstanding=64", "--connections=4",
         "--value-size=256", f"--rate={options.rate}", f"--duration={options.seconds}", "--warm-up=1", "--json"],
        check=True, capture_output=True, text=True).stdout
    parsed = json.loads(report)
    return {"puts/s": parsed["ops_per_s"], **parsed["latency_us"]}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--mebibytes", type=int, default=500)
    parser.add_argument("--rate", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--to", help="folder for the file, such as of another disk (default: beside the member's data)")
    options = parser.parse_args()
    with Cluster(Binary.of(options.server), flags=("--quota-backend-bytes=-1",)) as cluster:
        member = cluster.members[0]
        load(member, options.mebibytes * MIB // VALUE_BYTES, VALUE_BYTES)
        restart(member)
        for _ in range(options.rounds):
            with PeakMemory(member) as alone:
                quiet = puts(options, member)
            with PeakMemory(member) as memory, Saver(member, os.path.join(options.to or cluster.directory, "conclave-saved")) as saver:
                busy = puts(options, member)
            print(f"p99 of puts {quiet['p99']:.0f} us alone, {busy['p99']:.0f} us beside {len(saver.took_s)} snapshots of "
                  f"{saver.bytes / MIB:.0f} MiB, {min(saver.took_s):.1f} s or more each; p50 {quiet['p50']:.0f}, "
                  f"{busy['p50']:.0f} us; alone {alone}; beside them {memory}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
