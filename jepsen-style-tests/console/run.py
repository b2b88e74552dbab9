#!/usr/bin/python3
"""Whether people can do their work with the web console: Chromium does it, with a real cluster.

    run.py --server build/release/bin/conclave [--screenshots docs/console]
    run.py --server build/release/bin/conclave --task figures     what it costs with a million keys, in five minutes

Beside the server it needs conclavectl, and the example `limits`, which reads a configuration. It also checks the console's
types, and that the files which the server carries are those that its sources give. Ends with status 77 where Node.js, npm, its
packages or Chromium are not to be had.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from cluster import Binary, Cluster  # noqa: E402

SKIPPED = 77
SOURCES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "server", "console")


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


def obey(test: "subprocess.Popen[str]", cluster: Cluster) -> None:
    assert test.stdin is not None and test.stdout is not None
    for line in test.stdout:
        if not line.startswith("@"):
            print(line, end="", flush=True)
            continue
        order, number = line[1:].split()
        member = cluster.members[int(number)]
        if order == "kill":
            member.kill()
        else:
            member.start()
        print("done", file=test.stdin, flush=True)


def use(cluster: Cluster, programs: str, chromium: str, screenshots: str, task: str) -> int:
    """Runs test/run.ts, and does to the members what it orders."""
    settings = {
        "chromium": chromium,
        "programs": programs,
        "folder": cluster.directory,
        "members": [f"http://{address}" for address in cluster.endpoints],
        "screenshots": screenshots,
        "task": task,
    }
    program = os.path.join(cluster.directory, "run.cjs")
    node("build.mjs", "--test", program)
    command = ["node", program, json.dumps(settings)]
    environment = {**os.environ, "NODE_PATH": os.path.join(SOURCES, "node_modules")}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as test:
        try:
            obey(test, cluster)
        except BaseException:
            test.kill()
            raise
    return test.returncode


def main() -> int:
    parser = argparse.ArgumentParser(description="Uses the web console of a real cluster in Chromium.")
    parser.add_argument("--server", required=True, help="server program under test")
    parser.add_argument("--screenshots", default="", help="folder to take those of docs/console.md into")
    parser.add_argument("--task", default="", help="the only one to do: a function of server/console/test/run.ts")
    options = parser.parse_args()
    measures = options.task == "figures"
    signal.alarm(900 if measures else 320)
    for tool in ("node", "npm"):
        if shutil.which(tool) is None:
            skip(f"{tool} is not installed; run scripts/install-deps --full")
    install_packages()
    node("node_modules/typescript/bin/tsc")
    node("build.mjs", "--check")
    chromium = shutil.which("chromium") or shutil.which("google-chrome")
    if chromium is None:
        skip("chromium is not installed; run scripts/install-deps --full")
    with Cluster(Binary.of(options.server), size=1 if measures else 3) as cluster:
        screenshots = options.screenshots and os.path.abspath(options.screenshots)
        status = use(cluster, os.path.dirname(os.path.abspath(options.server)), str(chromium), screenshots, options.task)
    if status == 0 and not measures:
        print("console: people can work with it")
    return status


if __name__ == "__main__":
    sys.exit(main())
