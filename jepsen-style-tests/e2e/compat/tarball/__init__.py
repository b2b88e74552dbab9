"""Tests the tarball of scripts/release in bare Debian systems."""
