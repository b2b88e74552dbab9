"""Campaigns, with a new child process for each term."""

from __future__ import annotations

import atexit
import contextlib
import errno
import importlib
import math
import os
import threading
from collections.abc import Awaitable, Callable, Mapping, Sequence

from . import _workers
from ._errors import Cancelled, Error, RequestError, Timeout
from ._lead import AsyncLead, Lead
from ._program import Leader, connection_settings, find_program, read_leader, start_error
from ._term import LOG, Forks, MemberLine, Term, milliseconds
from ._waiting import Steps, Waiters, now, until

RETRY_DELAY = 1.0
FIRST_EXTRA_TIME = 10.0
EXTRA_TIME_MAX = 160.0
SHORTAGES = (errno.EAGAIN, errno.ENOMEM, errno.EMFILE, errno.ENFILE)

# The latest `members` line for each way to address a cluster. It outlives a Candidate, because a loop may call `lead` for each term.
_member_lines: dict[tuple[str | None, ...], MemberLine] = {}
# The forked processes of each election's earlier terms, for the same reason.
_forks: dict[str, Forks] = {}


def lead(
    name: str,
    *,
    ttl: float = 10,
    value: str | None = None,
    timeout: float | None = None,
    fast_failover: bool = False,
    failover_delay: float = 0,
    grace: float = 30,
    watchdog: float = 0,
    endpoints: str | Sequence[str] | None = None,
    certs_dir: str | os.PathLike[str] | None = None,
    user: str | None = None,
    password: str | None = None,
    env: Mapping[str, str] | None = None,
    program: str | os.PathLike[str] | None = None,
) -> Candidate:
    """Returns a candidate for the election `name`. Use it in `with` or `async with`, or call its `run` or `start`.

    Args:
        ttl: The time until another candidate leads if this host is lost.
        value: The value that observers see. The default is the host name.
        timeout: The time limit of each campaign, including the time to connect.
        fast_failover: Hands the leadership over as soon as this process, and those that it forked as the leader, are dead.
            That includes the workers of `multiprocessing`. Leave it off if it starts other programs that do its work.
        failover_delay: The time between that death, or an exception from the work, and the handover. At most half the TTL.
        grace: The time for which the lease is still renewed after `cancel` or a step-down.
        watchdog: Works as a call of `reset_watchdog` at the moment of each election. 0 means no watchdog.
        endpoints, certs_dir, user, password: Override conclavectl's variables and context. The password is on no command line.
        env: Further variables for conclavectl, such as ETCDCTL_COMMAND_TIMEOUT.
        program: The path of conclavectl. The default is the variable CONCLAVECTL, the copy in the platform wheel, or a search of PATH.
    """
    if timeout is not None and not timeout > 0:
        raise ValueError("timeout must be positive, because even an unopposed campaign takes time")
    connection_flags, environment = connection_settings(endpoints, certs_dir, user, password, env)
    environment["CONCLAVE_GRACE_MS"] = str(milliseconds(grace, "grace"))
    milliseconds(watchdog, "watchdog")
    flags = {
        "--ttl": f"{milliseconds(ttl, 'ttl')}ms",
        "--value": value,
        "--failover-delay": f"{milliseconds(failover_delay, 'failover_delay')}ms" if failover_delay else None,
        **connection_flags,
    }
    start = [find_program(program), "candidate"]
    start += [f"{flag}={text}" for flag, text in flags.items() if text is not None]

    cluster = (flags["--endpoints"], environment.get("ETCDCTL_ENDPOINTS"), environment.get("CONCLAVE_CONTEXT"))
    members = _member_lines.setdefault(cluster, MemberLine())
    if fast_failover:
        _workers.install()

    def spawn(waiters: Waiters) -> Term:
        failover = ["--fast-failover", f"--pid={os.getpid()}"] if fast_failover else []
        return Term([*start, *failover, "--", name], environment, waiters, members, watchdog, _forks.setdefault(name, Forks()))

    connection = [start[0], *(flag for flag in start if flag.startswith(("--endpoints=", "--certs-dir=")))]
    return Candidate(
        name,
        spawn,
        lambda: read_leader(connection, environment, name),
        campaign_timeout=timeout or math.inf,
        resign_timeout=max(1.0, ttl / 5),
        grace=grace,
        fast_failover=fast_failover,
    )


