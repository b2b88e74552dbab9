"""The interface of the cluster's users, and the means that they share."""

import contextlib
import subprocess
import threading
import traceback
from collections.abc import Callable, Mapping, Sequence

from chaos.evidence import Outcome
from chaos.programs import Program
from cluster import HANG_LIMIT_S
from e2e.faults.lifetime.admin import Admin, Done, ctl_environment
from e2e.faults.lifetime.checker import Rollback

USER = "app"
PREFIXES = ("election/", "ledger/", "mirror/")  # that the user may read and write
CONFIG = "site"


class User(contextlib.AbstractContextManager):
    """Works in the background from `start` until the block ends. Only the main thread calls its methods."""

    def __init__(self, admin: Admin):
        self.admin = admin
        self.fleet = admin.fleet
        self.clock = admin.trial.clock
        self.programs: list[Program] = []
        self.environment = ctl_environment(self.fleet, USER)
        self._ctl = admin.trial.program("conclavectl")
        self._threads: list[threading.Thread] = []
        self._ending = threading.Event()
        self._crash = ""

    def start(self) -> None:
        raise NotImplementedError

    def wait_working(self, since_s: float) -> None:
        """Blocks until each client has done some work since then. Raises TimeoutError."""
        raise NotImplementedError

    def before_rollback(self) -> None:
        """Is called in a healthy cluster, before the first write that a restore or a recovery may undo."""

    def after_rollback(self) -> None:
        """Is called once the new cluster has a quorum."""

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        """Returns the verdicts on the whole run, by name."""
        return {}

    def assert_alive(self) -> None:
        """Raises AssertionError if a client has exited."""
        assert not self._crash, self._crash
        for program in self.programs:
            assert program.is_running(), f"{program.name} has exited: {' '.join(text for _, text in program.errors[-5:])}"

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        for program in self.programs:
            program.kill()
        for thread in self._threads:
            thread.join()

    def _launch(self, name: str, command: Sequence[str], more: Mapping[str, str] | None = None) -> None:
        self.programs.append(Program(name, command, {**self.environment, **(more or {})}, self.fleet.directory, self.clock))
        self.programs[-1].start()

    def _repeat(self, work: Callable[[], object], pause_s: float) -> None:
        """Calls `work` again and again on a thread of its own."""

        def loop() -> None:
            try:
                while not self._ending.wait(pause_s):
                    work()
            except Exception:
                self._crash = traceback.format_exc()

        self._threads.append(threading.Thread(target=loop, daemon=True))
        self._threads[-1].start()

    def _run_ctl(self, *words: str) -> Done:
        """Runs conclavectl as the user, on any thread. A command that hangs counts as a crash of the client."""
        with subprocess.Popen(
            [self._ctl, *words], env=self.environment, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as process:
            for _ in range(3 * HANG_LIMIT_S):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    output = process.communicate(timeout=1)[0]
                    return Done(process.returncode, output)
                if self._ending.is_set():
                    break
            process.kill()
            raise TimeoutError(f"conclavectl {' '.join(words)} hangs: {process.communicate()[0]}")
