"""Runs the shell commands of the configuration guides that no other test runs, on a production cluster."""

import pathlib
import tempfile

from cluster import Binary, ProductionCluster
from cluster.steady import LONG_ELECTION_TIMEOUT
from e2e import REPOSITORY
from e2e.support.settings import CTL, SERVER
from e2e.support.shell import Shell, code_blocks
from e2e.support.tool import Tool

DOCS = REPOSITORY / "docs/guides"
# Each page, with a part of the output that shows that it has reached its goal.
PAGES = {"configuration.md": "which restores version 1", "configuration-rollouts.md": "more for the sale",
         "configuration-render.md": "server 10.0.0.2:80;"}


def output_of(tool, page):
    script = "".join(content for language, content in code_blocks((DOCS / page).read_text()) if language == "sh")
    with Shell(tool.folder, tool.environment) as shell:
        return shell.run(script + "wait")


def main():
    with ProductionCluster(Binary.of(SERVER), flags=(LONG_ELECTION_TIMEOUT,)) as cluster:
        for page, expected in PAGES.items():
            with tempfile.TemporaryDirectory() as folder:
                tool = Tool(CTL, cluster, pathlib.Path(folder))
                tool.run("del", "--prefix", "config")
                text = output_of(tool, page)
            assert expected in text, f"{page}\n{text}"
