"""Runs the commands of the tutorial, and checks that they print every line that the page shows."""

import collections
import http.client
import pathlib
import re
import tempfile
import urllib.parse

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY
from e2e.support.ctl import tool_environment
from e2e.support.shell import Shell, code_blocks

PAGE = REPOSITORY / "docs/guides/tutorial.md"
FIRST_STEP = "## Start a cluster"  # the commands before it build the programs
# Queries that are repeated until they show the result, because a member or a background job may be late.
REPEATED = ("conclavectl status", "conclavectl get --prefix scheduler/ --keys-only")
OMITTED = "..."
# Parts of the output that differ between runs.
VARYING = re.compile("|".join([
    r"(?<=127\.0\.0\.1:)\d+",
    r"\bm\d\b",
    r"(?<=\(term )\d+",
    r"(?<= Conclave ).*",  # version, lag and size of a member
    r"(?<=^lease )[0-9a-f]+",
    r"(?<=scheduler/)[0-9a-f]+",
    r"(?<=remaining\()\d+",
    r"\d{4}-\S+Z \S+",  # time and author of a version
]))


def steps():
    """Returns each block of commands with the output that the page shows for it."""
    found = []
    for language, content in code_blocks(PAGE.read_text().split(FIRST_STEP)[1]):
        if language == "sh":
            found.append([content, ""])
        else:
            assert language == "text" and not found[-1][1], content
            found[-1][1] = content
    return found


def lines_of(text):
    """Counts the lines without their varying parts. The order is ignored, because background jobs print concurrently."""
    return collections.Counter(VARYING.sub("*", " ".join(line.split())) for line in text.splitlines() if line not in ("", OMITTED))


def run_step(shell, commands, shown):
    def has_shown_lines(text):
        return lines_of(shown) <= lines_of(text)

    if commands.strip() in REPEATED:
        # `status` waits for a dead member until it times out, so it gets the default timeouts. It then exits with an error.
        query = f"env -u ETCDCTL_COMMAND_TIMEOUT -u ETCDCTL_DIAL_TIMEOUT {commands.strip()} || true"
        wait_until(lambda: has_shown_lines(shell.run(query)), HANG_LIMIT_S, f"the output of\n{commands}to include\n{shown}")
        return
    shell.run(commands)
    output = shell.wait_for(has_shown_lines, f"the output of\n{commands}to include\n{shown}")
    if shown.startswith("http://"):
        assert_serves_console(urllib.parse.urlsplit(output.splitlines()[0]))


def assert_serves_console(url):
    connection = http.client.HTTPConnection(url.netloc, timeout=HANG_LIMIT_S)
    connection.request("GET", url.path)
    response = connection.getresponse()
    assert response.status == 200 and b"Conclave" in response.read(), response.status
    connection.close()


def main():
    with tempfile.TemporaryDirectory() as folder:
        # Until the page has started its own cluster, conclave-cluster must not find another one on this machine.
        with Shell(pathlib.Path(folder), tool_environment() | {"CONCLAVE_CLUSTER": f"{folder}/none"}) as shell:
            shell.run("""trap '[ -z "$CONCLAVE_CLUSTER" ] || conclave-cluster stop' EXIT""")
            for commands, shown in steps():
                run_step(shell, commands, shown)
                if "conclave-cluster start" in commands:
                    cluster = pathlib.Path(shell.run('echo "$CONCLAVE_CLUSTER"').strip())
                    assert cluster.is_dir(), cluster
            assert not cluster.exists() and not any(pathlib.Path(folder).iterdir()), "the tutorial does not clean up"
