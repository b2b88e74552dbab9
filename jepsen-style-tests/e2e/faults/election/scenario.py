"""Candidates in C++, C and Python share one election with fast failover.

The scenario aims each fault at a leader in each language, on the production cluster. The candidates connect through a proxy, as a user
with access to one prefix.

    conclave-chaos run --scenario election --fault pause-service --language Python
"""

import argparse
import contextlib
import dataclasses
import itertools
import math
import os
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping

from chaos.evidence import Keys
from chaos.programs import Program
from chaos.security import Security
from chaos.store import NoAnswer, ask_any, credentials_for
from chaos.trial import BROKEN, Trial
from chaos.witness import Witness
from cluster import HANG_LIMIT_S, ProductionCluster, wait_until
from cluster.links import RELAY
from cluster.stale_variables import remove_stale_variables
from e2e.faults.election.processes import Proxy, Service, is_paused, signalled
from e2e.support.candidates import LANGUAGES, Candidates
from e2e.support.election.checker import Case, check
from e2e.support.election.history import ELECTION, PREFIX, WORK_KEY, History, Injection, Place, latest_queue
from e2e.support.election.kinds import KINDS, Kind

USER = "candidate"


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--fault", choices=KINDS, action="append", metavar="KIND", help=f"may be repeated (default: {', '.join(KINDS)})")
    parser.add_argument("--language", choices=LANGUAGES, action="append", help="aim faults only at this candidate; may be repeated")
    parser.add_argument("--ttl", type=int, default=4, help="in seconds (default: 4)")
    parser.add_argument("--wrong-watcher", action="store_true", help="also revoke the lease of a paused service; the run must then fail")


class Election:
    """Runs one candidate in each language, injects faults, and records the history."""

    def __init__(self, trial: Trial, cluster: ProductionCluster, proxy: Proxy, witness: Witness, environment: Mapping[str, str]):
        self._trial = trial
        self._cluster = cluster
        self._proxy = proxy
        self._witness = witness
        self._candidates = Candidates(trial.program, cluster.directory)
        self._environment = {**environment, **self._candidates.environment}
        self._origin_s = time.clock_gettime(time.CLOCK_BOOTTIME) - trial.clock()
        self._services: list[Service] = []
        self._running: dict[str, Service] = {}  # by language
        self._injections: list[Injection] = []

    def restart(self, language: str) -> None:
        if language in self._running:
            self._running[language].kill()
        command = self._candidates.command(language, ELECTION, self._trial.options.ttl, work_key=WORK_KEY)
        program = Program(language, command, self._environment, self._cluster.directory, self._clock)
        self._running[language] = Service(program, self._cluster.directory, self._clock)
        self._services.append(self._running[language])

    def close(self) -> None:
        """Kills the services and their watchers."""
        for service in self._running.values():
            watchers = service.watchers()
            service.kill()
            for pid in watchers:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

    def history(self) -> History:
        history = History(writes=self._witness.writes(), injections=self._injections)
        for service in self._services:
            history.add_process(service.program.name, (text for _, text in service.program.lines), self._origin_s, service.killed_s)
        return history

    def settled_leader(self) -> Place:
        """Blocks until each candidate is in the queue and the leader is working, and returns the leader."""
        since_s = self._clock()

        def is_settled() -> bool:
            queue = self._queue()
            return sorted(place.language for place in queue) == sorted(LANGUAGES) and self._works(queue[0], since_s)

        self._wait_for(is_settled, "all candidates to campaign, and one to write")
        return self._queue()[0]

    def inject(self, name: str, leader: Place) -> None:
        """Injects a fault, and blocks until it is over."""
        kind, text = KINDS[name], f"{name} while {leader.language} leads with token {leader.token}"
        self._trial.happened(text)
        from_s, began = self._clock(), time.monotonic()
        with self._broken(kind, leader.language):
            if kind.ttls:
                self._trial.wait(kind.ttls * self._trial.options.ttl)
            else:
                self._wait_for(lambda: any(first != leader and self._works(first, from_s) for first in self._queue()[:1]), f"another leader after {text}")
            self._injections.append(Injection(name, leader.token, from_s, self._clock()))
        self._trial.happened_to([leader.language], name, text, began, time.monotonic())
        if kind.watcher == signal.SIGKILL and kind.service != signal.SIGKILL and leader.language == "C++":
            self.settled_leader()  # lets a paused service try its stale write
            self.restart(leader.language)  # the library does not replace its watcher

    @contextlib.contextmanager
    def _broken(self, kind: Kind, language: str) -> Iterator[None]:
        service = self._running[language]
        watchers = service.watchers()
        assert len(watchers) == 1, f"the leading service in {language} has {len(watchers)} watchers"
        with contextlib.ExitStack() as faults:
            if kind.member:
                faults.enter_context(self._trial.fault(kind.member, self._cluster.leader()))
            # In this order, neither process can react to the other's fault before its own.
            if kind.service == signal.SIGSTOP:
                faults.enter_context(signalled(service.program.pid, kind.service))
            if kind.watcher:
                faults.enter_context(signalled(watchers[0], kind.watcher))
            if kind.service == signal.SIGKILL:
                service.kill()
                faults.callback(self.restart, language)
            if kind.proxy:
                faults.enter_context(signalled(self._proxy.pid, kind.proxy))
            if kind.proxy == signal.SIGKILL:
                faults.callback(self._proxy.restart)
            if kind.step_down:
                self._step_down()
            yield
        for member in self._cluster.members:
            member.wait_healthy()

    def _step_down(self) -> None:
        done = subprocess.run(
            [self._candidates.ctl, "elect", "--step-down", ELECTION, f"--command-timeout={HANG_LIMIT_S}s"],
            env=os.environ | self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=2 * HANG_LIMIT_S,
        )
        assert done.returncode == 0, f"elect --step-down exited with status {done.returncode}: {done.stderr}"

    def _works(self, place: Place, since_s: float) -> bool:
        """Returns true if, since then, the candidate has written and found so much time left that it is not about to stop."""
        recent = History()
        recent.add_process(place.language, (text for at_s, text in self._running[place.language].program.lines[-4:] if at_s > since_s), self._origin_s)
        return any(attempt.acknowledged for attempt in recent.attempts) and any(
            term.token == place.token and term.to_s > self._clock() + self._trial.options.ttl / 2 for term in recent.terms
        )

    def _wait_for(self, condition: Callable[[], bool], what: str) -> None:
        def poll() -> bool:
            for language, service in self._running.items():
                assert service.killed_s < math.inf or service.program.is_running(), f"{language} has exited: {service.program.errors[-10:]}"
            if self._trial.options.wrong_watcher:
                self._revoke_paused()
            return condition()

        wait_until(poll, HANG_LIMIT_S, what)

    def _revoke_paused(self) -> None:
        """Acts as a watcher that mistakes a pause for a death."""
        for place in self._queue():
            if is_paused(self._running[place.language].program.pid):
                with contextlib.suppress(NoAnswer):  # the next poll retries
                    ask_any(self._cluster.endpoints, "lease/revoke", 0, ID=str(int(place.key.rpartition("/")[2], 16)))

    def _queue(self) -> list[Place]:
        return latest_queue(self._witness.writes())

    def _clock(self) -> float:
        return time.clock_gettime(time.CLOCK_BOOTTIME) - self._origin_s


