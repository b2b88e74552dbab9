"""The files that a run leaves: a page and JSON, for each of several runs its own."""

import argparse
import json
import os
from typing import Any, Callable, Sequence

from chaos import history, junit
from chaos.report import write_report
from chaos.report_index import write_index
from chaos.run import worst

PASSED, VIOLATED, UNDECIDED = 0, 1, 2
STATUS = {"PASS": PASSED, "FAIL": VIOLATED}


def add_file_options(parser: Any) -> None:
    parser.add_argument("--report", metavar="FILE", help="write an HTML report")
    parser.add_argument("--result", metavar="FILE", help="write the result as JSON")
    parser.add_argument("--junit", dest="junit_path", metavar="FILE", help="write the verdicts of all runs as JUnit XML")


def add_options(parser: Any) -> None:
    """Adds the options of a run that concern its files."""
    add_file_options(parser)
    parser.add_argument("--history", metavar="DIR", help="save the run in a new directory, for `conclave-chaos judge DIR`")
    parser.add_argument("--runs", type=int, default=1, metavar="N", help="number of runs, with consecutive seeds; the report lists them")


def with_infix(path: str, infix: str) -> str:
    """`report.html` becomes `report-7.html`."""
    root, extension = os.path.splitext(path)
    return f"{root}{infix}{extension}"


def write(result: dict[str, Any], arguments: argparse.Namespace, infix: str) -> None:
    """What the options ask for; `infix` goes into the files' names."""
    if arguments.result:
        with open(with_infix(arguments.result, infix), "w", encoding="utf-8") as file:
            json.dump(result, file)
    if arguments.report:
        write_report(result, with_infix(arguments.report, infix))


def run_each(arguments: argparse.Namespace, infixes: Sequence[str], once: Callable[[str], dict[str, Any]], fail_fast: bool = False) -> int:
    """Gets the result for each infix from `once`, and lists them in the report unless the infix is "". With `fail_fast`, a violation
    is the last result. Returns the exit status."""
    results = []
    junit.write(arguments.junit_path, [])
    for infix in infixes:
        results.append((with_infix(arguments.report or "", infix), once(infix)))
        if arguments.report and infix:
            write_index(results, arguments.report)
        stops = fail_fast and results[-1][1]["verdict"] == "FAIL"
        junit.write(arguments.junit_path, [result for _, result in results], len(results if stops else infixes), with_seeds=bool(infix))
        if stops:
            break
    return STATUS.get(worst([result["verdict"] for _, result in results]), UNDECIDED)


def seeds_by_infix(arguments: argparse.Namespace, first_seed: int) -> dict[str, int]:
    """Returns the seeds of the runs that the options ask for."""
    return {"" if arguments.runs == 1 else f"-{seed}": seed for seed in range(first_seed, first_seed + arguments.runs)}


def run_all(arguments: argparse.Namespace, first_seed: int, once: Callable[[int, str], dict[str, Any]], fail_fast: bool = False) -> int:
    """As many runs as the options ask for; `once` gets the seed and the infix, and returns the result. Returns the exit status."""
    if arguments.history is not None:
        history.create(arguments.history)
    for output in [path for path in (arguments.report, arguments.result) if path]:
        open(output, "a", encoding="utf-8").close()  # better refused now than after an hour
    seeds = seeds_by_infix(arguments, first_seed)
    return run_each(arguments, list(seeds), lambda infix: once(seeds[infix], infix), fail_fast)
