"""Runs every case against two clusters and compares. Exit status 1 when any answer differs.

    python3 -m e2e differential                  ours beside Debian's etcd
    python3 -m e2e differential --server etcd    etcd beside etcd: proves that the cases are deterministic
"""

import argparse
import contextlib
import difflib
import importlib
import os
import pkgutil
import sys
import tempfile
import time
from typing import Iterator

from cluster import Authority, Binary, Cluster, Pair, Tls
from e2e.compat.differential import cases
from e2e.compat.differential.side import Side
from e2e.compat.differential.steps import Case
from e2e.support.settings import SERVER, TIMING

LINE_CHARACTERS_MAX = 400
CERTIFIED_USERS = ("root", "ada", "bob", "nobody")
# Most commands of some topics sign in first.
FLAGS = ("--bcrypt-cost=4",)


def cases_of(topics: list[str], timing: bool) -> list[tuple[str, Case]]:
    """(topic, case) of the named topics, or of all but those that must be named. With `timing`, only the timing cases if there are any."""
    found = sorted(module.name for module in pkgutil.iter_modules(cases.__path__))
    unknown = set(topics) - set(found)
    if unknown:
        sys.exit(f"differential: no topic {', '.join(sorted(unknown))} (expected some of: {', '.join(found)})")
    pairs = []
    for topic in topics or found:
        module = importlib.import_module(f"{cases.__name__}.{topic}")
        if topics or not getattr(module, "BY_NAME", False):
            pairs += [(topic, case) for case in module.CASES]
    timed = [(topic, case) for topic, case in pairs if case.timing]
    return timed if timing and timed else [(topic, case) for topic, case in pairs if not case.timing]


def grouped(chosen: list[tuple[str, Case]]) -> list[list[tuple[str, Case]]]:
    """Splits the cases into groups that can run on the same pair of clusters."""
    groups: dict[tuple[bool, bool], list[tuple[str, Case]]] = {}
    for topic, case in chosen:
        groups.setdefault((case.certified, case.short_leases), []).append((topic, case))
    return list(groups.values())


@contextlib.contextmanager
def clusters(binaries: tuple[Binary, Binary], case: Case, keep: bool = False,
             ) -> Iterator[tuple[Cluster, Cluster, dict[str, Pair]]]:
    """Both clusters, as the case needs them. If it is `certified` they use TLS, and there are certificates of CERTIFIED_USERS."""
    with tempfile.TemporaryDirectory(prefix="conclave-test-certificates-") as directory:
        tls, certificates = None, {}
        if case.certified:
            authority = Authority(os.path.join(directory, "authority"))
            certificates = {name: authority.issue(name) for name in CERTIFIED_USERS}
            tls = Tls(authority.cert, authority.issue("member"), certificates["root"])
        steady = not case.short_leases  # an election on one side would be a difference
        with (Cluster(binaries[0], 3, keep, FLAGS, tls=tls, steady=steady) as reference,
              Cluster(binaries[1], 3, keep, FLAGS, tls=tls, steady=steady) as subject):
            yield reference, subject, certificates


class Comparison:
    """Runs cases on both sides and counts what differs."""

    def __init__(self, verbose: bool):
        self._verbose = verbose
        self._sides: list[Side] = []
        self.steps = 0
        self.differences = 0

    def run_all(self, chosen: list[tuple[str, Case]], reference: Side, subject: Side) -> None:
        """Runs these cases one after the other."""
        self._sides = [reference, subject]
        for topic, case in chosen:
            self.run(topic, case)

    def run(self, topic: str, case: Case) -> None:
        """Runs one case, printing each difference as a diff."""
        for side in self._sides:
            side.begin_case(case.via)
        self._align()
        for side in self._sides:
            side.set_variables()
        try:
            for step in case.steps:
                self._compare(f"{topic} / {case.name} ({case.via})", step)
        finally:
            for side in self._sides:
                side.end_case()

    def _align(self) -> None:
        """Brings both stores to the same revision, so that answers can be compared to the last number."""
        while len({side.revision() for side in self._sides}) > 1:
            target = max(side.revision() for side in self._sides) + 2
            for side in self._sides:
                side.advance_to(target)

    def _compare(self, where: str, step) -> None:
        begun = [step.begin(side) for side in self._sides]
        answers = [step.finish(side, each) for side, each in zip(self._sides, begun)]
        if answers[0] is None:
            return
        self.steps += 1
        if self._verbose:
            print(f"\n== {where}\n$ {step.title}\n{answers[0]}", end="")
        if answers[0] != answers[1]:
            self.differences += 1
            names = [f"{side.name} ({which})" for side, which in zip(self._sides, ("reference", "subject"))]
            texts = [[line[:LINE_CHARACTERS_MAX] for line in each.splitlines()] for each in answers]
            diff = "\n".join(difflib.unified_diff(*texts, *names, n=10, lineterm=""))
            print(f"\n== {where}\n$ {step.title}\n{diff or '(they differ beyond what is shown of a line)'}", flush=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--reference", default="etcd", help="server program to compare with (default: etcd)")
    parser.add_argument("--topic", action="append", default=[], help="only this topic; may be repeated")
    parser.add_argument("--keep", action="store_true", help="keep the clusters' directories")
    parser.add_argument("--verbose", action="store_true", help="print every answer of the reference")


def main(options: argparse.Namespace) -> int:
    began = time.monotonic()
    chosen = cases_of(options.topic, TIMING)
    comparison = Comparison(options.verbose)
    binaries = (Binary.of(options.reference), Binary.of(SERVER))
    for part in grouped(chosen):
        with clusters(binaries, part[0][1], options.keep) as (reference, subject, certificates):
            comparison.run_all(part, Side(reference, certificates), Side(subject, certificates))
    print(f"differential: {comparison.steps} steps of {len(chosen)} cases, {comparison.differences} differ, "
          f"{time.monotonic() - began:.0f} s")
    return 1 if comparison.differences else 0
