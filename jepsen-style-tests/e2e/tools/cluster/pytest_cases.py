"""Uses the pytest fixtures as a user's tests do. pytest_fixtures.py runs these cases, in this order."""

import http.client
import os
import pathlib
import socket
import subprocess
from collections.abc import Callable
from contextlib import closing
from xml.etree import ElementTree

import pytest
from pytest_conclave import Client, Cluster, ClusterError

LIMIT_S, SILENCE_S = 60, 0.5
PUT = f"conclavectl --dial-timeout={LIMIT_S}s --command-timeout={LIMIT_S}s put key value"


def shell(script: str) -> None:
    subprocess.run(["bash", "-ec", script], check=True)


def http_status(client: Client, timeout_s: float = LIMIT_S) -> int:
    with closing(http.client.HTTPConnection(client.endpoints[0], timeout=timeout_s)) as connection:
        connection.request("GET", "/version")
        return connection.getresponse().status


def zookeeper_mode(client: Client, timeout_s: float = LIMIT_S) -> bytes:
    with socket.create_connection(("127.0.0.1", int(client.zookeeper.rpartition(":")[2])), timeout_s) as connection:
        connection.sendall(b"isro")
        return connection.recv(2)


def test_stops_its_cluster(conclave_cluster: Cluster) -> None:
    conclave_cluster.close()


def test_gets_a_new_cluster_and_leaves_faults(conclave_cluster: Cluster) -> None:
    os.symlink(conclave_cluster.directory, "cluster")
    shell(PUT)
    conclave_cluster.do("cut", "leader")
    conclave_cluster.do("slow-disk", "m0", ms=200)
    conclave_cluster.do("kill", "m1")
    conclave_cluster.do("pause", "m2")
    assert [member["state"] for member in conclave_cluster.do("status")["members"]] == ["running", "dead", "paused"]


def test_gets_the_same_cluster_healed(conclave_cluster: Cluster) -> None:
    assert conclave_cluster.directory == os.readlink("cluster")
    assert conclave_cluster.do("status")["faults"] == []
    shell(PUT)


def test_reports_mistakes(conclave_cluster: Cluster) -> None:
    with pytest.raises(ClusterError, match="unknown client 'typo'"):
        conclave_cluster.do("cut_off", client="typo")
    with pytest.raises(ClusterError, match="invalid client name"):
        conclave_cluster.client("")
    with pytest.raises(ClusterError, match="1 to 9 members"):
        Cluster("conclave-cluster", ["--members=0"])


@pytest.mark.conclave("--zookeeper")
def test_faults_hit_one_of_two_clients_in_a_process(conclave_cluster: Cluster) -> None:
    first, second = conclave_cluster.client("first"), conclave_cluster.client("second")
    assert conclave_cluster.client("first").endpoints == first.endpoints
    first.cut_off()
    for ask, expected in ((http_status, 200), (zookeeper_mode, b"rw")):
        with pytest.raises(socket.timeout):
            ask(first, SILENCE_S)
        assert ask(second) == expected
    conclave_cluster.heal()
    for fault in (second.disconnect, second.lose_answers):
        fault()
        with pytest.raises(ConnectionError):
            http_status(second)
        assert (http_status(first), zookeeper_mode(first)) == (200, b"rw")
        conclave_cluster.heal()


@pytest.mark.conclave("--production")
def test_the_shell_cuts_off_a_client_of_a_production_cluster(conclave_cluster: Cluster) -> None:
    assert len(conclave_cluster.members) == 4
    shell(f"""own=$(conclave-cluster client a); conclave-cluster cut-off a; {PUT}
              eval "$own"; conclavectl --dial-timeout=1s --command-timeout=1s get key && exit 1
              ETCDCTL_ENDPOINTS={conclave_cluster.endpoints[0]} CONCLAVE_ENDPOINTS={conclave_cluster.endpoints[0]} STARTED_WITH=$own \\
                conclavectl --dial-timeout=1s --command-timeout=1s get key && exit 1  # as if it had discovered that address
              conclave-cluster heal; {PUT}""")


def test_a_scenario_fails_the_test_unless_it_passes(conclave_chaos: Callable[..., None], tmp_path: pathlib.Path) -> None:
    scenario = tmp_path / "scenario.py"
    scenario.write_text('"""Sums."""\ndef run(trial):\n    trial.check("sum", trial.seed != 2, "off by one", trial.seed)\n')
    conclave_chaos(scenario, "--seed=1")
    with pytest.raises(pytest.fail.Exception, match="UNKNOWN"):
        conclave_chaos(scenario, "--seed=0")
    with pytest.raises(pytest.fail.Exception, match="FAIL.*off by one"):
        conclave_chaos(scenario, "--seed=1", "--runs=2", "--junit=junit.xml")
    assert [suite.get("failures") for suite in ElementTree.parse("junit.xml").getroot()] == ["0", "2"]
