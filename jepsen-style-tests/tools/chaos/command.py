"""conclave-chaos: the command line."""

import argparse
import contextlib
import dataclasses
import io
import os
import sys
import time
import traceback
from collections.abc import Iterable, Iterator
from typing import Any, NoReturn, Sequence

from cluster import MemberFailed
from cluster.help import HelpParser

from chaos import judge_command, junit, output, security, trial_command
from chaos.catalogue import GALLERY, gallery, scenarios, title_of
from chaos.load import ZOOKEEPER, workloads_of
from chaos.display import Display, plain, summary
from chaos.history import History
from chaos.kinds import KINDS
from chaos.pool import ClusterFailed, Job, Pool
from chaos.properties import PROPERTIES
from chaos.reduce import Reducer
from chaos.run import EXPECTED, Plan, Run
from chaos.schedule import SHORTEST_S, Schedule
from chaos.settings import Settings, find_clients
from chaos.target import Refused
from chaos.times import seconds_of, text_of
from chaos.worker import Finished

TROUBLE, INTERRUPTED = 3, 130  # beside those of output.py
SETUP_S = 3.0  # what a run takes beside its schedule, roughly

INTRODUCTION = """\
Injects faults into a cluster under load, and checks its guarantees.

Examples:
  conclave-chaos run --time 30s --report run.html  test a local cluster, and write a report
  conclave-chaos run --scenario service.yaml       test your own service
"""
EPILOG = """\
Exit status: 0 all checks passed, 1 a check found a violation, 2 the result is undecided,
3 the run could not be carried out.
docs/reference/fault-injection.md explains faults, workloads and scenarios.
"""


class Parser(HelpParser):
    """Whose errors are trouble: 2 means something else here."""

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(TROUBLE, f"{self.prog}: {message}\n")


