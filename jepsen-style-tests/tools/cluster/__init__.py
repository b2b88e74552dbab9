"""Clusters of real server processes on loopback, for the tests of this folder.

    with Cluster(Binary.of("etcd"), size=3) as cluster:
        cluster.leader().kill()

Whatever happens to the test, its members end with it and its directory goes.
"""

from cluster.binary import Binary
from cluster.certificates import Authority, Pair, Tls
from cluster.cluster import Cluster
from cluster.faults import FaultRefused, Faults
from cluster.member import Member, MemberFailed
from cluster.production import ProductionCluster
from cluster.waiting import HANG_LIMIT_S, wait_until

__all__ = ["HANG_LIMIT_S", "Authority", "Binary", "Cluster", "FaultRefused", "Faults", "Member", "MemberFailed", "Pair",
           "ProductionCluster", "Tls", "wait_until"]
