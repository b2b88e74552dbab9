"""The report in a headless Chromium. Ends with status 77 where there is none. --timing adds a limit on the CPU time of a page."""

import os
import tempfile
import unittest
from typing import Any

from chaos.report import write_report
from chaos.report_index import write_index
from e2e.support import report_sample
from e2e.support.browser import Browser, find_chromium
from e2e.support.settings import TIMING

WIDTHS = (1280, 400)
EVIL = "<img src=x onerror=alert(1)>\u202e\x07" + 1000 * "k"
# Of each drawn line or bar, whether it can be seen.
SEEN = """[...document.querySelectorAll('%s')].map(one => { const box = one.getBoundingClientRect(); return box.width > 0 && box.height > 0 })"""
# Clicks a button and returns the next text that it shows.
CLICK_AND_READ = """new Promise(done => {
  const button = document.querySelector('%s');
  new MutationObserver(() => done(button.textContent)).observe(button, {childList: true});
  button.click();
})"""
TOO_WIDE = "document.documentElement.scrollWidth - document.documentElement.clientWidth"


def spoilt() -> dict[str, Any]:
    """With markup and endless words in its texts."""
    result = report_sample.violated()
    result["title"] = result["faults"][0]["text"] = result["faults"][0]["kind"] = result["members"][0] = EVIL
    result["verdicts"][0]["workload"] = result["clients"][0]["workload"] = EVIL
    result["verdicts"][0]["operations"][0] |= {"process": EVIL, "text": EVIL, "outcome": EVIL}
    return result


def spoilt_service() -> dict[str, Any]:
    """The same for a service."""
    result = report_sample.service()
    service = result["service"]
    service["terms"][0] |= {"key": EVIL, "copy": EVIL, "token": EVIL}
    service["output"][-1] |= {"copy": EVIL, "text": EVIL}
    service["writes"][EVIL] = [1]
    result["properties"][0] |= {"copies": [EVIL], "events": [{"at_s": 1, "text": EVIL}]}
    result["properties"][1]["explanation"] = EVIL
    return result


