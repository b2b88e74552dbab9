"""Tests of clusters that form and heal by themselves, with --join."""
