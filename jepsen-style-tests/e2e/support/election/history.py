"""The record of one election under faults. All times are seconds since the start of the run."""

import dataclasses
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

from chaos.evidence import Write

PREFIX = "election/"
ELECTION = f"{PREFIX}leader"
WORK_KEY = f"{PREFIX}work"


@dataclasses.dataclass
class Term:
    """One leadership, as its process saw it."""

    language: str
    token: int
    from_s: float
    deadline_s: float  # the latest one that the library gave
    stopped_s: float = math.inf  # the process ended its work, or was killed

    @property
    def to_s(self) -> float:
        """The end of the leadership. A pause does not end it."""
        return min(self.deadline_s, self.stopped_s)

    def __str__(self) -> str:
        return f"{self.language} led with token {self.token} from {self.from_s:.3f} s to {self.to_s:.3f} s"


@dataclasses.dataclass(frozen=True)
class Attempt:
    """One fenced write of WORK_KEY, as its process saw it."""

    token: int
    called_s: float
    value: str
    acknowledged: bool


@dataclasses.dataclass(frozen=True)
class Injection:
    """A fault that was aimed at the leadership with this token."""

    kind: str
    token: int
    from_s: float
    to_s: float


@dataclasses.dataclass
class History:
    terms: list[Term] = dataclasses.field(default_factory=list)  # in the order of their starts
    attempts: list[Attempt] = dataclasses.field(default_factory=list)
    writes: Mapping[str, Sequence[Write]] = dataclasses.field(default_factory=dict)  # all changes under PREFIX, from the store
    injections: Sequence[Injection] = ()

    def add_process(self, language: str, lines: Iterable[str], origin_s: float, killed_s: float = math.inf) -> None:
        """Adds the output of one process, which e2e/support/candidates describes. `origin_s` is the boot clock at the start of the run."""
        term = None
        for line in lines:
            event, token, now_us, *left_us = line.split()
            now_s = int(now_us) / 1e6 - origin_s
            if event == "holds":
                if term is None:
                    term = Term(language, int(token), now_s, now_s, killed_s)
                    self.terms.append(term)
                term.deadline_s = max(term.deadline_s, now_s + int(left_us[0]) / 1e6)
            elif event == "stops":
                if term is not None:
                    term.stopped_s = now_s
                term = None
            else:
                self.attempts.append(Attempt(int(token), now_s, f"{token} {now_us}", {"wrote": True, "failed": False}[event]))
        self.terms.sort(key=lambda one: one.from_s)

    def add_running_process(self, language: str, lines: Sequence[str], origin_s: float) -> None:
        """Adds the output so far. The process may have stopped its work right after its last line, so a term ends there."""
        if lines:
            self.add_process(language, lines, origin_s, int(lines[-1].split()[2]) / 1e6 - origin_s)

    def successor(self, token: int) -> Term | None:
        """Returns the first term with a higher token."""
        return next((term for term in self.terms if term.token > token), None)


@dataclasses.dataclass(frozen=True)
class Place:
    """A candidate's key in the store."""

    key: str
    token: int
    language: str


def replay(writes: Mapping[str, Sequence[Write]]) -> Iterator[tuple[str, Write, list[Place]]]:
    """Yields each key and change in the order of revisions, with the election's queue after it. The first in the queue leads."""
    queue: dict[str, Place] = {}
    changes = [(key, write) for key in writes for write in writes[key]]
    for key, write in sorted(changes, key=lambda change: change[1].revision):
        if write.value is None:
            queue.pop(key, None)
        elif key.rpartition("/")[0] == ELECTION:  # a step-down request is one level deeper
            queue.setdefault(key, Place(key, write.revision, write.value))
        yield key, write, list(queue.values())


def latest_queue(writes: Mapping[str, Sequence[Write]]) -> list[Place]:
    """Returns the election's queue after all changes."""
    changes = list(replay({**writes, WORK_KEY: ()}))
    return changes[-1][2] if changes else []