def parser() -> argparse.ArgumentParser:
    """Defaults are None: a scenario may have others."""
    top = Parser(prog="conclave-chaos", epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter)
    top.introduction = INTRODUCTION
    commands = top.add_subparsers(dest="do", required=True, metavar="COMMAND")
    run = commands.add_parser(
        "run", help="run workloads under faults and check the results", epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    schedule = commands.add_parser("schedule", help="print the faults of a seed, for `run --schedule FILE`")
    judge_command.add_options(
        commands.add_parser(
            "judge", help="check a run again that `run --history DIR` saved", epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter
        )
    )
    commands.add_parser("list", help="print the kinds of faults, the workloads, the scenarios and their properties")
    for command in (run, schedule):
        command.add_argument("--server", help="conclave (default), etcd, or the path of either")
        command.add_argument("--upgrade-to", metavar="PATH", help="another version of the server, to upgrade members to and roll back from")
        command.add_argument("--members", type=int, help="number of members (default: 3)")
        command.add_argument(
            "--production",
            action="store_true",
            default=None,
            help="use the cluster of `conclave-cluster --production`, which adds a replica; implies --tls and --auth",
        )
        command.add_argument("--time", help="duration of the run: 90s, 2m, 1h (default: 1m, or all rounds for your programs)")
        command.add_argument("--faults", help="kinds of faults, separated by commas (`default`: all that apply but kill-program-parent; `none`: no faults)")
        command.add_argument("--fa", dest="faults", help=argparse.SUPPRESS)  # an abbreviation that --fail-fast would make ambiguous
        command.add_argument("--seed", type=int, help="seed for the fault schedule and the workloads (default: random)")
        command.add_argument(
            "--scenario", metavar="NAME|FILE", help="one of `conclave-chaos list`, or yours; those in Python have options of their own: --scenario NAME --help"
        )
        command.add_argument("--recovery-max", metavar="TIME", help="time limit for recovery after a fault (default: 2s)")
    run.add_argument("--endpoints", help="a cluster that runs on this machine, instead of --server; it gets load, no faults")
    run.add_argument(
        "--flag", dest="flags", action="append", metavar="FLAG", help="pass a flag to every server, as in --flag=--snapshot-count=1000; may be repeated"
    )
    run.add_argument("--env", action="append", metavar="NAME=VALUE", help="set a variable for your programs; may be repeated")
    run.add_argument(
        "--zookeeper",
        action="store_true",
        default=None,
        help="serve your programs' ZooKeeper clients at $CONCLAVE_ZOOKEEPER (default: if the scenario uses {zookeeper} or keys below zk/)",
    )
    run.add_argument(
        "--fail-fast",
        action=argparse.BooleanOptionalAction,
        help="stop soon after the first violation by your programs (default); giving it also skips the reduction and the remaining --runs",
    )
    run.add_argument(
        "--jobs", type=int, metavar="N", help="use up to N clusters at a time (default: by the machine's load, or 1 if your programs share anything)"
    )
    run.add_argument("--j", dest="junit_path", help=argparse.SUPPRESS)  # an abbreviation that --jobs would make ambiguous
    run.add_argument("--workload", help="workloads, separated by commas (default: all but zookeeper, or none with your programs)")
    run.add_argument("--rate", type=int, help="operations per second of all clients together (default: 1000)")
    run.add_argument("--schedule", metavar="FILE", help="read the fault schedule from this file or text, instead of generating it")
    security.add_options(run)
    output.add_options(run)
    run.add_argument("--reduce-time", metavar="TIME", help="time to search for a shorter failing schedule (default: 5m, or 0 with --fail-fast; 0: no search)")
    run.add_argument("--keep", action="store_true", help="keep the members' directory")
    return top


def failed(result: dict[str, Any]) -> set[str]:
    """The names of what was not kept."""
    return {one.get("checker") or one["name"] for one in (*result["verdicts"], *result["properties"]) if one["verdict"] == "FAIL"}


def reduce(settings: Settings, plan: Plan, schedule: Schedule, result: dict[str, Any], within_s: float, display: Display) -> None:
    """Puts the shortest schedule that fails in the same way into the result, if there is a shorter one. Ctrl-C ends the search."""
    deadline = time.monotonic() + within_s
    quiet = Display(io.StringIO())

    def still_fails(candidate: Schedule) -> bool:
        what = f"{len(candidate.faults)} faults in {candidate.seconds:g} s"
        try:
            tried = Run(dataclasses.replace(plan, keep=False), candidate, quiet).go()
        except EXPECTED as error:
            display.line(f"{what}: {error}")
            return False
        same = bool(failed(tried) & failed(result))
        display.line(f"{what}: {'fails too' if same else 'does not fail'}")
        if same:
            result["reduced"] = {"faults": tried["faults"], "command": settings.command(plan, candidate)}
        return same

    display.line(f"looking for a shorter schedule that fails, for {text_of(within_s)} at most")
    try:
        Reducer(still_fails, lambda seconds: time.monotonic() + seconds + SETUP_S < deadline, plan.rest_s).reduce(schedule, plan.fail_fast)
    except KeyboardInterrupt:
        display.line("interrupted")


def job_of(settings: Settings, directory: str | None, infix: str) -> Job:
    """Returns the run of one seed. `directory` is that of --history."""
    plan = settings.plan()
    if not plan.workloads and plan.scenario is None:
        raise Refused("nothing to do: no workload and no scenario")
    job = Job(plan, settings.schedule(plan), History(directory, infix, plan.scenario.path if plan.scenario is not None else None))
    if settings.has_campaign:
        job.schedule, job.campaign = Schedule(SHORTEST_S, ()), settings.campaign(job.clock)
    return job


def run_once(settings: Settings, job: Job, pool: Pool | None, arguments: argparse.Namespace, infix: str) -> dict[str, Any]:
    """One run with everything that follows it; returns the result."""
    plan, display = job.plan, Display()
    size = "" if job.campaign is not None else f"{text_of(job.schedule.seconds)}, {len(job.schedule.faults)} faults, "
    display.line(f"{plan.title}, {size}seed {settings.seed}")
    if pool is None:
        alone = Run(plan, job.schedule, display, job.history)
        finished = Finished(alone.go(), alone.played, job.history)
    else:
        finished = pool.finish(job)
    result, history = finished.result, finished.history
    # The seed of a campaign does not determine which rounds share a cluster.
    is_exact = settings.has_schedule or (job.campaign is not None and result["verdict"] == "FAIL")
    result["command"] = settings.command(plan, None if not is_exact else job.schedule if job.campaign is None else finished.played)
    history.save(result)
    output.write(result, arguments, infix)
    print("\n".join(summary(result)), flush=True)
    reduce_s = seconds_of(arguments.reduce_time)
    if result["verdict"] == "FAIL" and finished.played.faults and reduce_s > 0:
        reduce(settings, plan, finished.played, result, reduce_s, display)
        history.save(result)
        output.write(result, arguments, infix)
    if result["verdict"] != "PASS":
        print(f"again: {plain((result['reduced'] or result)['command'])}", flush=True)
    return result


def run(arguments: argparse.Namespace) -> int:
    settings = Settings(arguments)
    if arguments.reduce_time is None:
        arguments.reduce_time = "0" if settings.is_hasty else "5m"
    seconds_of(arguments.reduce_time)  # better refused now than after an hour
    seeds = output.seeds_by_infix(arguments, settings.seed)
    jobs = {seed: job_of(settings.with_seed(seed), arguments.history, infix) for infix, seed in seeds.items()}
    needs_pool = settings.has_campaign or (len(jobs) > 1 and settings.jobs != 1)
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(Pool(list(jobs.values()), settings.jobs, Display())) if needs_pool else None
        status = output.run_all(
            arguments, settings.seed, lambda seed, infix: run_once(settings.with_seed(seed), jobs[seed], pool, arguments, infix), settings.is_hasty
        )
    return status


def print_all(lines: Iterable[str]) -> int:
    """Prints the lines. A reader that stops early, such as `head`, is no error."""
    try:
        print("\n".join(lines), flush=True)
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python flushes again when it exits
    return output.PASSED


def print_schedule(arguments: argparse.Namespace) -> int:
    return print_all([Settings(arguments).drawn().to_text(indent=1)])


def lists() -> Iterator[str]:
    yield "faults:"
    for kind in KINDS.values():
        yield f"  {kind.name:20} {kind.does}"
    yield "workloads:"
    for workload in (*workloads_of(find_clients()), ZOOKEEPER):
        yield f"  {workload}"
    yield "properties of scenarios:"
    for name, wanted in PROPERTIES.items():
        yield f"  {name:15} {(wanted.__doc__ or '').splitlines()[0]}"
    yield "scenarios:"
    for name, path in scenarios().items():
        yield f"  {name:15} {title_of(path)}"
    yield f"scenarios of services with a classic mistake, which --env FIXED=1 corrects (sources in {GALLERY}):"
    for name, path in gallery().items():
        yield f"  {name:26} {title_of(path)}"


def print_lists(_: argparse.Namespace) -> int:
    return print_all(lists())


COMMANDS = {"run": run, "judge": judge_command.run, "schedule": print_schedule, "list": print_lists}


def do(words: Sequence[str]) -> int:
    """What the command line says; returns the exit status."""
    path = trial_command.given_in_python(words[1:]) if words and words[0] == "run" else None
    if path is not None:
        with_options = Parser(prog="conclave-chaos run", epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter)
        return trial_command.run(path, words[1:], with_options)
    arguments = parser().parse_args(words)
    return COMMANDS[arguments.do](arguments)


def main(words: Sequence[str] | None = None) -> int:
    """Returns the exit status."""
    words = sys.argv[1:] if words is None else words
    status, junit_path = TROUBLE, None
    try:
        junit_path = junit.invalidate(words)
        return do(words)
    except (MemberFailed, ClusterFailed) as error:  # its text may end with lines of the server's log
        reason = "conclave-chaos: " + "\n  ".join(map(plain, str(error).splitlines()))
    except EXPECTED as error:
        reason = f"conclave-chaos: {plain(str(error))}"
    except KeyboardInterrupt:
        status, reason = INTERRUPTED, "conclave-chaos: interrupted"
    except Exception:  # Python would say 1, which means a violation here
        reason = traceback.format_exc().rstrip()
    print(reason, file=sys.stderr)
    junit.explain(junit_path, reason)
    return status
