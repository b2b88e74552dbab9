"""Asks the copies of a user's program whether they are ready, and whether they lead. Faults do not reach the commands that ask."""

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import threading
from typing import Callable, Sequence

from chaos.evidence import Answer, shortened
from chaos.leader_probe import LeaderProbe
from chaos.machine import Machine
from chaos.places import Places
from chaos.programs import Program

ANSWER_WITHIN_S = 5.0
OUTPUT_MAX = 1 << 20


class Probe:
    """A command for one copy, with the copy's placeholders and environment."""

    def __init__(self, run: Sequence[str], line: str, copy: Machine, places: Places):
        self.copy = copy
        self.said = ""  # the last result, for messages
        self._command = [places.filled(word, copy.name) for word in run]
        self._line = line

    def ask(self) -> bool:
        """Returns true if the command exits with 0 in time, and its output matches the pattern."""
        try:
            with (
                tempfile.TemporaryFile() as output,
                subprocess.Popen(
                    self._command, env=os.environ | self.copy.environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
                ) as process,
            ):
                try:
                    status = process.wait(ANSWER_WITHIN_S)
                finally:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(process.pid, signal.SIGKILL)
                text = "\n".join(os.pread(output.fileno(), OUTPUT_MAX, 0).decode(errors="replace").splitlines())
        except (OSError, subprocess.TimeoutExpired) as error:
            self.said = str(error)
            return False
        self.said = f"status {status}, output {shortened(text)!r}"
        return status == 0 and re.search(self._line, text, re.MULTILINE) is not None


class ProbedLeadership:
    """Records the answers for a `leader-probe`, on a thread for each copy. A context manager. For `Aim`, it acts as a `Leadership` whose
    token counts the changes of the leader."""

    def __init__(self, wanted: LeaderProbe, copies: Sequence[Machine], places: Places, clock: Callable[[], float]):
        self.wanted = wanted
        self.probes = [Probe(wanted.run, wanted.line, copy, places) for copy in copies if copy.spec.name == wanted.program]
        self.answers: dict[str, list[Answer]] = {probe.copy.name: [] for probe in self.probes}
        self._leaders: list[str] = []
        self._last_to_lead = ""
        self._clock = clock
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._follow, args=(probe,), daemon=True) for probe in self.probes]

    def __enter__(self) -> "ProbedLeadership":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def token(self) -> int | None:
        return len(self._leaders) or None

    def find(self, _candidates: Sequence[Program], _lease_s: float) -> str | None:
        """Returns the newest leader that still leads."""
        return next((name for name in reversed(self._leaders) if self.answers[name][-1].leads), None)

    def has_leader_since(self, since_s: float) -> bool:
        return any(answers[-1].leads and answers[-1].asked_s >= since_s for answers in self.answers.values() if answers)

    def _follow(self, probe: Probe) -> None:
        name = probe.copy.name
        led = False
        while not self._stop.wait(self.wanted.every):
            asked_s = self._clock()
            leads = not probe.copy.is_paused and probe.ask()
            self.answers[name].append(Answer(asked_s, self._clock(), leads))
            if leads and not led and self._last_to_lead != name:
                self._leaders.append(name)
            if leads:
                self._last_to_lead = name
            led = leads
