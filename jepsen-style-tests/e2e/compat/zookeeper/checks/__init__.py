"""Checks of the behaviour that ZooKeeper's clients can observe, by topic. protocol.py runs them."""
