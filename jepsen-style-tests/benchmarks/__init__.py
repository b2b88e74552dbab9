"""Figures beside etcd's, taken in one run on one machine. `__main__.py` is the program, scripts/benchmark the way to it."""
