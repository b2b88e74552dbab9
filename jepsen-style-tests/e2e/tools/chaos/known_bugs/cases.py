"""conclave-chaos finds the published bugs of real libraries with its default faults, and passes their corrected twins.

    python3 -m e2e chaos_known_bugs
    python3 -m e2e chaos_known_bugs --seeds 1 2 3 --cases curator patroni --reports /tmp/reports

Each case is a scenario in this folder, and must fail in at least two thirds of the seeds. Patroni's twin is a later release
with the default faults. Started as root, the test runs Patroni's case as `nobody`, who must be able to read the checkout.
"""

import argparse
import concurrent.futures
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from e2e import REPOSITORY, SKIPPED
from e2e.support import packages
from e2e.support.settings import CHAOS

HERE = pathlib.Path(__file__).resolve().parent
BUILT = REPOSITORY / "build/known-bugs"
NEWEST_ETCD = REPOSITORY / "jepsen-style-tests/e2e/compat/differential/newest_etcd.py"
UNPRIVILEGED_USER = "nobody"  # PostgreSQL does not run as root
PATRONI_CLUSTERS = 6
# By scenario, a pattern for the check that must fail, and for the output that identifies the bug. The slow scenarios come first.
TWO_LEADERS = r"exactly one copy leads.* both led"
WRITTEN_TWICE = r"no request is applied twice.* was written twice"
FAILURES = {
    "patroni": TWO_LEADERS,
    "curator": TWO_LEADERS,
    "node-election": TWO_LEADERS,
    "go-cache": r"the cache equals the store.* during a fault of a minority",
    "go-election": r"one leader at a time(?s:.*)session expired: true",
    "etcd3gw": r"the cache equals the store.* without a fault",
    "go-registry": r"the registry lists the live copies(?s:.*)no attempts left",
    "kazoo-registry": r"the registry lists the live copies(?s:.*)the node exists already",
    "go-zookeeper-lock": r"the service returns(?s:.*)cannot lock",
    "kazoo-queue": WRITTEN_TWICE,
    "node-orders": WRITTEN_TWICE,
    "etcd3gw-counter": r"no lost update(?s:.*)timed out waiting for the lock",
    "etcd3-local-reads": TWO_LEADERS,
    "etcd3-standby": r"one leader at a time.* no other copy took over",
    "node-cache": r"the cache equals the store.* without a fault",
    # These are only reported, because the default rounds miss them.
    "go-idle-watch": None,  # needs two silent watches in a row while a read succeeds
    "tooz": None,  # needs a fault of only one of the copy's two sessions
}


@dataclasses.dataclass(frozen=True)
class Result:
    verdict: str
    output: str


@functools.cache
def go_services() -> pathlib.Path:
    """Builds the program go-services, and returns its folder."""
    environment = {name: value for name, value in os.environ.items() if name != "GOROOT"} | {"GOTOOLCHAIN": "local"}
    go = subprocess.check_output([sys.executable, NEWEST_ETCD, "go"], text=True).strip()
    subprocess.run([go, "build", "-buildvcs=false", "-o", BUILT / "go-services", "."], cwd=HERE / "go", env=environment, check=True)
    return BUILT


def corrected_patroni() -> pathlib.Path:
    """Returns a folder for PYTHONPATH, in which Debian's command finds that release first. Raises UnavailableError."""
    version = "patroni-5.0.0"
    fetch = "/usr/bin/python3 -m venv venv && venv/bin/python -m pip install --quiet --no-deps --target lib --requirement requirements.txt"
    library = packages.fetched(HERE / version / "requirements.txt", ["sh", "-c", fetch]) / "lib"
    return shutil.copytree(library, BUILT / version, dirs_exist_ok=True)  # another user cannot read the cache


