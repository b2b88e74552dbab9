"""Clusters of three voters with mutual TLS and authentication, set up alike for Conclave and etcd."""

import contextlib
import dataclasses
import os
from collections.abc import Iterator

import grpc

from cluster import Authority, Binary, Cluster, ProductionCluster, Tls
from cluster.production import DEFAULTS
from e2e.support import rpc
from e2e.support.caller import keys

USER = "bench"
KEY_PREFIX = "b/"  # of conclave-bench's keys


class _VotersOnly(ProductionCluster):
    """The production cluster without its read replica, which would be a fourth server on the same cores and disk."""

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        super()._make_members(pairs)
        self.members.pop()
        self._monitored.pop()
        self.replica = None
        self.size = len(self.members)


def _add_user(address: str, root: Tls, enable: bool) -> None:
    """Adds the user, who may use only the load's keys. With `enable` it also adds root and enables authentication."""
    with rpc.Connection(address, root) as connection:
        connection.call("Auth.RoleAdd", name=USER)
        connection.call("Auth.RoleGrantPermission", name=USER, perm=keys(KEY_PREFIX))
        for name in (USER, "root") if enable else (USER,):
            connection.call("Auth.UserAdd", name=name, options={"no_password": True})
            connection.call("Auth.UserGrantRole", user=name, role=name)
        if enable:
            connection.call("Auth.AuthEnable")


def _check_permissions(address: str, user: Tls) -> None:
    """Raises RuntimeError or grpc.RpcError unless the server rejects a put outside the user's keys."""
    with rpc.Connection(address, user) as connection:
        try:
            connection.call("KV.Put", key=b"forbidden")
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.PERMISSION_DENIED:
                return
            raise
    raise RuntimeError(f"{address} does not check the permissions of the user {USER}")


@contextlib.contextmanager
def secured_cluster(binary: Binary, voters: int) -> Iterator[tuple[Cluster, Tls]]:
    """Runs the cluster, and yields it with the TLS files that authenticate the user."""
    with contextlib.ExitStack() as stack:
        cluster: Cluster
        if binary.kind == "etcd":
            authorities: list[Authority] = []

            def make_tls(directory: str) -> Tls:
                authorities.append(authority := Authority(os.path.join(directory, "authority")))
                return Tls(authority.cert, authority.issue(), authority.issue("root"))

            retention = f"--auto-compaction-retention={DEFAULTS['auto-compaction-retention']}"
            cluster = stack.enter_context(Cluster(binary, voters, tls=make_tls, flags=(retention,)))
            certificate = authorities[0].issue(USER)
        else:
            cluster = stack.enter_context(production := _VotersOnly(binary, voters))
            certificate = production.issue_certificate(USER)
        leader = cluster.leader()
        assert leader.client_tls is not None
        _add_user(leader.client_address, leader.client_tls, enable=binary.kind == "etcd")
        user = dataclasses.replace(leader.client_tls, client=certificate)
        _check_permissions(leader.client_address, user)
        yield cluster, user
