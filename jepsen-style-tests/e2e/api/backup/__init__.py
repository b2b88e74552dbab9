"""Snapshots of real members as etcd's tools save and restore them. `save.py` is a program."""
