"""Campaigns with kazoo's recipe, prints a line when it leads, and waits to be killed.

kazoo_candidate.py HOSTS TTL_SECONDS PATH
"""

import signal
import sys

from kazoo.client import KazooClient


def lead() -> None:
    print("leads", flush=True)
    signal.pause()


def main(hosts: str, ttl_s: str, path: str) -> None:
    client = KazooClient(hosts, timeout=float(ttl_s))
    client.start(timeout=60)
    client.Election(path).run(lead)


if __name__ == "__main__":
    main(*sys.argv[1:])