def add_user(cluster: ProductionCluster) -> dict[str, str]:
    """Creates the candidates' user, and returns its variables."""
    root = credentials_for(cluster.endpoints[0])
    Security(dataclasses.replace(root, user=USER), (("readwrite", PREFIX),)).enable_authentication(cluster.endpoints[0], root)
    cluster.issue_certificate(USER)
    return cluster.environment_of(USER)


def inject_all(trial: Trial, election: Election, cases: list[Case]) -> None:
    """Injects each case once, in a random order. A leader without a remaining case steps down."""
    dice = random.Random(trial.seed)
    remaining = dice.sample(cases, len(cases))
    for language in LANGUAGES:
        election.restart(language)
    while remaining:
        election.settled_leader()
        trial.wait(dice.uniform(0, trial.options.ttl / 3))  # to any point between two renewals
        leader = election.settled_leader()
        kind = next((kind for kind, language in remaining if language == leader.language), "step-down")
        election.inject(kind, leader)
        remaining = [case for case in remaining if case != (kind, leader.language)]
    election.settled_leader()


def run(trial: Trial) -> None:
    remove_stale_variables(identities=True)
    cases = list(itertools.product(trial.options.fault or KINDS, trial.options.language or LANGUAGES))
    with (
        contextlib.closing(Proxy(trial.program(RELAY))) as proxy,
        trial.watched(ProductionCluster(trial.server, keep=trial.keep, flags=("--bcrypt-cost=4",), prepare=proxy.add, links=True)) as cluster,
    ):
        environment = add_user(cluster)
        with Witness(cluster.endpoints, [Keys(PREFIX, is_prefix=True)], trial.clock) as witness:
            with contextlib.closing(Election(trial, cluster, proxy, witness, environment)) as election:
                try:
                    inject_all(trial, election, cases)
                except BROKEN as failure:  # the history may show the cause
                    trial.failed(failure)
            assert all(witness.catch_up(HANG_LIMIT_S).values()), "cannot record all writes"
        for name, outcome in check(election.history(), cases).items():
            trial.add(outcome.to_dict(name))
        trial.compare({member.name: member.client_address for member in cluster.members})
