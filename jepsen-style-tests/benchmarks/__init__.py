"""Figures beside etcd's, taken in one run on one machine. `__main__.py` is the program, scripts/benchmark the way to it."""

import argparse

from e2e import REPOSITORY


def add_programs(parser: argparse.ArgumentParser, **programs: str) -> None:
    """Adds --server, and an option for each further program. The defaults are those of the release build."""
    for option, name in ({"server": "conclave"} | programs).items():
        parser.add_argument(f"--{option}", default=str(REPOSITORY / "build/release/bin" / name), metavar="PROGRAM",
                            help=f"default: build/release/bin/{name}")
