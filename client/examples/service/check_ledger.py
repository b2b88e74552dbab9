"""Checks the ledger at the end of a run of chaos.yaml. Exits with 0 for PASS, 1 for FAIL and 2 for UNKNOWN."""

import contextlib
import itertools
import json
import os
import sqlite3
import sys


def main(path: str) -> int:
    with contextlib.closing(sqlite3.connect(path)) as ledger:
        entries = ledger.execute("SELECT id, token FROM entries ORDER BY id").fetchall()
    for (_, earlier), (entry, token) in itertools.pairwise(entries):
        if token < earlier:
            print(f"entry {entry} is from a replaced leader: token {token} came after token {earlier}")
            return 1

    with open(os.environ["CONCLAVE_HISTORY"], encoding="utf-8") as file:
        logs = json.load(file)["errors"]
    rejected = sum("stale fencing token" in line for lines in logs.values() for _, line in lines)
    leaders = len({token for _, token in entries})
    print(f"entries: {len(entries)}, leaders: {leaders}, rejected stale writes: {rejected}")
    # Rising tokens prove nothing unless a replaced leader tried to write.
    return 0 if rejected > 0 and leaders > 1 else 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
