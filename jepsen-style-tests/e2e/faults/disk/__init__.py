"""Disks that fill up, freeze and hang under real members. `scenario.py` is the program."""
