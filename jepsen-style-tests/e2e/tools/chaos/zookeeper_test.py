"""The workload zookeeper of conclave-chaos: it passes on members whose leader is killed, its history can be checked again, and it
finds a node that another client has written.

    python3 -m e2e chaos_zookeeper
"""

import json
import os
import subprocess
import tempfile

from chaos.load import ZOOKEEPER, Load, judged_again
from chaos.recovery import Recoveries
from cluster import HANG_LIMIT_S, wait_until
from e2e.support.settings import BIN, CHAOS_CLIENTS
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.wire import Op, read_body, set_body

SCHEDULE = {"seconds": 3.0, "faults": [{"kind": "kill", "at_s": 1.0, "for_s": 1.0, "members": ["leader"]}]}


def chaos(*arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        [os.path.join(BIN, "conclave-chaos"), "run", "--workload", ZOOKEEPER, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )


def passes_while_the_leader_is_killed() -> None:
    with tempfile.TemporaryDirectory() as directory:
        done = chaos(
            "--schedule",
            json.dumps(SCHEDULE),
            "--recovery-max",
            f"{HANG_LIMIT_S}s",
            "--reduce-time",
            "0",
            "--history",
            f"{directory}/saved",
            "--result",
            f"{directory}/result.json",
        )
        assert done.returncode == 0, done.stdout + done.stderr
        with open(f"{directory}/result.json", encoding="utf-8") as file:
            (verdict,) = json.load(file)["verdicts"]
        (again,) = judged_again(CHAOS_CLIENTS, f"{directory}/saved")
    assert (verdict["checker"], verdict["verdict"]) == ("zookeeper", "PASS"), verdict
    assert again == verdict, again
    print(f"passed with the leader killed: {verdict['checked']} frames", flush=True)


def finds_a_write_of_another_client() -> None:
    with ListeningCluster(size=1) as cluster:
        (member,) = cluster.members
        with Load(CHAOS_CLIENTS, cluster.endpoints, [ZOOKEEPER], 1, 400, Recoveries([ZOOKEEPER], HANG_LIMIT_S), zookeeper=cluster.connect_string) as load:
            with cluster.session(member) as other:
                (root,) = wait_until(lambda: set(other.ok(Op.GET_CHILDREN, read_body("/")).strings()) - {"zookeeper"}, HANG_LIMIT_S, "the workload's root")
                other.ok(Op.SET_DATA, set_body(f"/{root}", b"foreign"))
            load.finish()
    (verdict,) = load.verdicts
    assert (verdict["verdict"], verdict["anomaly"]) == ("FAIL", "unexplained-change") and "foreign" in verdict["explanation"], verdict
    print(f"found: {verdict['explanation']}", flush=True)


def needs_listeners() -> None:
    done = chaos("--endpoints", "127.0.0.1:1")
    assert done.returncode == 3 and "needs Conclave members that this run starts" in done.stderr, done
    for listeners, error in ((), "needs one of --zookeeper-endpoints for each"), (("--zookeeper-endpoints", "127.0.0.1"), "expected IPv4-ADDRESS:PORT"):
        done = subprocess.run(
            [CHAOS_CLIENTS, "--endpoints", "127.0.0.1:1", "--workloads", ZOOKEEPER, *listeners],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 3 and error in done.stderr, done


def main() -> None:
    needs_listeners()
    finds_a_write_of_another_client()
    passes_while_the_leader_is_killed()
