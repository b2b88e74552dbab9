"""Tests of the ZooKeeper listener."""
