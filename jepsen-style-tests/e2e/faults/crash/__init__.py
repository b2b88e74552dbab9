"""kill -9 under load: every acknowledged write must be read back. `scenario.py` is the program."""
