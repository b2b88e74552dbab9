"""Runs the same waiting logic in a thread or in asyncio. It takes no lock, so signal handlers and fork cannot deadlock it."""

import contextlib
import time
import types
from _queue import Empty, SimpleQueue  # gevent replaces the one in `queue`
from collections.abc import Callable, Generator
from typing import TypeVar, cast

T = TypeVar("T")
# An operation that waits. It yields the time by which it must be resumed, and is resumed earlier after each `notify`.
Steps = Generator[float, None, T]
# Python's timers stop while the machine is suspended, so a wait rereads the boot clock this often.
SLEEP_MAX = 0.25
GREEN_SLEEP_MAX = 0.01


def now() -> float:
    """Returns the time on the clock of all deadlines."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def has_green_threads() -> bool:
    """Returns true if gevent or eventlet has patched the standard library."""
    return not isinstance(time.sleep, types.BuiltinFunctionType)


def until(condition: Callable[[], bool], limit: float) -> Steps[bool]:
    """Waits for the condition. Returns false if the clock reaches `limit` first."""
    while not condition():
        if now() >= limit:
            return False
        yield limit
    return True


def _sleep_time(limit: float) -> float:
    return max(0.0, min(SLEEP_MAX, limit - now()))


class Waiters:
    """The threads and tasks that wait for one candidate."""

    def __init__(self) -> None:
        self._wakers: list[Callable[[], None]] = []

    def notify(self) -> None:
        """Resumes all waiting operations."""
        for wake in self._wakers.copy():
            wake()

    def run(self, steps: Steps[T]) -> T:
        """Blocks until the operation returns."""
        events: SimpleQueue[None] = SimpleQueue()  # reentrant, unlike threading.Event

        def wake() -> None:
            events.put(None)

        self._wakers.append(wake)
        try:
            while True:
                timeout = _sleep_time(next(steps))
                if has_green_threads():  # blocking would stop all green threads
                    time.sleep(min(timeout, GREEN_SLEEP_MAX))
                    timeout = 0
                with contextlib.suppress(Empty):
                    events.get(timeout=timeout)
        except StopIteration as done:
            return cast(T, done.value)
        finally:
            self._wakers.remove(wake)

    async def run_async(self, steps: Steps[T]) -> T:
        """Suspends the task until the operation returns."""
        import asyncio  # here, because it takes longer to import than the whole package

        loop, event = asyncio.get_running_loop(), asyncio.Event()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(event.set)

        self._wakers.append(wake)
        try:
            while True:
                timer = loop.call_later(_sleep_time(next(steps)), event.set)
                await event.wait()
                event.clear()
                timer.cancel()
        except StopIteration as done:
            return cast(T, done.value)
        finally:
            self._wakers.remove(wake)
