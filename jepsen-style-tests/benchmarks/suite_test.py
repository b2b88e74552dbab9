"""Tests of the selection of rows, the saved results, the tables and the plot. They start no server and need no Go."""

import contextlib
import io
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from unittest import mock
from xml.etree import ElementTree

from benchmarks import __main__ as program
from benchmarks import go_client, suite
from benchmarks.judge import Verdict, format_table
from benchmarks.page_cache import read_store
from benchmarks.plot import ratio_plot, ticks_for
from benchmarks.rows import Row
from benchmarks.tables import markdown_tables
from cluster import HANG_LIMIT_S, Binary, interceptor
from e2e import REPOSITORY

BINARIES = (Binary("conclave", "conclave"), Binary("etcd", "etcd"))
ROWS = {row.name: row for row in suite.ALL_ROWS}
GO_ROWS = {row.name: row for row in go_client.GO_ROWS}
SVG = "{http://www.w3.org/2000/svg}"


def four_times_better(row: Row, binary: Binary) -> suite.Run:
    return {figure.key: 400 if figure.lower_is_better == (binary.kind == "etcd") else 100 for figure in row.figures}


def verdicts_of(name: str, ours: suite.Run, theirs: suite.Run) -> list[Verdict]:
    return suite.verdicts_of([ROWS[name]], {name: {"conclave": [ours], "etcd": [theirs]}})


class SuiteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.saved = str(self.folder / "new/figures.json")
        self.printed = self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def run_program(self, *arguments: str) -> int:
        with mock.patch.object(sys, "argv", ["benchmark", *arguments]):
            return program.main()

    def test_each_go_row_has_a_load_and_each_name_is_unique(self) -> None:
        loads = re.findall(r'^\t"([\w-]+)": ', (go_client.SOURCES / "loads.go").read_text(), re.MULTILINE)
        self.assertEqual(loads, list(GO_ROWS))
        self.assertEqual(len(ROWS), len(suite.ALL_ROWS))

    def test_names_override_the_page_selection(self) -> None:
        self.assertEqual({row.name for row in suite.select((), page=True)}, set(suite.PAGE))
        self.assertEqual(suite.select(("idle-3",), page=True), [ROWS["idle-3"]])
        self.assertEqual(suite.select((), page=False), list(suite.ALL_ROWS))

    def test_go_rows_are_skipped_without_go(self) -> None:
        with mock.patch.object(go_client, "has_go", return_value=False):
            self.assertEqual(suite.prepare_go_rows([ROWS["put-1-64"], ROWS["queue"]]), ([ROWS["put-1-64"]], ""))
            self.assertRegex(self.printed.getvalue(), r"skipping .*\(queue\): Go is not installed")
            self.assertEqual(self.run_program("--row=queue", f"--server={sys.executable}", "--no-reference"), 1)

    def test_a_failure_loses_no_other_result(self) -> None:
        def measure(row: Row, binary: Binary) -> suite.Run:
            if (row.name, binary.kind) == ("put-1-64", "etcd"):
                raise TimeoutError("no leader")
            return four_times_better(row, binary)

        rows = [ROWS["put-1-64"], ROWS["queue"]]
        results = suite.measure_rows(rows, BINARIES, 1, measure, self.saved)
        ratios = {(each.row, each.ours, each.ratio) for each in suite.verdicts_of(rows, results) if each.figure.key == "ops_per_s"}
        self.assertEqual(ratios, {("put-1-64", 400, None), ("queue", 400, 4)})
        self.assertEqual(self.run_program(f"--from={self.saved}"), 1)
        self.assertIn("put-1-64 etcd failed: TimeoutError: no leader", self.printed.getvalue())

    def test_an_interrupt_keeps_the_finished_rows(self) -> None:
        measure = mock.Mock(side_effect=[{}, {}, KeyboardInterrupt])
        with self.assertRaises(KeyboardInterrupt):
            suite.measure_rows(suite.ALL_ROWS, BINARIES, 1, measure, self.saved)
        self.assertEqual(list(suite.load([self.saved])), [suite.ALL_ROWS[0].name])

    def test_a_reference_of_the_same_kind_keeps_its_own_results(self) -> None:
        results = suite.measure_rows([ROWS["queue"]], BINARIES[:1] * 2, 1, four_times_better, None)
        self.assertEqual(list(results["queue"]), ["conclave", "reference"])

    def test_a_later_file_replaces_rows_and_other_files_are_rejected(self) -> None:
        paths = [str(self.folder / name) for name in "abc"]
        for path, content in zip(paths, ({"x": {"conclave": [1]}, "y": {"conclave": [2]}}, {"y": {"conclave": [3]}}, [1]), strict=True):
            suite.write(path, json.dumps(content))
        self.assertEqual(suite.load(paths[:2]), {"x": {"conclave": [1]}, "y": {"conclave": [3]}})
        self.assertRaisesRegex(ValueError, "was not written by --json", suite.load, paths)

    def test_saved_results_give_tables_and_a_plot_of_every_row(self) -> None:
        suite.measure_rows(suite.ALL_ROWS, BINARIES, 1, four_times_better, self.saved)
        tables, plot = self.folder / "tables.md", self.folder / "plot.svg"
        self.assertEqual(self.run_program(f"--from={self.saved}", f"--markdown={tables}", f"--svg={plot}"), 0)
        self.assertEqual(set(re.findall(r"^\| `(.+?)`", tables.read_text(), re.MULTILINE)), set(ROWS))
        self.assertIn("| `put-1-64` | 400 / 100 | 4.0x | 100 / 400 | 4.0x |\n", tables.read_text())
        labels = {text.text for text in ElementTree.parse(plot).iter(f"{SVG}text")}
        self.assertEqual(set(ROWS) - labels, {"load-1m", "kill-leader", "idle-3", "lease-expiry", "fleet-4000", "fleet-largest", "fleet-cpp-1500"})

    def test_failed_calls_and_page_faults_are_warnings(self) -> None:
        results: suite.Results = {
            "put-4k-3": {"conclave": [{"errors": 2, "first_error": "timeout", "major_faults": 9}], "etcd": [{"errors": 0, "major_faults": 90000}]}
        }
        failures, (errors, faults) = suite.problems_of(suite.ALL_ROWS, results)
        self.assertEqual((failures, errors), ([], "put-4k-3 conclave: 2 calls failed, the first with: timeout"))
        self.assertIn("put-4k-3 etcd: 90,000 major page faults", faults)

    def test_the_store_is_read_without_the_wal(self) -> None:
        for name, text in (("member/snap/db", "123"), ("member/wal/0.wal", "12345")):
            suite.write(str(self.folder / "wal" / name), text)
        self.assertEqual(read_store(str(self.folder / "wal")), 3)

    def test_latency_is_also_given_in_round_trips(self) -> None:
        result = go_client.with_derived_figures(GO_ROWS["regions-get-16"], {"p50_ms": 66, "p99_ms": 120})
        self.assertEqual((result["p50_trips"], result["p99_trips"]), (1.1, 2))

    def test_an_unfinished_expiry_shows_what_is_left_and_no_ratio(self) -> None:
        row = GO_ROWS["lease-expiry"]
        fast = go_client.with_derived_figures(row, {"late_s": 4, "leases_left": 0, "write_percent": 49})
        slow = go_client.with_derived_figures(row, {"late_s": 20.01, "leases_left": 79000, "write_percent": 50})
        late, writes = verdicts = verdicts_of(row.name, fast, slow)
        self.assertEqual((late.ratio, late.met, writes.met), (None, 1, 0))
        self.assertEqual([each.met for each in verdicts_of(row.name, slow, fast)], [0, 1])
        self.assertIn("79,000 left after 20 s", format_table(verdicts))
        self.assertIn("| 4.00 | 79,000 left after 20 s |  |", markdown_tables([row], verdicts))

    def test_the_scale_is_logarithmic_and_encloses_every_ratio(self) -> None:
        self.assertEqual(ticks_for([3, 12]), [0.5, 1, 2, 5, 10, 20])
        self.assertEqual(ticks_for([0.3, 900]), [0.1, 1, 10, 100, 1000])
        rates = {"put-1-64": 0.5, "put-3-64": 2, "get-3-64": 8}
        verdicts = [each for name, rate in rates.items() for each in verdicts_of(name, {"ops_per_s": rate}, {"ops_per_s": 1})]
        _legend, *marks = ElementTree.fromstring(ratio_plot(suite.ALL_ROWS, verdicts)).iter(f"{SVG}circle")
        first, second = (b - a for a, b in itertools.pairwise(float(mark.attrib["cx"]) for mark in marks))
        self.assertGreater(first, 0)
        self.assertAlmostEqual(first, second, delta=0.2)

    def test_a_plot_needs_a_reference(self) -> None:
        suite.measure_rows([ROWS["queue"]], BINARIES[:1], 1, four_times_better, self.saved)
        self.assertEqual(self.run_program(f"--from={self.saved}", f"--svg={self.folder / 'plot.svg'}"), 1)
        self.assertIn("no row has a rate of both servers", self.printed.getvalue())

    def test_a_delayed_sync_completes_and_the_supervisor_exits(self) -> None:
        if reason := interceptor.why_not():
            self.skipTest(reason)
        script = "import os, sys; file = open(sys.argv[1], 'w'); os.fsync(file); os.fdatasync(file); print(os.getpid())"
        command = [sys.executable, "-B", "-m", "benchmarks.slow_sync", "2", sys.executable, "-c", script, str(self.folder / "file")]
        with subprocess.Popen(command, cwd=REPOSITORY / "jepsen-style-tests", stdout=subprocess.PIPE, text=True) as process:
            self.assertEqual(process.wait(HANG_LIMIT_S), 0)
            # The supervisor shares the pipe, so the output ends only when it has exited too.
            self.assertEqual(process.communicate(timeout=HANG_LIMIT_S)[0], f"{process.pid}\n")
