"""Users and permissions in real processes. `permissions.py` is the program."""
