"""Somebody who tries one password after the other, many at a time."""

import itertools
import threading

import grpc

from e2e.support.caller import Caller
from cluster import HANG_LIMIT_S, Member, wait_until

AT_ONCE = 100


class Flood:
    """Tries wrong passwords until it is left. `compared` counts those that the member compared, `refused` the others."""

    def __init__(self, member: Member):
        self.compared = 0
        self.refused = 0
        self._caller = Caller(member)
        self._lock = threading.Lock()
        self._over = False
        self._guesses = itertools.count()  # identical ones would share a comparison

    def __enter__(self) -> "Flood":
        for _ in range(AT_ONCE):
            self._try()
        return self

    def __exit__(self, *_: object) -> None:
        self._over = True
        self._caller.__exit__()

    def wait_for(self, compared: int, refused: int) -> None:
        """Returns when there were so many."""
        wait_until(lambda: self.compared >= compared and self.refused >= refused, HANG_LIMIT_S, f"{compared} wrong passwords compared and {refused} refused")

    def _try(self) -> None:
        self._caller.later("Auth.Authenticate", name="ada", password=f"wrong{next(self._guesses)}").add_done_callback(self._count)

    def _count(self, answer: grpc.Future) -> None:
        if self._over:
            return
        with self._lock:
            if "invalid user ID or password" in answer.details():
                self.compared += 1
            else:
                self.refused += 1
        self._try()
