"""Which member led when, by asking all of them a few times a second."""

import contextlib
import threading
import time
from typing import Any, Callable, Mapping

from chaos.store import NoAnswer, ask

EVERY_S = 0.15
SELDOM_S = 0.4  # without workloads, when many clusters share the machine
ANSWER_WITHIN_S = 0.5
STALE_AFTER_S = 1.0  # a claim that was not repeated for so long is none any more


class LeaderLog:
    """Takes what members say of themselves. Two may claim to lead, for one that was cut off does not know yet: the higher
    term is right."""

    def __init__(self) -> None:
        self._claims: dict[str, tuple[int, float]] = {}  # term and time
        self.spans: list[dict[str, Any]] = []  # as the result has them

    def note(self, at_s: float, member: str, term: int, leads: bool) -> None:
        if leads:
            self._claims[member] = (term, at_s)
        else:
            self._claims.pop(member, None)
        leader = self.leader(at_s)
        if leader != member:
            return
        if self.spans and self.spans[-1]["member"] == leader and at_s - self.spans[-1]["to_s"] < STALE_AFTER_S:
            self.spans[-1]["to_s"] = at_s
        else:
            self.spans.append({"from_s": at_s, "to_s": at_s, "member": leader})

    def leader(self, at_s: float) -> str | None:
        """Who leads, as far as is known."""
        fresh = [(term, member) for member, (term, said_s) in self._claims.items() if at_s - said_s <= STALE_AFTER_S]
        return max(fresh)[1] if fresh else None


class LeaderWatch:
    """Asks each member on a thread of its own, for one that stands still answers late. A context manager, at whose end all were
    asked at least once."""

    def __init__(self, addresses: Mapping[str, str], clock: Callable[[], float], every_s: float = EVERY_S):
        self._every_s = every_s
        self._log = LeaderLog()
        self._lock = threading.Lock()
        self._clock = clock
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._ask, args=one, daemon=True) for one in addresses.items()]

    def __enter__(self) -> "LeaderWatch":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def now(self) -> str | None:
        """The leader; waits a moment for there to be one."""
        deadline = time.monotonic() + STALE_AFTER_S
        while True:
            with self._lock:
                leader = self._log.leader(self._clock())
            if leader is not None or time.monotonic() > deadline:
                return leader
            time.sleep(0.02)

    def latest(self) -> str | None:
        with self._lock:
            return self._log.leader(self._clock())

    def spans(self) -> list[dict[str, Any]]:
        with self._lock:
            return [{**span, "from_s": round(span["from_s"], 3), "to_s": round(span["to_s"], 3)} for span in self._log.spans]

    def _ask(self, name: str, address: str) -> None:
        while True:
            with contextlib.suppress(NoAnswer):
                status = ask(address, "maintenance/status", ANSWER_WITHIN_S)
                leads = status.get("leader", "0") == status["header"]["member_id"]
                with self._lock:
                    self._log.note(self._clock(), name, int(status.get("raftTerm", 0)), leads)
            if self._stop.wait(self._every_s):
                return
