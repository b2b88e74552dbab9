"""Reads the XML reports of JUnit and pytest."""

import dataclasses
import pathlib
from xml.etree import ElementTree

DETAIL_LINES = 25


@dataclasses.dataclass
class Results:
    passed: int = 0
    skipped: int = 0
    failures: dict[str, str] = dataclasses.field(default_factory=dict)  # from a test's name to its error

    @classmethod
    def read(cls, report: pathlib.Path) -> "Results":
        """Raises FileNotFoundError if the suite wrote no report."""
        results = cls()
        for case in ElementTree.parse(report).iter("testcase"):
            if problems := [*case.iter("failure"), *case.iter("error")]:
                name = f"{case.attrib['classname'].rpartition('.')[2]}.{case.attrib['name']}"
                results.failures[name] = f"{problems[0].get('message', '')}\n{problems[0].text or ''}"
            elif case.find("skipped") is not None:
                results.skipped += 1
            else:
                results.passed += 1
        return results

    def __add__(self, other: "Results") -> "Results":
        return Results(self.passed + other.passed, self.skipped + other.skipped, self.failures | other.failures)

    def __str__(self) -> str:
        return f"{self.passed} passed, {len(self.failures)} failed, {self.skipped} skipped"

    def print_failures(self) -> None:
        for name, error in self.failures.items():
            print(f"FAILED {name}", *error.splitlines()[:DETAIL_LINES], sep="\n    ", flush=True)

    @property
    def exit_status(self) -> int:
        """Is 0 if no test failed and at least one passed."""
        return 0 if self.passed > 0 and not self.failures else 1
