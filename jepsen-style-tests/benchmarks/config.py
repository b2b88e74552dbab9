"""Measures how long a change takes to reach many readers, and what `config status` costs with a short and a long history.

    python3 -m benchmarks.config

It starts three members on loopback. It prints the figures and checks no limit.
"""

import argparse
import pathlib
import statistics
import tempfile
import time

from benchmarks import add_programs
from cluster import Binary, Cluster
from e2e.support.tool import Tool, many_readers

REPEATS = 11
DOCUMENT_BYTES = 400_000


def cost_of_status(tool: Tool, cluster: Cluster, name: str) -> str:
    """Returns the median time of the command, and the bytes that the members send for it."""
    def sent() -> int:
        return sum(member.metric("etcd_network_client_grpc_sent_bytes_total") for member in cluster.members)

    before = sent()
    seconds = []
    for _ in range(REPEATS):
        began = time.monotonic()
        tool.run("config", "status", name)
        seconds.append(time.monotonic() - began)
    return f"{statistics.median(seconds) * 1000:.0f} ms, {(sent() - before) // REPEATS} bytes"


def main() -> None:
    parser = argparse.ArgumentParser(description="Benchmarks dynamic configuration.")
    add_programs(parser, ctl="conclavectl", readers="conclave-config-readers")
    parser.add_argument("--count", type=int, default=1000, help="number of readers")
    parser.add_argument("--changes", type=int, default=10, help="number of changes that they receive")
    parser.add_argument("--versions", type=int, default=100, help="length of the long history")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(arguments.server), size=3) as cluster:
        tool = Tool(arguments.ctl, cluster, pathlib.Path(folder))
        many_readers(tool, arguments.readers, arguments.count, arguments.changes, pause_s=2,
                     while_open=lambda: print(f"status with {arguments.count} readers: {cost_of_status(tool, cluster, 'many')}"))
        for version in range(1, arguments.versions + 1):
            tool.run("config", "publish", tool.file("large.json", [version, DOCUMENT_BYTES * "x"]))
            if version in (1, arguments.versions):
                print(f"status at version {version} of {DOCUMENT_BYTES} bytes: {cost_of_status(tool, cluster, 'large')}", flush=True)


if __name__ == "__main__":
    main()
