"""Runs other projects' test suites and programs against the ZooKeeper listener.

Each test takes --reference, which runs it against Apache ZooKeeper instead. A test that fails there is itself wrong.
"""
