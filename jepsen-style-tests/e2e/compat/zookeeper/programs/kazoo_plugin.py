"""A pytest plugin that makes kazoo's own tests use the server at $ZK_SERVER instead of starting an ensemble."""

import os
import types

from kazoo.testing import harness


class ExternalCluster(list):
    """The part of kazoo's ZookeeperCluster that the selected tests use."""

    def terminate(self) -> None:
        """Leaves the server running, because it serves all test classes."""

    def get_logs(self) -> list[str]:
        return []


CLUSTER = ExternalCluster([types.SimpleNamespace(address=os.environ["ZK_SERVER"], running=True)])
harness.get_global_cluster = lambda: CLUSTER
