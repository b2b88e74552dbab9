"""Increments a counter under a tooz lock. The argument is the connect string. With FIXED=1 the write is a compare-and-swap. Exits on an error."""

import os
import sys
import time

from kazoo.client import KazooClient
from tooz import coordination

ANY_VERSION = -1


def main() -> None:
    client = KazooClient(sys.argv[1], timeout=5)
    client.start()
    client.ensure_path("/counter")
    coordinator = coordination.get_coordinator(f"zookeeper://{sys.argv[1]}?timeout=5", os.environ["CONCLAVE_PROGRAM"].encode())
    coordinator.start()
    while True:
        with coordinator.get_lock(b"counter"):
            value, stat = client.get("/counter")
            client.set("/counter", b"%d" % (int(value or 0) + 1), stat.version if os.environ.get("FIXED") == "1" else ANY_VERSION)
        time.sleep(0.2)


if __name__ == "__main__":
    main()
