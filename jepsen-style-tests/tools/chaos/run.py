"""One run: a cluster under load, its faults by a schedule, and the verdicts on what clients and programs saw."""

import contextlib
import dataclasses
import datetime
import os
import time
from typing import Any, Callable, Protocol, Sequence

from cluster import Binary, Member, MemberFailed

from chaos.load import ZOOKEEPER, LOOK_EVERY_S, ClientsFailed, Load, compared
from chaos.display import Display
from chaos.headline import had_effect
from chaos.history import History
from chaos.leaders import EVERY_S, SELDOM_S, LeaderWatch
from chaos.nemesis import Nemesis
from chaos.overload import Overload
from chaos.recovery import Recoveries
from chaos.scenario import Scenario, ScenarioError
from chaos.schedule import Schedule
from chaos.security import Security
from chaos.service import Service
from chaos.service_rounds import Round
from chaos.store import NoAnswer
from chaos.target import Refused, Target, lift_alarms, running, started
from chaos.times import text_of
from chaos.traffic import Step

EXPECTED = (Refused, ScenarioError, ClientsFailed, MemberFailed, NoAnswer, ValueError, OSError)  # whose texts are for users
ENDS = "members end only by faults"
WORST_FIRST = ("FAIL", "INVALID", "UNKNOWN", "PASS")
CHECK_EVERY_S = 1.0
SHARES_WITHIN_S = 0.5  # after the service is up, its programs have opened their files and ports
REST_MIN_S = 1.0
CHECK_SHARE_MAX = 0.1  # of the time, because each check reads the whole record


def rest_after_heal_s(recovery_max_s: float, scenario: Scenario | None) -> float:
    """Returns how long nothing breaks after a heal, so that service can return and be judged."""
    return max(recovery_max_s, scenario.calm_s if scenario is not None else 0.0) + 1.0


@dataclasses.dataclass(frozen=True)
class Plan:
    """What stays the same when a schedule is tried again. Without a server, the cluster at `endpoints` is used."""

    title: str
    server: Binary | None
    endpoints: tuple[str, ...]
    members: int
    clients: str  # the program
    workloads: tuple[str, ...]
    seed: int
    rate: int
    recovery_max_s: float
    scenario: Scenario | None = None
    keep: bool = False
    upgrade_to: Binary | None = None
    flags: tuple[str, ...] = ()  # for every server
    security: Security = Security()
    zookeeper: bool = False  # for the user's programs
    fail_fast: bool = False  # stops soon after a violation by the user's programs

    @property
    def versions(self) -> tuple[Binary, ...]:
        return tuple(filter(None, (self.server, self.upgrade_to)))

    @property
    def rest_s(self) -> float:
        return rest_after_heal_s(self.recovery_max_s, self.scenario)

    def target(self) -> contextlib.AbstractContextManager[Target]:
        if self.server is None:
            return running(self.endpoints, self.security)
        return started(self.server, self.members, self.keep, self.flags, self.security, zookeeper=self.zookeeper or ZOOKEEPER in self.workloads)


def last_words(member: Member) -> str:
    """How a member ended, and the end of its log."""
    return f"{member.name} ended with status {member.exit_status}: {member.log_tail()[-1000:]}"


def worst(verdicts: Sequence[str]) -> str:
    """Nothing that was checked is no success."""
    return min(verdicts, key=WORST_FIRST.index, default="INVALID")


@dataclasses.dataclass(frozen=True)
class Progress:
    """What a cluster reports when it asks for a round."""

    lease_s: float
    steps: Sequence[Step] = ()  # after the calm round
    has_missed: bool = False  # the request of its last round did not come


