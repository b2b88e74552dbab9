"""Cuts the power of real members: an acknowledged write survives by default, and is lost with --unsafe-no-fsync.

python3 -m e2e chaos_power_loss
"""

import os
import subprocess
import tempfile
import unittest

from chaos.store import ask_any, encoded
from cluster import HANG_LIMIT_S, Binary, Cluster
from cluster.control import Control
from e2e.support.settings import CHAOS, SERVER

# A scenario in Python, because a schedule cannot wait for the write on a slow machine.
SCENARIO = '''"""All members lose power after a write."""

from chaos.store import ask_any, encoded
from cluster import HANG_LIMIT_S


def options(parser):
    parser.add_argument("--flag", action="append", default=[])


def run(trial):
    with trial.cluster(flags=tuple(trial.options.flag)) as cluster:
        ask_any(cluster.endpoints, "kv/put", HANG_LIMIT_S, key=encoded("key"))
        with trial.fault("power-loss", *cluster.members):
            pass
        trial.check("the write survives", "kvs" in ask_any(cluster.endpoints, "kv/range", HANG_LIMIT_S, key=encoded("key")))
'''


class PowerLossTest(unittest.TestCase):
    def _assert_verdict(self, status: int, verdict: str, *arguments: str) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".py") as scenario:
            scenario.write(SCENARIO)
            scenario.flush()
            done = subprocess.run(
                [CHAOS, "run", "--scenario", scenario.name, *arguments],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                check=False,
                env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1"},
            )
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertRegex(done.stdout, f"{verdict} +the write survives")

    def test_passes_with_the_default_flags(self) -> None:
        self._assert_verdict(0, "PASS")

    def test_fails_without_fsync(self) -> None:
        self._assert_verdict(1, "FAIL", "--flag=--unsafe-no-fsync")

    def test_only_the_cluster_command_power_loss_discards_data(self) -> None:
        with Cluster(Binary.of(SERVER), flags=("--unsafe-no-fsync",), links=True) as cluster:
            ask_any(cluster.endpoints, "kv/put", HANG_LIMIT_S, key=encoded("key"))
            for request, survives in (('{"do":"kill","member":"m0"}', True), ('{"do":"power_loss","member":"all"}', False)):
                self.assertEqual(Control(cluster).answer(request), {"ok": True})
                cluster.start()
                self.assertEqual("kvs" in ask_any(cluster.endpoints, "kv/range", HANG_LIMIT_S, key=encoded("key")), survives, request)

    def test_etcd_is_rejected_with_the_reason(self) -> None:
        self.assertIn("written in Go", Cluster(Binary("etcd", "etcd"), links=True).why_not("power_loss"))
