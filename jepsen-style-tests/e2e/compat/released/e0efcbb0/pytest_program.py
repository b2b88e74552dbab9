"""Uses all of the plugin pytest_conclave as release e0efcbb0 had it. Do not adapt it to later changes.

conclavectl, conclave-cluster and conclave-chaos must be on PATH.
"""

import json
import os
import subprocess
from xml.etree import ElementTree

import pytest
from pytest_conclave import Client, Cluster, ClusterError

SCENARIO = '''"""Reads the history of a running service."""
def run(trial):
    with trial.cluster(), trial.service({"sleeper": {"command": "sleep 600"}}) as history:
        trial.check("history", isinstance(history(), dict), "it is no dictionary", 1, at_s=trial.clock())
'''


def put(environment):
    subprocess.run(["conclavectl", "--dial-timeout=60s", "--command-timeout=60s", "put", "key", "1"], env=os.environ | environment, check=True)


@pytest.mark.conclave("--zookeeper")
def test_cluster(conclave_cluster):
    assert isinstance(conclave_cluster, Cluster) and conclave_cluster.members == ["m0", "m1", "m2"]
    assert len(conclave_cluster.endpoints) == 3 and conclave_cluster.zookeeper and os.path.isdir(conclave_cluster.directory)
    assert conclave_cluster.environment.items() <= os.environ.items()

    client = conclave_cluster.client(name="service")
    assert isinstance(client, Client) and client.name == "service" and client.zookeeper
    assert client.endpoints != conclave_cluster.endpoints
    for fault in (client.cut_off, client.disconnect, client.lose_answers):
        fault()
        assert "service" in json.dumps(conclave_cluster.do("status")["faults"])
        conclave_cluster.heal()
    put(client.environment)

    conclave_cluster.do("slow_disk", member="m1", ms=1)
    conclave_cluster.do("cut", "m1", to="m0", one_way=True)
    conclave_cluster.do("kill", "follower")
    conclave_cluster.heal()
    put({})
    conclave_cluster.close()
    with pytest.raises(ClusterError):
        conclave_cluster.do(command="status")


def test_chaos(conclave_chaos, tmp_path):
    scenario, report = tmp_path / "scenario.py", tmp_path / "junit.xml"
    scenario.write_text(SCENARIO)
    conclave_chaos(scenario, "--seed", 1, f"--junit={report}")
    assert [suite.get("failures") for suite in ElementTree.parse(report).getroot()] == ["0"]
