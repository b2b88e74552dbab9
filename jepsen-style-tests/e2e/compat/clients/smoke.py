"""Whether etcd's clients for Java and Node.js get on with a cluster of three members whose leader is killed.

    python3 -m e2e client_jetcd client_etcd3

Ends with 77 where the client cannot be had. Each client is a small program that gets the members' URLs. It prints "kill" when
the leader is to be killed, is told "killed" once that is done, and prints "done" when all has gone well.
"""

import argparse
import signal
import subprocess
import time

from cluster import Binary, Cluster, wait_until
from e2e import SKIPPED
from e2e.compat.clients import packages
from e2e.support.packages import UnavailableError
from e2e.support.settings import SERVER

CLIENTS = {"jetcd": packages.jetcd, "etcd3": packages.etcd3}
LIMIT_S = 90


def use(cluster: Cluster, command: list[str]) -> bool:
    """Runs the client's program and kills the leader when it says so; whether all went well."""
    urls = [member.client_url for member in cluster.members]
    with subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "--", *command, *urls], text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as client:
        assert client.stdin is not None and client.stdout is not None
        try:
            said = client.stdout.readline().strip()
            if said == "kill":
                killed = cluster.leader()
                killed.kill()
                # etcd fails what it is asked meanwhile.
                wait_until(lambda: cluster.leader() is not killed, LIMIT_S, "another leader")
                client.stdin.write("killed\n")
                client.stdin.flush()
                said = client.stdout.readline().strip()
            return client.wait() == 0 and said == "done"
        finally:
            client.kill()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--client", required=True, choices=CLIENTS)


def main(options: argparse.Namespace) -> int:
    try:
        command = CLIENTS[options.client]()
    except UnavailableError as error:
        print(f"SKIPPED: client_{options.client}: {error}")
        return SKIPPED
    signal.alarm(LIMIT_S)
    began = time.monotonic()
    with Cluster(Binary.of(SERVER), size=3) as cluster:
        well = use(cluster, command)
    print(f"{options.client}: {'served' if well else 'FAILED'} in {time.monotonic() - began:.1f} s")
    return 0 if well else 1
