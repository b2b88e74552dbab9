"""Runs the shell commands of the configuration guides that no other test runs, each page on an empty store."""

import pathlib
import tempfile

from cluster import Binary, Cluster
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
    for page, expected in PAGES.items():
        with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=1) as cluster:
            text = output_of(Tool(CTL, cluster, pathlib.Path(folder)), page)
            assert expected in text, f"{page}\n{text}"
