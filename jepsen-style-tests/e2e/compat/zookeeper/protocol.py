"""Checks ZooKeeper's protocol, one behaviour at a time, against the leader and a follower of three members.

    python3 -m e2e zookeeper_protocol [-k WORD] [--reference 3.9]

A check that fails with --reference is itself wrong.
"""

import argparse
import concurrent.futures
import contextlib
import importlib
import logging
import pathlib
import tempfile
import traceback

from e2e import SKIPPED
from e2e.compat.zookeeper.checks.case import CHECKS, SASL_PASSWORD, SASL_USER, Case, Check, start_kazoo
from e2e.support.packages import UnavailableError
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.reference import RELEASES, Reference
from e2e.support.zookeeper.wire import Address

TOPICS = ("sessions", "nodes", "node_kinds", "multi", "order", "watches", "acls", "system", "recipes")
THREADS = 12  # eight of them start with a slow check
REAP_INTERVAL_MS = 200
JAAS = f'Server {{\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  user_{SASL_USER}="{SASL_PASSWORD}";\n}};\n'


def start_servers(release: str | None, cleanups: contextlib.ExitStack) -> dict[str, Address]:
    """Starts Conclave, or this release of ZooKeeper. Returns the addresses to check, by name."""
    users = pathlib.Path(cleanups.enter_context(tempfile.TemporaryDirectory())) / "jaas.conf"
    users.write_text(JAAS)
    if release:
        properties = {
            "java.security.auth.login.config": users,
            "znode.container.checkIntervalMs": REAP_INTERVAL_MS,
            "zookeeper.authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        }
        return {"reference": cleanups.enter_context(Reference(RELEASES[release](), properties)).address}
    flags = (f"--zookeeper-sasl-users-file={users}", f"--zookeeper-reap-interval={REAP_INTERVAL_MS}ms")
    cluster = cleanups.enter_context(ListeningCluster(flags=flags, steady=True))
    return {"leader": cluster.address(cluster.leader()), "follower": cluster.address(cluster.followers()[0])}


def run_checks(checks: list[Check], servers: dict[str, Address]) -> int:
    """Runs each check against each server, below a node of its own. Returns the number of failures."""

    def fails(check: Check, server: str) -> bool:
        try:
            with Case(servers[server], clients[server], f"/{server}/{check.__name__}") as case:
                check(case)
        except Exception:  # reported, so that the other checks still run
            print(f"FAILED on the {server}: {check.__name__}\n{traceback.format_exc()}", flush=True)
            return True
        return False

    with contextlib.ExitStack() as cleanups:
        clients = {server: start_kazoo(address, cleanups) for server, address in servers.items()}
        with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
            runs = [pool.submit(fails, check, server) for check in checks for server in servers]
        return sum(run.result() for run in runs)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-k", dest="word", default="", help="run only the checks with this word in their name")
    parser.add_argument("--reference", choices=RELEASES, help="check this release of ZooKeeper instead of Conclave")


def main(options: argparse.Namespace) -> int:
    logging.disable(logging.CRITICAL)  # kazoo logs every closed connection
    for topic in TOPICS:
        importlib.import_module(f"e2e.compat.zookeeper.checks.{topic}")
    checks = [check for check in CHECKS if options.word in check.__name__]
    assert checks, f"no check has {options.word!r} in its name"
    try:
        with contextlib.ExitStack() as cleanups:
            servers = start_servers(options.reference, cleanups)
            failures = run_checks(checks, servers)
            assert not failures, f"{failures} of {len(checks) * len(servers)} checks failed"
    except UnavailableError as error:
        print(f"SKIPPED: zookeeper_protocol: {error}")
        return SKIPPED
    print(f"{len(checks)} checks passed on the {' and the '.join(servers)}")
    return 0
