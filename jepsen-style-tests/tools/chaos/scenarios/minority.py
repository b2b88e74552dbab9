"""Each fault is held on one member, while the healthy majority must keep serving.

Every case has a production cluster of its own, or three members of etcd with TLS and authentication."""

import argparse
import multiprocessing
import signal
from collections.abc import Collection

from chaos.minority.case import ROLES, VARIANTS, VOTERS, Case, measure
from chaos.minority.verdict import SESSION_S, Measured, table, tests_sizes, violations
from chaos.server_flags import server_flags
from chaos.target import Refused
from chaos.times import seconds_of
from chaos.trial import Trial
from cluster import Cluster

BALLAST_MAX_KIB = 10_000  # more would exceed the size limit of a request


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--faults", help=f"some of {', '.join(VARIANTS)}, separated by commas (default: all that the server supports)")
    parser.add_argument("--roles", default=",".join(ROLES), help="the member that has the fault (default: %(default)s)")
    parser.add_argument("--hold", default="60s", metavar="TIME", help=f"duration of each fault, more than {SESSION_S}s (default: %(default)s)")
    parser.add_argument("--jobs", type=int, default=5, help="number of cases that run at the same time (default: %(default)s)")
    parser.add_argument(
        "--ballast",
        type=int,
        default=1024,
        metavar="KIB",
        help="KiB added to the Raft log each second, to test the limits of memory and WAL (default: %(default)s)",
    )
    parser.add_argument("--flag", dest="flags", action="append", default=[], metavar="FLAG", help="pass a flag to every server; may be repeated")


def _chosen(given: str, known: Collection[str], what: str) -> list[str]:
    names = given.split(",")
    if unknown := [name for name in names if name not in known]:
        raise Refused(f"unknown {what} {unknown[0]!r} (expected some of {', '.join(known)})")
    return names


def _cases(trial: Trial) -> list[Case]:
    """Returns the cases that the options select. Raises Refused."""
    given, hold_s = trial.options, seconds_of(trial.options.hold)
    if hold_s <= SESSION_S:
        raise Refused(f"--hold {given.hold} is too short: a fault must outlast a session of {SESSION_S} s")
    if given.jobs < 1 or not 0 <= given.ballast <= BALLAST_MAX_KIB:
        raise Refused(f"--jobs must be at least 1, and --ballast between 0 and {BALLAST_MAX_KIB}")
    cases = []
    for fault in sorted(VARIANTS) if given.faults is None else _chosen(given.faults, VARIANTS, "fault"):
        reason = Cluster(trial.server, VOTERS, links=True).why_not(VARIANTS[fault].kind.needs)
        if reason is None:
            cases += [
                Case(
                    fault,
                    role,
                    trial.server,
                    trial.program("conclavectl"),
                    trial.program("conclave-chaos-clients"),
                    hold_s,
                    given.ballast,
                    server_flags(given.flags),
                    trial.keep,
                )
                for role in _chosen(given.roles, ROLES, "role")
            ]
        elif given.faults is None:
            trial.happened(f"without {fault}: {reason}")
        else:
            raise Refused(f"no {fault}: {reason}")
    return cases


def _measure_in_worker(case: Case) -> Measured:
    try:
        return measure(case)
    finally:
        # The pool ends its workers with SIGTERM. A worker that is about to block would not run the cluster's handler.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def run(trial: Trial) -> None:
    cases, results = _cases(trial), []
    checks_sizes = trial.server.kind == "conclave"  # etcd retains more log than a case writes
    # Processes, because only a main thread may start members.
    with multiprocessing.get_context("fork").Pool(min(trial.options.jobs, len(cases))) as pool:
        for one in pool.imap(_measure_in_worker, cases):
            results.append(one)
            name, found = f"{one.fault}, {one.role}", violations(one, checks_sizes)
            trial.happened(f"{name}: {found[0].splitlines()[0] if found else 'passed'}")
            trial.check(name, not found, "\n".join([one.text, *found]), round(one.to_s - one.from_s), "seconds")
            if one.gaps:
                trial.happened_to(one.targets, VARIANTS[one.fault].kind.name, f"{name}: {one.text}", one.from_s, one.to_s)
    print(table(results))
    tested = sum(checks_sizes and tests_sizes(one) for one in results)
    print(f"{tested} of {len(results)} cases logged enough to test the limits of memory and WAL.")
