"""Data of released versions, and members of two versions in one cluster: see old_data.py and mixed.py."""
