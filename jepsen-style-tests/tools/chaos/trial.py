"""What a scenario in Python is given: clusters, faults, load and checks, all of which end up in the result of the run.

    def run(trial):
        with trial.cluster() as cluster, trial.load("register"):
            with trial.fault("kill", "leader"):
                trial.wait(2)
            trial.check("three members", len(cluster.members) == 3)

docs/internals/chaos-clients.md explains it to users.
"""

import argparse
import contextlib
import datetime
import os
import time
from typing import Any, Callable, Iterator, Mapping, Sequence, TypeVar

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, MemberFailed
from cluster.programs import find_beside

from chaos.display import Display
from chaos.evidence import Outcome
from chaos.headline import had_effect
from chaos.history import History
from chaos.kinds import KINDS
from chaos.leaders import EVERY_S, LeaderWatch
from chaos.load import LOOK_EVERY_S, Load, compared
from chaos.nemesis import LOOK_AT_LEASE_EVERY_S, Nemesis
from chaos.overload import Overload
from chaos.programs import Program
from chaos.recovery import Recoveries
from chaos.run import ENDS, last_words, worst
from chaos.scenario import parse
from chaos.schedule import Fault, Schedule
from chaos.security import as_root
from chaos.service import Service
from chaos.store import NoAnswer, ask
from chaos.target import Refused, Target, lift_alarms

RETURNS_WITHIN_S = 5.0
BROKEN = (AssertionError, TimeoutError, MemberFailed)  # what a scenario raises when something did not come about

AnyCluster = TypeVar("AnyCluster", bound=Cluster)


