"""Measures the time from kill -9 of an elected service until the next candidate leads, at a TTL of 10 s.

Conclave runs as the production cluster. etcd and ZooKeeper run their own recipes on three of their own servers, without TLS.
Each election has a leader and one standby. A trial starts before the signal, and ends when this program reads the standby's first line.
Trials with fast failover run one after another. Trials that wait for the TTL run concurrently, under different names.

    python3 -m benchmarks.failover --etcd PATH --etcdctl PATH

The exit status is 1 if C++ or Python misses the target: a median of at most 20 ms, and at most 100 ms in every trial.
"""

import argparse
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import random
import signal
import statistics
import sys
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence

from kazoo.client import KazooClient

from benchmarks import add_programs
from benchmarks.zookeeper import print_table
from benchmarks.zookeeper_ensemble import ensemble
from chaos.programs import Program
from chaos.store import ask, prefix_range
from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from cluster.programs import find_beside
from cluster.stale_variables import remove_stale_variables
from e2e.support.candidates import LANGUAGES, Candidates
from e2e.support.zookeeper.reference import debian_class_path

TTL_S = 10
RENEWAL_S = TTL_S / 3  # in etcd's and ZooKeeper's clients; Conclave's leaders renew more often
MEDIAN_MAX_MS, MAX_MS = 20, 100
WITH_TARGET = ("C++", "Python")
POLL_S = 0.01
SETTLE_S = 0.03  # for a new standby to start its watch
STARTS_AT_ONCE = 4


@dataclasses.dataclass(frozen=True)
class Recipe:
    """`command` and `count` take an election's name, and return a candidate's command and the number of candidates."""

    title: str
    command: Callable[[str], Sequence[str]]
    count: Callable[[str], int]
    environment: Mapping[str, str]
    kills_command: bool = False  # the victim is the process whose ID the candidate prints


class Election:
    """The candidates under one name, in the order of their queue."""

    def __init__(self, recipe: Recipe, directory: str):
        self.recipe = recipe
        self._name = f"/failover/{uuid.uuid4().hex}"
        self._directory = directory
        self._queue: list[Program] = []
        self._killed_at = 0.0

    def add_candidate(self) -> None:
        self._queue.append(Program("candidates", self.recipe.command(self._name), self.recipe.environment, self._directory, time.monotonic))
        self._queue[-1].start()

    def wait_until_queued(self) -> None:
        """Blocks until the first candidate leads, and the others wait."""
        self._wait_for(lambda: bool(self._queue[0].lines) and self.recipe.count(self._name) == len(self._queue), "the candidates to campaign")

    def kill_leader(self) -> None:
        leader, standby = self._queue
        assert leader.is_running() and not standby.lines, f"{self.recipe.title}: the leader changed before the kill"
        pid = int(leader.lines[0][1]) if self.recipe.kills_command else leader.pid
        self._killed_at = time.monotonic()
        os.kill(pid, signal.SIGKILL)

    def failover_ms(self) -> float:
        """Blocks until the standby leads, and returns the time from the kill until then."""
        self._wait_for(lambda: bool(self._queue[1].lines), "the standby to lead")
        self._queue.pop(0).kill()
        return (self._queue[0].lines[0][0] - self._killed_at) * 1000

    def close(self) -> None:
        while self._queue:
            self._queue.pop().kill()

    def _wait_for(self, condition: Callable[[], bool], what: str) -> None:
        def poll() -> bool:
            assert self._queue[-1].is_running(), f"{self.recipe.title}: a candidate has exited: {self._queue[-1].errors[-10:]}"
            return condition()

        wait_until(poll, HANG_LIMIT_S, f"{self.recipe.title}: {what}", POLL_S)


