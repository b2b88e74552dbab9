"""Tests of the election protocol, and of the Python package, the C header and the examples that use it."""
