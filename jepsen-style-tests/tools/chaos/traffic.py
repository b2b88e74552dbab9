"""The requests of the user's programs, as the relay has decoded them: which copy wrote each revision, and the programs' work loops."""

import collections
import dataclasses
import re
import threading
from typing import Collection, Mapping, Sequence

from cluster import Faults

from chaos.evidence import Keys
from chaos.scenario import TREE

NAMES_MAX = 2000  # that are kept for learning the work loops
REVISIONS_MAX = 20  # the latest of each of them
SIBLINGS_MAX = 5  # more keys than this in one directory are taken for data, and count as one request


@dataclasses.dataclass(frozen=True)
class Step:
    """One request of a program. `pattern` is its method and key, with `*` for the parts that vary."""

    program: str
    pattern: str
    changed: bool  # it has changed the store
    recurs: bool  # otherwise a process sends it only when it starts or takes over
    is_watched: bool = False  # a property checks its key


def pattern_of(name: str) -> str:
    """Returns the name with `*` for the rest of each part of its key, from the first word that contains a digit."""
    method, space, key = name.partition(" ")
    return method + space + re.sub(r"[A-Za-z]*\d[^/]*", "*", key)


def _key_of(name: str) -> str:
    """Returns the key of a request. ZooKeeper's methods begin with a small letter, and name nodes."""
    key = name.partition(" ")[2]
    return TREE + key[1:] if name[:1].islower() else key


def _directory(pattern: str) -> str:
    return pattern.rpartition("/")[0] + "/*" if "/" in pattern else pattern.partition(" ")[0] + " *"


class Traffic:
    """Without a relay it knows nothing. `programs` has the program of each copy, and `watched` the properties' keys. Any thread may use it."""

    def __init__(self, relay: Faults | None, programs: Mapping[str, str], watched: Sequence[Keys] = ()):
        self._watched = watched
        self._watched_patterns: set[str] = set()
        self._revisions: dict[str, collections.deque[int]] = collections.defaultdict(lambda: collections.deque(maxlen=REVISIONS_MAX))  # by pattern
        self._relay = relay
        self._programs = programs
        self._lock = threading.Lock()
        self._writers: dict[int, str] = {}
        self._unanswered: set[int] = set()
        self._counts: dict[tuple[str, str, bool], int] = {}  # by copy, pattern and `changed`, in the order of their first use
        if relay is not None:
            relay.observe_requests()

    def collect(self) -> None:
        """Takes the latest requests from the relay."""
        with self._lock:
            for request in self._relay.take_requests() if self._relay is not None else ():
                if request.revision:
                    self._writers.setdefault(request.revision, request.program)
                    if request.is_lost:
                        self._unanswered.add(request.revision)
                name = request.program, pattern_of(request.name), request.changed
                if name in self._counts or len(self._counts) < NAMES_MAX:
                    self._counts[name] = self._counts.get(name, 0) + 1
                    self._revisions[name[1]].append(request.revision)
                    if any(_key_of(request.name) in keys for keys in self._watched):
                        self._watched_patterns.add(name[1])

    def writer_of(self, revision: int) -> str | None:
        """Returns the copy that has written the revision, if that was collected."""
        return self._writers.get(revision)

    def is_unanswered(self, revision: int) -> bool:
        """Returns true if the relay has discarded the answer to the write of this revision."""
        return revision in self._unanswered

    def steps(self, watched_revisions: Collection[int] = ()) -> list[Step]:
        """Returns the different requests so far, in the order of their first use. A transaction can write a watched key beside the one
        in its name, which the revisions of these keys show."""
        self.collect()
        with self._lock:
            seen = [(self._programs[copy], copy, pattern, changed, count) for (copy, pattern, changed), count in self._counts.items()]
            watched = self._watched_patterns | {pattern for pattern, revisions in self._revisions.items() if any(one in watched_revisions for one in revisions)}
        siblings = collections.Counter((program, _directory(pattern)) for program, pattern in {(one[0], one[2]) for one in seen})
        counts: dict[tuple[str, str, bool, bool], collections.Counter[str]] = collections.defaultdict(collections.Counter)
        for program, copy, pattern, changed, count in seen:
            is_data = siblings[program, _directory(pattern)] > SIBLINGS_MAX and Keys(_key_of(pattern)) not in self._watched
            counts[program, _directory(pattern) if is_data else pattern, changed, pattern in watched][copy] += count
        return [Step(program, pattern, changed, max(by_copy.values()) > 1, is_watched) for (program, pattern, changed, is_watched), by_copy in counts.items()]
