"""Dynamic configuration: the service's side of the configuration protocol in docs/reference/api.md."""

from __future__ import annotations

import contextlib
import json
import os
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any
from urllib.parse import quote, unquote

from . import _native
from ._errors import Error
from ._program import connection_settings, find_program, start_error
from ._term import LOG, milliseconds

RESTART_DELAY = 5.0  # a service manager also stops the child when it stops the service
CLOSE_TIMEOUT = 5.0
BLOCKED_CHECKS_MAX = 16
_NO_VALUE: Any = object()
_open_configs: weakref.WeakSet[Config] = weakref.WeakSet()


def config(
    name: str,
    *,
    layers: Sequence[str] = (),
    validate: Callable[[Any], object] | None = None,
    on_change: Callable[[Any, Any], object] | None = None,
    health: Callable[[], object] | str | None = None,
    health_interval: float = 2,
    health_retries: int = 3,
    health_start_period: float = 0,
    cache_dir: str | os.PathLike[str] | None = None,
    fallback: object = _NO_VALUE,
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
        health: The health check: a function that fails in the same ways as `validate`, or a shell command.
        health_interval, health_retries, health_start_period: As the flags of `conclavectl config render`.
        cache_dir: The folder that keeps the last good version.
        instance, labels: The name in `config status` and rollouts, by default the host name, and labels for `--only`.
        endpoints, certs_dir, user, password, env, program: As for `lead`.

    `validate` and `on_change` run in one background thread, and `health` in another. The first value is validated in the calling thread.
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
            "--health-interval": f"{milliseconds(health_interval, 'health_interval')}ms",
            "--health-start-period": f"{milliseconds(health_start_period, 'health_start_period')}ms",
        }
    )
    command = [find_program(program), "config", "reader", *(f"{flag}={text}" for flag, text in flags.items() if text is not None), "--", name]
    check = _HealthCheck(health, health_interval) if callable(health) else None
    return Config(name, lambda: _Child(command, environment), fallback, validate=validate, on_change=on_change, health=check)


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


def _is_crashing() -> bool:
    """Returns true while an error unwinds the stack, or has ended the main thread."""
    error = sys.exc_info()[1] or (None if threading.main_thread().is_alive() else getattr(sys, "last_value", None))
    return error.code not in (None, 0) if isinstance(error, SystemExit) else isinstance(error, Exception)


class _HealthCheck:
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


class _Child:
    """One `conclavectl config reader`. Under gevent its socket is cooperative, because the callbacks need a green thread."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str]) -> None:
        try:
            self._pid, native = _native.spawn(command, environment)
        except OSError as error:
            raise start_error(error) from error
        self.socket = socket.socket(socket.AF_UNIX, fileno=native.detach())
        self.socket.settimeout(None)
        self._lines = _native.read_lines(self.socket)

    def receive(self) -> list[str]:
        """Returns the fields of the next message. Raises Error when the child fails or exits."""
        try:
            fields = [unquote(field) for field in next(self._lines).decode().split(" ")]
        except (OSError, StopIteration):
            raise Error("conclavectl exited, or is older than this package; see standard error") from None
        if fields[0] == "error":
            raise Error(fields[1])
        return fields

    def send(self, line: str) -> None:
        """Writes a line. `receive` reports a child that has gone."""
        with contextlib.suppress(OSError):
            self.socket.sendall(line.encode() + b"\n", socket.MSG_NOSIGNAL)

    def end_input(self) -> None:
        """Makes the child exit."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_WR)

    def reap(self) -> None:
        """Makes the child exit, and waits for that."""
        self.end_input()
        self.socket.close()
        _native.reap(self._pid)


