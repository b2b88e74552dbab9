"""A member joins and serves linearizable reads although a round trip takes more than a second, as it does if CPU time is short.

python3 -m e2e forming_slow_handshakes
"""

import shutil
import unittest

from cluster import HANG_LIMIT_S, Binary, ProductionCluster
from e2e.support.settings import SERVER

ONE_WAY_MS = 520
FLAGS = ("--heartbeat-interval=400", "--election-timeout=4000")


class SlowHandshakesTest(unittest.TestCase):
    def test_a_member_returns_with_its_data_and_joins_without_it(self):
        with ProductionCluster(Binary.of(SERVER), flags=FLAGS, links=True) as cluster:
            *voters, replica = cluster.members
            for voter in voters:
                cluster.faults.delay(replica, voter, ONE_WAY_MS)
            for keeps_data in (True, False):
                replica.kill()
                if not keeps_data:
                    shutil.rmtree(replica.data_dir)
                    shutil.rmtree(replica.environment["PRELOADED_FAULTS_JOURNAL"], ignore_errors=True)
                begin = len(replica.log())
                replica.start()
                replica.wait_healthy(HANG_LIMIT_S)  # this takes a linearizable read
                self.assertNotIn("no TLS handshake", replica.log()[begin:])