class Trial:
    """One go of a scenario. Its cluster is the one in whose block it is. `beside` is a program whose build or installation has
    those that the scenario needs. Used by the main thread, for members must be started by one that lives on."""

    def __init__(
        self,
        title: str,
        server: Binary,
        beside: str,
        options: argparse.Namespace,
        seed: int = 1,
        keep: bool = False,
        display: Display | None = None,
        history: History | None = None,
    ):
        self.server = server
        self._beside = beside
        self.options = options
        self.seed = seed
        self.keep = keep
        self._title = title
        self._display = display or Display()
        self._history = history or History()
        self._began = time.monotonic()
        self._began_at = datetime.datetime.now(datetime.timezone.utc)
        self._cluster: Cluster | None = None
        self._nemesis: Nemesis | None = None
        self._load: Load | None = None
        self._service: Service | None = None
        self._service_summary: dict[str, Any] | None = None  # of the last service
        self._copies: list[Program] = []  # of its programs
        self._healed_s: float | None = None  # the last time
        self._recoveries = Recoveries((), 0)
        self._overload = Overload()
        self._members: dict[str, None] = {}  # the names of all that there were, in order
        self._version = "unknown"
        self._leaders: list[dict[str, Any]] = []
        self._faults: list[dict[str, Any]] = []
        self._seconds: list[dict[str, Any]] = []
        self._resources: list[dict[str, Any]] = []
        self._returns: list[dict[str, Any]] = []
        self._verdicts: list[dict[str, Any]] = []
        self._checks: list[dict[str, Any]] = []

    def program(self, name: str) -> str:
        """The path of a program of Conclave's."""
        return find_beside(self._beside, name)

    # ---- Clusters. ----

    @contextlib.contextmanager
    def cluster(self, size: int = 3, flags: tuple[str, ...] = (), zookeeper: bool = False) -> Iterator[Cluster]:
        """Members that serve, and that every fault can hit, until the block ends. Nothing but faults may end them. With `zookeeper`
        they also serve ZooKeeper clients."""
        with self.watched(Cluster(self.server, size, self.keep, flags, links=True, zookeeper=zookeeper)) as cluster:
            yield cluster
            ended = self._ended()
            self.check(ENDS, not ended, "\n".join(map(last_words, ended)), cluster.size, "members")

    @contextlib.contextmanager
    def watched(self, cluster: AnyCluster, ask_every_s: float = EVERY_S) -> Iterator[AnyCluster]:
        """The same for a cluster of another kind. `ask_every_s` is how often each member is asked whether it leads."""
        with cluster, as_root(cluster), self._overload.recording(self.clock):
            addresses = {member.name: member.client_address for member in cluster.members}
            self._meet(addresses)
            leaders = LeaderWatch(addresses, self.clock, ask_every_s)
            self._cluster = cluster
            self._nemesis = Nemesis(Schedule(0, ()), cluster.faults, cluster.members, self._copies, self.clock, leaders.now, self)
            try:
                with leaders:
                    yield cluster
            finally:
                self._faults += self._nemesis.records
                self._leaders += leaders.spans()
                self._cluster = self._nemesis = None

    def _ended(self) -> list[Member]:
        """The members that are down though no fault keeps them there."""
        assert self._cluster is not None and self._nemesis is not None
        return [member for member in self._cluster.members if member.name not in self._nemesis.down and not member.is_running()]

    def _meet(self, members: Mapping[str, str]) -> None:
        """Notes who they are, by name with their addresses."""
        self._members |= dict.fromkeys(members)
        with contextlib.suppress(NoAnswer):
            self._version = str(ask(next(iter(members.values())), "maintenance/status", HANG_LIMIT_S)["version"])

    # ---- Load and faults. ----

    @contextlib.contextmanager
    def load(self, *workloads: str, rate: int = 1000, returns_within_s: float = RETURNS_WITHIN_S) -> Iterator[None]:
        """Clients at work until the block ends. Then what they saw is judged, how fast each workload was served after each fault, and
        whether all members hold the same."""
        assert self._cluster is not None, "load needs a cluster"
        cluster, program = self._cluster, self.program("conclave-chaos-clients")
        self._recoveries = Recoveries(workloads, returns_within_s)
        with Load(program, cluster.client_endpoints, workloads, self.seed, rate, self._recoveries, self._history.next_load()) as load:
            load.began = self._began
            self._load, ended_s = load, float("inf")
            try:
                yield
                latest_s = self.clock() + returns_within_s
                while self._recoveries.waits and self._may_wait(latest_s):
                    load.hear(LOOK_EVERY_S)
                self._recoveries.broken(ended_s := self.clock())
                load.finish()
                self._history.add_load(self._began)
            finally:
                self._load = None
                self._seconds += [row | {"after_load": True} if row["at_s"] > ended_s + 0.5 else row for row in load.seconds]
                self._verdicts += load.verdicts
                self._returns += self._recoveries.records()
        if self._recoveries.records():
            self._checks.append(self._recoveries.property())
        if cluster.size > 1:
            self.compare(dict(zip((member.name for member in cluster.members), cluster.client_endpoints, strict=True)))

    @contextlib.contextmanager
    def fault(self, kind: str, *members: Member | str, amount: float = 0.0, one_way: bool = False, past_lease: bool = False) -> Iterator[None]:
        """Breaks something until the block ends. Kinds and members are those of schedules: "leader", "m0", ... Raises Refused if
        the cluster cannot have it, or another fault keeps them all down; of members that have ended by themselves, nothing is left
        to break. With `past_lease`, the block begins once the leases of the programs that are hit have expired."""
        assert self._cluster is not None and self._nemesis is not None, "a fault needs a cluster"
        names = [member if isinstance(member, str) else member.name for member in members]
        known = [member.name for member in self._cluster.members]
        fields = {"kind": kind, "at_s": 0, "for_s": 1, "members": names, "one_way": one_way, "past_lease": past_lease, **({"amount": amount} if amount else {})}
        fault = Fault.of(fields, known, [copy.name for copy in self._copies])
        reason = "a scenario has one version" if KINDS[kind].needs_version else self._cluster.why_not(KINDS[kind].needs)
        number = self._nemesis.begin(fault) if reason is None else None
        if number is None and not (reason is None and self._ended()):
            raise Refused(f"no {kind} of {' and '.join(names)}: {reason or 'down already'}")
        try:
            while self._nemesis.waits_for_lease():
                self.wait(LOOK_AT_LEASE_EVERY_S)
            yield
        finally:
            if number is not None:
                self._nemesis.end(number)

    def happened_to(self, members: list[str], kind: str, text: str, from_s: float, to_s: float) -> None:
        """Notes what the scenario has broken by itself; times are those of the monotonic clock."""
        self._faults.append({"from_s": round(from_s - self._began, 3), "to_s": round(to_s - self._began, 3), "kind": kind, "members": members, "text": text})

    def clients_did(self, seconds: list[dict[str, Any]]) -> None:
        """Notes what clients of the scenario's own did, second by second; times as above."""
        self._seconds += [{**second, "at_s": round(second["at_s"] - self._began, 3)} for second in seconds]

    def measured(self, name: str, unit: str, samples: Sequence[tuple[float, float]]) -> None:
        """Adds a plot to the report. Each sample is a time from `clock()` and a value."""
        self._resources.append({"name": name, "unit": unit, "samples": [[round(at_s, 3), round(value, 3)] for at_s, value in samples]})

    @contextlib.contextmanager
    def service(self, programs: Mapping[str, Any], properties: Sequence[Any] = ()) -> Iterator[Callable[[], dict[str, Any]]]:
        """Programs beside the cluster until the block ends, and what they must keep: both in the words of scenarios in YAML. Paths are
        taken from the working directory. The block begins when the service is up, and gets a function that returns the record so far."""
        assert self._cluster is not None and self._nemesis is not None, "a service needs a cluster"
        specs, wanted = parse(dict(programs), list(properties), os.getcwd())
        cluster, nemesis = self._cluster, self._nemesis
        target = Target(
            dict(zip(cluster.endpoints, cluster.endpoints, strict=True)),
            cluster.client_endpoints,
            cluster.directory,
            cluster.environment,
            cluster.members,
            cluster.faults,
        )
        with contextlib.closing(Service(specs, wanted, target, cluster.size, self.clock, self.wait)) as service:
            self._service = nemesis.service = service
            self._copies += service.copies
            earlier = len(nemesis.records)
            try:
                if not nemesis.is_broken:
                    service.wait_until_up(self.happened)
                yield lambda: service.record(nemesis.records).to_dict()
                is_settled = service.settling(self._overload.extends_wait)
                while not is_settled():
                    self.wait(LOOK_EVERY_S)
            finally:
                self._service = nemesis.service = None
                self._copies.clear()
            first = len(self._checks)
            self._checks += service.judge(nemesis.records)
            if (faults := nemesis.records[earlier:]) and not any(had_effect(fault, bool(self._load or self._verdicts)) for fault in faults):
                self.add(Outcome("INVALID", "no fault had an effect", len(faults), "faults").to_dict("faults reach the service"))
            self._service_summary = service.summary
            self._history.add_service(service.evidence, first, {"programs": dict(programs), "properties": list(properties)})

    def wait(self, seconds: float) -> None:
        """Lets time go, while clients and programs work."""
        deadline = time.monotonic() + seconds
        while (left := min(deadline - time.monotonic(), LOOK_EVERY_S)) > 0:
            if self._load is None:
                time.sleep(left)
            else:
                self._load.hear(left)
            if self._service is not None and self._nemesis is not None:
                self._service.look_after(self._nemesis.down)

    # ---- Verdicts. ----

    def check(
        self, name: str, held: bool, explanation: str = "", checked: int = 1, unit: str = "times", *, latency: bool = False, at_s: float | None = None
    ) -> bool:
        """Records a verdict, and returns `held`. A check that covered nothing (`checked` is 0) is UNKNOWN. With `latency` the check is
        a time limit, and a miss on an overloaded machine is UNKNOWN too. `at_s` is the time of the violation, from `clock()`."""
        verdict = "FAIL" if not held else "PASS" if checked > 0 else "UNKNOWN"
        self._checks.append(
            {
                "name": name,
                "verdict": verdict,
                "explanation": explanation,
                "checked": checked,
                "unit": unit,
                **({"latency": True} if latency and not held else {}),
                **({} if at_s is None else {"at_s": at_s}),
            }
        )
        return held

    def compare(self, members: Mapping[str, str]) -> None:
        """Checks that the members, by name with their addresses, hold the same."""
        self._meet(members)
        self.add(compared(self.program("conclave-chaos-clients"), members))

    def add(self, verdict: dict[str, Any]) -> None:
        """A verdict as the result has it."""
        self._checks.append(verdict)

    def is_well(self) -> bool:
        """Whether everything that was judged so far has passed."""
        return self._verdict() == "PASS"

    def _verdict(self) -> str:
        return worst([one["verdict"] for one in (*self._verdicts, *map(self._overload.applied, self._checks))])

    def failed(self, failure: BaseException) -> None:
        """Something did not come about, which ended the scenario."""
        self.check("all that was to happen has happened", False, str(failure) or type(failure).__name__)

    def result(self) -> dict[str, Any]:
        """As a run has it, but for the command."""
        return {
            "format": 1,
            "title": self._title,
            "began": self._began_at.strftime("%Y-%m-%dT%H:%M:%SZ"),
            "seconds": round(self.clock(), 3),
            "seed": self.seed,
            "command": "",
            "server": {"kind": self.server.kind, "version": self._version},
            "members": list(self._members),
            "verdict": self._verdict(),
            "clients": self._seconds,
            "leaders": self._leaders,
            "faults": sorted(self._faults, key=lambda fault: float(fault["from_s"])),
            "recoveries": self._returns,
            "verdicts": self._verdicts,
            "properties": list(map(self._overload.applied, self._checks)),
            "reduced": None,
            "cpu_waits": self._overload.samples,
            "service": self._service_summary,
            "resources": self._resources,
        }

    def clock(self) -> float:
        return time.monotonic() - self._began

    # ---- What the nemesis tells. ----

    def broken(self) -> None:
        while self._load is not None and self._load.hear(0) is not None:
            pass  # a scenario may not have waited since the last heal
        self._recoveries.broken(self.clock())

    def happened(self, text: str) -> None:
        self._display.line(f"{self.clock():5.0f} s  {text}")

    def healed(self, disk_was_full: bool) -> None:
        if disk_was_full and self._cluster is not None:
            lift_alarms(self._cluster.endpoints)
        self._healed_s = self.clock()
        self._display.line(f"{self.clock():5.0f} s  healed")
        self._recoveries.healed(self.clock())
        if self._load is not None:
            self._load.healed()

    def _may_wait(self, latest_s: float) -> bool:
        """Returns true while a service still has time to recover from the last heal."""
        return self.clock() < latest_s or (self._healed_s is not None and self._overload.extends_wait(self._healed_s, self.clock()))
