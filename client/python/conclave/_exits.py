"""Tells an orderly exit of the process from a crash.

Servers and pools end their workers without leaving the service's `with` block, and Python gives the exit status to no hook.
So this module wraps `sys.exit`, `exit`, `quit` and `os._exit`, whose effects stay the same.
"""

from __future__ import annotations

import atexit
import builtins
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from types import ModuleType
from typing import NamedTuple

from . import _servers

# billiard, which is Celery's pool, exits with these when it recycles a process and after SIGTERM.
BILLIARD_STATUSES = (155, signal.SIGTERM - 256)


class _Request(NamedTuple):
    """A call of `sys.exit`."""

    orderly: bool
    final: bool  # later calls do not change the result


_requests: dict[int, _Request] = {}  # the latest, by process ID
_installed: dict[str, object] = {}


class _Wrapper:
    """Takes the place of a built-in function. It is no Python function, which as the attribute of a class would get `self`."""

    def __init__(self, module: ModuleType, name: str, observe: Callable[[object], None]) -> None:
        self.__module__, self.__name__, self.__wrapped__ = module.__name__, name, getattr(module, name)
        self.__qualname__ = name
        self._observe = observe

    def __call__(self, *arguments: object, **keywords: object) -> None:
        try:
            self._observe(next(iter((*arguments, *keywords.values())), None))
        finally:
            self.__wrapped__(*arguments, **keywords)

    def __repr__(self) -> str:
        return repr(self.__wrapped__)

    def __reduce__(self) -> str:
        return self.__name__


def _is_orderly(status: object) -> bool:
    return status in (None, 0) or ("billiard" in sys.modules and status in BILLIARD_STATUSES)


def _has_uncaught_exception() -> bool:
    """Returns true if an exception has left the main module. uWSGI and gevent also record those of requests and callbacks, which they survive."""
    frames = traceback.walk_tb(getattr(sys, "last_traceback", None))
    outermost = next((frame.f_code.co_name for frame, _ in frames if not frame.f_code.co_filename.startswith("<frozen")), "")
    return isinstance(getattr(sys, "last_value", None), Exception) and outermost in ("<module>", "_run_module_as_main")


def _has_failed() -> bool:
    request = _requests.get(os.getpid())
    return _has_uncaught_exception() or bool(request and not request.orderly)


def is_crashing() -> bool:
    """Returns true while an error unwinds the stack, or has ended the main thread."""
    error = sys.exc_info()[1]
    if error is None:
        return not threading.main_thread().is_alive() and _has_failed()
    return not _is_orderly(error.code) if isinstance(error, SystemExit) else isinstance(error, Exception)


def install(leave: Callable[[], None]) -> None:
    """Arranges a call of `leave` before an orderly exit of this process, and of each that is forked from it. Only the first call has an effect."""
    token = object()
    if _installed.setdefault("by", token) is not token:
        return
    first_pid, is_fork_server = os.getpid(), _servers.is_fork_server()

    def before_exit(status: object) -> None:
        is_timeout = _servers.is_gunicorn_timeout(sys._getframe(1).f_back)
        earlier = _requests.get(os.getpid())
        # In another thread, the call ends only that thread.
        if threading.get_native_id() == os.getpid() and not (earlier and earlier.final):
            _requests[os.getpid()] = _Request(_is_orderly(status), final=is_timeout)

    def before_immediate_exit(status: object) -> None:
        if _is_orderly(status):
            leave()

    def at_exit() -> None:
        # `raise SystemExit(1)` is invisible here. So only a worker, which usually has no way to call `close`, needs no proof of its status.
        # gunicorn always ends its workers with `sys.exit`. The fork server raises SystemExit once the service has exited.
        is_worker = (os.getpid() != first_pid and not _servers.is_gunicorn_worker()) or _servers.uwsgi()
        if (is_worker or is_fork_server or os.getpid() in _requests) and not _has_failed():
            leave()

    for module, name in ((sys, "exit"), (builtins, "exit"), (builtins, "quit"), (os, "_exit")):
        if hasattr(module, name):  # `python -S` lacks two of them
            setattr(module, name, _Wrapper(module, name, before_immediate_exit if module is os else before_exit))
    atexit.register(at_exit)
