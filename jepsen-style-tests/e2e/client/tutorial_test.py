"""Runs the commands of the tutorial, and checks that they print every line that the page shows."""

import collections
import http.client
import pathlib
import re
import tempfile
import urllib.parse

from cluster import HANG_LIMIT_S, wait_until
from cluster.ports import reserve_ports
from e2e import REPOSITORY
from e2e.support.ctl import tool_environment
from e2e.support.settings import BIN
from e2e.support.shell import Shell, code_blocks

PAGE = REPOSITORY / "docs/guides/tutorial.md"
PORTS = ("2379", "22379", "32379", "2380", "22380", "32380")  # of scripts/quickstart
# Queries that are repeated until they show the result, because a member or a background job may be late.
REPEATED = ("conclavectl status", "conclavectl get --prefix scheduler/ --keys-only")
OMITTED = "..."
# Parts of the output that differ between runs.
VARYING = re.compile(
    "|".join(
        [
            r"(?<=127\.0\.0\.1:)\d+",
            r"\bm\d\b",
            r"(?<=\(term )\d+",
            r"(?<= Conclave ).*",  # version, lag and size of a member
            r"(?<=^lease )[0-9a-f]+",
            r"(?<=scheduler/)[0-9a-f]+",
            r"(?<=remaining\()\d+",
            r"\d{4}-\S+Z \S+",  # time and author of a version
        ]
    )
)


def steps(page):
    """Returns each block of commands with the output that the page shows for it."""
    found = []
    for language, content in code_blocks(page):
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


def make_checkout(folder, quickstart):
    """Writes a checkout whose programs are already built."""
    (folder / "scripts").mkdir(parents=True)
    for name, text in (("quickstart", quickstart), ("build", "#!/bin/sh\n")):
        (folder / "scripts" / name).write_text(text)
        (folder / "scripts" / name).chmod(0o755)
    (folder / "build/release").mkdir(parents=True)
    (folder / "build/release/bin").symlink_to(BIN)


def main():
    free = dict(zip(PORTS, reserve_ports(len(PORTS)), strict=True))
    page, quickstart = (
        re.sub(rf"\b({'|'.join(PORTS)})\b", lambda port: str(free[port[0]].number), path.read_text()) for path in (PAGE, REPOSITORY / "scripts/quickstart")
    )
    with tempfile.TemporaryDirectory() as folder:
        checkout = pathlib.Path(folder, "a checkout")
        make_checkout(checkout, quickstart)
        with Shell(checkout, tool_environment() | {"XDG_STATE_HOME": folder}) as shell:
            shell.run("trap 'scripts/quickstart --stop' EXIT")
            for commands, shown in steps(page):
                run_step(shell, commands, shown)
            assert "no members are running" in shell.run("scripts/quickstart --stop")
            assert {path.name for path in checkout.iterdir()} == {"build", "scripts"}, "the tutorial does not clean up"
