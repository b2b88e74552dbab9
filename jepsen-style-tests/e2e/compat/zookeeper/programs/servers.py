"""The servers that an outside program connects to: Conclave, or Apache ZooKeeper for comparison."""

import argparse
import concurrent.futures
import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.reference import Reference, maven_class_path
from e2e.support.zookeeper.wire import Stat, Wire

Servers = ListeningCluster | Reference

# Curator's tests ask for short sessions.
MIN_SESSION_TIMEOUT_MS = 250
DEFAULT_REAP_INTERVAL_MS = 60_000
# The super user of Curator's TestFramework.
SUPER_SECRET = "curator-test"
SUPER_DIGEST = "curator-test:zghsj3JfJqK7DbWf0RQ1BgbJH9w="
STEP_LIMIT_S = 2 * HANG_LIMIT_S


def add_reference_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--reference", action="store_true", help="run against a standalone Apache ZooKeeper 3.9 instead of Conclave")


def suite_server(options: argparse.Namespace, reap_interval_ms: int = DEFAULT_REAP_INTERVAL_MS) -> Servers:
    """Returns one server, not yet started, with the settings that test suites expect."""
    if options.reference:
        properties = {"znode.container.checkIntervalMs": reap_interval_ms, "zookeeper.DigestAuthenticationProvider.superDigest": SUPER_DIGEST}
        return Reference(maven_class_path(), properties, {"tickTime": MIN_SESSION_TIMEOUT_MS // 2})
    return ListeningCluster(
        size=1,
        flags=(
            f"--zookeeper-min-session-timeout={MIN_SESSION_TIMEOUT_MS}ms",
            f"--zookeeper-reap-interval={reap_interval_ms}ms",
            f"--zookeeper-super-digest={SUPER_DIGEST}",
        ),
    )


def ensemble(options: argparse.Namespace) -> Servers:
    """Returns three members with the default settings, or the reference. They are not yet started."""
    return Reference(maven_class_path()) if options.reference else ListeningCluster(size=3)


def new_session(servers: Servers) -> Wire:
    """Opens a session, which sees all earlier writes. Raises if the first server has exited."""
    return Wire(servers.address) if isinstance(servers, Reference) else servers.session(servers.members[0])


def stats(servers: Servers, *paths: str) -> list[Stat]:
    """Returns the Stat of each node. All of them must exist."""
    wire = new_session(servers)
    found = {path: wire.stat(path) for path in paths}
    wire.end()
    assert None not in found.values(), f"a node is missing: {found}"
    return [stat for stat in found.values() if stat is not None]


def _outages(servers: Servers) -> Iterator[str]:
    """Makes each member the leader, kills it, yields its name, and restarts it. So every client loses its connection at least once."""
    if isinstance(servers, Reference):
        servers.kill()
        servers.start()
        yield "the standalone server"
        return
    for member in servers.members:
        servers.move_leader(member)
        member.kill()
        yield f"the leader {member.name}"
        servers.start()
        servers.wait_serving(member)


def kill_leaders_during(servers: Servers, step: Callable[[int], None]) -> int:
    """Calls step(0), step(1), ... on another thread while each member is killed as the leader. Returns the number of steps.

    A whole step must succeed before the first kill and during each outage. Raises the step's exception, or TimeoutError."""
    stopping = threading.Event()
    done = 0

    def repeat() -> None:
        nonlocal done
        for number in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
            step(number)
            done += 1

    def wait_for_whole_step(when: str) -> None:
        wanted = done + 2  # the first one may have begun earlier
        wait_until(lambda: done >= wanted or steps.done(), STEP_LIMIT_S, f"progress {when}")
        if steps.done():
            steps.result()
        print(f"{done} steps {when}", flush=True)

    with contextlib.ExitStack() as stack:
        executor = concurrent.futures.ThreadPoolExecutor(1)
        stack.callback(executor.shutdown, wait=False)  # a step that hangs ends when the caller kills its program
        stack.callback(stopping.set)
        steps = executor.submit(repeat)
        wait_for_whole_step("before the first kill")
        for killed in _outages(servers):
            wait_for_whole_step(f"after the kill of {killed}")
    steps.result(STEP_LIMIT_S)
    return done
