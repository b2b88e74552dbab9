"""Builds the files of a release into one folder, with their checksums in SHA256SUMS. Publishes nothing.

If an artefact cannot be built, the others are still built, and the exit status is 1.
"""

import argparse
import hashlib
import os
import pathlib
import shutil
import sys
import tempfile
import textwrap
import time

from release.artefacts import ARTEFACTS, DATA_FOLDER, Inputs
from release.checkout import Checkout, read_checkout
from release.commands import SOURCE, ReleaseError

ADDING_DATA = """\
To add this release to the compatibility tests:
  1. Copy {folder} into jepsen-style-tests/e2e/compat/released.
  2. Add "{commit}": (DATA, MANAGED) to ARCHIVES in jepsen-style-tests/e2e/support/releases.py.
  3. Add programs for its interfaces, and data for any new format of conclave::raft,
     as "Earlier releases" in docs/internals/end-to-end-tests.md describes."""


def parse_options() -> argparse.Namespace:
    table = "".join(f"\n  {name:16}{artefact.summary}" for name, artefact in ARTEFACTS.items())
    parser = argparse.ArgumentParser(
        prog="scripts/release", description=__doc__, epilog=f"artefacts:{table}", formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False
    )
    parser.add_argument("artefacts", nargs="*", metavar="ARTEFACT", help="build only these (default: all)")
    parser.add_argument("--output", type=pathlib.Path, default=SOURCE / "build/dist", metavar="FOLDER", help="a new or empty folder (default: build/dist)")
    parser.add_argument("--allow-dirty", action="store_true", help="build even if the checkout has uncommitted changes")
    options = parser.parse_args()
    if unknown := [name for name in options.artefacts if name not in ARTEFACTS]:
        parser.error(f"unknown artefact {unknown[0]} (expected {', '.join(ARTEFACTS)})")
    return options


def build(names: list[str], checkout: Checkout, output: pathlib.Path) -> list[str]:
    """Builds the artefacts into the folder, and returns the names of those that failed. A failed one leaves no file."""
    failed = []
    with tempfile.TemporaryDirectory(prefix="conclave-release-") as scratch:
        inputs = Inputs(checkout, pathlib.Path(scratch))
        for name in names:
            print(f"release: building {name}", flush=True)
            began = time.monotonic()
            files = inputs.scratch / f"{name}-files"
            files.mkdir()
            try:
                ARTEFACTS[name].build(inputs, files)
            except (ReleaseError, OSError) as error:
                print(f"release: cannot build {name}: {error}", file=sys.stderr, flush=True)
                failed.append(name)
                continue
            for path in files.iterdir():
                shutil.move(path, output)
            print(f"release: built {name} in {time.monotonic() - began:.0f} s", flush=True)
    return failed


def write_checksums(output: pathlib.Path) -> None:
    """Writes SHA256SUMS unless the folder is empty, and prints the size of each file."""
    lines = []
    for path in sorted(path for path in output.rglob("*") if path.is_file()):
        with path.open("rb") as file:
            lines.append(f"{hashlib.file_digest(file, 'sha256').hexdigest()}  {path.relative_to(output)}\n")
        print(f"{path.stat().st_size / 1e6:8.2f} MB  {path}")
    if lines:
        (output / "SHA256SUMS").write_text("".join(lines), encoding="utf-8")


def main() -> None:
    options = parse_options()
    checkout = read_checkout()
    if checkout.changes and not options.allow_dirty:
        changes = textwrap.indent("\n".join(line.strip() for line in checkout.changes.splitlines()), "  ")
        raise ReleaseError(f"the checkout has uncommitted changes; commit them, or pass --allow-dirty\n{changes}")
    output = options.output.resolve()
    output.mkdir(parents=True, exist_ok=True)
    if any(output.iterdir()):
        raise ReleaseError(f"{output} is not empty; remove it, or choose another folder with --output")
    os.environ["PATH"] += f":{SOURCE}/build/kubernetes/bin"  # scripts/install-deps puts Helm there
    names = [name for name in ARTEFACTS if name in (options.artefacts or ARTEFACTS)]
    print(f"release: Conclave {checkout.version} ({checkout.commit})", flush=True)
    failed = build(names, checkout, output)
    write_checksums(output)
    if "data" in names and "data" not in failed:
        print(ADDING_DATA.format(folder=output / DATA_FOLDER / checkout.commit, commit=checkout.commit))
    if failed:
        sys.stdout.flush()
        raise ReleaseError(f"the release is incomplete: it lacks {', '.join(failed)}; the causes are above")


if __name__ == "__main__":
    try:
        main()
    except (ReleaseError, OSError) as failure:
        sys.exit(f"release: {failure}")
