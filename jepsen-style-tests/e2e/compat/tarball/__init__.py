"""Tests the tarball and the platform wheel of scripts/release in bare Debian systems."""