class Dealer(Protocol):
    """Connects a run with the others that go on in parallel."""

    def wait_for_start(self) -> bool:
        """Blocks until the programs may start. Returns true if `up` needs to know what they share."""

    def up(self, is_up: bool, shared: str) -> None:
        """Takes the state of the service after its start, and a resource that it would share with other clusters, or ""."""

    def shares(self, resource: str) -> None:
        """Takes a resource that the programs have begun to use later."""

    def next_round(self, progress: Progress, wait: Callable[[float], None]) -> Round | None:
        """Returns the next round, or None at the end. Calls `wait` until that is known."""


class Run:
    """Everything happens on the thread that calls `go`, for members and programs must be started by one that lives on. After its schedule,
    it plays the rounds of the `dealer`."""

    def __init__(self, plan: Plan, schedule: Schedule, display: Display, history: History | None = None, dealer: Dealer | None = None):
        self.played = schedule  # in the end, without the faults after an early stop
        self._dealer = dealer
        self._has_violation = False
        self._checks_sharing = False  # each second
        self._has_settled = False  # after a round of the dealer
        self._plan = plan
        self._schedule = schedule
        self._display = display
        self._history = history or History()
        self._began = time.monotonic()
        self._overload = Overload()
        self._load: Load | None = None
        self._recoveries = Recoveries(plan.workloads, plan.recovery_max_s)
        self._healed_s: float | None = None  # the last time
        self._shown = 0  # seconds of the load
        self._second = 0  # the last one that was shown
        self._ended: dict[str, str] = {}  # members that ended by themselves, and their last words
        self._next_check_s = CHECK_EVERY_S
        self._stopped_s: float | None = None  # when a violation ended the schedule

    def go(self) -> dict[str, Any]:
        """The result, but for the command. Raises what keeps it from being had."""
        began = datetime.datetime.now(datetime.timezone.utc)
        with contextlib.ExitStack() as stack:
            self._target = stack.enter_context(self._plan.target())
            version = self._target.version()
            checks_sharing = self._dealer is not None and self._dealer.wait_for_start()
            scenario = self._plan.scenario or Scenario("", "", (), (), {})
            if self._plan.workloads:
                self._load = stack.enter_context(
                    Load(
                        self._plan.clients,
                        self._target.endpoints,
                        self._plan.workloads,
                        self._plan.seed,
                        self._plan.rate,
                        self._recoveries,
                        self._history.next_load(),
                        self._target.zookeeper,
                    )
                )
            self._began = time.monotonic()
            stack.enter_context(self._overload.recording(self._clock))
            if self._load is not None:
                self._load.began = self._began
            self._leaders = stack.enter_context(LeaderWatch(self._target.addresses, self._clock, EVERY_S if self._load else SELDOM_S))
            self._service = stack.enter_context(
                contextlib.closing(
                    Service(scenario.programs, scenario.properties, self._target, self._plan.members, self._clock, self._wait, scenario.lease_max_s)
                )
            )
            self._nemesis = Nemesis(
                self._schedule, self._target.faults, self._target.members, self._service.copies, self._clock, self._leaders.now, self, self._plan.versions
            )
            self._nemesis.service = self._service
            self._play(os.path.dirname(os.path.abspath(scenario.path)) if checks_sharing else None)
            seconds = self._clock()
            properties = self._judge_properties(seconds)
            verdicts = self._judge_load()
            if len(self._target.addresses) > 1:
                properties.append(compared(self._plan.clients, dict(zip(self._target.addresses, self._target.endpoints, strict=True))))
            leaders = self._leaders.spans()
        properties = [self._overload.applied(one) for one in properties]
        verdict = worst([one["verdict"] for one in (*verdicts, *properties)])
        judged = {one["workload"] for one in verdicts}
        # A run cannot pass if a workload has no verdict, if none of its faults had an effect, or if it stopped early.
        self._history.is_conclusive = not (
            judged < set(self._plan.workloads)
            or self._stopped_s is not None
            or bool(self.played.faults) > any(had_effect(fault, bool(verdicts)) for fault in self._nemesis.records)
        )
        if verdict == "PASS" and not self._history.is_conclusive:
            verdict = "INVALID"
        length = text_of(self._schedule.seconds) + ("" if self._stopped_s is None else f", stopped after {self._stopped_s:.0f} s")
        return {
            "format": 1,
            "title": f"{self._plan.title}, {length}",
            "began": began.strftime("%Y-%m-%dT%H:%M:%SZ"),
            "seconds": round(seconds, 3),
            "seed": self._plan.seed,
            "command": "",
            "server": {"kind": self._plan.server.kind if self._plan.server else "running", "version": version},
            "members": list(self._target.addresses),
            "verdict": verdict,
            "clients": self._load.seconds if self._load is not None else [],
            "leaders": leaders,
            "faults": self._nemesis.records,
            "recoveries": self._recoveries.records(),
            "verdicts": verdicts,
            "properties": properties,
            "reduced": None,
            "cpu_waits": self._overload.samples,
            "service": self._service.summary,
        }

    def _play(self, directory: str | None) -> None:
        """Blocks until the last fault has been healed and can be judged. With the scenario's `directory`, it looks for shared resources."""
        is_up = self._service.wait_until_up(self._display.line)
        if self._dealer is not None:
            self._wait(SHARES_WITHIN_S if self._service.copies else 0)
            is_up &= all(copy.is_running() or copy.spec.restart for copy in self._service.copies)
            self._dealer.up(is_up, "" if directory is None else self._service.shared_resource(directory))
        self._checks_sharing = directory is not None
        self._nemesis.postpone(self._clock())
        while (self._clock() < self._nemesis.end_s or self._advances_late()) and not self._stops_early():
            self._until(min(self._nemesis.end_s, self._clock() + CHECK_EVERY_S))
        progress = Progress(self._service.aim.lease_s() if self._service.copies else 0.0)
        while self._dealer is not None and not self._stops_early() and (dealt := self._dealer.next_round(progress, self._wait)):
            progress = self._play_round(dealt)
        self.played = self._nemesis.begun
        if self._nemesis.next_s is not None or not (self._dealer and self._has_settled):
            self._nemesis.heal()
            self._until_calm()

    def _play_round(self, dealt: Round) -> Progress:
        if not dealt.faults:
            is_over = self._service.calm_round()
            while not is_over() and not self._stops_early():
                self._wait(LOOK_EVERY_S)
            return Progress(self._service.aim.lease_s(), self._service.steps())
        missed = len(self._nemesis.missed)
        self._nemesis.extend(dealt.faults, self._plan.rest_s)
        while self._nemesis.next_s is not None and not self._stops_early():
            self._until(min(self._nemesis.next_s, self._clock() + CHECK_EVERY_S))
            self._nemesis.advance()
        if self._stopped_s is None:
            self._wait(REST_MIN_S)
            self._until_calm()
            self._has_settled = True
            self._next_check_s = 0.0  # a violation must be found before the next round
        return Progress(self._service.aim.lease_s(), has_missed=len(self._nemesis.missed) > missed)

    # ---- What the nemesis tells. ----

    def broken(self) -> None:
        self._recoveries.broken(self._clock())

    def happened(self, text: str) -> None:
        self._display.note(text)

    def healed(self, disk_was_full: bool) -> None:
        if disk_was_full:
            lift_alarms(list(self._target.addresses.values()))
        self._recoveries.healed(self._clock())
        self._healed_s = self._clock()
        self._display.note("healed")
        if self._load is not None:
            self._load.healed()

    # ---- Time. ----

    def _clock(self) -> float:
        return time.monotonic() - self._began

    def _until(self, end_s: float) -> None:
        """Carries out the schedule, and hears the clients, until then."""
        while (now := self._clock()) < end_s:
            due = self._nemesis.next_s
            self._hear(min(end_s, now + LOOK_EVERY_S, due if due is not None else end_s) - now)
            self._nemesis.advance()
            self._look_around()

    def _wait(self, seconds: float) -> None:
        """Does the same while the schedule stands still."""
        end_s = self._clock() + seconds
        while (left_s := end_s - self._clock()) > 0:
            self._hear(min(left_s, LOOK_EVERY_S))
            self._look_around()

    def _look_around(self) -> None:
        if (second := int(self._clock())) > self._second:
            self._second = second
            self._show_second()
            if self._checks_sharing and self._dealer is not None and (resource := self._service.shared_resource(None)):
                self._checks_sharing = False
                self._dealer.shares(resource)
        self._look_after_members()
        self._service.look_after(self._nemesis.down)

    def _advances_late(self) -> bool:
        """A stall of the machine must not skip the last faults. Returns whether they make the run longer."""
        self._nemesis.advance()
        return self._clock() < self._nemesis.end_s

    def _stops_early(self) -> bool:
        """Looks for the first violation, which also saves the state of the store. Returns true if there is one, and the plan asks to stop."""
        now = self._clock()
        if self._has_violation or now < self._next_check_s or not (self._plan.fail_fast or self._service.copies):
            return self._stopped_s is not None
        failed = (
            ENDS if self._ended else self._service.violation(self._nemesis.records, lambda verdict: str(self._overload.applied(verdict)["verdict"]) == "FAIL")
        )
        self._next_check_s = now + max(CHECK_EVERY_S, (self._clock() - now) / CHECK_SHARE_MAX)
        self._has_violation = failed is not None
        if failed is not None and self._plan.fail_fast:
            self._stopped_s = now
            self._display.line(f"stopping early, because this check failed: {failed}")
        return self._stopped_s is not None

    def _until_calm(self) -> None:
        """Until the last heal can be judged."""
        if (healed_s := self._healed_s) is None:
            return
        is_settled = self._service.settling(self._overload.extends_wait)
        latest_s = healed_s + self._plan.rest_s - 1.0 + LOOK_EVERY_S
        while (self._recoveries.waits and (self._clock() < latest_s or self._overload.extends_wait(healed_s, self._clock()))) or not (
            self._stops_early() or is_settled()
        ):
            self._wait(0.05)

    def _judge_load(self) -> list[dict[str, Any]]:
        if self._load is None:
            return []
        self._display.line("judging what the clients saw")
        self._load.finish()
        self._history.add_load(self._began)
        return self._load.verdicts

    def _hear(self, within_s: float) -> None:
        """Lets so much time go, or less if the clients say something."""
        if self._load is None:
            time.sleep(max(0.0, within_s))
        else:
            self._load.hear(within_s)

    def _show_second(self) -> None:
        """What came since the last time."""
        seconds = self._load.seconds if self._load is not None else []
        new, self._shown = seconds[self._shown :], len(seconds)
        said = [f"leader {self._leaders.latest() or 'none'}"]
        if new:
            said = [f"{sum(second['ok'] for second in new):6,} answered", f"p99 {max(second['p99_us'] for second in new) / 1000:.1f} ms", *said]
        self._display.second(self._clock(), ", ".join(said))

    def _look_after_members(self) -> None:
        for member in self._target.members:
            if member.name not in self._ended and member.name not in self._nemesis.down and not member.is_running():
                self._ended[member.name] = last_words(member)
                self._display.note(f"{member.name} has ended by itself")

    # ---- Verdicts. ----

    def _judge_properties(self, seconds: float) -> list[dict[str, Any]]:
        found = []
        self._recoveries.broken(seconds)
        if self._healed_s is not None and self._plan.workloads:
            found.append(self._recoveries.property())
        if self._target.members:
            found.append(
                {
                    "name": ENDS,
                    "verdict": "FAIL" if self._ended else "PASS",
                    "explanation": "\n".join(self._ended.values()),
                    "checked": len(self._target.members),
                    "unit": "members",
                }
            )
        of_service = self._service.judge(self._nemesis.records)
        self._history.add_service(self._service.evidence, len(found))
        return found + of_service
