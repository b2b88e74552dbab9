"""The backup agent, which takes snapshots and prunes its archive many times in a run."""

import contextlib
import pathlib
import time
from collections.abc import Mapping, Sequence

from chaos.evidence import Outcome
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.checker import Rollback, outcome
from e2e.faults.lifetime.users.user import User
from e2e.support.backup_agent import Agent


class Archive(User):
    def __init__(self, admin: Admin):
        super().__init__(admin)
        self._running = contextlib.ExitStack()
        self._verified: Outcome = outcome((), 0, "timelines")

    def start(self) -> None:
        """Starts the agent of the installed release."""
        root = {name: value for name, value in self.fleet.environment.items() if name != "ETCDCTL_ENDPOINTS"}
        self._agent = self._running.enter_context(
            Agent(
                self.admin.archive,
                [f"https://{endpoint}" for endpoint in self.fleet.client_endpoints],
                "--interval=1s",
                "--snapshot-every=45s",
                "--keep=90s",
                environment=root,
                program=self.fleet.ctl,
            )
        )

    def upgrade(self) -> None:
        self._stop()
        self.start()

    def wait_working(self, since_s: float) -> None:
        since = time.time() - (self.clock() - since_s)
        self.admin.until(
            lambda: self._agent.metrics().get("restorable_timestamp_seconds", 0) > since,
            lambda: f"the backup agent to catch up; its log ends with\n{self._agent.log()[-1500:]}",
        )

    def catch_up(self) -> None:
        """Blocks until the archive can restore everything that has happened so far."""
        for _ in range(2):  # see Agent.catch_up
            self.wait_working(self.clock())

    def assert_alive(self) -> None:
        assert self._agent.process.poll() is None, f"the backup agent has exited: {self._agent.log()[-1500:]}"

    def verify(self) -> None:
        """Verifies one timeline at a time. Each restore adds one, so the whole archive of a long run could exceed the hang limit."""
        timelines = sorted(path.name for path in pathlib.Path(self.admin.archive).glob("timeline-*"))
        results = [self.admin.run("backup", "verify", self.admin.archive, f"--timeline={name}") for name in timelines]
        problems = [(self.clock(), line) for done in results if done.status for line in done.output.splitlines()]
        self._verified = outcome(problems, len(results), "timelines")

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        return {"backup: the archive passes `backup verify`": self._verified}

    def __exit__(self, *_: object) -> None:
        self._running.close()

    def _stop(self) -> None:
        self._agent.stop()
        self._running.close()
