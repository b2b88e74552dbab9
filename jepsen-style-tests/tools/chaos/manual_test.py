"""Checks the manual's tables and example against the faults, properties and scenarios of the program."""

import dataclasses
import pathlib
import re
import unittest

from chaos import catalogue
from chaos.kinds import KINDS, Kind
from chaos.properties import PROPERTIES

DOCS = pathlib.Path(catalogue.TESTS_ROOT).parent / "docs"


def table(heading: str) -> list[list[str]]:
    """Returns the cells of each row of the reference's table whose heading begins with this text."""
    page = (DOCS / "reference/fault-injection.md").read_text(encoding="utf-8")
    lines = page[page.index(f"\n{heading}") + 1 :].partition("\n\n")[0].splitlines()
    return [line.split("|")[1:-1] for line in lines[2:]]


def quoted(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def enabled_by(kind: Kind) -> str | None:
    """Returns the setting that a run needs for this fault, or None if it needs none."""
    if not kind.is_default:
        return f"--faults default,{kind.name}"
    if kind.needs_preload:
        return "preload: true"
    return "{address:NAME}" if kind.needs_place else None


class ManualTest(unittest.TestCase):
    def test_lists_each_property_with_its_settings(self) -> None:
        rows = [quoted(row[0]) for row in table("| Property and settings |")]
        listed = {name: set(settings) for name, *settings in rows}
        # The text below the table explains `minority`. A property without a time limit has a `within` of 0.
        expected = {
            name: {field.name for field in dataclasses.fields(wanted) if field.name != "minority" and (field.name, field.default) != ("within", 0)}
            for name, wanted in PROPERTIES.items()
        }
        self.assertEqual(listed, expected)

    def test_lists_each_fault_that_needs_a_setting(self) -> None:
        listed = {name: quoted(setting)[0] for names, _, setting in table("| Fault | Effect | Enabled by |") for name in quoted(names)}
        self.assertEqual(listed, {kind.name: setting for kind in KINDS.values() if (setting := enabled_by(kind))})

    def test_the_example_in_python_is_the_installed_scenario(self) -> None:
        scenario = pathlib.Path(catalogue.path_of("failover")).read_text(encoding="utf-8")
        self.assertIn(f"```python\n{scenario}```", (DOCS / "internals/chaos-clients.md").read_text(encoding="utf-8"))
