"""pytest fixtures that run the installed conclave-cluster and conclave-chaos. See docs/guides/test-cluster.md."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator

import pytest

from ._cluster import Client, Cluster, ClusterError

__all__ = ["Client", "Cluster", "ClusterError"]

# Variables with these prefixes may describe a real cluster, which a test must not reach.
_FOREIGN = ("ETCDCTL_", "CONCLAVE_CONTEXT")
_Clusters = dict[tuple[str, ...], Cluster]


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "conclave(*options): options of conclave-cluster for the fixture conclave_cluster, such as '--production'")


def _find(name: str) -> str:
    variable = f"{name.upper().replace('-', '_')}_PROGRAM"
    wanted = os.environ.get(variable) or name
    found = shutil.which(wanted)
    if found is None:
        pytest.fail(f"cannot find {wanted}: install the package conclave-testing, and check PATH or set {variable}", pytrace=False)
    return os.path.abspath(found)


@pytest.fixture(scope="session")
def _conclave_clusters() -> Iterator[_Clusters]:
    clusters: _Clusters = {}
    yield clusters
    for cluster in clusters.values():
        cluster.close()


@pytest.fixture
def conclave_cluster(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, _conclave_clusters: _Clusters) -> Iterator[Cluster]:
    """A healthy cluster, whose variables are in os.environ. It is healed after the test.

    @pytest.mark.conclave("--production") passes options to conclave-cluster. Tests with the same options share a cluster and its data."""
    marker = request.node.get_closest_marker("conclave")
    if marker and marker.kwargs:
        pytest.fail("the marker conclave takes options of conclave-cluster, as in conclave('--production', '--members=5')", pytrace=False)
    options = tuple(map(str, marker.args)) if marker else ()
    for name in [name for name in os.environ if name.startswith(_FOREIGN) or name == "CONCLAVE_ZOOKEEPER"]:
        monkeypatch.delenv(name)
    if options not in _conclave_clusters:
        _conclave_clusters[options] = Cluster(_find("conclave-cluster"), options)
    cluster = _conclave_clusters[options]
    for name, value in cluster.environment.items():
        monkeypatch.setenv(name, value)
    yield cluster
    try:
        cluster.heal()
    except ClusterError:  # the next test gets a new cluster
        _conclave_clusters.pop(options).close()


@pytest.fixture
def conclave_chaos(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., None]:
    """A function that runs `conclave-chaos run --scenario SCENARIO OPTION...`, and fails the test with its output unless the verdict is PASS."""

    def run(scenario: str | os.PathLike[str], *options: object) -> None:
        command = ["setpriv", "--pdeathsig", "TERM", "--", _find("conclave-chaos"), "run", "--scenario", os.fspath(scenario), *map(str, options)]
        log = tmp_path_factory.mktemp("conclave-chaos") / "output.log"
        with log.open("wb") as file:
            status = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        output = log.read_text(errors="replace")
        if status != 0:
            pytest.fail(f"conclave-chaos exited with status {status}:\n{output}", pytrace=False)
        print(output)

    return run
