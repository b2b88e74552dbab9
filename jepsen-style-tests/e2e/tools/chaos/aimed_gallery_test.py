"""Each etcd service of the gallery fails under faults that aim at its mistake, and its corrected twin passes under the same faults.

python3 -m e2e chaos_gallery [-k unfenced_write]
"""

import json
import pathlib
import subprocess
import tempfile
import unittest

from chaos import catalogue
from cluster import HANG_LIMIT_S
from e2e.support.settings import CHAOS, SERVER

# chaos_lost_lease and chaos_default_gallery run these.
ELSEWHERE = {"ignored-lease-loss", "zookeeper-duplicate-create", "zookeeper-ignored-expiry"}


def fault(kind, *members, at_s=1, for_s=2, past_lease=False):
    return {"kind": kind, "at_s": at_s, "for_s": for_s, "members": members, "past_lease": past_lease, "settle": True}


def depose(kind, at_s=1):
    return fault(kind, "leading-copy", at_s=at_s, for_s=1, past_lease=True)


class GalleryTest(unittest.TestCase):
    def check_pair(self, scenario, check, *faults):
        """Checks that the broken service fails the check whose name starts with `check`, and that its twin passes the whole run."""
        # An overloaded machine excuses a short outage, so the broken service runs until its violation is certain.
        for fixed, (verdict, length) in enumerate((("FAIL", {"seconds": HANG_LIMIT_S}), ("PASS", {}))):
            with self.subTest(fixed=fixed), tempfile.TemporaryDirectory() as folder:
                done = subprocess.run(
                    [
                        CHAOS,
                        "run",
                        f"--scenario={scenario}",
                        f"--server={SERVER}",
                        "--members=1",
                        f"--env=FIXED={fixed}",
                        f"--schedule={json.dumps({'faults': faults} | length)}",
                        "--fail-fast",
                        "--reduce-time=0",
                        "--result=result.json",
                    ],
                    cwd=folder,
                    stdin=subprocess.DEVNULL,
                    capture_output=True,
                    text=True,
                    check=False,
                )
                self.assertEqual(done.returncode, 1 - fixed, done.stdout + done.stderr)
                properties = json.loads(pathlib.Path(folder, "result.json").read_text())["properties"]
                self.assertEqual([one["verdict"] for one in properties if one["name"].startswith(check)], [verdict], done.stdout)

    def test_every_service_has_a_case(self):
        services = {path.stem for path in pathlib.Path(catalogue.GALLERY).glob("*.yaml")}
        self.assertEqual({name for name in services if not hasattr(self, f"test_{name.replace('-', '_')}")}, ELSEWHERE)

    def test_duplicate_retry(self):
        self.check_pair("duplicate-retry", "no request is applied twice", fault("lose-program-answers", "shop-1", "shop-2", for_s=3))

    def test_lock_without_lease(self):
        # The twin's check of one leader passes only if a replaced holder comes back, which needs the pause.
        self.check_pair("lock-without-lease", "one leader at a time", depose("pause-program"), depose("kill-program", at_s=3))

    def test_no_compaction_recovery(self):
        self.check_pair(
            "no-compaction-recovery",
            "the cache equals the store",
            fault("disconnect-program", "router-1", for_s=4),
            fault("compact", "leader", at_s=3, for_s=0.5),
        )

    def test_no_transaction(self):
        self.check_pair("no-transaction", "command", *(fault("kill-program", "bank-1", "bank-2", "bank-3", at_s=at_s, for_s=1) for at_s in (1, 4)))

    def test_read_modify_write(self):
        self.check_pair("read-modify-write", "no lost update", fault("pause-program", "counter-1"))

    def test_registers_once(self):
        # The twin's check of the registry passes only if it has seen a killed copy's key expire.
        cut, kill = fault("cut-program", "node-1", past_lease=True), fault("kill-program", "node-2", at_s=4, past_lease=True)
        self.check_pair("registers-once", "all copies agree", cut, kill)

    def test_unfenced_write(self):
        # A pause shows the mistake only if it begins between the leader's check and its write, as most do.
        self.check_pair("unfenced-write", "one leader at a time", *(depose("pause-program", at_s) for at_s in (1, 3, 5)))

    def test_unhandled_error(self):
        self.check_pair("unhandled-error", "programs end only by faults", fault("disconnect-program", "monitor-1", "monitor-2"))

    def test_watch_without_revision(self):
        self.check_pair("watch-without-revision", "the cache equals the store", fault("disconnect-program", "router-1"))
