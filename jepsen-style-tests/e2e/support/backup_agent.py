"""Runs `conclavectl backup`, with none of the user's contexts, S3 settings or proxies."""

import http.client
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from typing import Any, Self

from cluster import HANG_LIMIT_S, Member, wait_until
from cluster.metrics import read_metrics
from cluster.ports import reserve_ports
from e2e.support.ctl import restore_flags, tool_environment
from e2e.support.http_json import exchange
from e2e.support.settings import CTL


def backup_environment(more: Mapping[str, str] | None = None) -> dict[str, str]:
    """Returns the environment of the commands, with `more` added."""
    kept = {name: value for name, value in tool_environment().items() if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
    return kept | {"HOME": "/nonexistent", "XDG_CONFIG_HOME": "/nonexistent", "TZ": "UTC", **(more or {})}


def backup(*arguments: object, status: int = 0, environment: Mapping[str, str] | None = None) -> str:
    """Runs a command and checks its exit status. Returns its standard output, followed by its standard error."""
    done = subprocess.run(
        [CTL, "backup", *map(str, arguments)],
        text=True,
        capture_output=True,
        timeout=HANG_LIMIT_S,
        check=False,
        stdin=subprocess.DEVNULL,
        env=backup_environment(environment),
    )
    assert done.returncode == status, f"{arguments} exited with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def timelines(url: str, environment: Mapping[str, str] | None = None) -> list[dict[str, Any]]:
    """Returns the timelines as `backup list` prints them in JSON."""
    listed: list[dict[str, Any]] = json.loads(backup("list", url, "-w", "json", environment=environment))["timelines"]
    return listed


def restore_member(member: Member, url: str, *flags: str, environment: Mapping[str, str] | None = None) -> str:
    """Replaces the data of a cluster's only member with a restore, and starts the member. Returns the output of the restore."""
    member.kill()
    shutil.rmtree(member.data_dir)
    output = backup("restore", url, *restore_flags(member), *flags, environment=environment)
    member.start()
    member.wait_healthy()
    return output


class Agent:
    """A process of `backup run` that uploads every 100 ms, unless `flags` say otherwise. It runs while this is entered."""

    def __init__(self, url: str, endpoints: Sequence[str], *flags: str, environment: Mapping[str, str] | None = None, program: str = CTL):
        self._command = [
            "setpriv",
            "--pdeathsig",
            "KILL",
            "--",
            program,
            "backup",
            "run",
            f"--to={url}",
            f"--endpoints={','.join(endpoints)}",
            "--interval=100ms",
            *flags,
        ]
        self._environment = backup_environment(environment)

    def __enter__(self) -> Self:
        self._directory = tempfile.mkdtemp(prefix="conclave-test-agent-")
        self._port = reserve_ports(1)[0]
        self.start()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self.kill()
        if failure is not None:
            print(f"-- the end of the agent's log:\n{self.log()[-3000:]}", file=sys.stderr)
        self._port.release()
        shutil.rmtree(self._directory)

    def start(self) -> None:
        """Starts the process, and returns at once."""
        with open(os.path.join(self._directory, "log"), "ab") as log:
            self.process = subprocess.Popen(
                [*self._command, f"--listen-metrics=127.0.0.1:{self._port.number}", f"--temp-dir={self._directory}"],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environment,
            )

    def kill(self) -> None:
        """Sends SIGKILL, and blocks until the process has exited."""
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        """Sends SIGTERM. The process must exit with status 0."""
        self.process.terminate()
        assert self.process.wait(HANG_LIMIT_S) == 0

    def log(self) -> str:
        """Returns the output of all starts."""
        with open(os.path.join(self._directory, "log"), encoding="utf-8") as file:
            return file.read()

    def metrics(self) -> dict[str, float]:
        """Returns the metrics without their common prefix, or none while the process does not listen."""
        assert self.process.poll() is None, f"the agent exited with status {self.process.returncode}"
        try:
            metrics = read_metrics(http.client.HTTPConnection("127.0.0.1", self._port.number, timeout=HANG_LIMIT_S))
        except ConnectionError:
            return {}
        return {series.removeprefix("conclave_backup_"): value for series, value in metrics.items()}

    def is_ready(self) -> bool:
        """Returns true if /readyz passes. The process must be listening."""
        return exchange(http.client.HTTPConnection("127.0.0.1", self._port.number, timeout=HANG_LIMIT_S), "/readyz")[0] == 200

    def wait_above(self, metric: str, value: float = 0) -> None:
        """Blocks until the metric exceeds the value."""
        wait_until(lambda: self.metrics().get(metric, 0) > value, HANG_LIMIT_S, f"{metric} above {value}")

    def catch_up(self) -> None:
        """Blocks until the archive can restore everything that has happened so far."""
        # A mark's time is that of its answer, so only the second mark from now is sure to be of a later read.
        for _ in range(2):
            self.wait_above("restorable_timestamp_seconds", time.time())
