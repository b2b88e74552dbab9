"""Writes results as JUnit XML, with a suite for each run and a case for each check. The file has an error until all runs are complete."""

import argparse
import contextlib
import os
from typing import Any, Sequence
from xml.etree import ElementTree

from chaos.display import summary
from chaos.headline import checks, headline
from chaos.report_data import COMMAND_MAX, EXPLANATION_MAX, read_result, readable

TOOL = "conclave-chaos"
UNFINISHED = "UNFINISHED"
COUNTED = {"tests": "testcase", "failures": "failure", "errors": "error"}


def _add_case(suite: ElementTree.Element, name: str, verdict: str, message: str, details: str = "") -> ElementTree.Element:
    case = ElementTree.SubElement(suite, "testcase", classname=suite.attrib["name"], name=name)
    if verdict != "PASS":  # never "skipped", which CI servers count as success
        ElementTree.SubElement(case, "failure" if verdict == "FAIL" else "error", type=verdict, message=message).text = details
    return case


def _add_run(root: ElementTree.Element, result: dict[str, Any], with_seed: bool) -> None:
    shown = read_result(result)  # escapes the characters that XML cannot hold
    name = f"{shown['title']}, seed {shown['seed']}" if with_seed else shown["title"]
    suite = ElementTree.SubElement(root, "testsuite", name=name, time=str(shown["seconds"]))
    details = readable("\n".join(summary(result)), COMMAND_MAX) + f"\nagain: {(shown['reduced'] or shown)['command']}"
    for name, check in checks(shown):
        _add_case(suite, name, check["verdict"], f"{check['anomaly']} {check['explanation']}".strip(), details)
    # A run can be INVALID although all its checks pass.
    _add_case(suite, "the whole run", shown["verdict"], headline(shown), details).set("time", str(shown["seconds"]))
    ElementTree.SubElement(suite, "system-out").text = details


def write(path: str | None, results: Sequence[dict[str, Any]], expected: int = 1, with_seeds: bool = False) -> None:
    """Writes the results, and an error if there are none or fewer than `expected`. Does nothing without a path. Raises OSError."""
    if not path:
        return
    root = ElementTree.Element("testsuites", name=TOOL)
    for result in results:
        _add_run(root, result, with_seeds)
    if len(results) < max(1, expected):
        _add_case(ElementTree.SubElement(root, "testsuite", name=TOOL), "all runs are complete", UNFINISHED, f"{TOOL} did not finish; see its output")
    for element in (root, *root):
        element.attrib |= {name: str(len(element.findall(f".//{tag}"))) for name, tag in COUNTED.items()}
    ElementTree.indent(root)
    ElementTree.ElementTree(root).write(path, "utf-8", xml_declaration=True)


def invalidate(words: Sequence[str]) -> str | None:
    """Replaces the file of an earlier command, even if this command line is invalid. Returns the path after --junit. Raises OSError."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--junit", nargs="?")
    path: str | None = parser.parse_known_args(words)[0].junit
    if path and os.path.isfile(path):  # a new file may belong in the directory of --history, which must still be empty
        write(path, [])
    return path


def explain(path: str | None, reason: str) -> None:
    """Records why the command did not finish, if the file can be written."""
    if not path:
        return
    with contextlib.suppress(OSError, ElementTree.ParseError):
        if not os.path.exists(path):
            write(path, [])
        if os.path.isfile(path):
            tree = ElementTree.parse(path)
            for error in tree.iterfind(f".//error[@type='{UNFINISHED}']"):
                error.set("message", readable(reason, EXPLANATION_MAX))
            tree.write(path, "utf-8", xml_declaration=True)
