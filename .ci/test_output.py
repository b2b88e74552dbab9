"""Reads the output of a test: the cases that it skipped, and the number of cases and simulator seeds that passed."""

import re

# How our own scripts, GoogleTest and unittest report a skip.
SKIP = re.compile(r"^SKIPPED: (.+)$|^\[  SKIPPED \] (\S+) \(\d+ ms\)$|^OK \(.*\b(skipped=\d+)", re.MULTILINE)
GOOGLETEST = re.compile(r"^\[  PASSED  \] (\d+) tests?\.$", re.MULTILINE)
UNITTEST = re.compile(r"^Ran (\d+) tests? in \S+\n\nOK(?: \(.*\bskipped=(\d+))?", re.MULTILINE)
SEEDS = re.compile(r"^  PASS {2,}(\d+)$", re.MULTILINE)  # a row of conclave-sim's summary


def skips(output: str) -> list[str]:
    return ["".join(groups) for groups in SKIP.findall(output)]


def passed_cases(output: str) -> int:
    """Returns the number of cases in a test that passed. A test that prints no count is one case."""
    counts = [int(count) for count in GOOGLETEST.findall(output)]
    counts += [max(0, int(ran) - int(skipped or 0)) for ran, skipped in UNITTEST.findall(output)]
    return sum(counts) if counts else 1


def passed_seeds(output: str) -> int:
    """Returns the number of simulator seeds in a test that passed."""
    return sum(int(count) for count in SEEDS.findall(output))
