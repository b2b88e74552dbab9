"""Tests `conclave-chaos run --flag` and `flags` in a scenario. power_loss_test.py shows a flag that takes effect.

python3 -m e2e chaos_server_flags
"""

import os
import subprocess
import tempfile
import unittest

from e2e.support.settings import CHAOS


class ServerFlagsTest(unittest.TestCase):
    def _assert_rejected(self, message: str, *arguments: str) -> None:
        done = subprocess.run(
            [CHAOS, "run", "--members=1", "--faults=none", "--time=1s", *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn(message, done.stderr)

    def _scenario(self, flags: str) -> str:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = os.path.join(directory.name, "scenario.yaml")
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"programs: {{}}\nproperties: []\nworkload: [register]\nflags: {flags}\n")
        return f"--scenario={path}"

    def test_shows_the_servers_message_for_a_flag_that_it_rejects(self) -> None:
        self._assert_rejected("\n  conclave: unknown flag --nope", "--flag=--nope", "--flag=--snapshot-count=1000")

    def test_passes_the_flags_of_a_scenario(self) -> None:
        self._assert_rejected("unknown flag --nope", self._scenario("[--nope]"))

    def test_rejects_malformed_flags(self) -> None:
        self._assert_rejected("invalid server flag 'snapshot-count=1'", "--flag=snapshot-count=1")
        self._assert_rejected("expected a list", self._scenario("--nope"))

    def test_rejects_flags_that_the_tool_sets(self) -> None:
        self._assert_rejected("cannot pass --name to the servers", "--flag=--name=other")

    def test_rejects_flags_for_a_running_cluster(self) -> None:
        self._assert_rejected("cannot pass server flags with --endpoints", "--flag=--snapshot-count=1000", "--endpoints=no-address")
