"""What a run is asked to do: the command line, then the scenario, then the defaults."""

import argparse
import codecs
import contextlib
import copy
import functools
import json
import math
import os
import random
import shlex
import shutil
import sys
from typing import Any, Callable

from cluster import Binary, Cluster
from cluster.production import check_options
from cluster.programs import find_beside

from chaos.campaign import Campaign
from chaos.catalogue import PYTHON, path_of
from chaos.load import ZOOKEEPER, workloads_of
from chaos.kinds import KINDS, LEADING_COPY, OTHER_COPIES, STANDBY_COPIES, Kind
from chaos.properties import ELECTIONS, Command
from chaos.run import Plan, rest_after_heal_s
from chaos.scenario import ZOOKEEPER_VARIABLE, ProgramSpec, Scenario, load
from chaos.schedule import LEAD_IN_S, SHORTEST_S, Fault, Schedule, draw, random_rounds_s
from chaos.security import Security, command_words, switch
from chaos.server_flags import server_flags
from chaos.service_rounds import blind_rounds, service_rounds
from chaos.target import Refused
from chaos.times import seconds_of, text_of

MEMBERS_MAX = 9
JOBS_MAX = 64
DEFAULT_S = 60
DEFAULT_KINDS = "default"


def find_server(name: str) -> Binary:
    """`conclave` is the one that came with this program, everything else a path or a name on PATH."""
    return Binary.of(find_beside(sys.argv[0], name) if name == "conclave" else name)


def find_clients() -> str:
    return find_beside(sys.argv[0], "conclave-chaos-clients")


def _words(text: Any) -> list[str]:
    return [word for word in (text.split(",") if isinstance(text, str) else map(str, text)) if word]


def _check_executable(program: str, name: str) -> None:
    """Raises Refused if the program cannot be started."""
    path = shutil.which(program)
    if path is None:
        raise Refused(f"no program {program!r}, which the scenario starts as {name}: it must be executable, and on the PATH or given by its path")
    with contextlib.suppress(PermissionError), open(path, "rb") as file:
        first = file.readline(256)
        if first.removeprefix(codecs.BOM_UTF8).startswith(b"#!") and (first.endswith(b"\r\n") or not first.startswith(b"#!")):
            raise Refused(f"cannot start {program!r}: the script has Windows line endings or a byte-order mark")


