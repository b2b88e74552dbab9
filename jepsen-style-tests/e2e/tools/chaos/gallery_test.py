"""Each service of the gallery fails with the default faults, and its corrected twin passes.

python3 -m e2e chaos_default_gallery [--production] [--seeds 1 2 3] [--cases unfenced-write]
"""

import argparse
import json
import pathlib
import subprocess
import tempfile

from chaos import catalogue
from e2e.support.settings import CHAOS

# By scenario, the checks of which one must find its mistake.
CHECKS = {
    "duplicate-retry": ("no request is applied twice",),
    "ignored-lease-loss": ("one leader at a time",),
    "lock-without-lease": ("one leader at a time", "the service returns"),
    "no-compaction-recovery": ("the cache equals the store",),
    "no-transaction": ("command",),
    "read-modify-write": ("no lost update",),
    "registers-once": ("the registry lists the live copies", "all copies agree"),
    "unfenced-write": ("one leader at a time",),
    "unhandled-error": ("programs end only by faults",),
    "watch-without-revision": ("the cache equals the store",),
    "zookeeper-duplicate-create": ("no request is applied twice",),
    "zookeeper-ignored-expiry": ("one leader at a time",),
}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--production", action="store_true", help="use the production cluster")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], help="(default: 1)")
    parser.add_argument("--cases", nargs="+", choices=CHECKS, default=list(CHECKS), help="(default: all)")


def is_right(scenario: str, fixed: int, seed: int, more: list[str]) -> bool:
    """Runs the scenario, and prints its verdict. Prints all output if that is not the expected one."""
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(
            [CHAOS, "run", f"--scenario={scenario}", f"--env=FIXED={fixed}", f"--seed={seed}", "--fail-fast", "--result=result.json", *more],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode in (0, 1, 2), done.stdout + done.stderr
        result = json.loads(pathlib.Path(folder, "result.json").read_text())
    found = any(one["verdict"] == "FAIL" and one["name"].startswith(CHECKS[scenario]) for one in result["properties"])
    right = result["verdict"] == "PASS" if fixed else found
    print(f"{scenario} FIXED={fixed} seed {seed}: {result['verdict']}: {result['title']}", flush=True)
    if not right:
        print(done.stderr + done.stdout, flush=True)
    return right


def main(options: argparse.Namespace) -> None:
    assert CHECKS.keys() == catalogue.gallery().keys(), "each service of the gallery needs a line in CHECKS"
    more = ["--production"] if options.production else []
    runs = [(scenario, fixed, seed) for scenario in options.cases for fixed in (0, 1) for seed in options.seeds]
    wrong = [run for run in runs if not is_right(*run, more)]  # one after another, because each run fills the machine
    assert not wrong, f"wrong verdicts for these scenarios, values of FIXED and seeds: {wrong}"
