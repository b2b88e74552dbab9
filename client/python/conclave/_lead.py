"""One term as the leader, as the service sees it."""

from __future__ import annotations

from ._term import Term
from ._waiting import now


class _Leadership:
    """The part of Lead and AsyncLead that never blocks."""

    def __init__(self, term: Term) -> None:
        self._term = term

    def __repr__(self) -> str:
        return f"<conclave.{type(self).__name__} {self.fence!r}, {self.time_left:.1f} s left>"

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier leader."""
        return self._term.token

    @property
    def fence(self) -> str:
        """The leader's key and token, in the form that C++'s Fence::Parse reads."""
        return self._term.fence

    @property
    def holds(self) -> bool:
        """True until the lease may have expired. Always false in a forked process."""
        return self.deadline > 0

    @property
    def deadline(self) -> float:
        """The time on time.CLOCK_BOOTTIME at which `holds` turns false without a renewal, or 0 once it has."""
        return self._term.deadline()

    @property
    def time_left(self) -> float:
        """The time until the deadline, or 0."""
        return max(0.0, self.deadline - now())

    @property
    def should_stop(self) -> bool:
        """True once you must finish your work and leave the block. It stays true. Only a shutdown or a step-down still extends the deadline."""
        return self._term.should_stop()

    @property
    def child_pid(self) -> int:
        """The process ID of conclavectl, for logs and fault tests."""
        return self._term.child_pid

    def request_stop(self) -> None:
        """Sets `should_stop` for this term, and ends the renewals. Safe in a signal handler."""
        self._term.request_stop("request_stop was called")

    def reset_watchdog(self, timeout: float) -> None:
        """Sets `should_stop` and lets the lease expire unless you call this again within the timeout. 0 turns the watchdog off."""
        self._term.reset_watchdog(timeout)


class Lead(_Leadership):
    """A leadership, which any thread may use.

    The store applies `put`, `delete` and `get` only while this process leads. They encode a str as UTF-8, return by the deadline,
    and raise Lost, Rejected or OutcomeUnknown.
    """

    def wait(self, timeout: float | None = None) -> bool:
        """Sleeps until `should_stop` or the timeout, and returns `should_stop`."""
        return self._term.waiters.run(self._term.wait(timeout))

    def put(self, key: str | bytes, value: str | bytes) -> int:
        """Writes the key, and returns the store's revision."""
        return self._term.waiters.run(self._term.request("put", key, value))[0]

    def delete(self, key: str | bytes) -> int:
        """Deletes the key if it exists, and returns the store's revision."""
        return self._term.waiters.run(self._term.request("delete", key))[0]

    def get(self, key: str | bytes) -> bytes | None:
        """Returns the key's value, or None if it is absent."""
        return self._term.waiters.run(self._term.request("get", key))[1]


class AsyncLead(_Leadership):
    """A Lead for asyncio. A request whose task is cancelled may still be applied."""

    async def wait(self, timeout: float | None = None) -> bool:  # noqa: ASYNC109 (the timeout is no error)
        """Sleeps until `should_stop` or the timeout, and returns `should_stop`."""
        return await self._term.waiters.run_async(self._term.wait(timeout))

    async def put(self, key: str | bytes, value: str | bytes) -> int:
        """Writes the key, and returns the store's revision."""
        return (await self._term.waiters.run_async(self._term.request("put", key, value)))[0]

    async def delete(self, key: str | bytes) -> int:
        """Deletes the key if it exists, and returns the store's revision."""
        return (await self._term.waiters.run_async(self._term.request("delete", key)))[0]

    async def get(self, key: str | bytes) -> bytes | None:
        """Returns the key's value, or None if it is absent."""
        return (await self._term.waiters.run_async(self._term.request("get", key)))[1]
