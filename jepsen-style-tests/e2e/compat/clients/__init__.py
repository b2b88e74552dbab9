"""Clients of other languages that know etcd. `smoke.py` is the program."""
