"""Users and permissions in real processes. `run.py` is the program, `caller` a client that signs in."""
