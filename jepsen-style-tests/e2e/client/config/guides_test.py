"""Runs all shell commands of the configuration guides in order, on a production cluster."""

import pathlib
import tempfile

from cluster import Binary, ProductionCluster
from cluster.steady import LONG_ELECTION_TIMEOUT
from e2e.client.config.pages import GUIDES, all_commands
from e2e.support.settings import CTL, SERVER
from e2e.support.shell import Shell
from e2e.support.tool import Tool

# Parts of the output that show that the rollback, the rendering and the rollout have reached their goals.
EXPECTED = ("which restores version 1", "server 10.0.0.2:80;", "a careful increase")


def main():
    script = all_commands(*GUIDES)
    with tempfile.TemporaryDirectory() as folder, ProductionCluster(Binary.of(SERVER), flags=(LONG_ELECTION_TIMEOUT,)) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        with Shell(tool.folder, tool.environment) as shell:
            text = shell.run(script + "wait")
    for expected in EXPECTED:
        assert expected in text, f"{expected}\n{text}"
