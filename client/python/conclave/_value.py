"""The value of a configuration and the service's functions. A forked process inherits them, and continues with its own reader."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from ._term import LOG

BLOCKED_CHECKS_MAX = 16
NO_VALUE: Any = object()


class Stale(NamedTuple):
    """Why a value may be older than the store's, and since when, on the clock of `time.time`."""

    since: float
    reason: str


def _call(function: Callable[..., object] | None, *arguments: object) -> object:
    result = function(*arguments) if function else None
    if hasattr(result, "__await__"):
        raise TypeError("the function runs in a thread, so it cannot be a coroutine function")
    return result


def _failure_of(function: Callable[..., object] | None, *arguments: object) -> str:
    """Calls the function, and returns why it has failed, or an empty string."""
    try:
        result = _call(function, *arguments)
        return "" if result is None or result else f"the function returned {result!r}"
    except (Exception, SystemExit) as error:
        LOG.debug("a function of a configuration failed", exc_info=True)
        return f"{type(error).__name__}: {error}"


class HealthCheck:
    """Runs a health function in its own thread, so that the old value can return while a bad one blocks the function."""

    def __init__(self, function: Callable[[], object], timeout: float) -> None:
        self._function, self._timeout = function, timeout
        self._threads: list[threading.Thread] = []

    def failure(self) -> str:
        """Returns why the check has failed, or an empty string."""
        results: list[str] = []
        self._threads = [thread for thread in self._threads if thread.is_alive()]
        if len(self._threads) < BLOCKED_CHECKS_MAX:
            self._threads.append(threading.Thread(target=lambda: results.append(_failure_of(self._function)), daemon=True))
            with contextlib.suppress(RuntimeError):  # the interpreter is shutting down, or has too many threads
                self._threads[-1].start()
                self._threads[-1].join(self._timeout)
        return results[0] if results else "the health function does not return"

    def is_calling(self) -> bool:
        """Returns true in a thread that runs the function."""
        return threading.current_thread() in self._threads


class Value:
    """The answers of `validate`, `apply` and `check` are the reason for a failure, or an empty string."""

    def __init__(self, name: str, fallback: object, validate: Callable[[Any], object] | None, health: HealthCheck | None) -> None:
        self.name, self.health = name, health
        self.current = self._before = fallback
        self.version = 0
        self.stale: Stale | None = None
        self.trouble = ""
        self.reported_failure = ""
        self.on_change: Callable[[Any, Any], object] | None = None
        self.on_stale: Callable[[Stale | None], object] | None = None
        self._validate = validate
        self._text = self._notified_text = ""
        self._logged_stale: Stale | None = None
        self._notified_stale: Stale | None = None

    def validate(self, text: str) -> str:
        """Passes a merged value to the service's function."""
        return _failure_of(self._validate, json.loads(text))

    def apply(self, version: int, text: str) -> str:
        """Makes the value current, and calls `on_change` unless an earlier call has succeeded with it."""
        return _failure_of(self._apply, version, text)

    def check(self) -> str:
        """Runs the health check."""
        return self.reported_failure or (self.health.failure() if self.health else "")

    def set_stale(self, reason: str, since: float | None = None) -> None:
        """Marks the value as stale. Without `since`, it keeps an earlier time."""
        if since is None:
            since = self.stale.since if self.stale else time.time()
        self.stale = Stale(since, reason)

    def set_trouble(self, trouble: str) -> None:
        """Records and logs a fault that does not make the value stale."""
        if trouble and trouble != self.trouble:
            LOG.warning("the reader of %r has trouble: %s", self.name, trouble)
        self.trouble = trouble

    def log_staleness(self) -> None:
        """Logs a change of `stale`."""
        logged, stale = self._logged_stale, self.stale
        self._logged_stale = stale
        if stale and stale != logged:
            LOG.warning("%r is stale since %s: %s", self.name, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(stale.since)), stale.reason)
        elif logged and not stale:
            LOG.info("%r is current again", self.name)

    def announce_staleness(self) -> None:
        """Logs a change of `stale`, and calls `on_stale`."""
        self.log_staleness()
        if self.on_stale and (stale := self.stale) != self._notified_stale:
            self._notified_stale = stale
            try:
                _call(self.on_stale, stale)
            except (Exception, SystemExit):
                LOG.exception("on_stale of %r failed", self.name)

    def _apply(self, version: int, text: str) -> None:
        if text != self._text:
            self._before, self.current, self._text, self.reported_failure = self.current, json.loads(text), text, ""
        self.version = version
        if text != self._notified_text:
            self._notified_text = ""  # a callback that fails may still have changed something
            _call(self.on_change, self._before, self.current)
            self._notified_text = text
