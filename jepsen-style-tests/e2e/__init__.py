"""The tests of real processes. `python3 -m e2e --help` explains how to run them, and catalogue.py declares them.

Importing this package also makes the packages `chaos`, `cluster` and `release` of this checkout importable.
"""

import pathlib
import sys

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
DEFAULT_BIN = REPOSITORY / "build/dev/bin"
SKIPPED = 77  # the exit status of a test that cannot run on this machine

sys.path.insert(0, str(REPOSITORY / "jepsen-style-tests/tools"))
sys.path.insert(1, str(REPOSITORY / "packaging"))
