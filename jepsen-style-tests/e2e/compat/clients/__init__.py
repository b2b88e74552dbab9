"""Clients of other languages that know etcd. `run.py` is the program."""
