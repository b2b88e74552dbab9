"""Compatibility with etcd, with its clients and with earlier releases."""
