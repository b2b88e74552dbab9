"""Runs two copies of the program that docs/guides/elections-cpp.md starts with, and kills the leader."""

import pathlib
import re
import shlex
import tempfile

from cluster import Binary, ProductionCluster
from e2e.support.settings import EXAMPLES, SERVER
from e2e.support.shell import Shell


def token_of(shell, name):
    pattern = re.compile(rf"^{name} leads with token (\d+)\n", re.MULTILINE)
    return int(pattern.search(shell.wait_for(pattern.search, f"{name} to lead"))[1])


def main():
    with (
        tempfile.TemporaryDirectory() as folder,
        ProductionCluster(Binary.of(SERVER)) as cluster,
        Shell(pathlib.Path(folder), cluster.environment | {"ETCDCTL_ENDPOINTS": cluster.members[0].client_url}) as shell,
    ):
        leader = f"{shlex.quote(EXAMPLES)}/election_snippets"
        shell.run(f"{leader} a & a=$!")
        first = token_of(shell, "a")
        shell.run(f"{leader} b & kill -9 $a")
        assert token_of(shell, "b") > first