class Settings:
    """The command line, then the scenario, then the defaults."""

    def __init__(self, arguments: argparse.Namespace):
        self._arguments = arguments
        path = path_of(arguments.scenario) if arguments.scenario else None
        if path is not None and path.endswith(PYTHON):
            raise Refused(f"{path} injects its own faults: it has no schedule")
        self.scenario: Scenario | None = load(path) if path is not None else None
        self.server = None if getattr(arguments, "endpoints", None) else find_server(arguments.server or "conclave")
        self.upgrade_to = find_server(arguments.upgrade_to) if arguments.upgrade_to else None
        self._env = getattr(arguments, "env", None) or []
        if self._env and not self.program_names:
            raise Refused("--env is for your programs, but the run has none: give a --scenario")
        self.scenario = self.scenario and self.scenario.with_env(self._env)
        self.members = int(self._get("members", 3))
        self.seed = int(self._get("seed", random.SystemRandom().randrange(1, 1_000_000)))
        self.recovery_max_s = seconds_of(self._get("recovery-max", "2s"))
        self.rate = int(self._get("rate", 1000))
        self.security = Security.of(self._get, self.server is not None, bool(self.program_names))
        self.fail_fast = switch(self._get, "fail-fast", bool(self.program_names))
        self.is_hasty = switch(self._get, "fail-fast")  # asking for it also skips the reduction and the remaining runs
        self.jobs = self._jobs()
        self.zookeeper = self._wants_zookeeper()
        self.flags = server_flags(self._get("flags", []))
        for binary in filter(None, (self.server, self.upgrade_to)) if self.security.production else ():
            check_options(binary, self.flags)
        if self.server is None and self.flags:
            raise Refused("cannot pass server flags with --endpoints: that cluster is already running")
        if self.server is None and switch(self._get, "zookeeper") and not os.environ.get(ZOOKEEPER_VARIABLE):
            raise Refused(f"cannot add ZooKeeper listeners with --endpoints: that cluster is already running; put its addresses into {ZOOKEEPER_VARIABLE}")
        if getattr(arguments, "zookeeper", None) and not self.program_names:
            raise Refused(f"--zookeeper is for your programs, but the run has none: give a --scenario, or --workload {ZOOKEEPER}")
        if self.fail_fast and not self.program_names and getattr(arguments, "runs", 1) == 1:
            raise Refused("--fail-fast needs your programs or --runs: the workloads are checked only at the end of a run")
        if not 1 <= self.members <= MEMBERS_MAX:
            raise Refused(f"--members {self.members} (expected 1 to {MEMBERS_MAX})")
        if self.server is None and arguments.server:
            raise Refused("--server starts a cluster and --endpoints names one that runs: give one of them")

    def _get(self, name: str, default: Any) -> Any:
        given = getattr(self._arguments, name.replace("-", "_"), None)
        return given if given is not None else self.scenario.settings.get(name, default) if self.scenario is not None else default

    def _jobs(self) -> int | None:
        """Returns the largest number of clusters at a time, or None if that depends on the service."""
        jobs = self._get("jobs", None)
        if jobs is not None and (not isinstance(jobs, int) or isinstance(jobs, bool) or not 1 <= jobs <= JOBS_MAX):
            raise Refused(f"--jobs {jobs} (expected 1 to {JOBS_MAX})")
        if self.server is None and (jobs or 1) > 1:
            raise Refused("cannot use --jobs with --endpoints: there is only that cluster")
        # A command may expect all faults in one history, or read what the programs have left behind.
        has_command = self.scenario is not None and any(isinstance(wanted, Command) for wanted in self.scenario.properties)
        return 1 if self.server is None or (jobs is None and has_command) else jobs

    def _wants_zookeeper(self) -> bool:
        """Returns true if the members must serve the ZooKeeper clients of the user's programs. That is not the default, because the tree
        changes the store for etcd's clients too."""
        if self.server is None:
            return False  # the programs inherit CONCLAVE_ZOOKEEPER
        other = next((binary.kind for binary in (self.server, self.upgrade_to) if binary and binary.kind != "conclave"), None)
        wanted = switch(self._get, "zookeeper", other is None and self.scenario is not None and self.scenario.uses_zookeeper)
        if wanted and other is not None:
            raise Refused(f"ZooKeeper clients need conclave as the server, not {other}")
        return wanted

    def with_seed(self, seed: int) -> "Settings":
        _ = self.has_schedule or self.kinds  # so that the kinds that are left out are reported once
        other = copy.copy(self)
        other.seed = seed
        return other

    @property
    def rest_s(self) -> float:
        return rest_after_heal_s(self.recovery_max_s, self.scenario)

    @property
    def seconds(self) -> float:
        """By default there is time for all rounds that test the user's service, and then for random faults."""
        rounds_s = sum(max(fault.end_s for fault in faults) + self.rest_s + 1 for faults in self._service_rounds())
        random_s = random_rounds_s(self.rest_s) if rounds_s else 0
        return seconds_of(self._get("time", max(DEFAULT_S, math.ceil(rounds_s + random_s))))

    def _service_rounds(self) -> list[list[Fault]]:
        """Returns the rounds for a fixed schedule, which cannot aim at requests."""
        if self.scenario is None or not self.scenario.programs:
            return []
        rounds = service_rounds(self.seed, self.scenario, self.kinds, self.member_names)
        rounds[1:1] = blind_rounds(self.seed, self.scenario, self.kinds)
        return [list(one.faults) for one in [one for one in rounds if not one.is_last] or rounds]

    @property
    def has_campaign(self) -> bool:
        """True if the rounds are chosen during the run."""
        return bool(self.program_names and not self.has_schedule and self.kinds)

    def campaign(self, clock: Callable[[], float]) -> Campaign:
        """Returns the rounds of the seed."""
        assert self.scenario is not None
        limit = self._get("time", None)
        return Campaign(self.seed, self.scenario, self.kinds, self.member_names, self.rest_s, None if limit is None else seconds_of(limit), clock)

    def drawn(self) -> Schedule:
        """Returns the seed's schedule."""
        targets = {name: KINDS[name].targets(self._programs) for name in self.kinds}
        return draw(self.seed, self.seconds, self.member_names, self.kinds, self.rest_s, self.program_names, self._service_rounds(), targets)

    @property
    def has_schedule(self) -> bool:
        return self._get("schedule", None) is not None

    @property
    def _programs(self) -> tuple[ProgramSpec, ...]:
        return self.scenario.programs if self.scenario is not None else ()

    @property
    def program_names(self) -> list[str]:
        return [name for program in self._programs for name in program.names()]

    @property
    def member_names(self) -> list[str]:
        replicas = 1 if self.security.production else 0
        return [f"m{number}" for number in range(self.members + replicas)]

    def _why_not(self, kind: Kind) -> str | None:
        """The reason why this run cannot have faults of the kind; None if it can."""
        if kind.hits == "program":
            if not self.program_names:
                return "the run has none of your programs"
            if not kind.targets(self._programs):
                return f"it can hit none of your programs ({kind.does})"
            return "the cluster is external, so its traffic does not pass through a proxy" if kind.needs and self.server is None else None
        if self.server is None:
            return "the cluster is external, so its members cannot be controlled"
        if self.members < kind.members_min:
            return f"it takes {kind.members_min} members"
        if kind.needs_version and self.upgrade_to is None:
            return "--upgrade-to names no other version"
        return Cluster(self.server, self.members, links=True).why_not(kind.needs)

    @functools.cached_property
    def kinds(self) -> list[str]:
        """Those asked for, which must be possible, or all that are."""
        asked = self._get("faults", None)
        if asked in ("none", []):
            return []
        named = _words(asked) if asked is not None else [DEFAULT_KINDS]
        defaults = [kind.name for kind in KINDS.values() if kind.is_default and kind.name not in named]
        names = [name for word in named for name in (defaults if word == DEFAULT_KINDS else [word])]
        if unknown := set(names) - KINDS.keys():
            raise Refused(f"unknown kind of fault {', '.join(sorted(unknown))} (expected some of {', '.join(KINDS)})")
        usable: list[str] = []
        left_out: dict[str, list[str]] = {}
        for name in names:
            reason = self._why_not(KINDS[name])
            if reason is None:
                usable.append(name)
            elif name in named:
                raise Refused(f"no {name}: {reason}")
            elif (KINDS[name].hits != "program" or KINDS[name].targets(self._programs)) and not KINDS[name].needs_version:
                left_out.setdefault(reason, []).append(name)
        for reason, without in left_out.items():
            print(f"without {', '.join(without)}: {reason}", file=sys.stderr)
        return usable

    def workloads(self, clients: str) -> list[str]:
        asked = self._get("workload", [] if self.scenario is not None else None)
        known = workloads_of(clients) if asked is None or _words(asked) else []
        names = known if asked is None else _words(asked)
        if unknown := set(names) - {*known, ZOOKEEPER}:
            raise Refused(f"unknown workload {', '.join(sorted(unknown))} (expected some of {', '.join([*known, ZOOKEEPER])})")
        if ZOOKEEPER in names and (self.server is None or any(binary.kind != "conclave" for binary in (self.server, self.upgrade_to) if binary)):
            raise Refused(f"the workload {ZOOKEEPER} needs Conclave members that this run starts")
        if ZOOKEEPER in names and self.security.production:
            raise Refused(f"cannot run the workload {ZOOKEEPER} with --production: its clients do not support TLS")
        return names

    def schedule(self, plan: Plan) -> Schedule:
        """The seed's, or the given one."""
        text = self._get("schedule", None)
        if text is None:
            drawn = self.drawn()
            if self.kinds and not drawn.faults:
                least_s = LEAD_IN_S + SHORTEST_S + plan.rest_s
                raise Refused(f"{text_of(self.seconds)} leave no time for a fault and its recovery: {text_of(least_s)} at least, or --faults none")
            return drawn
        if isinstance(text, str) and not text.lstrip().startswith("{"):
            with open(text, "rb") as file:
                text = file.read()
        schedule = Schedule.parse(text if isinstance(text, (str, bytes)) else json.dumps(text), self.member_names, self.program_names)
        has_leader = self.scenario is not None and any(isinstance(wanted, ELECTIONS) for wanted in self.scenario.properties)
        if not has_leader and (aimed := {LEADING_COPY, OTHER_COPIES, STANDBY_COPIES} & {name for fault in schedule.faults for name in fault.members}):
            raise Refused(f"cannot aim at {min(aimed)}: the scenario has no property one-leader or leader-probe")
        if self.server is None and any(fault.request for fault in schedule.faults):
            raise Refused("cannot aim at a request: the cluster is external, so its traffic does not pass through a proxy")
        for name in dict.fromkeys(fault.kind for fault in schedule.faults):
            reason = self._why_not(KINDS[name])
            if reason is not None:
                raise Refused(f"no {name}: {reason}")
        return schedule

    def plan(self) -> Plan:
        clients = find_clients()
        workloads = self.workloads(clients)
        for program in self._programs:
            _check_executable(program.command[0], program.name)
        endpoints = _words(self._arguments.endpoints or "")
        who = f"{self.members} members of {self.server.kind}" if self.server is not None else f"the cluster at {endpoints[0]}"
        who += " and a replica, with production settings" if self.security.production else ""
        what = f"{self.scenario.title}: " if self.scenario is not None else ""
        return Plan(
            what + who,
            self.server,
            tuple(endpoints),
            self.members,
            clients,
            tuple(workloads),
            self.seed,
            self.rate,
            self.recovery_max_s,
            self.scenario,
            self._arguments.keep,
            self.upgrade_to,
            security=self.security,
            flags=self.flags,
            zookeeper=self.zookeeper,
            fail_fast=self.fail_fast,
        )

    def command(self, plan: Plan, schedule: Schedule | None = None) -> str:
        """Repeats the run: by its seed, or with this schedule."""
        words = ["conclave-chaos", "run"]
        words += ["--server", self._arguments.server or "conclave"] if self.server is not None else ["--endpoints", self._arguments.endpoints]
        if self.server is not None:
            words += ["--members", str(self.members)]
        words += ["--upgrade-to", self._arguments.upgrade_to] if self.upgrade_to is not None else []
        words += [f"--flag={flag}" for flag in self.flags]
        words += command_words(self._arguments)
        words += [f"--{name}" for name in ("zookeeper", "fail-fast") if getattr(self._arguments, name.replace("-", "_"), None)]
        words += ["--no-fail-fast"] if self.program_names and not self.fail_fast else []
        words += ["--scenario", self.scenario.path] if self.scenario is not None else []
        words += [f"--env={assignment}" for assignment in self._env]
        if schedule is not None:
            words += ["--schedule", schedule.to_text()]
        else:
            words += ["--time", text_of(self.seconds)] if not self.has_campaign or self._get("time", None) is not None else []
            words += ["--jobs", str(self._arguments.jobs)] if getattr(self._arguments, "jobs", None) else []
            words += ["--faults", ",".join(self.kinds) or "none"]
        words += ["--workload", ",".join(plan.workloads)] if plan.workloads else []
        return shlex.join([*words, "--seed", str(self.seed), "--rate", str(self.rate), "--recovery-max", text_of(self.recovery_max_s)])
