"""Changes the members of a cluster under load: grows it from 1 to 3 to 5, replaces each member, shrinks it to 1.

All by etcdctl, as an operator would. Every write must succeed within 2 s, tried again where it failed, and every
acknowledged one must be there in the end. Who was removed must end by itself and never come back; who lost its data must
say that it has to be replaced.

    conclave-chaos run --scenario membership --rounds 50
"""

import json
import time
from typing import Any

from chaos.trial import Trial
from cluster import HANG_LIMIT_S
from e2e.faults.membership.load import Load
from e2e.support.changing_cluster import ChangingCluster

WRITTEN_WITHIN_S = 2


class Round:
    """One way from 1 member to 5 and back, all five of them new ones."""

    def __init__(self, trial: Trial, cluster: ChangingCluster, load: Load, label: str):
        self._trial = trial
        self._cluster = cluster
        self._load = load
        self._label = label

    def run(self) -> None:
        began = time.monotonic()
        for size in range(2, 6):
            # Every second one the careful way: as a learner first.
            self._add(learner=size % 2 == 1)
        self._trial.compare(self._cluster.addresses)
        for number, member in enumerate(list(self._cluster.members)):
            self._replace(member, number)
        self._trial.compare(self._cluster.addresses)
        while len(self._cluster.members) > 1:
            self._remove(self._cluster.members[0])
        print(f"{self._label}: {time.monotonic() - began:.0f} s; slowest write so far {self._load.worst_s * 1000:.0f} ms, "
              f"{len(self._load.acknowledged)} acknowledged", flush=True)

    def _add(self, learner: bool) -> None:
        self._cluster.add(learner)
        self._load.endpoints = self._cluster.endpoints

    def _remove(self, member) -> None:
        # Clients are told first, as they would be by an operator; those that ask it nevertheless find another.
        self._load.endpoints = [address for address in self._cluster.endpoints if address != member.client_address]
        self._cluster.remove(member)

    def _replace(self, member, number: int) -> None:
        """By the three ways in which members go: in health, dead, and without their data."""
        if number % 3 == 0:
            self._remove(member)
        elif number % 3 == 1:
            self._cluster.remove_dead(member)
        else:
            self._cluster.wipe(member)
            self._cluster.forget(member)
        self._add(learner=False)


def options(parser: Any) -> None:
    parser.add_argument("--rounds", type=int, default=1, help="how often the cluster grows and shrinks (default 1)")
    parser.add_argument("--no-timing", action="store_true",
                        help=f"for a busy machine: allow a write {HANG_LIMIT_S} s instead of {WRITTEN_WITHIN_S}, and tolerate elections")
    parser.add_argument("--json", action="store_true", help="print the figures as a line of JSON, too")


def run(trial: Trial) -> None:
    rounds, timing = trial.options.rounds, not trial.options.no_timing
    within_s = WRITTEN_WITHIN_S if timing else HANG_LIMIT_S
    with ChangingCluster(trial.server, trial.keep, trial.happened_to, timing) as cluster:
        load = Load(cluster.endpoints, within_s)
        load.start()
        try:
            cluster.interrupt_joining()
            for i in range(rounds):
                Round(trial, cluster, load, f"round {i + 1}/{rounds}").run()
                assert load.is_running(), "a writer has ended"
        finally:
            load.stop()
        lost = cluster.missing(load.acknowledged)
    acknowledged, slow = len(load.acknowledged), [f"the write of {key} took {took_s:.1f} s" for key, took_s in load.slow]
    trial.clients_did(load.seconds())
    trial.check("each acknowledged write is read back", not lost, f"lost: {', '.join(lost[:5])}" if lost else "", acknowledged, "writes")
    trial.check(f"each write succeeds within {within_s} s, tried again where it failed", not slow, "\n".join(slow[:20]), acknowledged, "writes")
    print(f"{acknowledged} writes acknowledged, the slowest after {load.worst_s * 1000:.0f} ms, {len(slow)} not mended in time; "
          f"{'all read back' if not lost else f'{len(lost)} NOT READ BACK'}")
    if trial.options.json:
        print(json.dumps({"rounds": rounds, "acknowledged": acknowledged, "slow": len(slow),
                          "worst_ms": round(load.worst_s * 1000), "lost": len(lost), "well": trial.is_well()}))
