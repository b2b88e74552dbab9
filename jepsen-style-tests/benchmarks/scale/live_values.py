"""Measures one member that holds 8 GiB of live 4 KiB values under overwrites and revision compaction.

It reports peak memory, the size of the data directory, and the time from a kill -9 under load to the first get. After
the restart it reads and checks every value. The disk needs room for more than twice the live size.

    python3 -m benchmarks.scale.live_values
"""

import argparse
import random
import shutil
import subprocess
import sys
import tempfile
import time

from benchmarks.compaction import Compactor, current_revision
from benchmarks.scale.figures import Figure
from benchmarks.scale.one_member import Bench, Repeated, add_common, add_number, disk_bytes, restart_s, run_row
from benchmarks.sized import KEY_BYTES, SERVER_FLAGS, Dataset, compaction_period_s
from cluster import Binary, Cluster, Member
from e2e import SKIPPED
from e2e.support import rpc
from e2e.support.memory import MIB

SAMPLE_EVERY_S = 0.5
PRINT_EVERY_SAMPLES = 20
SETTLED_AFTER_S = 10
LOAD_BEFORE_KILL_S = 2
TRACKED_KEYS = 50
DISK_FACTOR = 2.5  # free space that a run needs, as a multiple of the live bytes


def peak_memory_mib(member: Member) -> float:
    """Returns the highest resident set size of the member's current process."""
    with open(f"/proc/{member.pid}/status", encoding="utf-8") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM:")) / 1024