class Config:
    """The result of `config`, which any thread may use. Close it before the process exits, or else the exit counts as a crash."""

    def __init__(
        self,
        name: str,
        spawn: Callable[[], _Child],
        fallback: object,
        *,
        validate: Callable[[Any], object] | None,
        on_change: Callable[[Any, Any], object] | None,
        health: _HealthCheck | None,
    ) -> None:
        self._name, self._spawn = name, spawn
        self._validate, self._health = validate, health
        self._on_change: Callable[[Any, Any], object] | None = None
        self._value = self._before = fallback
        self._text = self._notified_text = self._failure = ""
        self._version = 0
        self._closed = False
        self._thread: threading.Thread | None = None
        self._unstarted = [True]  # its `pop` is atomic, and unlike a lock it is safe across fork
        self._child: _Child | None = spawn()
        self._open(self._child)
        self._on_change = on_change
        _open_configs.add(self)
        self._start()

    @property
    def value(self) -> Any:  # noqa: ANN401 (any JSON value)
        """The current merged value. Never waits. All callers share it, so copy it before you change it."""
        if self._unstarted:
            self._start()
        return self._value

    @property
    def version(self) -> int:
        """The version of the value, or 0 for the fallback and for a document that was put by hand."""
        return self._version

    def report_failing(self, reason: str) -> None:
        """Makes the health checks fail until the value changes, which abandons a rollout of this version."""
        self._failure = reason or "report_failing was called"

    def close(self) -> None:
        """Stops following the configuration. While an exception or a nonzero exit is in progress, it counts as a crash."""
        self._closed = True
        if child := self._child:
            if not _is_crashing():
                child.send("close")
            child.end_input()
            if self._thread and self._thread is not threading.current_thread():
                self._thread.join(CLOSE_TIMEOUT)

    def __enter__(self) -> Config:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open(self, child: _Child) -> None:
        try:
            while (fields := child.receive())[0] != "unavailable":
                self._answer(child, fields)
                if fields[0] == "apply":
                    return
            if self._value is _NO_VALUE:
                raise Error(f"{fields[1]}; there is no cached version and no fallback")
        except BaseException as error:
            child.send("close")
            child.reap()
            if isinstance(error, Error):
                raise Error(f"cannot read {self._name!r}: {error}") from None
            raise

    def _start(self) -> None:
        with contextlib.suppress(IndexError):  # another thread has started it
            self._unstarted.pop()
            if not self._child and (processes := sys.modules.get("multiprocessing")) and processes.parent_process():
                processes.util.Finalize(None, self.close, exitpriority=0)  # its forked children never leave the `with` block
            thread = threading.Thread(target=self._follow, args=(os.getpid(),), name=f"conclave {self._name}", daemon=True)
            thread.start()
            self._thread = thread

    def _after_fork(self) -> None:
        """Leaves the child to the parent process. The first use of `value` starts another."""
        if self._child:
            self._child.socket.close()
        self._child = self._thread = None
        self._unstarted = [True]

    def _follow(self, owner: int) -> None:
        while os.getpid() == owner and (self._child or not self._closed):  # a green thread also runs in a forked process
            try:
                child = self._child = self._child or self._spawn()
                if self._closed:
                    self.close()
                while True:
                    self._answer(child, child.receive())
            except Error as error:
                if os.getpid() != owner:
                    return
                ended, self._child = self._child, None
                if ended:
                    ended.reap()
                if not self._closed:
                    LOG.warning("%r keeps its value, and its reader restarts in %g s: %s", self._name, RESTART_DELAY, error)
                    time.sleep(RESTART_DELAY)

    def _answer(self, child: _Child, fields: list[str]) -> None:
        if self._closed:
            return
        if fields[0] == "validate":
            failure = _failure_of(self._validate, json.loads(fields[2]))
        elif fields[0] == "apply":
            failure = _failure_of(self._apply, int(fields[1]), fields[2])
        elif fields[0] == "check":
            failure = self._failure or (self._health.failure() if self._health else "")
        else:
            return
        child.send("failed " + quote(str(failure)[:2000], errors="replace") if failure else "ok")

    def _apply(self, version: int, text: str) -> None:
        if text != self._text:
            self._before, self._value, self._text, self._failure = self._value, json.loads(text), text, ""
        self._version = version
        if text != self._notified_text:
            self._notified_text = ""  # a callback that fails may still have changed something
            _call(self._on_change, self._before, self._value)
            self._notified_text = text


def _after_fork() -> None:
    for each in _open_configs:
        each._after_fork()


os.register_at_fork(after_in_child=_after_fork)
