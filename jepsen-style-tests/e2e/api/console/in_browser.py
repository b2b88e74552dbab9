"""Whether people can do their work with the web console: Chromium does it, with a real cluster.

    python3 -m e2e console [--screenshots docs/guides/console]

Beside the server it needs conclavectl, conclave-snapshot, nginx, and the example `limits`, which reads a configuration. It also checks the console's
types, and that the files which the server carries are those that its sources give. Ends with status 77 where Node.js, npm, its
packages or Chromium are not to be had.
"""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile

from cluster import Authority, Binary, Cluster, ProductionCluster, Tls
from e2e import REPOSITORY, SKIPPED
from e2e.api.console.znodes import sample_znodes
from e2e.support.browser import find_chromium
from e2e.support.nginx import nginx_before
from e2e.support.settings import BIN, SERVER

SOURCES = REPOSITORY / "server/console"


def skip(why: str) -> None:
    print(f"SKIPPED: console: {why}")
    sys.exit(SKIPPED)


def install_packages() -> None:
    """What package-lock.json names, unless it is there already."""
    lock, installed = (os.path.join(SOURCES, name) for name in ("package-lock.json", "node_modules/.package-lock.json"))
    if os.path.exists(installed) and os.path.getmtime(installed) >= os.path.getmtime(lock):
        return
    command = ["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-progress"]
    done = subprocess.run(command, cwd=SOURCES, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout)
        skip("npm ci cannot install the packages")


def node(*arguments: str) -> None:
    if subprocess.run(["node", *arguments], cwd=SOURCES, check=False).returncode != 0:
        sys.exit(f"console: node {' '.join(arguments)} has failed")


def new_cluster(running: contextlib.ExitStack, binary: Binary, size: int, links: bool, flags: list[str], tls_name: str, production: bool) -> Cluster:
    if production:
        return running.enter_context(ProductionCluster(binary, size, flags=tuple(flags), links=links))
    tls = None
    if tls_name:
        authority = Authority(os.path.join(running.enter_context(tempfile.TemporaryDirectory()), "ca"))
        pair = authority.issue(sans=f"IP:127.0.0.1,DNS:{tls_name}")
        tls = Tls(authority.cert, pair, pair, peers=False)
        flags = [*flags, "--client-cert-auth=false", "--trusted-ca-file="]  # the browser has no certificate
    return running.enter_context(Cluster(binary, size, flags=tuple(flags), links=links, tls=tls))


def root_of(cluster: Cluster) -> dict[str, str] | None:
    """Returns root's credentials, as Settings of test/browser.ts has them."""
    if not isinstance(cluster, ProductionCluster):
        return None
    return {name: cluster.environment[f"ETCDCTL_{name.upper()}"] for name in ("cacert", "cert", "key")} | {"password": cluster.root_password}


def obey(test: "subprocess.Popen[str]", binary: Binary) -> None:
    """Prints the test's output and carries out its orders: "new" replaces the cluster, "nginx" starts a proxy, and "znodes" creates nodes.

    The other orders are methods of Faults."""
    assert test.stdin is not None and test.stdout is not None
    with contextlib.ExitStack() as running:
        for line in test.stdout:
            if not line.startswith("@"):
                print(line, end="", flush=True)
                continue
            order, _, arguments = line[1:].strip().partition(" ")
            if order == "new":
                running.close()
                cluster = new_cluster(running, binary, **json.loads(arguments))
            elif order == "nginx":
                port = running.enter_context(nginx_before(cluster.members[0].client_url))
                print(f"http://127.0.0.1:{port}", file=test.stdin, flush=True)
                continue
            elif order == "znodes":
                running.enter_context(sample_znodes(cluster))
            else:
                getattr(cluster.faults, order)(*(cluster.members[int(number)] for number in arguments.split()))
            members = [member.client_url for member in cluster.members]
            print(json.dumps({"folder": cluster.directory, "members": members, "root": root_of(cluster)}), file=test.stdin, flush=True)


def use(binary: Binary, settings: dict[str, str]) -> int:
    """Runs test/run.ts with the settings that test/browser.ts describes."""
    with tempfile.TemporaryDirectory(prefix="conclave-test-console-") as folder:
        program = os.path.join(folder, "run.cjs")
        node("build.mjs", "--test", program)
        command = ["node", program, json.dumps(settings)]
        environment = {**os.environ, "NODE_PATH": os.path.join(SOURCES, "node_modules")}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as test:
            try:
                obey(test, binary)
            except BaseException:
                test.kill()
                raise
    return test.returncode


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--screenshots", default="", help="folder to take those of docs/guides/console.md into")
    parser.add_argument("--task", default="", help="the only one to do: a function of server/console/test/run.ts or tasks.ts")
    parser.add_argument("--from-disk", action="store_true", help="build server/console/site and use its script and styles instead of the server's copies")


def main(options: argparse.Namespace) -> int:
    signal.alarm(1100)  # a hang limit for all tasks together, below that of ctest
    install_packages()
    node("node_modules/typescript/bin/tsc")
    node("build.mjs", *(() if options.from_disk else ("--check",)))
    chromium = find_chromium()
    if chromium is None:
        skip("chromium is not installed; run scripts/install-deps --full")
    status = use(
        Binary.of(SERVER),
        {
            "chromium": str(chromium),
            "programs": BIN,
            "screenshots": options.screenshots and os.path.abspath(options.screenshots),
            "task": options.task,
            "site": os.path.join(SOURCES, "site") if options.from_disk else "",
        },
    )
    if status == 0:
        print("console: people can work with it")
    return status