def _call_at_exit(function: Callable[[], None]) -> None:
    """Calls the function before Python shuts its executors down, which the leader's work may need. `atexit` runs after that."""
    for executor in ("thread", "process"):  # their hooks must be registered first, so that they run last
        with contextlib.suppress(ImportError):
            importlib.import_module(f"concurrent.futures.{executor}")
    if register := getattr(threading, "_register_atexit", None):
        register(function)
    atexit.register(function)  # for servers that embed Python


def _is_crash(error: object) -> bool:
    """Returns true for every exception, except for an exit with status 0."""
    return error is not None and not (isinstance(error, SystemExit) and not error.code)


class Candidate:
    """The result of `lead`. Entering it blocks until this process leads, also through outages, or raises Timeout, Cancelled or Error.

    Leaving the block resigns, so all of the leader's work must have stopped by then. Enter it again for another term.
    An exception counts as a crash, so with fast failover the next leader waits for the failover delay and for forked processes.
    """

    def __init__(
        self,
        name: str,
        spawn: Callable[[Waiters], Term],
        look_up: Callable[[], Leader | None],
        campaign_timeout: float,
        resign_timeout: float,
        grace: float,
        fast_failover: bool = False,
    ) -> None:
        self._name = name
        self._spawn = spawn
        self._look_up = look_up
        self._grace = grace
        self._fast_failover = fast_failover
        self._stop_by = math.inf
        self._campaign_timeout = campaign_timeout
        self._resign_timeout = resign_timeout
        self._waiters = Waiters()
        self._entered = threading.Lock()
        self._cancelled = False
        self._term: Term | None = None
        self._background_pid = 0  # while the thread of `start` runs

    @property
    def is_leader(self) -> bool:
        """True while this process leads and need not stop."""
        term = self._term
        return bool(term and term.token and not term.should_stop())

    def leader(self) -> Leader | None:
        """Returns the election's current leader, or None. Needs no campaign. Blocks while conclavectl runs, and raises Error."""
        return self._look_up()

    def cancel(self) -> None:
        """Cancels this and all later campaigns, and asks the leader to finish. Safe in any thread and in a signal handler."""
        self._cancelled = True
        if term := self._term:
            term.finish()
        self._waiters.notify()

    def run(self, work: Callable[[Lead], object]) -> None:
        """Calls `work` in each term, until `cancel`. A RequestError from `work` is logged, and ends only that term."""
        owner = os.getpid()  # a green thread also runs in a forked process
        while not self._cancelled and os.getpid() == owner:
            try:
                with self as leadership:
                    if isinstance(work(leadership), Awaitable):
                        raise TypeError("cannot run a coroutine function; use `async with`")
            except Cancelled:
                if not self._cancelled and os.getpid() == owner:
                    raise
            except RequestError:
                self._waiters.run(self._pause(math.inf))

    def start(self, work: Callable[[Lead], object] | None = None) -> Candidate:
        """Calls `run` in a background thread, which logs exceptions and retries. Returns this candidate.

        The end of the main thread calls `stop`. Without `work`, the process keeps each leadership for as long as it can.
        """
        if self._background_pid:
            raise RuntimeError(f"the candidate for {self._name!r} is already started; call conclave.lead for another")
        self._background_pid = os.getpid()
        _call_at_exit(self.stop)
        threading.Thread(target=self._run_in_background, args=(work or self._hold,), name=f"conclave {self._name}", daemon=True).start()
        return self

    def stop(self) -> None:
        """Calls `cancel`, and waits until the thread of `start` has resigned, for the grace period at most."""
        self.cancel()
        self._stop_by = min(self._stop_by, now() + self._grace)
        self._waiters.run(until(lambda: self._background_pid != os.getpid(), self._stop_by))

    def _hold(self, leadership: Lead) -> None:
        leadership.reset_watchdog(0)  # there is no work that could make progress
        self._waiters.run(until(lambda: self._cancelled or not self._term or self._term.must_give_way(), math.inf))

    def _run_in_background(self, work: Callable[[Lead], object]) -> None:
        try:
            while not self._cancelled and os.getpid() == self._background_pid:
                try:
                    self.run(work)
                except Exception:
                    LOG.exception("the candidate for %r failed, and campaigns again", self._name)
                    self._waiters.run(self._pause(math.inf))
        finally:
            self._background_pid = 0
            self._waiters.notify()

    def __enter__(self) -> Lead:
        self._claim()
        try:
            return Lead(self._waiters.run(self._campaign()))
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, _kind: object = None, error: object = None, *_: object) -> None:
        self._waiters.run(self._leave(error))

    async def __aenter__(self) -> AsyncLead:
        self._claim()
        try:
            return AsyncLead(await self._waiters.run_async(self._campaign()))
        except BaseException:
            await self.__aexit__()
            raise

    async def __aexit__(self, _kind: object = None, error: object = None, *_: object) -> None:
        await self._waiters.run_async(self._leave(error))

    def _claim(self) -> None:
        if not self._entered.acquire(blocking=False):
            raise RuntimeError(f"the candidate for {self._name!r} is already in use; call conclave.lead for another")

    def _leave(self, error: object) -> Steps[None]:
        term, self._term = self._term, None
        self._entered.release()
        if term:
            if not (self._fast_failover and _is_crash(error) and term.abandon()):
                yield from term.resign(self._resign_timeout)
            term.log_end(self._name, error)

    def _pause(self, limit: float) -> Steps[bool]:
        return until(lambda: self._cancelled, min(limit, now() + RETRY_DELAY))

    def _campaign(self) -> Steps[Term]:
        limit, owner = now() + self._campaign_timeout, os.getpid()
        take_within = 0.0
        while not self._cancelled and now() < limit and os.getpid() == owner:
            try:
                term = self._term = self._spawn(self._waiters)
            except OSError as error:
                if error.errno not in SHORTAGES:
                    raise start_error(error) from error
                LOG.warning("cannot campaign for %r yet: %s", self._name, error)
                yield from self._pause(limit)
                continue
            term.start(take_within)
            while not (term.token or term.should_stop() or self._cancelled) and now() < limit:
                yield limit
            if term.version == b"1":
                LOG.warning("conclavectl is older than 0.5.0, so %r has no grace period and no fast failover in containers", self._name)
            if term.version == b"2":
                LOG.warning("conclavectl is older than 0.6.0, so %r does not wait after an exception, for forks or in a step-down", self._name)
            if term.token and not term.should_stop() and not self._cancelled:
                term.take()
                return term
            if term.error and not self._cancelled:
                raise Error(f"cannot campaign for {self._name!r}: {term.error}")
            if term.token and term.is_expiring() and not self._cancelled:
                take_within = min(max(2 * take_within, FIRST_EXTRA_TIME), EXTRA_TIME_MAX)  # so that a slow service leads in the end
                LOG.warning("missed a term of %r, because the service was blocked or paused; it has %g s more for the next", self._name, take_within)
            # The loop repeats if the child was killed, or if this process was paused and missed its term.
            yield from term.resign(self._resign_timeout)
            yield from self._pause(limit)
        if self._cancelled or os.getpid() != owner:
            raise Cancelled(f"the campaign for {self._name!r} was cancelled")
        raise Timeout(f"not elected for {self._name!r} within {self._campaign_timeout:g} s")
