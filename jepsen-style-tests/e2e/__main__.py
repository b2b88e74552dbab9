"""Starts the runner for `python3 -m e2e`, and for `python3 jepsen-style-tests/e2e`, which works from any folder."""

import importlib
import os
import sys

sys.dont_write_bytecode = True
if not __package__:  # Python has put this folder on the path, and imports need its parent
    sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

sys.exit(importlib.import_module("e2e.runner").main(sys.argv[1:]))
