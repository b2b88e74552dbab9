"""Compares Conclave with Apache ZooKeeper on random requests."""
