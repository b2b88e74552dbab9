"""Runs two brokers of Kafka 3.9 on three members, and kills each member while it leads.

Meanwhile topics are created, grown and deleted, and records are written. The brokers must keep their sessions and their controller.
Then the controller stops, and the other broker must take over and serve every record. KafkaFailover.java runs the brokers.
"""

import argparse
import pathlib
import select
import subprocess

from e2e.compat.zookeeper.programs.servers import STEP_LIMIT_S, add_reference_option, ensemble, kill_leaders_during, stats
from e2e.compat.zookeeper.programs.workspace import DEPENDENCIES, Workspace, skips_if_unavailable
from e2e.support import packages
from e2e.support.zookeeper.reference import JAVA

# Kafka generates broker IDs from 1001 on.
REGISTRATIONS = ("/kafka/controller", "/kafka/controller_epoch", "/kafka/brokers/ids/1001", "/kafka/brokers/ids/1002")


def read_line(kafka: subprocess.Popen) -> str:
    assert kafka.stdout is not None
    assert select.select([kafka.stdout], [], [], STEP_LIMIT_S)[0], f"Kafka did not answer within {STEP_LIMIT_S} s"
    line = kafka.stdout.readline().strip()
    assert line, "Kafka has exited"
    return line


def run(kafka: subprocess.Popen, command: str) -> None:
    print(command, file=kafka.stdin, flush=True)
    answer = read_line(kafka)
    assert answer == "ok", f"Kafka answered {command} with {answer}"


def add_options(parser: argparse.ArgumentParser) -> None:
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> None:
    command = [*JAVA, "-cp", packages.class_path(DEPENDENCIES / "kafka/pom.xml"), str(pathlib.Path(__file__).with_name("KafkaFailover.java"))]
    with ensemble(options) as servers, Workspace() as workspace:
        kafka = workspace.start(
            "kafka", [*command, f"{servers.connect_string}/kafka", *map(str, workspace.ports(2))], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        version = read_line(kafka)
        before = stats(servers, *REGISTRATIONS)
        steps = kill_leaders_during(servers, lambda _: run(kafka, "step"))
        after = stats(servers, *REGISTRATIONS)
        assert after == before, f"a broker lost its session: the nodes {REGISTRATIONS} changed from {before} to {after}"
        run(kafka, "finish")
    print(f"Kafka {version}: {steps} topics were created and deleted, no session expired, and the new controller served every record")
