"""Controls a child process, `conclave-cluster serve`, through JSON lines."""

from __future__ import annotations

import contextlib
import json
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any


class ClusterError(Exception):
    """The cluster rejected a request, or has exited."""


class _Addresses:
    def __init__(self, answer: dict[str, Any]):
        self.endpoints: list[str] = answer["endpoints"]
        self.zookeeper: str = answer.get("zookeeper", "")  # the connect string
        self.environment: dict[str, str] = answer["environment"]  # variables to add for a child process


class Client(_Addresses):
    """The addresses of one client. Its faults affect all connections to them, until `Cluster.heal`."""

    def __init__(self, cluster: Cluster, name: str):
        super().__init__(cluster.do("client", client=name))
        self.name = name
        self._cluster = cluster

    def cut_off(self) -> None:
        """Stops the client's traffic. Its connections stay open, and deliver their data after the heal."""
        self._cluster.do("cut_off", client=self.name)

    def disconnect(self) -> None:
        """Resets the client's connections, and each new one."""
        self._cluster.do("disconnect", client=self.name)

    def lose_answers(self) -> None:
        """Lets members execute the client's requests, but drops the responses."""
        self._cluster.do("lose_client_answers", client=self.name)


class Cluster(_Addresses):
    """A running cluster, for one thread at a time. A member is "m0", "m1", ..., "leader", "follower" or "replica". Methods raise ClusterError."""

    def __init__(self, program: str, options: Sequence[str] = ()):
        self._errors = tempfile.TemporaryFile("w+", errors="replace")
        self._process = subprocess.Popen(
            [program, "serve", *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, text=True, start_new_session=True
        )
        first = self._exchange("")
        super().__init__(first)
        self.members: list[str] = first["members"]
        self.directory: str = first["directory"]  # has the members' logs

    def _exchange(self, request: str) -> dict[str, Any]:
        assert self._process.stdin is not None and self._process.stdout is not None
        if self._errors.closed:
            raise ClusterError("the cluster has stopped")
        try:
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.write(request)
                self._process.stdin.flush()
            if line := self._process.stdout.readline():
                return dict(json.loads(line))
            status = self._process.wait()
            self._errors.seek(0)
            raise ClusterError(f"conclave-cluster exited with status {status}: {self._errors.read().strip()}")
        except BaseException:
            self.close()  # after a test's timeout, the next request would get this one's response
            raise

    def do(self, command: str, member: str | None = None, **fields: object) -> dict[str, Any]:
        """Runs a command of `conclave-cluster serve`, and returns its response.

        Examples: do("kill", "leader"), do("slow_disk", "m1", ms=200), do("cut", "leader", to="m0", one_way=True)."""
        if member is not None:
            fields["from" if command in ("cut", "delay", "slow", "lose") else "member"] = member
        answer = self._exchange(json.dumps({"do": command.replace("-", "_"), **fields}) + "\n")
        if not answer.pop("ok"):
            raise ClusterError(answer["error"])
        return answer

    def client(self, name: str) -> Client:
        """Returns the client of this name, which has its own addresses."""
        return Client(self, name)

    def heal(self) -> None:
        """Ends all faults, restarts stopped members, and blocks until all members are healthy."""
        self.do("heal")
        self.do("wait")

    def close(self) -> None:
        """Stops the members and deletes their data."""
        with contextlib.closing(self._errors), contextlib.suppress(BrokenPipeError), self._process:
            self._process.terminate()  # a test's forked child may hold the input open
            self._process.wait()
