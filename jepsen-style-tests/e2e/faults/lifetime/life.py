"""One cluster with its operator and its users, and the checks that follow every step."""

import contextlib
import dataclasses
import time
from collections.abc import Iterator

from chaos.dice import Dice
from chaos.evidence import Interval, Line, Outcome
from chaos.run import ENDS
from chaos.store import credentials_for, using
from chaos.trial import Trial
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.checker import Rollback, outcome
from e2e.faults.lifetime.machines import Fleet
from e2e.faults.lifetime.resources import Resources
from e2e.faults.lifetime.users.archive import Archive
from e2e.faults.lifetime.users.elections import Elections
from e2e.faults.lifetime.users.ledger import Ledger
from e2e.faults.lifetime.users.rendering import Mirror, Rollouts
from e2e.faults.lifetime.users.user import CONFIG, PREFIXES, USER, User
from e2e.faults.lifetime.users.workloads import Workloads
from e2e.faults.lifetime.users.zookeeper import ZooKeeperClients


class Life(contextlib.ExitStack):
    """Its clients end with its block."""

    def __init__(self, trial: Trial, fleet: Fleet):
        super().__init__()
        self.trial = trial
        self.fleet = fleet
        self.admin = Admin(trial, fleet)
        self.dice = Dice(trial.seed)  # for the choices of the present step
        self.rollbacks: list[Rollback] = []
        self.full_disks: list[Interval] = []
        self._resources = Resources(fleet.permanent, trial.clock)
        self._settlings = 0
        self._unsettled: list[Line] = []
        self._add_user()
        self.ledger, self.archive, self.workloads = Ledger(self.admin), Archive(self.admin), Workloads(self.admin)
        self._users: list[User] = [
            self.ledger,
            Elections(self.admin),
            Rollouts(self.admin),
            Mirror(self.admin),
            ZooKeeperClients(self.admin),
            self.archive,
            self.workloads,
        ]
        self._began_s = trial.clock()

    def start(self) -> None:
        for user in self._users:
            self.enter_context(user).start()
            self.admin.on_tick.append(user.assert_alive)
        self.admin.on_tick.append(self._resources.tick)
        self.admin.faults.programs = [program for user in self._users for program in user.programs]
        self._settle()

    @contextlib.contextmanager
    def step(self, name: str, seed: int) -> Iterator[None]:
        """Injects faults during the block. Then waits until the cluster is whole, doctor is silent and every client works."""
        self.trial.happened(name)
        self.dice, began = Dice(seed), time.monotonic()
        self.resume_faults()
        try:
            yield
            self._settle()
        except TimeoutError as error:
            raise TimeoutError(f"{name}: {error}") from None
        finally:
            self.trial.happened_to([name], "operator", name, began, time.monotonic())

    def resume_faults(self) -> None:
        self.admin.faults.begin(int(self.dice.between(0, 1 << 30)))

    def before_rollback(self) -> None:
        """Ends the faults, and the checks that cannot follow the data back in time."""
        self.admin.wait_calm()
        self.admin.wait_members()
        for user in self._users:
            user.before_rollback()

    def after_rollback(self) -> None:
        for user in self._users:
            user.after_rollback()

    def reload_certificates(self) -> None:
        """Makes the scenario's own calls read root's TLS files again."""
        self.enter_context(using(dataclasses.replace(credentials_for(self.fleet.endpoints[0])), [*self.fleet.endpoints, *self.fleet.client_endpoints]))

    def finish(self) -> None:
        """Makes the checks that need a healthy cluster."""
        self.before_rollback()
        self.archive.verify()
        self.trial.compare({machine.name: machine.client_address for machine in self.fleet.switched_on()})

    def add_verdicts(self) -> None:
        """Checks what was recorded, also if the run was cut short."""
        admin = self.admin
        outcomes: dict[str, Outcome] = {ENDS: outcome(admin.faults.exits, len(self.fleet.members), "members")}
        outcomes["doctor is silent, and every client works without a restart"] = outcome(self._unsettled, self._settlings, "times")
        if admin.findings_expected:
            outcomes["doctor names each lasting fault"] = outcome(admin.findings_missed, admin.findings_expected, "faults")
        for user in self._users:
            outcomes |= user.check(self.rollbacks)
        for name, one in outcomes.items():
            self.trial.add(one.to_dict(name))
        self.workloads.add_verdicts()
        self._resources.report(self.trial, self.workloads.operations, (self._began_s, self.trial.clock()), self.full_disks)

    def _settle(self) -> None:
        self.admin.wait_calm()
        self.admin.wait_members()
        since_s = self.trial.clock()
        self._settlings += 1
        try:
            for user in self._users:
                user.wait_working(since_s)
            self.admin.expect_silence()
        except TimeoutError as error:
            self._unsettled.append((self.trial.clock(), str(error)))
            raise

    def _add_user(self) -> None:
        self.fleet.issue_certificate(USER)
        for words in (
            ("role", "add", USER),
            ("user", "add", USER, "--no-password"),
            ("user", "grant-role", USER, USER),
            *(("role", "grant-permission", USER, "readwrite", prefix, "--prefix") for prefix in PREFIXES),
            ("config", "grant", CONFIG, f"--reader={USER}", f"--writer={USER}"),
        ):
            self.admin.repeat(*words, until=lambda done: done.status == 0 or "already exists" in done.output)
