"""When real members begin to serve clients, and whom. `run.py` is the program."""
