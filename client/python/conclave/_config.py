"""Dynamic configuration: the service's interface, and the hooks that follow it through forks and exits."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from . import _exits, _servers
from ._follower import Follower, Phase
from ._program import connection_settings, find_program
from ._reader import Command
from ._term import milliseconds
from ._value import NO_VALUE, HealthCheck, Stale, Value

_open_configs: set[Config] = set()


def config(
    name: str,
    *,
    layers: Sequence[str] = (),
    validate: Callable[[Any], object] | None = None,
    on_change: Callable[[Any, Any], object] | None = None,
    on_stale: Callable[[Stale | None], object] | None = None,
    health: Callable[[], object] | str | None = None,
    health_interval: float = 2,
    health_retries: int = 3,
    health_start_period: float = 0,
    cache_dir: str | os.PathLike[str] | None = None,
    fallback: object = NO_VALUE,
    instance: str | None = None,
    labels: Mapping[str, str] | None = None,
    endpoints: str | Sequence[str] | None = None,
    certs_dir: str | os.PathLike[str] | None = None,
    user: str | None = None,
    password: str | None = None,
    env: Mapping[str, str] | None = None,
    program: str | os.PathLike[str] | None = None,
) -> Config:
    """Opens the configuration `name`. Waits 3 s for a server, then uses `cache_dir`, then `fallback`, or else raises Error.

    Args:
        layers: The layers to merge into the document. Later ones win.
        validate: Gets each merged value, and rejects its version by raising an exception or returning a false value other than None.
        on_change: Gets the old and the new value after each change. After an exception, the instance is failing and the call is retried.
        on_stale: Gets each new result of `Config.stale`, which is None when the value is current again.
        health: The health check: a function that fails in the same ways as `validate`, or a shell command.
        health_interval, health_retries, health_start_period: As the flags of `conclavectl config render`.
        cache_dir: The folder that keeps the last good version.
        instance, labels: The name in `config status` and rollouts, by default the host name, and labels for `--only`.
        endpoints, certs_dir, user, password, env, program: As for `lead`.

    `validate`, `on_change` and `on_stale` run in one background thread, and `health` in another. The first value is validated in the calling thread.
    """
    pairs = [f"{label}={text}" for label, text in (labels or {}).items()]
    if isinstance(layers, str) or any("," in item for item in (*layers, *pairs)):
        raise ValueError("layers must be a list of names, and no layer or label may have a comma")
    flags, environment = connection_settings(endpoints, certs_dir, user, password, env)
    flags.update(
        {
            "--layers": ",".join(layers) or None,
            "--labels": ",".join(pairs) or None,
            "--instance": instance,
            "--cache-dir": os.path.abspath(cache_dir) if cache_dir else None,
            "--health-check": health if isinstance(health, str) else None,
            "--health-retries": str(health_retries),
            "--health-start-period": f"{milliseconds(health_start_period, 'health_start_period')}ms",
        }
    )
    environment = {**environment, "CONCLAVE_CONFIGURATION_PROTOCOL": "2"}
    command = Command(find_program(program), flags, name, environment, milliseconds(health_interval, "health_interval"))
    value = Value(name, fallback, validate, HealthCheck(health, health_interval) if callable(health) else None)
    follower = Follower(value, command)
    follower.open()
    value.on_change, value.on_stale = on_change, on_stale
    opened = Config(value, follower)
    _open_configs.add(opened)
    _exits.install(_leave_all)
    if _servers.is_uwsgi_master():
        _servers.prepare_uwsgi_workers(_start_all, _yield_to_all)
    follower.follow()
    return opened


class Config:
    """The result of `config`, which any thread and any forked process may use.

    In a forked process, the first use of a property starts a reader and waits up to 4 s for the store's value. Later uses never wait.
    """

    def __init__(self, value: Value, follower: Follower) -> None:
        self._value, self._follower = value, follower
        self._closed = False

    @property
    def value(self) -> Any:  # noqa: ANN401 (any JSON value)
        """The current merged value. All callers share it, so copy it before you change it."""
        return self._current().current

    @property
    def version(self) -> int:
        """The version of the value, or 0 for the fallback and for a document that was put by hand."""
        return self._current().version

    @property
    def stale(self) -> Stale | None:
        """Since when and why the value may be older than the store's, or None if it is current."""
        value = self._current()
        return value.stale or self._follower.blocked_staleness()

    @property
    def trouble(self) -> str:
        """A fault that leaves the value current, such as a cache or a report that cannot be written, or an empty string."""
        return self._current().trouble

    def report_failing(self, reason: str) -> None:
        """Makes the health checks fail until the value changes, which abandons a rollout of this version."""
        self._current().reported_failure = reason or "report_failing was called"

    def close(self) -> None:
        """Stops following the configuration. While an exception or a nonzero exit is in progress, it counts as a crash."""
        self._close(orderly=not _exits.is_crashing())

    def __enter__(self) -> Config:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _own_follower(self) -> Follower:
        """Starts following in this process if necessary. It compares process IDs, because uWSGI runs no fork hooks."""
        follower = self._follower
        if follower.is_inherited():
            follower = self._follower = follower.successor()
        return follower

    def _current(self) -> Value:
        if not self._closed:
            follower = self._own_follower()
            if follower.phase is not Phase.FOLLOWING or follower.is_starved:
                follower.wait_until_current()
        return self._value

    def _close(self, *, orderly: bool, exiting: bool = False) -> None:
        self._closed = True
        if self._follower.pid == os.getpid():
            self._follower.close(orderly=orderly, exiting=exiting)
        if not self._value.stale:
            self._value.set_stale("the configuration is closed")
        _open_configs.discard(self)


def _start_all() -> None:
    """Makes a server's worker follow before its first request, so that it gets `on_change` and takes part in rollouts."""
    for each in list(_open_configs):
        each._own_follower()


def _yield_to_all() -> None:
    for each in list(_open_configs):
        each._own_follower().yield_to_thread(for_checks=True)


def _leave_all() -> None:
    for each in list(_open_configs):
        # uWSGI's master still has its reader only if the service has failed to load.
        if each._follower.phase is not Phase.PARKED:
            each._close(orderly=True, exiting=True)


def _after_fork() -> None:
    for each in _open_configs:
        each._follower.after_fork()
    if _open_configs:
        _servers.call_before_gunicorn_worker_runs(sys._getframe().f_back, _start_all)


os.register_at_fork(after_in_child=_after_fork)
