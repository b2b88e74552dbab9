"""Each ZooKeeper service of the gallery fails with the default faults, and its corrected twin passes.

python3 -m e2e chaos_zookeeper_gallery [--production]
"""

import argparse
import concurrent.futures
import json
import pathlib
import subprocess
import tempfile

from e2e.support.settings import CHAOS

# By scenario, the check that must find its mistake.
CHECKS = {"zookeeper-duplicate-create": "no request is applied twice", "zookeeper-ignored-expiry": "one leader at a time"}
AT_ONCE = 4  # a run mostly waits


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--production", action="store_true", help="use the production cluster, and only the first seed")


def run(scenario: str, fixed: int, seed: int, more: list[str]) -> tuple[str, str, str]:
    """Returns the verdicts of the run and of the scenario's check, and the output."""
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "result.json")
        done = subprocess.run(
            [CHAOS, "run", f"--scenario={scenario}", f"--env=FIXED={fixed}", f"--seed={seed}", "--fail-fast", f"--result={path}", *more],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode in (0, 1, 2), done.stdout + done.stderr
        result = json.loads(path.read_text())
    (check,) = (one for one in result["properties"] if one["name"].startswith(CHECKS[scenario]))
    print(f"{scenario} FIXED={fixed} seed {seed}: {result['verdict']} after {result['seconds']:.0f} s: {check['explanation']}", flush=True)
    return result["verdict"], check["verdict"], done.stderr + done.stdout


def main(options: argparse.Namespace) -> None:
    seeds, failures_min, more = ([1], 1, ["--production"]) if options.production else ([1, 2, 3, 4, 5], 4, [])
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        runs = {(scenario, fixed): [pool.submit(run, scenario, fixed, seed, more) for seed in seeds] for fixed in (1, 0) for scenario in CHECKS}
    for (scenario, fixed), futures in runs.items():
        results = [future.result() for future in futures]
        if fixed:
            for verdict, _, output in results:
                assert verdict == "PASS", f"the twin of {scenario} got {verdict}:\n{output}"
        else:
            failures = sum(check == "FAIL" for _, check, _ in results)
            assert failures >= failures_min, f"{scenario} failed in only {failures} of {len(seeds)} seeds"
