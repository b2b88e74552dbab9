"""Aims faults at the copy of a user's program that leads, and finds out how long they must last to outlive its lease."""

import contextlib
import itertools
import math
import threading
import time
from typing import Callable, Sequence

from chaos.evidence import Write, named_in
from chaos.overload import AMPLE_S
from chaos.probes import ProbedLeadership
from chaos.programs import Program
from chaos.safety import OneLeader, numbered
from chaos.scenario import LEASE_MAX_S
from chaos.store import NoAnswer, ask_any, decoded, prefix_range
from chaos.take_over import LEASE_ASSUMED_S, take_over_s
from chaos.target import Refused
from chaos.witness import Witness

LEASES_READ_MAX = 200
TAKE_OVER_S = 3.0  # how long to wait for a successor after the lease, in a fault that requires none
LEADER_WITHIN_S = 10.0  # for the first leader of a service that is ready
ELECTION_S = 3.0  # a fault of a member can cause an election, after which each lease has its whole TTL again
OUTAGE_LEASES = 1.5  # a client that cannot reach the store may give up its lease only some time after the TTL
LEASE_WITHIN_S = 1.0  # for the first lease to appear
PROBE_MIN_S = 0.5
RECENT = 20  # writes


def longest_lease_s(addresses: Sequence[str], max_s: float) -> float | None:
    """Returns the longest TTL of the store's leases, up to `max_s`. Returns None if there is none, or if no member answers."""
    ttls = []
    with contextlib.suppress(NoAnswer):
        leases = ask_any(addresses, "lease/leases", 0).get("leases", [])
        for lease in leases[:: len(leases) // LEASES_READ_MAX + 1]:
            ttls.append(int(ask_any(addresses, "lease/timetolive", 0, ID=lease["ID"]).get("grantedTTL", 0)))
    return max((ttl for ttl in ttls if 0 < ttl <= max_s), default=None)


class Leadership:
    """Finds out which copy uses which fencing token of one property. A context manager.

    `writer_of` returns the copy that the relay saw write a revision. Without the relay, the name of the copy may be in the values that it
    writes, or in the key that was created at the token's revision. Otherwise `find` pauses copies and looks whether the writes go on."""

    def __init__(
        self, wanted: OneLeader, witness: Witness, addresses: Sequence[str], copies: Sequence[Program], writer_of: Callable[[int], str | None] = lambda _: None
    ):
        self.wanted = wanted
        self._writer_of = writer_of
        self.owners: dict[int, str] = {}  # by token
        self._witness = witness
        self._addresses = addresses
        self._copies = copies
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._follow, daemon=True)

    def __enter__(self) -> "Leadership":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def token(self) -> int | None:
        """Returns the highest recent token."""
        return max((token for _, token in self._recent()), default=None)

    def find(self, candidates: Sequence[Program], lease_s: float) -> str | None:
        """Returns the name of the candidate that leads, or None if that cannot be found out. May pause candidates for a moment."""
        token = self.token()
        if token is None:
            return None
        self._look_up(token)
        if token not in self.owners and (found := self._probe(candidates, token, lease_s)) is not None:
            self.owners[token] = found.name
        written_s = max((write.at_s for write, its in self._recent() if its == token), default=math.inf)
        has_restarted = any(copy.name == self.owners.get(token) and copy.lives[-1].from_s > written_s for copy in self._copies)
        return None if has_restarted else self.owners.get(token)

    def _recent(self) -> list[tuple[Write, int]]:
        return numbered(self.wanted.token, self._witness.latest(self.wanted.key, RECENT))

    def _follow(self) -> None:
        tried: set[int] = set()
        while not self._stop.wait(0.1):
            tried |= {token for token in {token for _, token in self._recent()} - tried if self._look_up(token)}

    def _look_up(self, token: int) -> bool:
        """Looks for a name. Returns False if the store did not answer."""
        names = [copy.name for copy in self._copies]
        writes = [write for write, its in self._recent() if its == token]
        writers = (self._writer_of(write.revision) for write in writes if not self.wanted.writer)
        name = self.owners.get(token) or next(filter(None, writers), None) or named_in(" ".join(write.value or "" for write in writes), names)
        if name is None and 0 < token < 2**63:
            try:
                found = ask_any(self._addresses, "kv/range", 0, min_create_revision=token, max_create_revision=token, **prefix_range(""))
            except NoAnswer:
                return False
            pairs = [pair for pair in found.get("kvs", ()) if "lease" in pair or len(found["kvs"]) == 1]
            name = named_in(" ".join(decoded(pair.get("value", "")) for pair in pairs), names) or next(
                (last for pair in pairs if (last := decoded(pair["key"]).rpartition("/")[2]) in names and "-" in last), None
            )
        if name is not None:
            self.owners.setdefault(token, name)
        return True

    def _probe(self, candidates: Sequence[Program], token: int, lease_s: float) -> Program | None:
        """Searches by halves. Only writes that go on count as proof, because writes can stop for many reasons."""
        times_s = [write.at_s for write, _ in self._recent()]
        gaps_s = sorted(after - before for before, after in itertools.pairwise(times_s))
        probe_s = min(max(PROBE_MIN_S, 4 * gaps_s[len(gaps_s) // 2] if gaps_s else 0), lease_s / 2)  # a probe must not cost the lease
        suspects = list(candidates)
        while suspects:
            halves = filter(None, (suspects[: len(suspects) // 2], suspects[len(suspects) // 2 :]))
            suspects = next((half for half in halves if self._writes_without([one for one in candidates if one not in half], token, probe_s)), [])
            if len(suspects) == 1:
                return suspects[0]
        return None

    def _writes_without(self, paused: Sequence[Program], token: int, within_s: float) -> bool:
        for copy in paused:
            copy.pause()
        try:
            deadline = time.monotonic() + within_s
            revision = max(filter(None, self._witness.catch_up(within_s).values()), default=None)
            while revision is not None and time.monotonic() < deadline:
                if sum(write.revision > revision and its == token for write, its in self._recent()) > 1:  # one may have been in flight
                    return True
                time.sleep(0.02)
            return False
        finally:
            for copy in paused:
                copy.resume()


class Aim:
    """What the nemesis needs to know about a service. Faults aim at its `leaderships` in turn."""

    def __init__(
        self, leaderships: Sequence[Leadership | ProbedLeadership], addresses: Sequence[str], copies: Sequence[Program], lease_max_s: float = LEASE_MAX_S
    ):
        self._lease_max_s = lease_max_s
        self._turns = itertools.cycle(leaderships)
        self._leadership = leaderships[0] if leaderships else None
        self._addresses = addresses
        self._copies = copies
        self.longest_seen_s = 0.0  # of the leases in the store
        self._guesses = itertools.cycle(copies)

    def leading_copy(self, down: set[str]) -> str:
        """Returns the name of the copy that leads. If that cannot be found out, the copies take turns."""
        self._leadership = next(self._turns, None)
        if self._leadership is None:
            raise Refused("cannot aim at the leading copy: the service has no property one-leader or leader-probe")
        deadline = time.monotonic() + max(LEADER_WITHIN_S, self._leadership.wanted.lease)
        while self._leadership.token() is None and time.monotonic() < deadline:
            time.sleep(0.05)
        return self._leadership.find(self._running(down), self._read_lease_s()) or next(self._guesses).name

    def standby_copies(self, down: set[str]) -> list[str]:
        """Returns the names of all copies but the one that leads."""
        leading = self.leading_copy(down)
        return [copy.name for copy in self._copies if copy.name != leading]

    def known_leader(self) -> str | None:
        """Returns the copy that leads, if that is known without pausing any."""
        return self._leadership.find([], 0) if self._leadership is not None else None

    def lease_outlived(self, hit: set[str], down: set[str], is_outage: bool = False, successor_s: float | None = None) -> Callable[[], bool] | None:
        """To be called just before a fault hits these copies or members. Returns a function that says whether the leases have expired, or
        another copy has taken over from one that is hit. Returns None if there are no leases to wait for.

        If the fault requires a successor, `successor_s` is the longest time that the scenario allows for a recovery and a start."""
        leadership = self._leadership
        token = leadership.token() if leadership is not None else None
        lease_s = self._read_lease_s()
        if not lease_s:
            return None
        # A hand-over counts only if the old leader is known.
        if leadership is not None and (not any(copy.name in hit for copy in self._copies) or leadership.find(self._running(down), lease_s) not in (None, *hit)):
            leadership = None
        margin_s = 0.5 if leadership is None else max(TAKE_OVER_S, leadership.wanted.within)
        if not is_outage and not any(copy.name in hit for copy in self._copies):
            margin_s += ELECTION_S
        if leadership is not None and successor_s is not None and any(copy.name not in hit | down for copy in self._copies):
            margin_s = take_over_s(lease_s, successor_s, 0) + AMPLE_S  # so long that no overload explains a miss
        deadline = time.monotonic() + lease_s * (OUTAGE_LEASES if is_outage else 1) + margin_s

        def is_outlived() -> bool:
            if leadership is not None and token is not None and (leadership.token() or token) > token:
                leadership.find(self._running(hit | down), lease_s)  # for the report
                return True
            return time.monotonic() >= deadline

        return is_outlived

    def lease_s(self) -> float:
        """Returns the longest TTL that the store has had in any call, or else the `lease` of the property, or else 0."""
        self.longest_seen_s = max(self.longest_seen_s, longest_lease_s(self._addresses, self._lease_max_s) or 0.0)
        return self.longest_seen_s or (self._leadership.wanted.lease if self._leadership is not None else 0.0)

    def _running(self, but: set[str]) -> list[Program]:
        return [copy for copy in self._copies if copy.name not in but and copy.is_running()]

    def _read_lease_s(self) -> float:
        if self._leadership is not None and self._leadership.wanted.lease:
            return self._leadership.wanted.lease
        # A service may take a lease only for each short use of a lock.
        deadline = time.monotonic() + LEASE_WITHIN_S
        while not self.lease_s() and time.monotonic() < deadline:
            time.sleep(0.02)
        return self.longest_seen_s or (LEASE_ASSUMED_S if self._leadership is not None else 0.0)
