"""The operator's means: conclavectl, the service manager and waits. Faults and clients go on during all of them."""

import dataclasses
import json
import signal
import time
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from chaos.evidence import Line
from chaos.trial import Trial
from cluster import HANG_LIMIT_S
from e2e.faults.lifetime.background_faults import BackgroundFaults
from e2e.faults.lifetime.machines import Fleet, Machine
from e2e.support.ctl import Started, tool_environment

T = TypeVar("T")

TICK_S = 0.05
ASK_EVERY_S = 1.0
ANNOUNCE_AFTER_S = 5.0
ANNOUNCEMENT_MAX = 300  # characters


@dataclasses.dataclass(frozen=True)
class Done:
    """A command that has ended."""

    status: int
    output: str  # both streams

    def json(self) -> dict[str, Any]:
        """Returns the JSON object that the command has printed, or an empty one."""
        return next((json.loads(line) for line in self.output.splitlines() if line.startswith("{")), {})

    def problems(self) -> str:
        """Returns the output without the checks that doctor has passed."""
        return "\n".join(line for line in self.output.splitlines() if not line.startswith(("ok ", "skipped ")))


def ctl_environment(fleet: Fleet, user: str) -> dict[str, str]:
    """Returns the variables with which a program connects as the user, through the links that faults reach."""
    return tool_environment() | fleet.environment_of(user) | {"XDG_CONFIG_HOME": fleet.directory, "ETCDCTL_COMMAND_TIMEOUT": "5s", "ETCDCTL_DIAL_TIMEOUT": "3s"}


