"""Measures a restore of one day of segments from a mock of S3 on loopback that delays every request. It fails above a minute.

An agent archives an empty cluster. The segments are then generated, with one put each (docs/internals/backup-archive.md).

    python3 -m benchmarks.backup_restore
"""

import argparse
import hashlib
import struct
import subprocess
import sys
import time
import zlib

from benchmarks import add_programs
from cluster import Binary, Cluster
from e2e.support.backup_agent import Agent, backup_environment
from e2e.support.s3_mock import Mock

SECONDS_MAX = 60
URL = "s3://bucket"


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    """Returns a field in protobuf's wire format."""
    return varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value


def add_segments(objects: dict[str, bytes], count: int) -> None:
    timeline, _, previous = max(key for key in objects if "/segments/" in key).partition("/")
    for revision in range(2, count + 2):
        record = field(1, b"key%d" % revision) + field(2, revision) + field(3, revision) + field(4, 1) + field(5, bytes(256))
        content = field(2, field(2, record)) + field(5, previous.encode())
        previous = f"segments/{revision:012}-{revision:012}-0-{time.time_ns() // 10**6}-{0:016x}"
        key, stored = f"{timeline}/{previous}", b"CONCLAVE" + struct.pack("<II", 1, len(content)) + zlib.compress(content)
        objects[key] = stored + hashlib.sha256(key.encode() + stored).digest()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, ctl="conclavectl")
    parser.add_argument("--segments", type=int, default=8640)
    parser.add_argument("--delay-ms", type=int, default=40)
    options = parser.parse_args()
    with Mock(page=1000) as mock, Cluster(Binary.of(options.server)) as cluster:
        with Agent(URL, cluster.endpoints, environment=mock.environment, program=options.ctl) as agent:
            agent.wait_above("verified_timestamp_seconds")
            agent.stop()
        add_segments(mock.objects, options.segments)
        mock.requests.clear()
        mock.fault = lambda _: time.sleep(options.delay_ms / 1000)
        began = time.monotonic()
        output = subprocess.check_output([options.ctl, "backup", "restore", URL, f"--output={cluster.directory}/restored.db"], text=True,
                                         env=backup_environment(mock.environment))
        seconds = time.monotonic() - began
    assert f" {options.segments} keys" in output, output
    print(f"the restore made {len(mock.requests)} requests in {seconds:.1f} s (at most {SECONDS_MAX})")
    return 0 if seconds <= SECONDS_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
