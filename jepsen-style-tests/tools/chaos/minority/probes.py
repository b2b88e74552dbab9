"""Clients that stay on the healthy members, and record when each operation succeeds."""

import base64
import collections
import concurrent.futures
import contextlib
import itertools
import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from cluster import HANG_LIMIT_S

from chaos.minority.verdict import OPERATIONS, SESSION_S, Gap, longest_gap_s
from chaos.store import NoAnswer, ask, ask_any, encoded, reusing_connections

TICK_S = 0.05  # between writes, so it is the resolution of their gaps
OTHERS_EVERY, BALLAST_EVERY = 10, 2  # ticks
TIMEOUT_S = 5.0
CALLS_MAX = 500  # more than can start within the timeout
KEY = encoded("minority/key")


class Probes:
    """Starts calls at a fixed rate, so that a call which is lost with the leader does not hide the recovery.

    `members` are addresses by name. `ballast_kib` is added to the Raft log each second."""

    def __init__(self, members: Mapping[str, str], ballast_kib: int):
        self.errors: dict[str, str] = {}  # wrong answers, by member
        self._members = members
        self._ballast_bytes = round(ballast_kib * 1024 * TICK_S * BALLAST_EVERY)
        self._ballast_value = base64.b64encode(os.urandom(self._ballast_bytes)).decode()
        self._successes_s: dict[tuple[str, str], list[float]] = collections.defaultdict(list)  # by operation and member
        self._last_errors: dict[tuple[str, str], str] = {}
        self._leases: dict[str, str] = {}
        self._written = 0  # the revision of a recent acknowledged write
        self._stop = threading.Event()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Makes calls until the block ends. Raises NoAnswer if a member grants no lease."""
        self._leases = {name: ask_any([address], "lease/grant", HANG_LIMIT_S, TTL=SESSION_S)["ID"] for name, address in self._members.items()}
        with reusing_connections(list(self._members.values())), concurrent.futures.ThreadPoolExecutor(CALLS_MAX) as pool:
            ticks = pool.submit(self._tick, pool)
            try:
                yield
            finally:
                self._stop.set()
                ticks.result()

    def all_served(self) -> bool:
        """Returns true once each member has served each operation."""
        return all(self._successes_s[key] for key in itertools.product(OPERATIONS, self._members))

    def gaps(self, from_s: float, to_s: float) -> dict[str, Gap]:
        """Returns the longest gap of each operation on any member."""
        return {
            operation: max(
                Gap(longest_gap_s(self._successes_s[operation, name], from_s, to_s), name, self._last_errors.get((operation, name), ""))
                for name in self._members
            )
            for operation in OPERATIONS
        }

    def logged_bytes(self, from_s: float) -> int:
        """Returns the ballast that was acknowledged since then."""
        return self._ballast_bytes * sum(at_s > from_s for name in self._members for at_s in self._successes_s["ballast", name])

    def _tick(self, pool: concurrent.futures.Executor) -> None:
        turns = itertools.cycle(self._members)
        for tick in itertools.count():
            if self._stop.wait(TICK_S - time.monotonic() % TICK_S):
                return
            due = {"write": self._write} | ({} if tick % OTHERS_EVERY else {"read": self._read, "renew": self._renew, "campaign": self._campaign})
            for operation, name in itertools.product(due, self._members):
                pool.submit(self._record, operation, due[operation], name)
            if self._ballast_bytes and tick % BALLAST_EVERY == 0:
                pool.submit(self._record, "ballast", self._add_ballast, next(turns))

    def _record(self, operation: str, call: Callable[[str], None], name: str) -> None:
        try:
            call(name)
            self._successes_s[operation, name].append(time.monotonic())
        except NoAnswer as error:
            self._last_errors[operation, name] = str(error)

    def _ask(self, member: str, method: str, **fields: Any) -> dict[str, Any]:
        answer = ask(self._members[member], method, TIMEOUT_S, **fields)
        if "error" in answer:  # a stream reports it with status 200
            raise NoAnswer(str(answer["error"]))
        return answer

    def _write(self, name: str) -> None:
        self._written = int(self._ask(name, "kv/put", key=KEY)["header"]["revision"])

    def _read(self, name: str) -> None:
        written = self._written
        read = max((int(pair["mod_revision"]) for pair in self._ask(name, "kv/range", key=KEY).get("kvs", ())), default=0)
        if read < written:
            self.errors.setdefault(name, f"a linearizable read on {name} returned revision {read} after {written} was acknowledged")

    def _renew(self, name: str) -> None:
        if int(self._ask(name, "lease/keepalive", ID=self._leases[name])["result"].get("TTL", 0)) <= 0:
            self.errors.setdefault(name, f"the lease that a client renewed on {name} expired")

    def _campaign(self, name: str) -> None:
        """Uses a new election each time, because the key of an interrupted campaign would block the next one."""
        lease = self._ask(name, "lease/grant", TTL=SESSION_S)["ID"]
        self._ask(name, "election/campaign", name=encoded(f"minority/election/{lease}"), lease=lease)
        self._ask(name, "lease/revoke", ID=lease)

    def _add_ballast(self, name: str) -> None:
        """Puts the value in the branch that is not taken. It fills the log, but not the store, whose caches would hide a leak."""
        self._ask(name, "kv/txn", success=[{"request_put": {"key": KEY}}], failure=[{"request_put": {"key": KEY, "value": self._ballast_value}}])
