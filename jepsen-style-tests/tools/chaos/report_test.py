"""Tests of reports, without a browser: what is taken from a result, and that no text of it can become markup."""

import html.parser
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from chaos.display import summary
from chaos.headline import facts, headline, origin
from chaos.recovery import Recoveries
from chaos.report import write_report
from chaos.report_data import UnreadableResult, read_result, readable
from chaos.report_index import write_index
from e2e.support import report_sample

EVIL = "</script><script>alert(1)</script><img src=x onerror=alert(1)>&quot;'\"<!--"


class Page(html.parser.HTMLParser):
    """The elements of a page, and the text in them."""

    def __init__(self, text: str):
        super().__init__()
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.texts: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attributes)))
        self.texts.append("")

    def handle_data(self, data: str) -> None:
        if self.texts:
            self.texts[-1] += data

    def result(self) -> dict[str, Any]:
        place = next(number for number, (_, attributes) in enumerate(self.elements) if attributes.get("id") == "result")
        found: dict[str, Any] = json.loads(self.texts[place])
        return found


def page_of(result: dict[str, Any]) -> Page:
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "report.html")
        write_report(result, path)
        with open(path, encoding="utf-8") as file:
            return Page(file.read())


class TextTest(unittest.TestCase):
    def test_what_cannot_be_seen_is_escaped(self):
        self.assertEqual(readable("a\x00\x1b[31m\x7f"), r"a\x00\x1b[31m\x7f")
        self.assertEqual(readable("abc\u202etxt.exe\u2066\u200b"), r"abc\u202etxt.exe\u2066\u200b")
        self.assertEqual(readable("half \ud83d of a sign"), r"half \ud83d of a sign")
        self.assertEqual(readable("ключ מפתח 键 😀\nnext"), "ключ מפתח 键 😀\nnext")

    def test_long_text_is_shortened_and_tells_its_length(self):
        self.assertEqual(readable("k" * (1 << 20), 5), "kkkkk… (1,048,576 characters)")
        self.assertEqual(readable("kkkkk", 5), "kkkkk")

    def test_no_text_becomes_markup(self):
        def spoilt(value: Any) -> Any:
            if isinstance(value, dict):
                return {name: spoilt(part) for name, part in value.items()}
            if isinstance(value, list):
                return [spoilt(part) for part in value]
            return EVIL if isinstance(value, str) else value

        clean, page = page_of(report_sample.violated(20)), page_of(spoilt(report_sample.violated(20)))
        self.assertEqual([name for name, _ in page.elements], [name for name, _ in clean.elements])
        self.assertEqual(page.result()["verdicts"][0]["operations"][0]["text"], EVIL)
        self.assertIn(EVIL, page.texts[[name for name, _ in page.elements].index("title")])

    def test_large_keys_make_no_large_page(self):
        result = report_sample.violated(20)
        result["verdicts"][0]["operations"][0]["text"] = "k" * (1 << 20)
        result["verdicts"][0]["explanation"] = "\u202e" * (1 << 20)
        self.assertLess(len(json.dumps(page_of(result).result())), 50_000)


class DataTest(unittest.TestCase):
    def test_the_page_gets_the_result(self):
        result = report_sample.violated(20)
        shown = page_of(result).result()
        self.assertEqual(shown["clients"], [row | {"after_load": False} for row in result["clients"]])
        self.assertEqual(shown["reduced"], result["reduced"])
        self.assertEqual(shown["seed"], str(result["seed"]))  # which JavaScript would round

    def test_missing_parts_are_empty(self):
        self.assertEqual(page_of({"format": 1}).result()["clients"], [])

    def test_what_is_wrong_is_named(self):
        for result, message in (
            ({"format": 2}, "has format 2, and this program reads format 1"),
            ({}, "does not name its format"),
            ([], "does not name its format"),
            ({"format": 1, "clients": [{"at_s": 1}, {"at_s": "2"}]}, r"result\.clients\[1\]\.at_s is not a number"),
            ({"format": 1, "faults": [{}]}, r"result\.faults\[0\]\.from_s is missing"),
            ({"format": 1, "seconds": float("nan")}, r"result\.seconds is not a number"),
            ({"format": 1, "seconds": 10**400}, r"result\.seconds is not a number"),
            ({"format": 1, "title": 7}, r"result\.title is not a string"),
            ({"format": 1, "verdicts": {}}, r"result\.verdicts is not a list"),
        ):
            with self.subTest(message), self.assertRaisesRegex(UnreadableResult, message):
                read_result(result)

    def test_the_command_names_the_file(self):
        with tempfile.TemporaryDirectory() as directory:
            for text, message in (('{"format":9}', "format 9"), ("{", "not valid JSON"), ("[" * 100_000, "not valid JSON")):
                path = os.path.join(directory, "result.json")
                with open(path, "w", encoding="utf-8") as file:
                    file.write(text)
                ended = subprocess.run(
                    [sys.executable, os.path.join(os.path.dirname(os.path.abspath(__file__)), "report.py"), path, "-o", os.path.join(directory, "report.html")],
                    capture_output=True,
                    text=True,
                )
                self.assertEqual(ended.returncode, 2, ended.stderr)
                self.assertRegex(ended.stderr, f"^report: {re.escape(path)}.*{message}")
                self.assertEqual(os.listdir(directory), ["result.json"])


