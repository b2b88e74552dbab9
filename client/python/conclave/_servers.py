"""What the package must know about uWSGI, gunicorn and multiprocessing's fork server, which load a service once and then fork its workers."""

from __future__ import annotations

import contextlib
import importlib
import os
import sys
import traceback
from collections.abc import Callable
from types import FrameType
from typing import Any

UWSGI_SIGNALS = range(255, -1, -1)  # uwsgidecorators takes the lowest free number

_prepared_masters: set[int] = set()
_timer_signals: list[int] = []
_gunicorn_workers: set[int] = set()


def uwsgi() -> Any:  # noqa: ANN401 (a module without types)
    """Returns uWSGI's built-in module, or None under any other server."""
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "worker_id") else None


def is_uwsgi_master() -> bool:
    """Returns true in the process that uWSGI forks. Without --master, it later becomes the first worker.

    uWSGI forks without the GIL, so a Python thread that holds the GIL at that moment blocks the new worker for ever.
    """
    server = uwsgi()
    return bool(server) and server.worker_id() == 0 and server.masterpid() in (0, os.getpid())


def starves_threads() -> bool:
    """Returns true if threads run only during a request, because an idle worker keeps the GIL."""
    server = uwsgi()
    return bool(server) and not server.has_threads


def has_uwsgi_timer() -> bool:
    """Returns true in a worker that gets the timer of `prepare_uwsgi_workers`."""
    return bool(_timer_signals) and uwsgi().worker_id() != 0


def prepare_uwsgi_workers(on_start: Callable[[], None], on_timer: Callable[[], None]) -> None:
    """Makes each worker call `on_start` after its fork, and `on_timer` every second if it starves threads. The timer needs --master."""
    if os.getpid() in _prepared_masters:
        return
    _prepared_masters.add(os.getpid())
    server = uwsgi()
    with contextlib.suppress(Exception):  # it raises a plain Exception without --master
        importlib.import_module("uwsgidecorators")  # a later import would replace the hook
    earlier_hook = getattr(server, "post_fork_hook", None)

    def post_fork_hook() -> None:
        try:
            if earlier_hook:
                earlier_hook()
        finally:
            if server.worker_id() != 0:  # a mule or spooler may never use the configuration
                on_start()

    server.post_fork_hook = post_fork_hook
    if server.masterpid() and not server.has_threads:
        with contextlib.suppress(StopIteration, ValueError):  # uWSGI's tables are full
            number = next(number for number in UWSGI_SIGNALS if not server.signal_registered(number))
            server.register_signal(number, "active-workers", lambda _: on_timer())
            server.add_timer(number, 1)
            _timer_signals.append(number)


def forks_on_demand() -> bool:
    """Returns true if uWSGI starts no worker before the first request."""
    return "cheap" in uwsgi().opt


def is_fork_server() -> bool:
    """Returns true while multiprocessing's fork server imports the service's modules. Returns false in its workers."""
    stack = traceback.walk_stack(sys._getframe())
    functions = {frame.f_code.co_name for frame, _ in stack if frame.f_globals.get("__name__") == "multiprocessing.forkserver"}
    return "main" in functions and "_serve_one" not in functions


def _is_gunicorn_function(frame: FrameType, name: str) -> bool:
    return frame.f_code.co_name == name and frame.f_globals.get("__name__", "").startswith("gunicorn.")


def is_gunicorn_worker() -> bool:
    """Returns true in a worker that has inherited a configuration from gunicorn's master."""
    return os.getpid() in _gunicorn_workers


def is_gunicorn_timeout(caller: FrameType | None) -> bool:
    """Returns true if the caller aborts a worker that has hung. The worker may catch that exit, and then exit with status 0."""
    return caller is not None and _is_gunicorn_function(caller, "handle_abort")


def call_before_gunicorn_worker_runs(forker: FrameType | None, function: Callable[[], None]) -> None:
    """If `forker` is forking a worker of gunicorn, calls the function once the worker has its user, signals and green threads."""
    if forker is None:
        return
    # gevent and eventlet wrap os.fork.
    for frame, _ in traceback.walk_stack(forker):
        if _is_gunicorn_function(frame, "spawn_worker"):
            worker = frame.f_locals.get("worker")
            break
    else:
        return
    if worker is None or getattr(worker, "booted", True):  # a running worker forks a process of its own
        return
    _gunicorn_workers.add(os.getpid())
    plain_run = worker.run

    def run() -> None:
        function()
        plain_run()

    worker.run = run