def install(case: str, fixed: bool) -> dict[str, str]:
    """Fetches and builds the programs of a scenario, and returns the variables that it needs. Raises UnavailableError."""
    if case == "curator":
        version = "curator-5.7.1" if fixed else "curator-5.6.0"
        jars = packages.class_path(HERE / version / "pom.xml")
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", BUILT / version, HERE / "Latch.java"], check=True)
        return {"CLASSPATH": f"{BUILT / version}:{jars}"}
    if case == "patroni":
        release = {"PYTHONPATH": str(corrected_patroni())} if fixed else {}
        return {"PATH": f"{packages.postgres_bin()}:{os.environ['PATH']}", "LC_ALL": "C"} | release
    variables = {"PATH": f"{go_services()}:{os.environ['PATH']}"}
    if case.startswith("node-"):
        variables["NODE_PATH"] = str(packages.node_modules(HERE / "package.json"))
    return variables


def run(case: str, fixed: bool, seed: int, variables: dict[str, str], reports: str | None) -> Result:
    """Runs a scenario, and prints its verdict."""
    name = f"{case}{'-twin' if fixed else ''}-{seed}"
    command = [
        CHAOS,
        "run",
        f"--scenario={HERE / case}.yaml",
        f"--env=FIXED={fixed:d}",
        f"--seed={seed}",
        "--fail-fast",
        "--reduce-time=0",
        "--result=result.json",
        *(["--report=report.html", "--history=saved"] if reports else []),
    ]
    if case == "patroni" and not fixed:
        command.append("--faults=kill-program-parent")  # without a watchdog, PostgreSQL then remains a primary
    if case == "patroni" and fixed:
        # A temporary file of another case can look like a shared one, and the rounds take two hours on one cluster.
        command.append(f"--jobs={PATRONI_CLUSTERS}")
    with tempfile.TemporaryDirectory() as folder:
        if case == "patroni" and os.geteuid() == 0:
            shutil.chown(folder, UNPRIVILEGED_USER)
            command = ["setpriv", f"--reuid={UNPRIVILEGED_USER}", "--regid=nogroup", "--clear-groups", "env", "-u", "TMPDIR", f"HOME={folder}", *command]
        done = subprocess.run(
            command, cwd=folder, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        )
        if reports:
            pathlib.Path(folder, "output.txt").write_text(done.stdout)
            shutil.copytree(folder, f"{reports}/{name}", dirs_exist_ok=True)
        assert done.returncode in (0, 1, 2), f"{name}:\n{done.stdout}"
        result = json.loads(pathlib.Path(folder, "result.json").read_text())
    failures = "; ".join(f"{check['name']}: {check['explanation']}" for check in result["properties"] if check["verdict"] == "FAIL")
    print(f"{name}: {result['verdict']} after {result['seconds']:.0f} s  {failures}", flush=True)
    return Result(result["verdict"], done.stdout)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], help="(default: 1)")
    parser.add_argument("--cases", nargs="+", choices=FAILURES, default=list(FAILURES), help="(default: all)")
    parser.add_argument("--jobs", type=int, default=2, help="the number of concurrent runs, which share the machine (default: 2)")
    parser.add_argument("--reports", metavar="DIR", help="keep the output, report and history of each run here")


def main(options: argparse.Namespace) -> int:
    try:
        installed = {(case, fixed): install(case, fixed) for case in options.cases for fixed in (True, False)}
    except packages.UnavailableError as error:
        print(f"SKIPPED: {error}")
        return SKIPPED
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        runs = {
            (case, fixed): [pool.submit(run, case, fixed, seed, variables, options.reports) for seed in options.seeds]
            for (case, fixed), variables in installed.items()
        }
    for (case, fixed), futures in runs.items():
        results = [future.result() for future in futures]
        if fixed:
            for result in results:
                assert result.verdict == "PASS", f"the twin of {case} got {result.verdict}:\n{result.output}"
        elif expected := FAILURES[case]:
            missed = [result.output for result in results if not re.search(rf"\nFAIL +{expected}", result.output)]
            assert 3 * len(missed) <= len(results), f"{case} did not fail with {expected!r} in {len(missed)} of {len(results)} seeds:\n{missed[0]}"
    return 0