class Admin:
    """Only the main thread may use this. A wait raises TimeoutError if the hang limit passes without a fault."""

    def __init__(self, trial: Trial, fleet: Fleet):
        self.trial = trial
        self.fleet = fleet
        self.faults = BackgroundFaults(trial, fleet)
        self.on_tick: list[Callable[[], None]] = []
        self.archive = f"{fleet.directory}/archive"
        self.findings_expected = 0
        self.findings_missed: list[Line] = []

    # ---- Waits ----

    def sleep(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while True:
            self.faults.tick()
            for tick in self.on_tick:
                tick()
            if (left := deadline - time.monotonic()) <= 0:
                return
            time.sleep(min(left, TICK_S))

    def until(self, condition: Callable[[], T], what: str | Callable[[], str], every_s: float = 0.2) -> T:
        """Returns the first true result of `condition`. `what` may be a function, to describe the last attempt."""
        began, is_announced = time.monotonic(), False
        describe = (lambda: what) if isinstance(what, str) else what
        while not (result := condition()):
            waited_s = time.monotonic() - max(began, self.faults.healed_s) if self.faults.is_calm else 0
            if waited_s > HANG_LIMIT_S:
                raise TimeoutError(f"not within {HANG_LIMIT_S} s: {describe()}")
            if waited_s > ANNOUNCE_AFTER_S and not is_announced:
                is_announced = True
                self.trial.happened(f"  waiting for {' '.join(describe().split())[:ANNOUNCEMENT_MAX]}")
            self.sleep(every_s)
        return result

    def wait_calm(self) -> None:
        """Blocks until no fault is in force. No other begins afterwards."""
        self.faults.begin_no_more()
        self.until(lambda: self.faults.is_calm, "the end of the fault", TICK_S)

    # ---- conclavectl ----

    def run(self, *words: str, via: Sequence[Machine] = ()) -> Done:
        """Runs conclavectl as root once, by default with the addresses of all machines that are on."""
        endpoints = ",".join(machine.client_url for machine in via or self.fleet.switched_on() or self.fleet.voters)
        process = Started([self.fleet.ctl, *words], ctl_environment(self.fleet, "root") | {"ETCDCTL_ENDPOINTS": endpoints})
        try:
            self.until(lambda: process.poll() is not None, f"the end of conclavectl {' '.join(words)}", 0.02)
            return Done(process.returncode, process.output())
        finally:
            process.close()

    def must(self, *words: str) -> Done:
        """Runs a command that no fault can make fail."""
        done = self.run(*words)
        assert done.status == 0, f"conclavectl {' '.join(words)} exited with status {done.status}: {done.output}"
        return done

    def repeat(self, *words: str, via: Sequence[Machine] = (), until: Callable[[Done], bool] = lambda done: done.status == 0) -> Done:
        """Repeats a command until it succeeds, or until its result is the expected one."""
        last = Done(0, "")

        def attempt() -> bool:
            nonlocal last
            last = self.run(*words, via=via)
            return until(last)

        self.until(attempt, lambda: f"conclavectl {' '.join(words)}, which last exited with status {last.status}: {last.problems()}", ASK_EVERY_S)
        return last

    # ---- doctor ----

    def expect_finding(self, check: str, machine: Machine | None = None) -> None:
        """Blocks until this check of doctor reports a fault, about this machine. A miss is recorded, and the run goes on."""

        def names_it(done: Done) -> bool:
            return any(
                finding["severity"] in ("warning", "critical") and (machine is None or machine.node_name in f"{finding['member']} {finding['text']}")
                for one in done.json().get("checks", ())
                if one["name"] == check
                for finding in one["findings"]
            )

        self.findings_expected += 1
        try:
            self.repeat("doctor", "-w", "json", until=names_it)
        except TimeoutError:
            self.findings_missed.append((self.trial.clock(), f"no finding of the check `{check}`" + (f" about {machine.node_name}" if machine else "")))
            self.trial.happened(self.findings_missed[-1][1])

    def expect_silence(self) -> None:
        """Blocks until doctor finds nothing in the cluster and its archive."""
        self.repeat("doctor", f"--backup={self.archive}")

    # ---- Machines ----

    def stop(self, machine: Machine) -> None:
        """Stops the service, as `systemctl stop` does."""
        machine.is_on = False
        if machine.is_running():
            machine.send_signal(signal.SIGTERM)
            self.until(lambda: not machine.is_running(), f"{machine.name} to exit after SIGTERM", TICK_S)
            self.faults.note_crash(machine)

    def switch_off(self, machine: Machine) -> None:
        """Ends the machine without notice."""
        machine.is_on = False
        machine.kill()

    def start(self, *machines: Machine) -> None:
        for machine in machines:
            machine.is_on = True
            machine.start()

    def wait_ready(self, *machines: Machine) -> None:
        """Blocks until each machine votes, or serves as a replica."""
        for machine in machines:
            self.until(
                lambda one=machine: one.is_healthy(1),
                lambda one=machine: f"{one.name} to pass /readyz, which says {one.request('/readyz')}; its log ends with\n{one.log_tail()[-1500:]}",
            )

    def restart(self, machine: Machine) -> None:
        self.stop(machine)
        self.start(machine)
        self.wait_ready(machine)

    def nodes(self, via: Sequence[Machine] = ()) -> dict[str, dict[str, Any]]:
        """Returns the nodes of `cluster status` by name."""
        return {node["name"]: node for node in self.repeat("cluster", "status", "-w", "json", via=via).json()["nodes"]}

    def wait_members(self) -> None:
        """Blocks until the cluster consists of exactly the fleet's voters and its replica, at their present addresses."""
        wanted = {machine.node_name: ("voter", [machine.peer_url]) for machine in self.fleet.voters}
        wanted[self.fleet.replica.node_name] = ("replica", [self.fleet.replica.peer_url])
        self.wait_ready(*self.fleet.voters, self.fleet.replica)
        self.repeat(
            "cluster",
            "status",
            "-w",
            "json",
            via=self.fleet.voters,
            until=lambda done: wanted == {node["name"]: (node["role"], node["peer_urls"]) for node in done.json().get("nodes", ())},
        )
