"""Locks, elections and watches of the client library in real processes."""
