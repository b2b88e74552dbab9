"""Runs Apache Curator's own tests, which Maven fetches. Each class gets a member of its own.

    python3 -m e2e zookeeper_curator
    python3 -m e2e zookeeper_curator --only TestLeaderLatch --only TestFramework#testSync

The tests mostly wait, so several classes run concurrently. TestingServer.java replaces Curator's embedded ZooKeeper.
Classes that use TestingCluster cannot be redirected in this way.
"""

import argparse
import contextlib
import pathlib
import subprocess
import time

from cluster import wait_until
from e2e.compat.zookeeper.programs.results import Results
from e2e.compat.zookeeper.programs.servers import DEFAULT_REAP_INTERVAL_MS, SUPER_SECRET, add_reference_option, new_session, suite_server
from e2e.compat.zookeeper.programs.workspace import DEPENDENCIES, Workspace, skips_if_unavailable
from e2e.support import packages
from e2e.support.zookeeper.reference import JAVA

# The packages below org.apache.curator.framework, and their classes without the prefix "Test". The slow ones come first.
# TestTtlNodes is missing because it expects the removal of a node within 20 ms. TestPersistentTtlNode covers TTL nodes.
PACKAGES = {
    "recipes.cache": "PathChildrenCache TreeCache CuratorCache CuratorCacheWrappers",
    "recipes.locks": "InterProcessSemaphore InterProcessMutex InterProcessReadWriteLock LockACLs",
    "recipes.leader": "LeaderLatch LeaderAcls",
    "recipes.queue": "DistributedQueue",
    "recipes.nodes": "PersistentNode PersistentTtlNode GroupMember",
    "recipes.barriers": "DistributedBarrier DistributedDoubleBarrier",
    "recipes.shared": "SharedCount",
    "recipes.atomic": "DistributedAtomicLong",
    "recipes.watch": "PersistentWatcher",
    "imps": "Framework WatchesBuilder Create CreateReturningStat Delete SetData ExistsBuilder TransactionsNew TransactionsOld "
    "EnsureContainers WatcherIdentity MultiClient",
}
CLASSES = {f"Test{name}": f"org.apache.curator.framework.{package}.Test{name}" for package, names in PACKAGES.items() for name in names.split()}
# This test gets a server of its own, because the next test would have to delete its nodes one by one.
ALONE = ("TestCuratorCache#testGreaterThan64kZNodes",)
# These tests have races inside the client, which a loaded machine exposes with any server. The names are regular expressions.
LEFT_OUT = (
    "TestPathChildrenCache#testParentContainerMissing",  # adds its listener for CONNECTED after it has started the client
    "TestLeaderLatch#testNoServerAtStart",  # reads a counter that its listener increments after the signal
    "TestLeaderLatch#testCallbackNotifyLeader",  # reads a counter while the last callback is still queued
    "TestLeaderLatch#testResettingOfLeadershipAfterConcurrentLeadershipChange",  # needs a new thread to start before the server replies
    "TestCuratorCache#testUpdateWhenNotCachingData",  # may update a node before the cache has read it
    "TestTreeCache#testKilledSession",  # the client may close the session whose expiry it only simulates
    "TestDistributedQueue#testCustomExecutor",  # the cached list of items may still have one that the client has just consumed
    "TestSharedCount#testDisconnectReconnectEventDoesNotFireValueWatcher",  # counts events while the recipe rereads its value
    "TestWatchesBuilder#testRemoveLocalWatch(InBackground)?",  # wait for one change of state, which may be a late CONNECTED
)
# These classes shorten the interval of Curator's embedded server. Others, such as TestLeaderAcls, need an empty container to stay.
REAP_INTERVALS_MS = {"TestFramework": 100, "TestInterProcessMutex": 100, "TestPersistentTtlNode": 100}
RELAY_PORTS = 20
CLASS_LIMIT_S = 1100


class ClassRun:
    """One JVM that runs a class or a method, and its server. `cleanups` ends both."""

    def __init__(self, selector: str, class_path: str, options: argparse.Namespace, cleanups: contextlib.ExitStack):
        self.selector = selector
        self.cleanups = cleanups
        name, _, method = selector.partition("#")
        self._server = cleanups.enter_context(suite_server(options, REAP_INTERVALS_MS.get(name, DEFAULT_REAP_INTERVAL_MS)))
        self._workspace = cleanups.enter_context(Workspace())
        properties = {
            "zk.port": self._server.connect_string.rpartition(":")[2],
            "zk.super": SUPER_SECRET,
            "zk.relays": ",".join(map(str, self._workspace.ports(RELAY_PORTS))),
        }
        selection = (
            [f"--select-method={CLASSES[name]}#{method}"]
            if method
            else [f"--select-class={CLASSES[name]}", *(f"--exclude-methodname=.*{test}" for test in ALONE + LEFT_OUT)]
        )
        self._began = time.monotonic()
        self._process = self._workspace.start(
            name,
            [
                *JAVA,
                *(f"-D{key}={value}" for key, value in properties.items()),
                "-cp",
                class_path,
                "org.junit.platform.console.ConsoleLauncher",
                "execute",
                "--disable-ansi-colors",
                "--include-engine=junit-jupiter",
                "--reports-dir=.",
                *selection,
            ],
        )

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def finish(self) -> Results:
        """Prints and returns the results. Raises if no test ran, or if the server no longer accepts sessions."""
        results = Results.read(self._workspace.directory / "TEST-junit-jupiter.xml")
        assert results.passed or results.failures, f"{self.selector} ran no test"
        new_session(self._server).end()
        print(f"{self.selector}: {results} in {time.monotonic() - self._began:.0f} s", flush=True)
        results.print_failures()
        self.cleanups.close()
        return results


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--only", action="append", metavar="CLASS[#METHOD]", help="run only this class or method; may be repeated")
    parser.add_argument("--jobs", type=int, default=6, help="the number of classes that run concurrently (default: 6)")
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> int:
    waiting = options.only or [*CLASSES, *ALONE]
    if unknown := [selector for selector in waiting if selector.partition("#")[0] not in CLASSES]:
        raise SystemExit(f"unknown class in {unknown[0]}; choose from {', '.join(CLASSES)}")
    jars = packages.class_path(DEPENDENCIES / "curator/pom.xml")
    total = Results()
    running: list[ClassRun] = []
    with Workspace() as workspace:
        source = pathlib.Path(__file__).with_name("TestingServer.java")
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", workspace.directory, source], check=True)
        while waiting or running:
            while waiting and len(running) < options.jobs:
                cleanups = workspace.enter_context(contextlib.ExitStack())
                running.append(ClassRun(waiting.pop(0), f"{workspace.directory}:{jars}", options, cleanups))
            ended = wait_until(
                lambda: next(filter(ClassRun.has_ended, running), None), CLASS_LIMIT_S, f"the end of one of {[run.selector for run in running]}", every_s=0.5
            )
            running.remove(ended)
            total += ended.finish()
    print(f"Curator: {total}", *total.failures, sep="\n    ")
    return total.exit_status