def measure_in_turn(recipe: Recipe, trials: int, directory: str) -> list[float]:
    """Returns the milliseconds of each trial. The standby of one trial is the leader of the next."""
    began, times_ms = time.monotonic(), []
    with contextlib.closing(Election(recipe, directory)) as election:
        election.add_candidate()
        election.wait_until_queued()
        for _ in range(trials):
            election.add_candidate()
            election.wait_until_queued()
            time.sleep(SETTLE_S)
            election.kill_leader()
            times_ms.append(election.failover_ms())
    print(f"{recipe.title}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    return times_ms


def measure_concurrently(recipes: Sequence[Recipe], trials: int, directory: str) -> dict[str, list[float]]:
    """Returns the milliseconds of each trial, by the recipe's title."""
    with contextlib.ExitStack() as stack:
        elections = [stack.enter_context(contextlib.closing(Election(recipe, directory))) for recipe in recipes for _ in range(trials)]
        for first in 2 * list(range(0, len(elections), STARTS_AT_ONCE)):  # all leaders, and then all standbys
            for election in elections[first : first + STARTS_AT_ONCE]:
                election.add_candidate()
            for election in elections[first : first + STARTS_AT_ONCE]:
                election.wait_until_queued()
        # The result depends on the time since the last renewal, so the kills cover one period in a random order.
        for election in random.sample(elections, len(elections)):
            time.sleep(RENEWAL_S / len(elections))
            election.kill_leader()
        return {recipe.title: [election.failover_ms() for election in elections if election.recipe is recipe] for recipe in recipes}


@contextlib.contextmanager
def key_counter(cluster: Cluster) -> Iterator[Callable[[str], int]]:
    """Yields a function that counts the keys under a name. It keeps its connection, because a TLS handshake takes longer than a failover."""
    headers: dict[str, str] = {}
    with contextlib.closing(cluster.members[0].http_connection()) as connection:

        def post(method: str, **fields: object) -> dict[str, str]:
            connection.request("POST", f"/v3/{method}", json.dumps(fields), headers)
            answer = dict(json.load(connection.getresponse()))
            assert "header" in answer, f"{method} failed: {answer}"
            return answer

        if isinstance(cluster, ProductionCluster):
            headers["Authorization"] = post("auth/authenticate", name="root", password=cluster.root_password)["token"]
        yield lambda name: int(post("kv/range", count_only=True, **prefix_range(f"{name}/")).get("count", 0))


def conclave_recipes(cluster: ProductionCluster, count: Callable[[str], int]) -> tuple[list[Recipe], Recipe]:
    """Returns the recipes with fast failover, and one without."""
    candidates = Candidates(functools.partial(find_beside, cluster.binary.path), cluster.directory)
    recipe = functools.partial(Recipe, count=count, environment=cluster.environment | candidates.environment)

    def elect_run(name: str) -> list[str]:
        return [candidates.ctl, "elect", "run", "--fast-failover", f"--ttl={TTL_S}", name, "--", "sh", "-c", "echo $$; exec sleep 600"]

    fast = [recipe(language, functools.partial(candidates.command, language, ttl_s=TTL_S)) for language in LANGUAGES]
    fast += [recipe("`elect run`, command killed", elect_run, kills_command=True), recipe("`elect run`, conclavectl killed", elect_run)]
    return fast, recipe("C++ without fast failover", functools.partial(candidates.command, "C++", ttl_s=TTL_S, fast=False))


@contextlib.contextmanager
def etcd_recipe(options: argparse.Namespace) -> Iterator[Recipe]:
    with Cluster(Binary.of(options.etcd), size=3) as cluster, key_counter(cluster) as count:
        version = ask(cluster.endpoints[0], "maintenance/status", HANG_LIMIT_S)["version"]
        # `etcdctl elect` has no --ttl. Both commands wait in the same way, through Go's package concurrency.
        yield Recipe(
            f"etcd {version}, `etcdctl lock`",
            lambda name: [options.etcdctl, "lock", f"--ttl={TTL_S}", f"--dial-timeout={HANG_LIMIT_S}s", name],
            count,
            cluster.environment,
        )


@contextlib.contextmanager
def zookeeper_recipe() -> Iterator[Recipe]:
    with ensemble(3) as (connect_string, _), contextlib.closing(KazooClient(connect_string)) as client:
        command = [sys.executable, "-I", str(pathlib.Path(__file__).with_name("kazoo_candidate.py")), connect_string, str(TTL_S)]
        client.start(HANG_LIMIT_S)
        try:
            version = client.command(b"srvr").split()[2].partition("-")[0]
            yield Recipe(
                f"ZooKeeper {version}, kazoo's `Election`",
                lambda name: [*command, name],
                lambda name: node.numChildren if (node := client.exists(name)) else 0,
                {},
            )
        finally:
            client.stop()


def add_options(parser: argparse.ArgumentParser) -> None:
    add_programs(parser)
    for name in ("etcd", "etcdctl"):
        parser.add_argument(f"--{name}", default=name, metavar="PROGRAM", help="default: the one on PATH")
    parser.add_argument("--trials", type=int, default=100, help="for each recipe with fast failover; 0 skips them (default: 100)")
    parser.add_argument("--ttl-trials", type=int, default=30, help="for each recipe that waits for the TTL; 0 skips them (default: 30)")


def main(options: argparse.Namespace) -> int:
    remove_stale_variables(identities=True)
    if options.ttl_trials > 0:  # fails early if a program is missing
        Binary.of(options.etcd)
        Binary.of(options.etcdctl)
        debian_class_path()
    with ProductionCluster(Binary.of(options.server)) as cluster, key_counter(cluster) as count:
        fast, slow = conclave_recipes(cluster, count)
        results = {recipe.title: measure_in_turn(recipe, options.trials, cluster.directory) for recipe in fast if options.trials > 0}
        wait_until(lambda: count("/failover") == 0, HANG_LIMIT_S, "the last watcher to revoke its lease")
        if options.ttl_trials > 0:
            with etcd_recipe(options) as etcd, zookeeper_recipe() as zookeeper:
                results |= measure_concurrently([slow, etcd, zookeeper], options.ttl_trials, cluster.directory)
    print_table(
        ("From `kill -9` to the next leader", "Trials", "Minimum, ms", "Median, ms", "Maximum, ms"),
        [(title, len(times), *(f"{one:,.1f}" for one in (min(times), statistics.median(times), max(times)))) for title, times in results.items()],
    )
    missed = [title for title, times in results.items() if title in WITH_TARGET and (statistics.median(times) > MEDIAN_MAX_MS or max(times) > MAX_MS)]
    for title in missed:
        print(f"{title} misses the target: a median of at most {MEDIAN_MAX_MS} ms, and a maximum of {MAX_MS} ms", file=sys.stderr)
    return 1 if missed else 0


if __name__ == "__main__":
    command_line = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(command_line)
    sys.exit(main(command_line.parse_args()))
