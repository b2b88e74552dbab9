"""Reads the output of a test: the cases that it skipped, the cause of a failure, and the number of cases and simulator seeds that passed."""

import re

# How our own scripts, GoogleTest and unittest report a skip.
SKIP = re.compile(r"^SKIPPED: (.+)$|^\[  SKIPPED \] (\S+) \(\d+ ms\)$|^OK \(.*\b(skipped=\d+)", re.MULTILINE)
GOOGLETEST = re.compile(r"^\[  PASSED  \] (\d+) tests?\.$", re.MULTILINE)
UNITTEST = re.compile(r"^Ran (\d+) tests? in \S+\n\nOK(?: \(.*\bskipped=(\d+))?", re.MULTILINE)
SEEDS = re.compile(r"^  PASS {2,}(\d+)$", re.MULTILINE)  # a row of conclave-sim's summary
# A case of GoogleTest runs to its verdict, or to the end of the output if the program crashed.
GOOGLETEST_CASE = re.compile(r"^\[ RUN      \] (\S+)\n(.*?)(?:\[ +(OK|SKIPPED|FAILED) +\] \1[ ,]|\Z)", re.MULTILINE | re.DOTALL)
UNITTEST_FAILURE = re.compile(r"^={70}\n(?:FAIL|ERROR): (.+?)\n(.*?)(?=^={70}$|^-{70}\nRan |\Z)", re.MULTILINE | re.DOTALL)
SANITIZER = re.compile(r"^SUMMARY: \w+Sanitizer: .*", re.MULTILINE)
CASES_MAX = 3
EXCERPT_LINES = 6
EXCERPT_COLUMNS = 200


def skips(output: str) -> list[str]:
    return ["".join(groups) for groups in SKIP.findall(output)]


def nonblank_lines(text: str) -> list[str]:
    return [line for line in text.splitlines() if line.strip()]


def failure_excerpt(output: str) -> list[str]:
    """Returns a few lines on why a test failed: its failed cases and sanitizer reports, or else the end of its output."""
    cases = [(name, nonblank_lines(text)[:EXCERPT_LINES]) for name, text, verdict in GOOGLETEST_CASE.findall(output) if verdict not in ("OK", "SKIPPED")]
    cases += [(name, nonblank_lines(text)[-EXCERPT_LINES:]) for name, text in UNITTEST_FAILURE.findall(output)]
    lines = []
    for name, excerpt in cases[:CASES_MAX]:
        lines += [name, *(f"  {line}" for line in excerpt)]
    if len(cases) > CASES_MAX:
        lines.append(f"and {len(cases) - CASES_MAX} more")
    lines += SANITIZER.findall(output)[:CASES_MAX]
    return [line[:EXCERPT_COLUMNS] for line in lines or nonblank_lines(output)[-EXCERPT_LINES:]]


def passed_cases(output: str) -> int:
    """Returns the number of cases in a test that passed. A test that prints no count is one case."""
    counts = [int(count) for count in GOOGLETEST.findall(output)]
    counts += [max(0, int(ran) - int(skipped or 0)) for ran, skipped in UNITTEST.findall(output)]
    return sum(counts) if counts else 1


def passed_seeds(output: str) -> int:
    """Returns the number of simulator seeds in a test that passed."""
    return sum(int(count) for count in SEEDS.findall(output))
