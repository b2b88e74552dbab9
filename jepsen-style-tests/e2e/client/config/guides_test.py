"""Runs the shell commands of the configuration guides that no other test runs, each page on an empty store."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e import REPOSITORY
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

DOCS = REPOSITORY / "docs/guides"
# Each page, with a part of the output that shows that it has reached its goal.
PAGES = {"configuration.md": "which restores version 1", "configuration-rollouts.md": "more for the sale",
         "configuration-render.md": "server 10.0.0.2:80;"}


def output_of(tool, page):
    script = "".join(re.findall(r"```sh\n(.*?)```", (DOCS / page).read_text(), re.S))
    path = os.path.dirname(os.path.abspath(tool.program)) + os.pathsep + os.environ["PATH"]
    with tempfile.TemporaryFile("w+") as output:
        shell = subprocess.Popen(["bash", "-e", "-c", script + "wait\n"], cwd=tool.folder, stdout=output, stderr=output,
                                 env=tool.environment | {"PATH": path}, start_new_session=True)
        try:
            status = shell.wait(timeout=HANG_LIMIT_S)
        finally:
            if shell.returncode != 0:  # a command may still run in the background
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        text = output.read()
    assert status == 0, f"{page}: status {status}\n{text}"
    return text


def main():
    for page, expected in PAGES.items():
        with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=1) as cluster:
            text = output_of(Tool(CTL, cluster, pathlib.Path(folder)), page)
            assert expected in text, f"{page}\n{text}"
