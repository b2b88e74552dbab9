"""Candidates in C++, C and Python share one election, make fenced writes, and hand over every few seconds."""

import contextlib
import dataclasses
import time
from collections.abc import Mapping, Sequence

from chaos.evidence import Keys, Outcome
from chaos.witness import Witness
from cluster import HANG_LIMIT_S
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.checker import Rollback, outcome
from e2e.faults.lifetime.users.user import User
from e2e.support.candidates import LANGUAGES, Candidates
from e2e.support.election.checker import EXCLUSIVE, FENCED, RISING, check
from e2e.support.election.history import ELECTION, PREFIX, WORK_KEY, History

TTL_S = 4
HAND_OVER_EVERY_S = 2.0


class Elections(User):
    """A witness records the store's history of the election. A rollback ends that history, so each cluster gets a new witness."""

    def __init__(self, admin: Admin):
        super().__init__(admin)
        self._origin_s = time.clock_gettime(time.CLOCK_BOOTTIME) - self.clock()
        self._witnessing = contextlib.ExitStack()
        self._witness: Witness | None = None
        self._witnessed_from_s = 0.0
        self._fenced: list[Outcome] = []

    def start(self) -> None:
        self.after_rollback()
        candidates = Candidates(self.admin.trial.program, self.fleet.directory)
        for language in LANGUAGES:
            self._launch(language, candidates.command(language, ELECTION, TTL_S, work_key=WORK_KEY), candidates.environment)
        self._repeat(lambda: self._run_ctl("elect", "--step-down", ELECTION), HAND_OVER_EVERY_S)

    def wait_working(self, since_s: float) -> None:
        for program in self.programs:
            self.admin.until(
                lambda one=program: any(at_s > since_s and text.startswith("wrote") for at_s, text in one.lines[-50:]),
                f"the candidate in {program.name} to lead and write",
            )

    def before_rollback(self) -> None:
        assert self._witness is not None
        attempts = [attempt for attempt in self._history().attempts if attempt.called_s > self._witnessed_from_s]
        assert all(self._witness.catch_up(HANG_LIMIT_S).values()), "cannot record all writes of the election"
        writes = self._witness.writes()
        self._witness = None
        self._witnessing.close()
        # A value that the witness found at its start was written under an earlier queue.
        writes[WORK_KEY] = [write for write in writes.get(WORK_KEY, ()) if write.at_s > self._witnessed_from_s]
        self._fenced.append(check(History(attempts=attempts, writes=writes), ())[FENCED])

    def after_rollback(self) -> None:
        addresses = [machine.client_address for machine in self.fleet.permanent if machine in self.fleet.voters]
        self._witness = self._witnessing.enter_context(Witness(addresses, [Keys(PREFIX, is_prefix=True)], self.clock))
        self._witnessed_from_s = self.clock()

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        whole = check(dataclasses.replace(self._history(), attempts=[]), ())
        fenced = outcome([event for one in self._fenced for event in one.events], sum(one.checked for one in self._fenced), "writes")
        return {f"elections: {name}": one for name, one in {EXCLUSIVE: whole[EXCLUSIVE], RISING: whole[RISING], FENCED: fenced}.items()}

    def __exit__(self, *failure: object) -> None:
        self._witnessing.close()
        super().__exit__(*failure)

    def _history(self) -> History:
        history = History()
        for program in self.programs:
            history.add_running_process(program.name, [text for _, text in program.lines], self._origin_s)
        return history
