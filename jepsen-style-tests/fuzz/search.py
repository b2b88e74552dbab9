#!/usr/bin/env python3
"""Runs fuzz targets for a long time, starting from the inputs that earlier searches kept (docs/internals/fuzzing.md).

Build the fuzz preset first. The exit status is 1 if a target has failed.
"""

import argparse
import concurrent.futures
import io
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
ARCHIVE = HERE / "corpus.tar.xz"
BUILD = HERE.parent.parent / "build/fuzz"
KEPT = BUILD / "jepsen-style-tests/fuzz/kept"  # CMake unpacks the archive here, with a folder for each target
FOUND = BUILD / "search"
ROW = "{:<16} {:>8} {:>8} {:>12} {:>7}  {}"


def command(target: str, corpus: pathlib.Path, *arguments: str) -> list[str]:
    """libFuzzer adds to `corpus` the inputs that reach new code."""
    corpus.mkdir(parents=True, exist_ok=True)
    return [str(BUILD / "bin/conclave-fuzz"), target, str(corpus), str(KEPT / target), f"-artifact_prefix={FOUND / target}-", *arguments]


def last_number(label: str, log: str) -> int:
    numbers = re.findall(rf"{label}: (\d+)", log)
    return int(numbers[-1]) if numbers else 0


def search(target: str, seconds: int) -> bool:
    """Prints the target's row, and returns whether it has passed."""
    # With libFuzzer 16 the entropic schedule takes three quarters of the time of a large target.
    arguments = command(target, FOUND / target, f"-max_total_time={seconds}", "-entropic=0", "-timeout=60", "-print_final_stats=1")
    log_file = FOUND / f"{target}.log"
    began = time.monotonic()
    with log_file.open("w") as output, subprocess.Popen(arguments, stdout=output, stderr=output) as process:
        _, status, usage = os.wait4(process.pid, 0)
    log = log_file.read_text(errors="replace")
    print(
        ROW.format(
            target,
            round(time.monotonic() - began),
            round(usage.ru_utime + usage.ru_stime),
            last_number("number_of_executed_units", log),
            last_number("cov", log),
            "passed" if status == 0 else f"FAILED: see {log_file}",
        ),
        flush=True,
    )
    return status == 0


def distinct_inputs(target: str) -> dict[str, bytes]:
    """The shortest inputs that, with the seeds, reach all the code that any input has reached."""
    (FOUND / target).mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        subprocess.run(command(target, folder, str(FOUND / target), "-merge=1", "-use_counters=0"), capture_output=True, check=True)
        inputs = sorted(file.read_bytes() for file in folder.iterdir() if not file.name.startswith("seed-"))
    return {f"{target}/{number}": content for number, content in enumerate(inputs)}


def keep(targets: list[str]) -> None:
    files = {name: content for target in targets for name, content in distinct_inputs(target).items()}
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    print(f"{ARCHIVE}: {len(files)} inputs in {ARCHIVE.stat().st_size} bytes")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", nargs="*", metavar="TARGET", help="default: all")
    parser.add_argument("--seconds", type=int, default=3600, help="how long each target runs (default: an hour)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="targets at a time (default: one for each core)")
    parser.add_argument("--keep", action="store_true", help=f"do not search; add what all searches have found to {ARCHIVE.name}")
    options = parser.parse_args()
    if not (BUILD / "bin/conclave-fuzz").exists():
        parser.error("conclave-fuzz is not built: run scripts/test --fuzz first")
    known = sorted(folder.name for folder in KEPT.iterdir())
    if unknown := sorted(set(options.targets) - set(known)):
        parser.error(f"unknown target {', '.join(unknown)}: expected some of {', '.join(known)}")
    if options.seconds < 1 or options.jobs < 1:
        parser.error("--seconds and --jobs must be 1 or more")
    if options.keep:
        keep(known)
        return 0
    print(ROW.format("target", "seconds", "CPU s", "inputs", "edges", "result"), flush=True)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        passed = list(pool.map(lambda target: search(target, options.seconds), options.targets or known))
    print(f"{passed.count(True)} passed, {passed.count(False)} failed")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
