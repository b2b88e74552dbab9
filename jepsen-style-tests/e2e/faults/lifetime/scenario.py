"""One production cluster lives through everything that operators do, under all its users and the usual faults.

conclave-chaos run --scenario lifetime --time 10m --report lifetime.html
conclave-chaos run --scenario lifetime --upgrade-from 0a9ce963
conclave-chaos run --scenario lifetime --steps replace,rotate,restore
"""

import argparse
import os
import traceback
from collections.abc import Iterator

from chaos.dice import Dice
from chaos.target import Refused
from chaos.times import seconds_of
from chaos.trial import BROKEN, Trial
from cluster import Binary
from cluster.stale_variables import remove_stale_variables
from e2e.faults.lifetime.life import Life
from e2e.faults.lifetime.machines import Fleet
from e2e.faults.lifetime.steps import STEPS, upgrade
from e2e.support import released_servers, releases

AGEING_S = 20  # under faults, before an upgrade
ASK_FOR_LEADER_EVERY_S = 0.7  # each question costs a TLS handshake


def _step_names(text: str) -> list[str]:
    names = text.split(",")
    if unknown := [name for name in names if name not in STEPS]:
        raise argparse.ArgumentTypeError(f"unknown step {unknown[0]!r} (expected {', '.join(STEPS)})")
    return names


def options(parser: argparse.ArgumentParser) -> None:
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--time", default="10m", help="repeat the steps in new orders for this long, and take each at least once (default: 10m)")
    length.add_argument("--steps", type=_step_names, help=f"take only these steps, in this order: {', '.join(STEPS)}")
    parser.add_argument(
        "--upgrade-from",
        metavar="RELEASE|PATH",
        help="start on this release (a commit, or latest), which is built from the git history, or on this server with its tools beside it",
    )
    parser.add_argument("--rate", type=int, default=200, help="operations per second of the workloads (default: 200)")


def plan(trial: Trial, dice: Dice, until_s: float) -> Iterator[str]:
    """Yields the names of the steps."""
    if trial.options.steps:
        yield from trial.options.steps
        return
    names = [*STEPS, "resize"]  # once to grow, and once to shrink
    yield from dice.some(names, len(names))
    while True:
        for name in dice.some(names, len(names)):
            if trial.clock() > until_s:
                return
            yield name


def first_server(trial: Trial) -> Binary:
    """Returns the server that the cluster starts on. Raises Refused or FileNotFoundError."""
    if not (given := trial.options.upgrade_from):
        return trial.server
    server = Binary.of(released_servers.find(releases.LATEST if given == "latest" else given, with_tools=True))
    if missing := [tool for tool in released_servers.TOOLS if not os.path.exists(os.path.join(os.path.dirname(server.path), tool))]:
        raise Refused(f"cannot upgrade from {server.path}: {' and '.join(missing)} of that release must be in the same folder")
    return server


def live(life: Life, seconds: float) -> None:
    trial, dice = life.trial, Dice(life.trial.seed)
    until_s = trial.clock() + seconds
    life.start()
    if trial.options.upgrade_from:
        with life.step("age", trial.seed):
            life.admin.sleep(AGEING_S)
        with life.step("upgrade", trial.seed + 1):
            upgrade(life)
    for name in plan(trial, dice, until_s):
        with life.step(name, int(dice.between(0, 1 << 30))):
            STEPS[name](life)
    life.finish()


def run(trial: Trial) -> None:
    seconds = seconds_of(trial.options.time)
    remove_stale_variables(identities=True)
    with trial.watched(Fleet(first_server(trial), trial.keep), ASK_FOR_LEADER_EVERY_S) as fleet, Life(trial, fleet) as life:
        try:
            live(life, seconds)
        except BROKEN as failure:  # the histories may show the cause
            traceback.print_exc()
            fleet.print_logs()
            trial.failed(failure)
        life.add_verdicts()
