"""Members are killed in turn, again and again: a store must know what it has applied."""

import argparse

from chaos.trial import Trial
from cluster import HANG_LIMIT_S, wait_until


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--kills", type=int, default=250, help="number of kills (default: 250)")
    parser.add_argument("--every", type=float, default=1.5, help="seconds between kills (default: 1.5)")
    parser.add_argument("--rate", type=int, default=4000, help="target operations per second of all clients (default: 4000)")


def run(trial: Trial) -> None:
    with trial.cluster() as cluster, trial.load("append", "bank", "lease", "register", rate=trial.options.rate, returns_within_s=10):
        for number in range(trial.options.kills):
            trial.wait(trial.options.every)
            wait_until(cluster.leader_now, HANG_LIMIT_S, "a leader")
            with trial.fault("kill", cluster.members[number % cluster.size]):
                pass
