"""Runs ZooKeeper's own command-line clients from Debian against three members: zkCli.sh in Java, and cli_mt in C."""

import argparse
import re
import subprocess

from cluster import HANG_LIMIT_S
from e2e.compat.zookeeper.programs.servers import Servers, add_reference_option, ensemble
from e2e.compat.zookeeper.programs.workspace import skips_if_unavailable
from e2e.support.zookeeper.reference import JAVA
from e2e.support.zookeeper.wire import digest

ZKCLI = "/usr/share/zookeeper/bin/zkCli.sh"
CLI_MT = "/usr/lib/zookeeper/bin/cli_mt"

# Each command, and a pattern for its output. They run in one session.
JAVA_SESSION = [
    ("ls /", r"^\[zookeeper\]$"),
    ("create /app one", r"^Created /app$"),
    ("create /app again", r"^Node already exists: /app$"),
    ("create -s /app/job- x", r"^Created /app/job-0000000000$"),
    ("create -e /app/owner me", r"^Created /app/owner$"),
    ("create /app/owner/child", r"^Ephemerals cannot have children: /app/owner/child$"),
    ("create -c /app/container", r"^Created /app/container$"),
    ("create -t 600000 /app/ttl x", r"^Created /app/ttl$"),
    ("get -s /app", r"^one\ncZxid = .*^cversion = 4\ndataVersion = 0\naclVersion = 0\nephemeralOwner = 0x0\ndataLength = 3\nnumChildren = 4$"),
    ("set -s -v 0 /app two", r"^dataVersion = 1$"),
    ("set -v 0 /app three", r"^version No is not valid : /app$"),
    ("stat /app/owner", r"^ephemeralOwner = 0x[1-9a-f]"),
    ("ls -R /app", r"^/app\n/app/container\n/app/job-0000000000\n/app/owner\n/app/ttl$"),
    ("getAllChildrenNumber /app", r"^4$"),
    ("getEphemerals /app", r"^\[/app/owner\]$"),
    ("sync /app", r"^Sync is OK$"),
    ("delete /app", r"^Node not empty: /app$"),
    (f"create /secret hidden digest:{digest('ann', 'pass')}:cdrwa", r"^Created /secret$"),
    ("get /secret", r"^Insufficient permission : /secret$"),
    ("addauth digest ann:pass", ""),
    ("get /secret", r"^hidden$"),
    ("whoami", r"^digest: ann$"),
    ("setAcl /secret world:anyone:r", ""),
    ("getAcl /secret", r"^'world,'anyone\n: r$"),
    ("setquota -n 100 /app", ""),
    ("listquota /app", r"^Output quota for /app count=100,"),
    ("delquota /app", ""),
    ("get -w /app", r"^two$"),
    ("removewatches /app -a", ""),
    ("addWatch /app", ""),
    ("deleteall /app", ""),
    ("sync /", r"^Sync is OK$"),  # its callback runs after those of the watches
    ("ls /", r"^\[secret, zookeeper\]$"),
]
# zkCli prints these from another thread, so they may appear in the middle of a command's output.
EVENT = re.compile(r"\nWATCHER::\n|\nWatchedEvent state:\S+ type:(\w+) path:(\S+)\n")
JAVA_EVENTS = {
    ("None", "null"),
    ("DataWatchRemoved", "/app"),
    *(("NodeDeleted", f"/app{child}") for child in ("", "/container", "/job-0000000000", "/owner", "/ttl")),
}

# Each of these runs in a session of its own.
C_COMMANDS = [
    ("create /c", r"^\[/c\]: rc = 0$"),
    ("create +s /c/job-", r"name = /c/job-0000000000$"),
    ("ls /c", r"^/c: rc = 0\n\tjob-0000000000$"),
    ("delete /c/job-0000000000", r"rc = 0$"),
    ("ls /c/job-0000000000", r"rc = -101$"),
]


def output_of(command: list[str], text: str = "") -> str:
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=HANG_LIMIT_S, check=False).stdout


def check_java_shell(servers: Servers) -> None:
    command = ["env", f"CLIENT_JVMFLAGS={' '.join(JAVA[1:])}", ZKCLI, "-server", servers.connect_string]
    output = output_of(command, "".join(f"{line}\n" for line, _ in JAVA_SESSION))
    events = {event for event in EVENT.findall(output) if any(event)}
    assert events == JAVA_EVENTS, f"zkCli reported the events {events}:\n{output}"
    rest = EVENT.sub("", output)
    for line, pattern in JAVA_SESSION:
        match = re.search(pattern, rest, re.MULTILINE | re.DOTALL)
        assert match, f"zkCli's output for `{line}` does not match {pattern}:\n{output}"
        rest = rest[match.end() :]


def check_c_shell(servers: Servers) -> None:
    for line, pattern in C_COMMANDS:
        output = output_of([CLI_MT, "-h", servers.connect_string, "-c", line])
        assert re.search(pattern, output, re.MULTILINE), f"cli_mt's output for `{line}` does not match {pattern}:\n{output}"


def add_options(parser: argparse.ArgumentParser) -> None:
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> None:
    with ensemble(options) as servers:
        check_java_shell(servers)
        check_c_shell(servers)
    print(f"zkCli answered {len(JAVA_SESSION)} commands as expected, and cli_mt {len(C_COMMANDS)}")