class HeadlineTest(unittest.TestCase):
    def headline_of(self, **changes: Any) -> str:
        return headline(read_result(report_sample.passed(40, ("register", "lock")) | changes))

    def test_says_how_it_went(self):
        self.assertEqual(self.headline_of(), "No violation found in 3 checks, under 1 fault")
        self.assertEqual(self.headline_of(faults=[]), "No violation found in 3 checks, without faults")
        self.assertEqual(self.headline_of(verdict="INVALID", faults=[]), "No violation found, but no fault was injected, so the run proves little")
        self.assertEqual(self.headline_of(verdicts=[], properties=[]), "Nothing was checked")

    def test_counts_only_faults_with_an_effect(self) -> None:
        faults = [
            {"from_s": 1, "kind": kind, "members": ["a"], "reached": reached}
            for kind, reached in (("kill", []), ("kill-program-parent", []), ("cut-program", ["a"]))
        ]
        self.assertIn("under 2 faults (1 more without effect)", self.headline_of(faults=faults))
        self.assertIn("no fault had an effect", self.headline_of(verdict="INVALID", faults=faults[1:2]))
        service = report_sample.service() | {"faults": faults}
        self.assertIn("1 fault (2 more without effect)", summary(service)[-1])
        self.assertIn(("1", "of 1 kind (2 more without effect)"), [(fact.value, fact.detail) for fact in facts(read_result(service))])

    def test_the_version_is_that_of_the_api(self) -> None:
        for kind, expected in (("conclave", "conclave (etcd API 3.6.14)"), ("etcd", "etcd 3.6.14")):
            self.assertEqual(origin(read_result({"format": 1, "server": {"kind": kind, "version": "3.6.14"}})), expected)

    def test_names_violations_before_doubts(self):
        def judged(*verdicts: str) -> list[dict[str, Any]]:
            return [{"workload": f"w{number}", "checker": "c", "verdict": verdict} for number, verdict in enumerate(verdicts)]

        self.assertEqual(self.headline_of(verdicts=judged("PASS", "FAIL", "UNKNOWN")), "1 violation found in 4 checks: w1 (c)")
        self.assertEqual(self.headline_of(verdicts=judged(*["FAIL"] * 5)), "5 violations found in 6 checks: w0 (c), w1 (c), w2 (c) and 2 more")
        self.assertEqual(
            self.headline_of(verdict="INVALID", verdicts=judged("UNKNOWN", "INVALID", "INVALID")),
            "No violation found, but 1 check could not be decided: w0 (c); 2 checks had too little data: w1 (c) and w2 (c)",
        )

    def test_counts_the_seconds_in_which_nothing_was_acknowledged(self):
        rows = [
            {"at_s": at_s, "workload": workload, "ok": ok}
            for workload, at_s, ok in (("a", 1.0, 50), ("b", 1.01, 0), ("a", 2.02, 0), ("b", 1.99, 0), ("a", 3.0, 0), ("b", 3.0, 1))
        ]
        result = read_result({"format": 1, "clients": rows})
        self.assertIn(("without service", "1 s"), [(fact.name, fact.value) for fact in facts(result)])

    def test_service_that_never_returned_is_the_slowest(self):
        result = read_result(report_sample.passed(40) | {"recoveries": [{"healed_s": 3, "served_s": None}, {"healed_s": 1, "served_s": 2}]})
        self.assertIn(("slowest recovery", "never"), [(fact.name, fact.value) for fact in facts(result)])


