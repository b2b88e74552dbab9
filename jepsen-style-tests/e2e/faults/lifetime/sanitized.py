"""Runs the short lifetime scenario on a server of the asan or tsan build, and fails if its sanitizer reports anything.

    scripts/test --full sanitizers

The scenario restarts a member that exits, so its verdict alone would not show a report.
"""

import argparse
import os
import pathlib
import subprocess
import tempfile

from e2e.support.settings import CHAOS, SERVER


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--steps", default="replace,rotate,restore", help="the steps of the scenario (default: %(default)s)")


def main(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="conclave-sanitizer-") as folder:
        environment = os.environ | {name: f"{os.environ.get(name, '')}:log_path={folder}/report" for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")}
        command = [CHAOS, "run", "--server", SERVER, "--scenario", "lifetime", "--seed", "1", "--steps", options.steps]
        status = subprocess.run(command, env=environment, check=False).returncode
        reports = [path.read_text(errors="replace") for path in sorted(pathlib.Path(folder).iterdir())]
    print(*reports, sep="\n")
    assert not reports, f"the sanitizer reported errors in {len(reports)} processes"
    assert status == 0, "the scenario did not pass"
