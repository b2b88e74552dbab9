#!/usr/bin/python3
"""Exchanges the members of a cluster one by one for those of another version, under load, and holds all to every write.

The cluster begins with --previous. One member after another is stopped and started as --server, then back again unless
--one-way. Each time it must catch up with the others - by their log, or by a snapshot, for the logs are short - and both a
member of the one version and one of the other must lead for a while. At the end each acknowledged write is read back
through each member, and the stores must be equal by HashKV.

    mixed.py --previous OLD/conclave --server build/release/bin/conclave --load build/release/bin/conclave-crash-load
"""

import argparse
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from cluster import Binary, Cluster, Member  # noqa: E402
from crash.run import CrashTest, now_us  # noqa: E402

# Logs that are let go soon, so that who comes back is often sent a snapshot.
SHORT_LOGS = ("--snapshot-count=500", "--snapshot-catchup-entries=100")
WRITES_BETWEEN = 1000


class MixedTest(CrashTest):
    """A cluster whose members are exchanged while its load goes on."""

    def exchange(self, member: Member, binary: Binary) -> None:
        """The member ends and comes back as the other program, on the same data."""
        began = now_us()
        status = member.terminate()
        assert status == 0, f"{member.name}: status {status} after SIGTERM"
        self._await_writes(now_us(), WRITES_BETWEEN)
        resumed = now_us()
        member.binary = binary
        member.start()
        member.wait_healthy()
        self._await_rejoined(member)
        self._report("exchange", f"{member.name} is {binary.path} now", began, resumed)

    def lead(self, member: Member) -> None:
        """The member leads, and writes go on."""
        self._cluster.move_leader(member)
        self._await_writes(now_us(), WRITES_BETWEEN)


def exchange_all(cluster: Cluster, test: MixedTest, binary: Binary) -> None:
    """One member after another becomes the other program; while there are both, one of each leads."""
    for i, member in enumerate(cluster.members):
        test.exchange(member, binary)
        test.lead(member)
        if i + 1 < len(cluster.members):
            test.lead(cluster.members[-1])


def main() -> int:
    parser = argparse.ArgumentParser(description="Members of two versions in one cluster, under load.")
    parser.add_argument("--previous", required=True, help="server program that the cluster begins with")
    parser.add_argument("--server", required=True, help="server program that takes its place")
    parser.add_argument("--load", required=True, help="conclave-crash-load")
    parser.add_argument("--one-way", action="store_true", help="do not go back to the previous one")
    parser.add_argument("--keep", action="store_true", help="keep the cluster's directory")
    options = parser.parse_args()
    previous = Binary.of(options.previous)
    with Cluster(previous, 3, options.keep, SHORT_LOGS) as cluster:
        test = MixedTest(cluster, options.load)
        try:
            exchange_all(cluster, test, Binary.of(options.server))
            if not options.one_way:
                exchange_all(cluster, test, previous)
            load = test.stop_load()
            well = test.verify()
        finally:
            test.close()
    print(f"{load['acknowledged']} writes acknowledged, {load['failed']} failed; "
          f"{'all read back' if well else 'NOT ALL READ BACK'}")
    return 0 if well else 1


if __name__ == "__main__":
    sys.exit(main())
