"""Measures the failover after the death of a leader's whole container, at a TTL of 10 s on the production cluster.

Each candidate is PID 1 of a namespace. The standby has another folder for lease records, as on another machine.

    sidecar    from SIGKILL until the standby leads; the median must be at most 50 ms
    restart    from the restart of the container until the standby leads, without a sidecar; each trial must take at most 1 s
    pause      a sidecar runs, and all processes of the container are stopped; the standby must not lead before the lease can expire

    python3 -m benchmarks.container_failover --server PATH

The exit status is 1 if a target is missed.
"""

import argparse
import contextlib
import functools
import os
import signal
import statistics
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Sequence

from benchmarks import add_programs
from benchmarks.failover import POLL_S, RENEWAL_S, TTL_S, Recipe, conclave_recipes, key_counter
from benchmarks.zookeeper import print_table
from chaos.programs import Program
from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from cluster.stale_variables import remove_stale_variables
from e2e.support.process_tree import CONTAINER, freeze, tree_of

SIDECAR_MEDIAN_MAX_MS, RESTART_MAX_MS = 50, 1000
PAUSE_MIN_MS = (TTL_S - RENEWAL_S - 0.5) * 1000  # the last renewal may have been late
PAUSES_AT_ONCE = 10
SETTLE_S = 0.1  # for the standby to start its watch, and the sidecar to authenticate


class Trial:
    """A leader and a standby in an election of their own. `stack` kills them."""

    def __init__(self, recipe: Recipe, stack: contextlib.ExitStack, sidecar: bool):
        name = f"/failover/{uuid.uuid4().hex}"
        self._recipe, self._stack = recipe, stack
        self._directory = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        if sidecar:
            watcher = self._start([recipe.environment["CONCLAVECTL"], "elect", "--sidecar"], "leader")
            self._wait_for(lambda: any("watching" in line for _, line in watcher.errors), "the sidecar to start")
        self.leader = self._start(recipe.command(name), "leader")
        self._wait_for(lambda: bool(self.leader.lines), "a leader")
        self._standby = self._start(recipe.command(name), "standby")
        self._wait_for(lambda: recipe.count(name) == 2, "the standby to campaign")
        time.sleep(SETTLE_S)
        self._processes = tree_of(self.leader.pid)[1:]
        self._began = 0.0

    def kill(self) -> None:
        self._begin()
        os.kill(self._processes[0], signal.SIGKILL)

    def restart(self) -> None:
        self.kill()
        self._wait_for(lambda: not self.leader.is_running(), "the container to exit")
        self._begin()
        self.leader.start()

    def pause(self) -> None:
        self._begin()
        freeze(self._processes)

    def failover_ms(self) -> float:
        """Blocks until the standby leads, and returns the time from the last event until then."""
        self._wait_for(lambda: bool(self._standby.lines), "the standby to lead")
        return (self._standby.lines[0][0] - self._began) * 1000

    def _begin(self) -> None:
        assert not self._standby.lines, f"{self._recipe.title}: the leader changed before the trial"
        self._began = time.monotonic()

    def _start(self, command: Sequence[str], pod: str) -> Program:
        environment = {**self._recipe.environment, "CONCLAVE_FAILOVER_DIR": f"{self._directory}/{pod}"}
        program = Program(pod, [*CONTAINER, *command], environment, self._directory, time.monotonic)
        self._stack.callback(program.kill)
        program.start()
        return program

    def _wait_for(self, condition: Callable[[], bool], what: str) -> None:
        wait_until(condition, HANG_LIMIT_S, f"{self._recipe.title}: {what}", POLL_S)


def measure(recipe: Recipe, trials: int, event: Callable[[Trial], None], sidecar: bool, at_once: int = 1) -> Iterator[float]:
    """Yields the milliseconds of each trial."""
    for done in range(0, trials, at_once):
        with contextlib.ExitStack() as stack:
            batch = [Trial(recipe, stack, sidecar) for _ in range(min(at_once, trials - done))]
            for trial in batch:
                event(trial)
            yield from map(Trial.failover_ms, batch)


def add_options(parser: argparse.ArgumentParser) -> None:
    add_programs(parser)
    parser.add_argument("--trials", type=int, default=50, help="for each candidate and event (default: 50)")


def main(options: argparse.Namespace) -> int:
    remove_stale_variables(identities=True)
    rows = []
    with ProductionCluster(Binary.of(options.server)) as cluster, key_counter(cluster) as count:
        for recipe in conclave_recipes(cluster, count)[0]:
            if recipe.kills_command:
                continue
            run = functools.partial(measure, recipe, options.trials)
            kills, restarts = list(run(Trial.kill, sidecar=True)), list(run(Trial.restart, sidecar=False))
            pauses = list(run(Trial.pause, sidecar=True, at_once=PAUSES_AT_ONCE))
            for event, times, met in (
                ("sidecar", kills, statistics.median(kills) <= SIDECAR_MEDIAN_MAX_MS),
                ("restart", restarts, max(restarts) <= RESTART_MAX_MS),
                ("pause", pauses, min(pauses) >= PAUSE_MIN_MS),
            ):
                figures = (f"{one:,.1f}" for one in (min(times), statistics.median(times), max(times)))
                rows.append((recipe.title.partition(",")[0], event, len(times), *figures, "met" if met else "MISSED"))
    print_table(("Candidates", "Case", "Trials", "Minimum, ms", "Median, ms", "Maximum, ms", "Target"), rows)
    return 0 if all(row[-1] == "met" for row in rows) else 1


if __name__ == "__main__":
    command_line = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(command_line)
    sys.exit(main(command_line.parse_args()))
