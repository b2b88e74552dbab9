"""conclave-chaos-clients on real servers: it passes them while their leader is killed, finds a client that overwrites keys
behind the workload's back, and tells members that differ.

    python3 -m e2e chaos_clients
"""

import json
import re
import subprocess

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.checked_load import Clients, verdicts_of
from e2e.support.settings import CHAOS_CLIENTS, SERVER

CHECKED_MIN = 10


def passes_while_leaders_die(server: str, program: str) -> None:
    with Cluster(Binary.of(server), size=3) as cluster:
        workloads = ["append", "bank", "register", "write-once"]
        with Clients(program, cluster.endpoints, ",".join(workloads), rate=800) as clients:
            clients.await_answers()
            leader = cluster.leader()
            leader.kill()
            cluster.leader()
            clients.await_answers()
            leader.start()
            status, lines = clients.finish()
        verdicts = verdicts_of(lines)
        assert sorted(verdict["workload"] for verdict in verdicts) == workloads, verdicts
        for verdict in verdicts:
            assert verdict["verdict"] == "PASS" and verdict["checked"] >= CHECKED_MIN, verdict
        assert status == 0, status
        print("passed with a leader killed:", ", ".join(f"{verdict['workload']} {verdict['checked']}" for verdict in verdicts), flush=True)


def finds_a_thief(server: str, program: str) -> None:
    with Cluster(Binary.of(server)) as cluster, rpc.Connection(cluster.endpoints[0]) as connection:

        def retired_key() -> bytes:
            """Returns a key that the clients no longer write but read at the end, or nothing if there is none yet."""
            for pair in connection.call("KV.Range", key=b"chaos-", range_end=b"chaos.", keys_only=True).kvs:
                if (found := re.fullmatch(rb"(.*register/)(\d+)/\d+", pair.key)) and int(found[2]) >= 2:
                    return found[1] + b"0/0"
            return b""

        with Clients(program, cluster.endpoints, "register", rate=300) as clients:
            stolen = wait_until(retired_key, HANG_LIMIT_S, "the third generation of registers")
            connection.call("KV.Put", key=stolen, value=b"stolen")
            status, lines = clients.finish()
        (verdict,) = verdicts_of(lines)
        assert status == 1 and verdict["verdict"] == "FAIL", verdict
        assert 1 <= len(verdict["operations"]) <= 20, verdict
        for operation in verdict["operations"]:
            assert operation["text"].startswith(stolen.decode()), operation
        print(f"found: {verdict['anomaly']}, by {len(verdict['operations'])} operations", flush=True)


def tells_members_that_differ(server: str, program: str) -> None:
    with Cluster(Binary.of(server)) as one, Cluster(Binary.of(server)) as other:
        for endpoints, verdict, status in ((one.endpoints, "PASS", 0), (one.endpoints + other.endpoints, "FAIL", 1)):
            done = subprocess.run([program, "--compare", "--endpoints", ",".join(endpoints)], capture_output=True, text=True, timeout=HANG_LIMIT_S)
            said = json.loads(done.stdout)
            assert (done.returncode, said["verdict"], said["checked"]) == (status, verdict, len(endpoints)), done
    print(f"members of two clusters differ: {said['explanation']}", flush=True)


def main() -> None:
    passes_while_leaders_die(SERVER, CHAOS_CLIENTS)
    finds_a_thief(SERVER, CHAOS_CLIENTS)
    tells_members_that_differ(SERVER, CHAOS_CLIENTS)
