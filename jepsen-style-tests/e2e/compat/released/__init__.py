"""Data of released versions, and members of two versions in one cluster: see run.py and mixed.py."""