class FiguresTest(unittest.TestCase):
    def facts_of(self, **result: Any) -> dict[str, str]:
        return {fact.name: fact.value for fact in facts(read_result({"format": 1, **result}))}

    def rows(self, *answered: int) -> list[dict[str, Any]]:
        return [{"at_s": second + 1.002, "workload": "a", "ok": ok} for second, ok in enumerate(answered)]

    def test_the_time_after_the_load_is_no_outage(self):
        rows = self.rows(90, 0, 90, 7, 0, 0)
        self.assertEqual(self.facts_of(seconds=3, clients=rows)["without service"], "1 s")
        self.assertEqual(self.facts_of(seconds=3, clients=rows)["operations"], "187")
        marked = rows[:3] + [row | {"after_load": True} for row in rows[3:]]
        self.assertEqual(self.facts_of(seconds=9, clients=marked)["without service"], "1 s")

    def test_the_plots_end_with_the_run(self):
        leaders = [{"from_s": 0, "to_s": 4, "member": "m0"}, {"from_s": 5, "to_s": 6, "member": "m1"}]
        shown = page_of({"format": 1, "seconds": 3, "clients": self.rows(90, 90, 90, 0, 0, 0), "leaders": leaders}).result()
        self.assertEqual((len(shown["clients"]), shown["leaders"]), (3, [{"from_s": 0, "to_s": 3, "member": "m0"}]))

    def test_pauses_of_a_light_load_are_no_outage(self):
        self.assertNotIn("without service", self.facts_of(seconds=5, clients=self.rows(4, 0, 0, 0, 1)))
        self.assertEqual(self.facts_of(seconds=2, clients=self.rows(0, 0))["without service"], "2 s")

    def test_waiting_for_a_lock_is_no_outage(self):
        rows = [row | {"workload": "lock"} for row in self.rows(90, 0, 0, 90)]
        self.assertNotIn("without service", self.facts_of(seconds=4, clients=rows))

    def test_a_gap_in_one_leaders_term_is_no_change(self):
        leaders = [{"from_s": 2 * number, "to_s": 2 * number + 1, "member": member} for number, member in enumerate(("m0", "m0", "m1"))]
        self.assertEqual(self.facts_of(seconds=9, leaders=leaders)["leader changes"], "1")

    def test_a_heal_that_the_next_fault_interrupts_is_no_outage(self):
        recoveries = Recoveries(["a"], within_s=2)
        recoveries.healed(1)
        recoveries.broken(1.1)
        recoveries.healed(5)
        recoveries.served("a", 5.25)
        self.assertEqual(self.facts_of(recoveries=recoveries.records())["slowest recovery"], "0.250 s")

    def test_a_service_without_workloads_has_only_its_own_figures(self):
        found = self.facts_of(**report_sample.service() | {"leaders": []})
        self.assertEqual(
            found, {"checks passed": "0 of 2", "service copies": "3", "leader changes": "2", "service writes": "360", "faults": "3", "duration": "60 s"}
        )

    def test_the_page_gets_the_times_of_overload(self):
        shown = page_of({"format": 1, "seconds": 5, "cpu_waits": [[0, 7], [1, 7], [2, 8], [3, 9], [4, 9], [6, 11], [7, 12]]}).result()
        self.assertEqual(shown["overloaded"], [{"from_s": 1, "to_s": 3}, {"from_s": 4, "to_s": 5}])


class SummaryTest(unittest.TestCase):
    def test_shows_leaders_and_output_around_a_violation(self):
        text = "\n".join(summary(report_sample.service()))
        self.assertIn("22.100 s  revision 141: '116 by 100'", text)
        self.assertIn("20.500 s  worker-2 wrote worker/done with token 101 until 32.000 s", text)
        self.assertRegex(text, r"worker-1 \(stderr\): keepalive failed: \\x1b\[31mlease not found\n.*--- violation ---\n.*worker-1: job 222")
        self.assertNotIn("worker-3", text)
        self.assertEqual(text.count(" done\n"), 8)

    def test_shows_leaders_without_tokens(self) -> None:
        result = report_sample.service()
        result["service"]["terms"] = [
            {"key": "db", "copy": copy, "token": None, "writes": 0, "from_s": at_s, "to_s": at_s + 1} for at_s, copy in ((1, "db-1"), (3, "db-1"), (5, "db-2"))
        ]
        self.assertIn("5.000 s  db-2 led until 6.000 s", "\n".join(summary(result)))
        self.assertIn(("1", "of the service"), [(fact.value, fact.detail) for fact in facts(read_result(result))])

    def test_long_lines_are_cut(self):
        result = report_sample.service()
        result["service"]["output"][-1]["text"] = "\r" + "k" * 100_000
        self.assertLess(max(map(len, summary(result))), 300)
        self.assertTrue(all(line.isprintable() for line in summary(result)))

    def test_ends_with_what_was_missing(self):
        self.assertEqual(
            summary(report_sample.service())[-4:-2],
            ["These checks could not be decided:", "UNKNOWN  no lost update: worker/count: worker/count was never written"],
        )


class IndexTest(unittest.TestCase):
    def index_of(self, results: list[tuple[str, dict[str, Any]]]) -> Page:
        with tempfile.TemporaryDirectory() as directory:
            path = os.path.join(directory, "index.html")
            write_index([(os.path.join(directory, report), result) for report, result in results], path)
            with open(path, encoding="utf-8") as file:
                return Page(file.read())

    def test_links_to_each_report_the_worst_first(self):
        page = self.index_of(
            [("1/report.html", report_sample.passed(20)), ("javascript:alert(1)", report_sample.passed(20)), ("<b>.html", report_sample.violated(20))]
        )
        self.assertEqual(
            [attributes["href"] for name, attributes in page.elements if name == "a"], ["%3Cb%3E.html", "1/report.html", "javascript%3Aalert%281%29"]
        )
        self.assertIn("1 of 3 runs found a violation", "".join(page.texts))

    def test_names_the_run_that_cannot_be_read(self):
        with self.assertRaisesRegex(UnreadableResult, "2.html: the result has format 3"):
            self.index_of([("1.html", report_sample.passed(20)), ("2.html", {"format": 3})])

    def test_no_runs_are_no_success(self):
        self.assertIn("INVALID", "".join(self.index_of([]).texts))
