"""Nodes that are started with --join, on loopback.

with Nodes(4, size=3) as nodes:
    nodes.form()                  # n0, n1 and n2 vote
    nodes[3].start()
    nodes[3].wait_waiting("is a spare")
"""

import http.client
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.member import POLL_TIMEOUT_S
from cluster.production import join_flags
from cluster.status import leader_among, status_of
from e2e.support.ctl import tool_environment
from e2e.support.http_json import exchange
from e2e.support.settings import CTL, SERVER

T = TypeVar("T")


class Node(Member):
    """A server process that is a member, a spare or a read replica, or waits to become one."""

    def set_flag(self, name: str, value: object = "true") -> None:
        """Sets a flag, such as "--replica", for the next start. None removes it."""
        kept = [flag for flag in self.cluster_flags if flag.partition("=")[0] != name]
        self.cluster_flags = kept if value is None else [*kept, f"{name}={value}"]

    def wipe(self) -> None:
        """Kills the process and deletes its data directory."""
        self.kill()
        shutil.rmtree(self.data_dir)

    def has_data(self) -> bool:
        """Returns true if the data directory holds a member."""
        return os.path.exists(f"{self.data_dir}/member/identity.json")

    def request(self, path: str, body: dict[str, Any] | None = None) -> tuple[int, str]:
        """Sends a GET, or a POST with `body`. Returns the status and the text, or (0, "") if there is no response."""
        try:
            return exchange(self.http_connection(POLL_TIMEOUT_S), path, body)
        except (OSError, http.client.HTTPException):
            return 0, ""

    def roster(self) -> dict[str, Any]:
        """Returns this member's conclavepb.RosterResponse as JSON, or an empty dictionary if it gives none."""
        status, text = self.request("/v3/cluster/roster", {})
        return json.loads(text) if status == 200 else {}

    def ids(self) -> tuple[int, int]:
        """Returns the cluster ID and the member ID of a running member."""
        header = self.wait(self.roster, "its roster")["header"]
        return int(header["cluster_id"]), int(header["member_id"])

    def wait(self, condition: Callable[[], T], what: str, every_s: float = 0.05) -> T:
        """Returns the first true result of `condition`. Raises MemberFailed if the process exits, or after the hang limit."""

        def checked() -> T:
            if not self.is_running():
                raise self.failure(f"exited with status {self.exit_status} before {what}")
            return condition()

        try:
            return wait_until(checked, HANG_LIMIT_S, what, every_s)
        except TimeoutError as error:
            raise self.failure(f"{error}; /readyz says {self.request('/readyz')}") from None

    def wait_ready(self) -> None:
        """Blocks until /readyz passes, which means that the node votes or serves as a read replica."""
        self.wait(lambda: self.request("/readyz")[0] == 200, "/readyz to pass")

    def wait_waiting(self, reason: str) -> str:
        """Blocks until /readyz fails with a text that contains `reason`, and returns the text."""

        def waiting() -> str:
            status, text = self.request("/readyz")
            return text if status == 503 and reason in text else ""

        return self.wait(waiting, f"/readyz to say {reason!r}")


class Nodes(Cluster):
    """`count` nodes named n0, n1, ..., none of them started. --join lists the first `size`, so n0 creates the cluster.

    For tests that control how a cluster forms. Others use ProductionCluster."""

    members: list[Node]

    def __init__(self, count: int, size: int = 3, flags: Sequence[str] = (), server: Binary | None = None, links: bool = False):
        super().__init__(server or Binary.of(SERVER), count, flags=tuple(flags), links=links)
        self._voters = size

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        self.members = [Node(self.binary, f"n{i}", self.directory, *pair) for i, pair in enumerate(pairs)]
        for node in self.members:
            node.cluster_flags = [*join_flags(self.members[: self._voters]), "--join-insecure", *self._flags]

    def _start_new(self) -> None:
        """Leaves the start to the test."""

    def __getitem__(self, index: int) -> Node:
        return self.members[index]

    def __iter__(self) -> Iterator[Node]:
        return iter(self.members)

    def running(self) -> list[Node]:
        """Returns the nodes whose process runs."""
        return [node for node in self.members if node.is_running()]

    def start(self, nodes: Sequence[Node]) -> None:
        """Starts those of the nodes that do not run, and blocks until all of them are ready."""
        for node in nodes:
            if not node.is_running():
                node.start()
        for node in nodes:
            node.wait_ready()

    def form(self) -> list[Node]:
        """Starts the nodes of --join, blocks until they vote, and returns them."""
        voters = self.members[: self._voters]
        self.start(voters)
        self.wait_voters(voters)
        return voters

    def leader(self) -> Node:
        """Blocks until a node leads, and returns it."""
        leader = wait_until(lambda: leader_among(self.members), HANG_LIMIT_S, "a leader")
        assert isinstance(leader, Node)
        return leader

    def wait_voters(self, voters: Sequence[Node]) -> None:
        """Blocks until each of these nodes reports that exactly these nodes vote."""

        def agreed() -> bool:
            statuses = [status_of(node, POLL_TIMEOUT_S) for node in voters]
            ids = sorted(status.member_id if status else "" for status in statuses)
            return all(sorted(node.roster().get("voters", ())) == ids for node in voters)

        wait_until(agreed, HANG_LIMIT_S, f"the voters to be {[node.name for node in voters]}")

    def remove(self, node: Node, stop: bool = False) -> None:
        """Removes the node's member through another one, and retries while that is rejected. `stop` kills the node first."""
        member_id = node.ids()[1]
        if stop:
            node.kill()
        other = next(each for each in self.running() if each is not node)

        def removed() -> bool:
            status, text = other.request("/v3/cluster/member/remove", {"ID": str(member_id)})
            return status == 200 or "member not found" in text

        other.wait(removed, f"the removal of {node.name}", every_s=0.25)

    def ctl_environment(self, via: Sequence[Node] = ()) -> dict[str, str]:
        """Returns an environment in which conclavectl connects to `via`, by default to the running nodes."""
        return tool_environment() | {"ETCDCTL_ENDPOINTS": ",".join(node.client_url for node in via or self.running())}

    def ctl(self, *arguments: str, via: Sequence[Node] = (), status: int = 0) -> str:
        """Runs conclavectl and checks its exit status. Returns its standard output, followed by its standard error."""
        done = subprocess.run(
            [CTL, *arguments], env=self.ctl_environment(via), text=True, capture_output=True, check=False, stdin=subprocess.DEVNULL, timeout=2 * HANG_LIMIT_S
        )
        assert done.returncode == status, f"{arguments}: exit status {done.returncode}, expected {status}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr
