"""The workloads of conclave-chaos, in rounds. Their checkers cannot follow a rollback, and a round's end also deletes its keys."""

import contextlib
import itertools
import time
from typing import Any

from chaos.load import Load, workloads_of
from chaos.recovery import Recoveries
from chaos.run import worst
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.users.user import User

ROUND_S = 180  # a round ends with the first step that ends later
FINISH_MAX_S = 300  # the waits of the program's last phase together


class Workloads(User):
    def __init__(self, admin: Admin):
        super().__init__(admin)
        self.operations: list[tuple[float, int]] = []  # how many were acknowledged in the second before each time
        self._program = admin.trial.program("conclave-chaos-clients")
        self._seeds = itertools.count(admin.trial.seed * 1000)
        self._running = contextlib.ExitStack()
        self._load: Load | None = None
        self._began_s = 0.0
        self._verdicts: dict[str, dict[str, Any]] = {}  # of all rounds, by name
        admin.on_tick.append(self._hear)

    def start(self) -> None:
        if self._load is None:
            self._load = self._running.enter_context(
                Load(
                    self._program, self.fleet.client_endpoints, workloads_of(self._program), next(self._seeds), self.admin.trial.options.rate, Recoveries((), 0)
                )
            )
            self._load.began, self._began_s = time.monotonic() - self.clock(), self.clock()

    def wait_working(self, since_s: float) -> None:
        """Also begins a new round if one is due."""
        if self.clock() > self._began_s + ROUND_S:
            self.before_rollback()
        self.start()

    def before_rollback(self) -> None:
        """Ends the round, and checks it."""
        if (load := self._load) is None:
            return
        ended_s = self.clock()
        load.begin_finish()
        while not load.is_over:
            assert self.clock() < ended_s + FINISH_MAX_S, f"the workloads gave no verdicts within {FINISH_MAX_S} s"
            self.admin.sleep(0.1)
        self._end_round(ended_s)

    def add_verdicts(self) -> None:
        for verdict in self._verdicts.values():
            self.admin.trial.add(verdict)

    def __exit__(self, *_: object) -> None:
        if self._load is not None:
            self._end_round(self.clock())

    def _hear(self) -> None:
        while self._load is not None and self._load.hear(0) is not None:
            pass

    def _end_round(self, ended_s: float) -> None:
        assert self._load is not None
        load, self._load = self._load, None
        self._running.close()
        seconds = [row for row in load.seconds if row["at_s"] <= ended_s]
        self.operations += [(row["at_s"], row["ok"]) for row in seconds]
        self.admin.trial.clients_did([row | {"at_s": row["at_s"] + load.began} for row in seconds])
        for verdict in load.verdicts:
            name = f"{verdict['workload']}: {verdict['checker']}"
            earlier = self._verdicts.get(name, verdict | {"checked": 0})
            kept = earlier if worst([earlier["verdict"], verdict["verdict"]]) == earlier["verdict"] else verdict
            self._verdicts[name] = kept | {"name": name, "checked": earlier["checked"] + verdict["checked"]}