class LiveValues:
    """The steps of the scenario, on a fresh member."""

    def __init__(self, options: argparse.Namespace, member: Member):
        self._options = options
        self._member = member
        self._dataset = Dataset(options.live_mib * MIB // options.value_size, options.value_size)
        self._pair_bytes = KEY_BYTES + options.value_size
        self._live_bytes = self._dataset.keys * self._pair_bytes
        self._bench = Bench(options.bench, member)
        self._tracked: dict[bytes, bytes] = {}

    def _start_puts(self, seconds: float, seed: int) -> "subprocess.Popen[str]":
        return self._bench.start(
            "--op=put", *self._dataset.arguments(), "--warm-up=0", f"--duration={seconds}", f"--seed={seed}", f"--rate={self._options.rate}", "--timeout=60"
        )

    def fill(self) -> None:
        """Puts every key once."""
        began = time.monotonic()
        self._dataset.fill(self._options.bench, [self._member.client_address])
        print(f"loaded {self._dataset.keys:,} keys in {time.monotonic() - began:.0f} s", flush=True)

    def overwrite(self, compactor: Compactor) -> list[Figure]:
        """Overwrites random keys, and compares the peak size of the data directory with the peak of what it must keep."""
        samples: list[tuple[int, int]] = []
        with rpc.Connection(self._member.client_address) as connection:
            filled_at = current_revision(connection)

            def sample() -> None:
                # Each put since the last compaction retains the version that it replaced. The server's own count is not
                # used, because it would excuse a compaction that falls behind.
                retained = current_revision(connection) - max(compactor.revision, filled_at)
                disk, kept = disk_bytes(self._member.data_dir), self._live_bytes + retained * self._pair_bytes
                samples.append((disk, kept))
                if len(samples) % PRINT_EVERY_SAMPLES == 0:
                    print(
                        f"disk {disk / MIB:,.0f} MiB, live and retained {kept / MIB:,.0f} MiB, peak memory {peak_memory_mib(self._member):.0f} MiB", flush=True
                    )

            with Repeated(sample, SAMPLE_EVERY_S):
                report = self._bench.result(self._start_puts(self._options.seconds, seed=1))
            sample()
        disk, kept = map(max, zip(*samples, strict=True))
        return [
            Figure("puts", report["ops_per_s"], "/s"),
            Figure("longest gap between puts", report["longest_gap_ms"], "ms"),
            # Space is in a steady state only after most of the loaded values have been replaced.
            Figure("overwrites per key", report["operations"] / self._dataset.keys, "puts", at_least=1),
            Figure("compactions", compactor.compactions, "calls", at_least=2),
            Figure("peak size of the data directory", disk / MIB, "MiB"),
            Figure("peak of live and retained bytes", kept / MIB, "MiB"),
            Figure("peak size / live and retained", disk / kept, "times", at_most=self._options.space_factor),
        ]

    def crash(self) -> list[Figure]:
        """Kills the member under load, right after it has acknowledged overwrites of the tracked keys, and restarts it."""
        values = random.Random(1)
        with self._start_puts(3600, seed=2) as puts, rpc.Connection(self._member.client_address) as connection:
            try:
                for pause_s in (0, LOAD_BEFORE_KILL_S):
                    time.sleep(pause_s)
                    for key in (b"tracked/%d" % index for index in range(TRACKED_KEYS)):
                        self._tracked[key] = values.randbytes(self._dataset.value_bytes)
                        connection.call("KV.Put", key=key, value=self._tracked[key])
                memory = peak_memory_mib(self._member)
                self._member.send_kill()
            finally:
                puts.kill()
        took = restart_s(self._member, b"tracked/0")
        return [
            Figure("peak memory under load", memory, "MiB", at_most=self._options.rss_max),
            Figure("kill -9 to the first get", took, "s", at_most=self._options.after_restart_within),
        ]

    def verify(self) -> list[Figure]:
        """Checks that each tracked key has its latest value, and that every other key has a value that was put there."""
        with rpc.Connection(self._member.client_address) as connection:
            for key, value in self._tracked.items():
                found = [pair.value for pair in connection.call("KV.Range", key=key).kvs]
                assert found == [value], f"{key!r} does not have its last acknowledged value after kill -9"
        range_keys = max(1, min(self._dataset.keys, MIB // self._pair_bytes))
        report = self._bench.run("--op=verify", *self._dataset.arguments(), f"--range-keys={range_keys}", "--outstanding=4", "--timeout=60")
        return [Figure("values verified after the restart", report["operations"], "keys", at_least=self._dataset.keys)]

    def settle(self) -> list[Figure]:
        """Compacts all history, and waits until the data directory stops shrinking."""
        with rpc.Connection(self._member.client_address) as connection:
            connection.call("KV.Compact", revision=current_revision(connection))
        began = shrank_at = time.monotonic()
        disk = disk_bytes(self._member.data_dir)
        while time.monotonic() < min(shrank_at + SETTLED_AFTER_S, began + self._options.settle_seconds):
            time.sleep(SAMPLE_EVERY_S)
            before, disk = disk, disk_bytes(self._member.data_dir)
            if disk < before:
                shrank_at = time.monotonic()
        return [
            Figure("final size of the data directory", disk / MIB, "MiB"),
            Figure("final size / live", disk / self._live_bytes, "times", at_most=self._options.space_factor),
            Figure("peak memory after the restart", peak_memory_mib(self._member), "MiB", at_most=self._options.rss_max),
        ]


def measure(options: argparse.Namespace) -> list[Figure]:
    """Runs the scenario and returns its figures."""
    with Cluster(Binary.of(options.server), 1, options.keep, SERVER_FLAGS, options.directory) as cluster:
        scenario = LiveValues(options, cluster.members[0])
        scenario.fill()
        with Compactor(cluster.endpoints[0], compaction_period_s(options.seconds)) as compactor:
            figures = scenario.overwrite(compactor)
        return figures + scenario.crash() + scenario.verify() + scenario.settle()


def add_options(parser: argparse.ArgumentParser) -> None:
    add_common(parser)
    add_number(parser, "--live-mib", 8192, "total size of the live values")
    add_number(parser, "--value-size", 4096, "bytes of a value")
    add_number(parser, "--seconds", 600.0, "duration of the overwrites")
    add_number(parser, "--rate", 0, "puts per second, or 0 for as many as 64 calls in flight reach")
    add_number(parser, "--settle-seconds", 120.0, "longest wait for the data directory to shrink at the end")
    add_number(parser, "--rss-max", 500.0, "bound on peak memory, in MiB")
    add_number(parser, "--after-restart-within", 2.0, "bound on the seconds from kill -9 to the first get")
    add_number(parser, "--space-factor", 2.0, "bound on the data directory, as a multiple of the live and retained bytes")


def main(options: argparse.Namespace) -> int:
    needed = DISK_FACTOR * options.live_mib * MIB
    if shutil.disk_usage(folder := options.directory or tempfile.gettempdir()).free < needed:
        print(f"SKIPPED: live_values: {folder} needs {needed / MIB:,.0f} MiB of free space; name another folder with --directory")
        return SKIPPED
    return run_row("live-values", measure, options)


if __name__ == "__main__":
    command_line = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(command_line)
    sys.exit(main(command_line.parse_args()))
