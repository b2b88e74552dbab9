"""Tests of verdicts: returns of service, leaders, and what scenario files may say."""

import tempfile
import unittest

from chaos.leaders import LeaderLog
from chaos.recovery import Recoveries
from chaos.scenario import ScenarioError, load


class RecoveriesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.recoveries = Recoveries(["register", "lock"], within_s=2)

    def test_judges_the_slowest_workload(self):
        self.recoveries.healed(10)
        self.recoveries.served("register", 10.1)
        self.assertTrue(self.recoveries.waits)
        self.recoveries.served("lock", 11.5)
        self.recoveries.broken(15)
        self.assertFalse(self.recoveries.waits)
        self.assertEqual(self.recoveries.records(), [{"healed_s": 10, "served_s": 11.5}])
        found = self.recoveries.property()
        self.assertEqual((found["verdict"], found["checked"], found["explanation"]), ("PASS", 2, "1.50 s at most"))

    def test_too_late_and_never(self):
        self.recoveries.healed(10)
        self.recoveries.served("register", 12.5)
        self.recoveries.broken(14)
        found = self.recoveries.property()
        self.assertEqual(found["verdict"], "FAIL")
        self.assertIn("register: after 2.50 s", found["explanation"])
        self.assertIn("lock: not within 4.00 s", found["explanation"])
        self.assertEqual(self.recoveries.records(), [{"healed_s": 10, "served_s": None}])

    def test_a_short_calm_proves_nothing(self):
        self.recoveries.healed(10)
        self.recoveries.broken(11)
        self.recoveries.served("register", 11.5)  # was on its way
        self.assertEqual(self.recoveries.property()["verdict"], "UNKNOWN")


class LeaderLogTest(unittest.TestCase):
    def test_the_higher_term_leads(self):
        log = LeaderLog()
        log.note(1.0, "m0", 2, True)
        log.note(1.2, "m1", 3, True)
        log.note(1.3, "m0", 2, True)  # was cut off, and does not know
        log.note(1.9, "m1", 3, True)
        self.assertEqual(log.leader(2), "m1")
        self.assertIsNone(log.leader(5))
        self.assertEqual(log.spans, [{"from_s": 1.0, "to_s": 1.0, "member": "m0"}, {"from_s": 1.2, "to_s": 1.9, "member": "m1"}])

    def test_who_steps_down_leads_no_more(self):
        log = LeaderLog()
        log.note(1.0, "m0", 2, True)
        log.note(1.1, "m0", 2, False)
        self.assertIsNone(log.leader(1.1))


class ScenarioTest(unittest.TestCase):
    def load(self, text: str, encoding: str = "utf-8"):
        with tempfile.NamedTemporaryFile("w", suffix=".yaml", encoding=encoding) as file:
            file.write(text)
            file.flush()
            return load(file.name)

    def test_what_can_be_said(self):
        scenario = self.load("""
            title: workers
            time: 30s
            faults: [kill, kill-program]
            programs:
              worker: {command: "bin/worker {endpoints} {name}", copies: 2}
              registry: {command: [registry, "{endpoints}"], restart: true}
            properties:
            - one-leader: {key: done}
            - recovers: {key: done, within: 1m}
            """)
        worker, registry = scenario.programs
        self.assertEqual(worker.names(), ["worker-1", "worker-2"])
        self.assertEqual(worker.command, (f"{tempfile.gettempdir()}/bin/worker", "{endpoints}", "{name}"))
        self.assertEqual((registry.names(), registry.command[0], registry.restart), (["registry"], "registry", True))
        self.assertEqual((scenario.calm_s, scenario.settings), (60, {"time": "30s", "faults": ["kill", "kill-program"]}))

    def test_variables_and_the_directory(self):
        text = "programs: {w: {command: [sh, '{directory}/w.sh'], env: {A: 1, B: ü}}}\r\nproperties: []\r\n"
        for encoding in ("utf-8", "utf-8-sig", "utf-16"):
            (program,) = self.load(text, encoding).with_env(["A=x=y"]).programs
            self.assertEqual((program.command[1], program.env), (f"{tempfile.gettempdir()}/w.sh", {"A": "x=y", "B": "ü"}))
        with self.assertRaisesRegex(ScenarioError, "NAME=VALUE"):
            self.load(text).with_env(["A"])

    def test_what_is_wrong_is_named(self):
        programs = "programs: {worker: {command: worker}}\n"
        for text, named in (
            ("properties: []", "`programs` is missing"),
            (programs + "properties: [{magic: {}}]", "magic"),
            (programs + "properties: [{one-leader: {}}]", "`key` is missing"),
            (programs + "properties: [{one-leader: {key: k, color: red}}]", "unknown `color`"),
            (programs + "properties: [{agrees: {program: other, line: x}}]", "'other'"),
            (programs + "properties: [{recovers: {key: k, within: soon}}]", "'soon'"),
            (programs + "properties: [{one-leader: {key: k, token: 'by .*'}}]", "no capture group"),
            (programs + "properties: [{no-lost-update: {key: k, number: '('}}]", "not a valid regular expression"),
            (programs + "properties: []\ncolor: red", "unknown `color`"),
            ("programs: {worker: {command: worker, copies: 0}}\nproperties: []", "copies are 0"),
            ("programs: {worker: {command: 7}}\nproperties: []", "the command is 7"),
            ("programs: {worker: {command: worker, env: {DEBUG: yes}}}\nproperties: []", "DEBUG in quotes"),
            (programs + "properties: [{one-leader: {key: 7}}]", "`key` is 7"),
            (programs + "properties: [{cache: {program: worker, prefix: p, line: cache}}]", "no capture group"),
            (programs + "properties: []\nproperties: []", "line 3: duplicate key `properties`"),
            (programs + "propertys: []", "unknown `propertys`"),
            ("programs: [", "while parsing"),
            ("- x", "expected programs"),
        ):
            with self.subTest(text), self.assertRaisesRegex(ScenarioError, named):
                self.load(text)