class ReportTest(unittest.TestCase):
    browser: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(Browser(find_chromium()))

    def setUp(self) -> None:
        self.directory = tempfile.TemporaryDirectory()
        self.addCleanup(self.directory.cleanup)
        self.browser.resize(WIDTHS[0])

    def tearDown(self) -> None:
        errors, self.browser.errors[:] = list(self.browser.errors), []
        self.assertEqual(errors, [])

    def open(self, result: dict[str, Any]) -> None:
        path = os.path.join(self.directory.name, "report.html")
        write_report(result, path)
        self.browser.open(path)

    def assert_seen(self, selector: str, number: int) -> None:
        self.assertEqual(self.browser.run(SEEN % selector), [True] * number, selector)

    def text(self, selector: str) -> str:
        return str(self.browser.run(f"document.querySelector('{selector}').textContent"))

    def test_draws_ten_minutes_of_nine_workloads(self):
        result = report_sample.passed()
        self.open(result)
        self.assert_seen(".rate .area", 9)
        self.assert_seen(".latency .line", 3)
        self.assert_seen(".fail .area, .info .area", 2)
        self.assert_seen(".lane.fault .bar", len(result["faults"]))
        self.assert_seen(".lane.leader .bar", len(result["leaders"]))
        self.assert_seen(".stem", len(result["recoveries"]))
        if TIMING:
            self.assertLess(self.browser.processor_time_s(), 1)

    def test_draws_a_violation(self):
        self.open(report_sample.violated())
        self.assert_seen(".operation i", 4)
        self.assertIn("stale-read", self.text("section.violation h2"))
        self.assertIn('get register/7 -> "4"', self.text("section.violation table"))
        self.assertEqual(self.text(".command code"), "conclave-chaos run --schedule shortest.json")
        self.assertEqual(self.browser.run(CLICK_AND_READ % ".command button"), "Copied")
        self.browser.run("document.querySelector('section.violation button').click()")
        self.assert_seen(".lane.violation .bar", 1)
        self.assertGreater(self.browser.run("document.querySelector('.lane.violation .bar').offsetWidth"), 50)  # closer than before

    def texts(self, selector: str) -> list[str]:
        return list(self.browser.run(f"[...document.querySelectorAll('{selector}')].map(one => one.textContent)"))

    def test_draws_a_service(self):
        self.open(report_sample.service())
        self.assertEqual(self.texts(".lane.copy .name"), ["worker-1", "worker-2", "worker-3"])
        for selector, number in (
            (".copy .term", 3),
            (".copy .overlap", 1),
            (".copy .hit", 2),
            (".copy .sign", 1),
            (".moment", 1),
            (".lane.fault .bar", 3),
            (".rate .area", 1),
            (".latency, .recovery, .lane.fail", 0),
        ):
            self.assert_seen(selector, number)
        self.assertIn("lease not found22.100 sViolation", self.text("section.violation .log"))
        self.assertIn("worker/count was never written", self.text("section.undecided"))
        self.browser.run("document.querySelector('section.violation button').click()")
        self.assertIn("service leader worker-1 and worker-2", self.text(".readout"))
        self.assertIn("lease not found22.100 sCursor", self.text("section.output .log"))

    def test_draws_probed_leaders_and_the_faults_that_reached_a_copy(self) -> None:
        result = report_sample.service()
        for term in result["service"]["terms"]:
            term |= {"token": None, "writes": 0}
        kinds = ["kill-program-parent", *(f"{kind}-program" for kind in ("partition", "slow-disk", "full-disk", "fail-disk", "power-loss", "clock"))]
        faults = [{"kind": kind, "from_s": 8 * i, "to_s": 8 * i + 7, "members": ["worker-1"]} for i, kind in enumerate(kinds)]
        self.open(result | {"faults": [*faults, faults[1] | {"reached": []}]})
        self.assertEqual(self.texts(".copy .term"), ["leader"] * 3)
        self.assertEqual(self.texts(".copy .hit"), kinds)
        self.assertCountEqual(self.texts(".lane.fault .name"), [*kinds, "without effect"])

    def test_draws_an_hour_of_thirty_copies(self):
        self.open(report_sample.service(3600, 30))
        self.assert_seen(".copy .term", 180)
        if TIMING:
            self.assertLess(self.browser.processor_time_s(), 2)

    def test_idle_copies_share_a_lane(self):
        self.open(report_sample.service(60, 30))
        self.assertEqual(self.texts(".lane.copy .name"), ["worker-1", "worker-2", "worker-3", "27 other copies"])

    def test_text_of_a_service_stays_text(self):
        self.open(spoilt_service())
        self.assertEqual(self.browser.run("document.querySelectorAll('img').length"), 0)
        self.assertIn(r"<img src=x onerror=alert(1)>\u202e\x07", self.text("section.violation .log"))

    def test_the_axis_of_a_short_run_repeats_no_label(self):
        self.open(report_sample.passed(6))
        self.assertEqual(self.texts(".tick")[:3], ["0 s", "0.5 s", "1 s"])

    def test_fits_the_screen(self):
        for width in WIDTHS:
            self.browser.resize(width)
            for result in (report_sample.passed(60), report_sample.violated(), spoilt(), spoilt_service()):
                self.open(result)
                self.browser.run("document.querySelectorAll('details').forEach(one => one.open = true)")
                self.assertEqual(self.browser.run(TOO_WIDE), 0, f"at {width} pixels")

    def test_mouse_and_keys_read_a_moment(self):
        self.open(report_sample.passed(60))
        self.browser.run("document.querySelector('.timeline').scrollIntoView()")
        left, width, top = self.browser.run("(({left, width, top}) => [left, width, top])(document.querySelector('.track').getBoundingClientRect())")
        self.browser.move_mouse(left + width / 2, top + 30)
        self.assertRegex(self.text(".readout"), r"^At 30\.\d s: leader m1 .*operations/s, p99 ")
        self.browser.move_mouse(0, 0)
        self.assertIn("Whole run", self.text(".readout"))
        self.browser.run("document.querySelector('.track').focus()")
        self.browser.press("ArrowRight")
        self.assertIn("At 1.0 s", self.text(".readout"))
        self.assertIn("leader m0", self.browser.run("document.querySelector('.track').ariaValueText"))

    def test_text_of_users_stays_text(self):
        self.open(spoilt())
        self.browser.run("document.querySelectorAll('details').forEach(one => one.open = true)")
        self.assertEqual(self.browser.run("document.querySelectorAll('img').length"), 0)
        self.assertIn(r"<img src=x onerror=alert(1)>\u202e\x07", self.text("section.violation table"))

    def test_several_runs_have_a_page(self):
        path = os.path.join(self.directory.name, "index.html")
        write_index([("one.html", report_sample.passed(60)), ("two.html", spoilt())], path)
        for width in WIDTHS:
            self.browser.resize(width)
            self.browser.open(path)
            self.assertEqual(self.browser.run(TOO_WIDE), 0, f"at {width} pixels")
            self.assert_seen(".length rect", 2)

    def test_parts_may_be_missing(self):
        whole = report_sample.violated(20)
        for missing in (["leaders"], ["clients"], ["faults", "recoveries", "reduced"], ["verdicts", "properties"], whole.keys() - {"format"}):
            with self.subTest(missing=missing):
                self.open({name: part for name, part in whole.items() if name not in missing})
                self.assertTrue(self.text(".readout"))
                self.assertEqual(self.browser.errors, [])
