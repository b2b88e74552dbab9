"""The leader dies or is cut off, and another member takes over."""

import argparse
import time

from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Cluster, Member, wait_until


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--rounds", type=int, default=3, help="repetitions of each fault (default: 3)")
    parser.add_argument("--within", type=float, default=2, help="time limit for a new leader, in seconds (default: 2)")
    parser.add_argument("--returns-within", type=float, default=5, help="time limit for recovery after a fault, in seconds (default: 5)")


def seconds_without(cluster: Cluster, old: Member) -> float:
    """How long it takes until another member leads."""
    began = time.monotonic()
    wait_until(lambda: cluster.leader_now() not in (None, old), HANG_LIMIT_S, "another leader")
    return time.monotonic() - began


def run(trial: Trial) -> None:
    took_s = []
    with trial.cluster(size=3) as cluster, trial.load("register", "lock", returns_within_s=trial.options.returns_within):
        for kind in ["kill", "partition"] * trial.options.rounds:
            trial.wait(1)
            old = wait_until(cluster.leader_now, HANG_LIMIT_S, "a leader")
            assert old is not None
            with trial.fault(kind, old):
                took_s.append(seconds_without(cluster, old))
    trial.check("there is soon another leader", max(took_s) < trial.options.within, f"{max(took_s):.2f} s at most", len(took_s), "faults", latency=True)
