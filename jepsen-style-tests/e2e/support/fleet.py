"""Drives a program that plays a fleet of service instances: conclave-fleet, or the Go load of the benchmarks.

Each instance has its own client with mutual TLS, a session with a TTL of 10 s, a key on that session, and a watch of one setting.
All keys begin with "b/". The program's arguments are the endpoints, the CA, the certificate and the key. It reads these commands:

    join COUNT      adds instances
    change BYTES    changes the setting, and waits until all instances have it
    wait SECONDS    waits

After each command it prints how many sessions are lost, and how many have ever been lost or in doubt.
"""

import contextlib
import resource
import select
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from cluster import Cluster, Tls

COMMAND_LIMIT_S = 240
# A new leader gives a lease its TTL and an election timeout, and spreads the expiries over some more seconds.
SETTLE_S = 18


class Sessions(NamedTuple):
    """Numbers of sessions since the program started."""

    lost: int
    doubted: int


Command = Callable[[str, int], Sessions]


@contextlib.contextmanager
def running_fleet(program: Sequence[str], cluster: Cluster, tls: Tls) -> Iterator[Command]:
    """Runs the program, and yields a function that runs one command. That raises RuntimeError if the program exits or hangs."""
    assert tls.client is not None
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    endpoints = ",".join(member.client_url for member in cluster.members)
    arguments = ["setpriv", "--pdeathsig", "KILL", "prlimit", f"--nofile={files}", *program, endpoints, str(tls.authority), tls.client.cert, tls.client.key]
    with subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def run(command: str, number: int) -> Sessions:
            assert process.stdin is not None and process.stdout is not None
            print(command, number, file=process.stdin, flush=True)
            answer = process.stdout.readline() if select.select([process.stdout], [], [], COMMAND_LIMIT_S)[0] else ""
            if not answer:
                raise RuntimeError(f"the fleet did not complete `{command} {number}`")
            return Sessions(*map(int, answer.split()))

        try:
            yield run
        finally:
            process.kill()
