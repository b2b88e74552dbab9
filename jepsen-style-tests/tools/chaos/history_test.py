"""Tests of `conclave-chaos judge` on saved runs of a service, without a cluster."""

import contextlib
import io
import json
import pathlib
import tempfile
import unittest
from xml.etree import ElementTree

from chaos import command, history
from chaos.evidence import Evidence, Keys, Write
from chaos.history import History
from chaos.target import Refused

PROGRAMS = {"worker": {"command": "./worker"}}
COUNTS = {"no-lost-update": {"key": "count"}}


def verdict(name, said="PASS"):
    return {"name": name, "verdict": said, "explanation": "", "checked": 1, "unit": "times"}


def evidence(*values):
    """The key `count` is written at 1 s, 5 s, 9 s, ..., and a fault is healed at 2 s."""
    writes = [Write(1.0 + 4 * number, number + 2, value) for number, value in enumerate(values)]
    return Evidence(
        {"count": writes},
        {"worker": [(4.9, "counting")]},
        [(2.0, 10.0)],
        {},
        [{"kind": "pause-program", "from_s": 1.5, "to_s": 2.0, "members": ["m0"]}],
        [Keys("count")],
    )


class JudgeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.saved = self.folder / "saved"

    def save(self, *services, infix="", waited_s=0, is_conclusive=True):
        """Saves a run in which every check passed. Each service is its evidence and its properties."""
        saving = History(str(self.saved), infix)
        saving.is_conclusive = is_conclusive
        checks = [verdict("before")]
        for found, properties in services:
            saving.add_service(found, len(checks), {"programs": PROGRAMS, "properties": properties})
            checks += [*(verdict(f"old {number}") for number in range(len(properties))), verdict("after")]
        saving.save(
            {
                "format": 1,
                "title": "a test",
                "seconds": 10,
                "verdict": "PASS",
                "clients": [],
                "faults": [],
                "verdicts": [],
                "properties": checks,
                "cpu_waits": [[0, 0], [10, waited_s]],
            }
        )

    def judge(self, *words, properties=None):
        """Returns the exit status, and keeps the output."""
        if properties is not None:
            (self.folder / "edited.yaml").write_text(json.dumps({"programs": PROGRAMS, "properties": properties}))
            words += ("--scenario", str(self.folder / "edited.yaml"))
        said = io.StringIO()
        with contextlib.redirect_stdout(said), contextlib.redirect_stderr(said):
            status = command.main(["judge", str(self.saved), "--result", str(self.folder / "new.json"), *words])
        self.said = said.getvalue()
        return status

    def checks(self):
        return [(one["name"], one["verdict"], one.get("carried_over", False)) for one in json.loads((self.folder / "new.json").read_text())["properties"]]

    def test_checks_each_service_again_and_marks_the_rest(self):
        self.save((evidence("1", "2"), [COUNTS]), (evidence("1", "1"), [COUNTS]))
        self.assertEqual(self.judge("--report", str(self.folder / "new.html")), 1, self.said)
        self.assertEqual(
            self.checks(),
            [
                ("before", "PASS", True),
                ("no lost update: count", "PASS", False),
                ("after", "PASS", True),
                ("no lost update: count", "FAIL", False),
                ("after", "PASS", True),
            ],
        )
        self.assertRegex(self.said, r"before .*\(carried over from the run\)")
        self.assertIn("worker: counting", self.said)
        self.assertIn("1 came after 1", (self.folder / "new.html").read_text())

    def junit(self, *words: str, properties: object = None) -> list[str]:
        """Returns the failures and errors in the JUnit file."""
        with contextlib.suppress(SystemExit):
            self.judge("--junit", str(self.folder / "junit.xml"), *words, properties=properties)
        self.xml = ElementTree.parse(self.folder / "junit.xml").getroot()
        found = [f"{one.tag} {one.get('type')}" for one in self.xml.iterfind("testsuite/testcase/*")]
        self.assertEqual(int(self.xml.get("failures")) + int(self.xml.get("errors")), len(found))
        return found

    def test_junit_has_each_verdict_and_escapes_control_characters(self) -> None:
        self.save((evidence("1", "2"), [COUNTS]))
        self.assertEqual((self.junit(), self.xml.get("tests")), ([], "4"))
        self.assertEqual(self.junit(properties=[{"recovers": {"key": "count", "within": "1s"}}]), ["failure FAIL"] * 2)
        self.assertEqual(self.junit(properties=[{"recovers": {"key": "<\0\x1b\uffff]]>"}}]), ["error UNKNOWN"] * 2)
        self.assertIn(r"<\x00\x1b\uffff]]>", self.xml.find(".//testcase[error]").get("name"))

    def test_junit_has_an_error_for_an_invalid_run_whose_checks_pass(self) -> None:
        self.save((evidence("1", "2"), [COUNTS]), is_conclusive=False)
        self.assertEqual(self.junit(), ["error INVALID"])

    def test_junit_does_not_pass_unless_all_runs_are_complete(self) -> None:
        self.save((evidence("1", "2"), [COUNTS]), infix="-1")
        for wrong in ("--no-such-option", "--scenario=missing.yaml"):
            self.assertEqual((self.junit(), self.junit(wrong)), ([], ["error UNFINISHED"]))
        (self.saved / "run-2").mkdir()
        self.assertEqual((self.junit(), self.xml.get("tests")), (["error UNFINISHED"], "5"))
        self.assertIn("cannot judge", self.xml.find(".//error").get("message"))

    def test_takes_edited_properties(self):
        self.save((evidence("1", "2"), [COUNTS]))
        self.assertEqual(self.judge(), 0, self.said)
        self.assertEqual(self.judge(properties=[COUNTS, {"recovers": {"key": "count", "within": "1s"}}]), 1, self.said)
        self.assertEqual(self.judge(properties=[{"recovers": {"key": "count", "within": "4s"}}]), 1, "the last 5 s have no write")
        self.assertEqual(self.judge(properties=[{"recovers": {"key": "count", "within": "6s"}}]), 0, self.said)
        self.assertEqual(self.judge(properties=[{"recovers": {"key": "other"}}]), 2, self.said)

    def test_uses_the_overload_of_the_run(self):
        self.save((evidence("1", "2"), [COUNTS]), waited_s=10)
        self.assertEqual(self.judge(properties=[{"recovers": {"key": "count", "within": "1s"}}]), 2, self.said)
        self.assertIn("overloaded", self.said)

    def test_never_runs_a_command(self):
        old, new = ({"command": {"run": ["touch", str(self.folder / name)]}} for name in ("old", "new"))
        self.save((evidence("1", "2"), [COUNTS, old]))
        self.assertEqual(self.judge(properties=[old, new]), 2, self.said)
        self.assertEqual(self.checks()[1:3], [("old 1", "PASS", True), (f"command: touch {self.folder}/new", "UNKNOWN", False)])
        self.assertFalse((self.folder / "old").exists() or (self.folder / "new").exists())

    def test_nothing_checked_again_is_no_pass(self):
        self.save()
        self.assertEqual(self.judge(), 2)
        self.assertIn("nothing could be checked again", self.said)
        self.assertEqual(self.judge(properties=[COUNTS]), 3)
        self.assertIn("needs a run with one service", self.said)

    def test_an_invalid_run_stays_invalid(self):
        self.save((evidence("1", "2"), [COUNTS]), is_conclusive=False)
        self.assertEqual(self.judge(), 2, self.said)

    def test_judges_several_runs(self):
        self.save((evidence("1", "2"), [COUNTS]), infix="-9")
        self.save((evidence("1", "3"), [COUNTS]), infix="-10")
        self.assertEqual(self.judge("--report", str(self.folder / "new.html")), 1, self.said)
        self.assertEqual([json.loads((self.folder / f"new-{seed}.json").read_text())["verdict"] for seed in (9, 10)], ["PASS", "FAIL"])
        self.assertIn("1 of 2 runs found a violation", (self.folder / "new.html").read_text())

    def test_rejects_missing_and_corrupt_files(self):
        for name in ("history.json", "result.json", "service.json", "scenario.yaml"):
            for content in (None, "", "{", "[]", '{"format": 1}'):
                with self.subTest(name=name, content=content):
                    self.save((evidence("1", "2"), [COUNTS]))
                    (self.saved / name).unlink()
                    if content is not None:
                        (self.saved / name).write_text(content)
                    self.assertEqual(self.judge(), 3, self.said)
                    self.assertRegex(self.said, "^conclave-chaos: ")

    def test_overwrites_no_saved_run(self):
        self.save((evidence("1", "2"), [COUNTS]))
        self.assertEqual(self.judge("--result", str(self.saved / "result.json")), 3)
        with self.assertRaisesRegex(Refused, "not empty"):
            history.create(str(self.saved))
