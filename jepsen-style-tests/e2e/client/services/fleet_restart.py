"""A fleet of C++ clients keeps its sessions and watches through restarts of the whole production cluster."""

import argparse
import pathlib
import time

from cluster import Binary, ProductionCluster
from e2e.support.fleet import running_fleet
from e2e.support.settings import BIN, SERVER

ESTABLISHED, KEEPALIVE_TIMER = "01", "02:"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--instances", type=int, default=30)
    parser.add_argument("--restarts", type=int, default=1)


def count_tcp_keepalives(cluster: ProductionCluster) -> int:
    """Returns the number of the members' client connections on which the keepalive timer runs."""
    ports = tuple(f":{int(endpoint.rpartition(':')[2]):04X}" for endpoint in cluster.endpoints)
    sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    return sum(fields[1].endswith(ports) and fields[3] == ESTABLISHED and fields[5].startswith(KEEPALIVE_TIMER) for fields in sockets)


def main(options: argparse.Namespace) -> None:
    with ProductionCluster(Binary.of(SERVER)) as cluster, running_fleet([f"{BIN}/conclave-fleet"], cluster, cluster.tls_of("root")) as fleet:
        fleet("join", options.instances)
        fleet("wait", 1)
        assert count_tcp_keepalives(cluster) > options.instances // 4  # a connection with data in flight shows another timer
        for _ in range(options.restarts):
            # The second kill arrives during the handshakes.
            for _ in range(2):
                cluster.kill()
                cluster.start()
            began = time.monotonic()
            fleet("change", 20_000)
            print(f"all instances are back after {time.monotonic() - began:.1f} s", flush=True)
            sessions = fleet("wait", 4)  # until each has renewed its session
            assert sessions.lost == 0, sessions
