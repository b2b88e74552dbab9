"""One member of a cluster: a server process, its directory and its log."""

import http.client
import os
import signal
import ssl
import subprocess
import threading
from typing import Callable

from cluster.binary import Binary
from cluster.certificates import Tls
from cluster.metrics import read_metrics
from cluster.waiting import HANG_LIMIT_S, wait_until

HOST = "127.0.0.1"
LOG_TAIL_LINES = 40
POLL_TIMEOUT_S = 5  # for one request of a poll, which the caller repeats


class MemberFailed(Exception):
    """A member ended by itself, or did not do in time what it must; the text carries the end of its log."""


class Member:
    """A server process that can be started, stopped, killed and started again on the same data and ports."""

    def __init__(self, binary: Binary, name: str, directory: str, client_port: int, peer_port: int, tls: Tls | None = None):
        self.binary = binary
        self.name = name
        self.data_dir = os.path.join(directory, name)
        self.log_path = os.path.join(directory, f"{name}.log")
        self.client_address = f"{HOST}:{client_port}"
        self.peer_address = f"{HOST}:{peer_port}"
        self.client_port = client_port
        self.peer_port = peer_port
        self.listen_peer_port = peer_port  # another one if something stands between the members
        self.advertised_client_port = client_port  # likewise, between the member and its clients
        self.client_tls = tls if tls is not None and tls.clients else None  # what clients need
        self.peer_scheme = "https" if tls is not None and tls.peers else "http"
        self.cluster_flags: list[str] = []
        self.wrapper: tuple[str, ...] = ()  # a command that runs the program, whichever it is
        self.environment: dict[str, str] = {}  # beside this process's own
        self.on_start: Callable[[int], None] | None = None  # told 0 before each start, and then the process id
        self._process: subprocess.Popen | None = None

    @property
    def client_scheme(self) -> str:
        return "http" if self.client_tls is None else "https"

    @property
    def client_url(self) -> str:
        return f"{self.client_scheme}://{self.client_address}"

    @property
    def peer_url(self) -> str:
        return f"{self.peer_scheme}://{self.peer_address}"

    @property
    def pid(self) -> int:
        """The process id; a member that was never started has none."""
        assert self._process is not None, f"{self.name} was never started"
        return self._process.pid

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def exit_status(self) -> int:
        """Of a process that has ended."""
        assert not self.is_running(), f"{self.name} runs"
        return self._process.returncode

    def start(self) -> None:
        """Starts the process; returns before it serves."""
        command = [
            *self.wrapper, *self.binary.wrapper, self.binary.path,
            f"--name={self.name}",
            f"--data-dir={self.data_dir}",
            f"--listen-client-urls={self.client_url}",
            f"--advertise-client-urls={self.client_scheme}://{HOST}:{self.advertised_client_port}",
            f"--listen-peer-urls={self.peer_scheme}://{HOST}:{self.listen_peer_port}",
            f"--initial-advertise-peer-urls={self.peer_url}",
            *self.cluster_flags,
            *self.binary.log_flags(),
        ]
        self._launch(command, {name: value for name, value in os.environ.items() if not name.startswith("ETCD_")} | self.environment)

    def _launch(self, command: list[str], environment: dict[str, str], cwd: str | None = None, account: tuple[str, ...] = ()) -> None:
        """Starts `command` as the member's process. `account` holds the options of setpriv that change the user."""
        assert not self.is_running(), f"{self.name} is already running"
        # The kernel kills the member when the thread that started it ends: so the thread must be the test's own.
        assert threading.current_thread() is threading.main_thread(), "members must be started from the main thread"
        if self.on_start is not None:
            self.on_start(0)
        # A session of its own: Ctrl-C is for the test, which then ends its members in order.
        with open(self.log_path, "ab") as log:
            self._process = subprocess.Popen(["setpriv", *account, "--pdeathsig", "KILL", "--", *command], stdin=subprocess.DEVNULL,
                                             stdout=log, stderr=log, start_new_session=True, cwd=cwd, env=environment)
        if self.on_start is not None:
            self.on_start(self.pid)

    def is_paused(self) -> bool:
        """Whether SIGSTOP holds it."""
        try:
            with open(f"/proc/{self.pid}/stat", encoding="utf-8") as stat:
                return stat.read().rpartition(")")[2].split()[0] == "T"
        except FileNotFoundError:
            return False

    def send_kill(self) -> None:
        """kill -9 without waiting for the end."""
        if self.is_running():
            self._process.kill()

    def send_signal(self, number: int) -> None:
        """Sends a signal if the process is running."""
        if self._process is not None:
            self._process.send_signal(number)

    def kill(self) -> None:
        """kill -9, and the process is gone on return."""
        self.send_kill()
        if self._process is not None:
            self._process.wait()

    def terminate(self, timeout_s: float = HANG_LIMIT_S) -> int:
        """SIGTERM; returns the exit status, or raises MemberFailed when the member outlives the time limit."""
        assert self._process is not None, f"{self.name} was never started"
        if self.is_running():
            self._process.send_signal(signal.SIGTERM)
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise self.failure(f"still running {timeout_s:g} s after SIGTERM") from None

    def wait_exited(self) -> int:
        """Blocks until the process exits by itself, and returns its status. Raises TimeoutError."""
        wait_until(lambda: not self.is_running(), HANG_LIMIT_S, f"{self.name} to exit")
        return self.exit_status

    def http_connection(self, timeout_s: float = HANG_LIMIT_S) -> http.client.HTTPConnection:
        """To the client port, for the pages."""
        if self.client_tls is None:
            return http.client.HTTPConnection(HOST, self.client_port, timeout=timeout_s)
        context = ssl.create_default_context(cafile=self.client_tls.authority)
        context.load_cert_chain(self.client_tls.client.cert, self.client_tls.client.key)
        return http.client.HTTPSConnection(HOST, self.client_port, timeout=timeout_s, context=context)

    def is_healthy(self, timeout_s: float = POLL_TIMEOUT_S) -> bool:
        """Whether /health says that the member serves and sees a leader."""
        connection = self.http_connection(timeout_s)
        try:
            connection.request("GET", "/health")
            return b'"true"' in connection.getresponse().read()
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def metric(self, name: str) -> int:
        """The value of a metric without labels; raises KeyError when the member has none of this name."""
        return int(read_metrics(self.http_connection())[name])

    def wait_healthy(self, timeout_s: float = HANG_LIMIT_S) -> None:
        """Returns once the member is healthy; raises MemberFailed when it ends or takes too long."""
        def healthy_or_ended() -> bool:
            return not self.is_running() or self.is_healthy()
        try:
            wait_until(healthy_or_ended, timeout_s, f"{self.name} healthy")
        except TimeoutError:
            raise self.failure(f"not healthy within {timeout_s:g} s") from None
        if not self.is_running():
            raise self.failure(f"ended with status {self._process.returncode}")

    def failure(self, what: str) -> MemberFailed:
        return MemberFailed(f"{self.name}: {what}; the end of its log:\n{self.log_tail()}")

    def log(self) -> str:
        """Returns the log of all starts. Raises FileNotFoundError before the first one."""
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def log_tail(self) -> str:
        try:
            return "".join(self.log().splitlines(keepends=True)[-LOG_TAIL_LINES:])
        except FileNotFoundError:
            return "(no log)\n"
