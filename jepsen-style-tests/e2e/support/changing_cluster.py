"""A cluster whose members come and go, by the commands that an operator would give."""

import contextlib
import os
import shutil
import subprocess
import time
from typing import Callable, Iterator

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e.support import rpc
from cluster.ports import reserve_ports
from cluster.waiting import ETCDCTL_HANG_LIMITS

INTERRUPTED_WITHIN_S = 5

# What a change may answer when the cluster is not ready for it: to be tried again (docs/reference/static-clusters.md).
NOT_NOW = ("unhealthy cluster", "not enough started members", "in sync with leader", "no leader")
# A change with one of these errors may have been applied. Its retry then fails with one of APPLIED.
INTERRUPTED = ("timed out", "leader changed")
APPLIED = ("Peer URLs already exists", "member not found", "can only promote a learner")


Tell = Callable[[list[str], str, str, float, float], None]  # names, kind, text, from and to


class ChangingCluster(Cluster):
    """Members m0, m1, ... of which `members` are in the cluster now; it starts with one. `tell` gets each change once it is over.
    `timing` adds the checks that a stall of the machine would fail. Use `leader_now`, because `leader` knows only the ID of m0."""

    def __init__(self, binary: Binary, keep: bool = False, tell: Tell | None = None, timing: bool = False):
        super().__init__(binary, keep=keep)
        self._tell = tell
        self._timing = timing

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        super()._make_members(pairs)
        self._everybody = list(self.members)

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self.members = self._everybody  # a removed or announced member may run too
        super().__exit__(failure)

    def _make(self) -> Member:
        ports = reserve_ports(2)
        self._ports += ports
        member = Member(self.binary, f"m{len(self._everybody)}", self.directory, ports[0].number, ports[1].number)
        self._everybody.append(member)
        return member

    @property
    def endpoints(self) -> list[str]:
        """The client addresses of the members that run."""
        return [member.client_address for member in self.members if member.is_running()]

    @property
    def addresses(self) -> dict[str, str]:
        """The same by name."""
        return {member.name: member.client_address for member in self.members if member.is_running()}

    @contextlib.contextmanager
    def _changes(self, member: Member, kind: str, text: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        if self._tell is not None:
            self._tell([member.name], kind, f"{member.name} {text}", began, time.monotonic())

    # ---- What an operator does. ----

    def etcdctl(self, *arguments: str) -> subprocess.CompletedProcess:
        command = ["etcdctl", "--endpoints=" + ",".join(self.endpoints), *ETCDCTL_HANG_LIMITS, *arguments]
        return subprocess.run(command, capture_output=True, text=True, env=os.environ | {"ETCDCTL_API": "3"})

    def change(self, *arguments: str) -> None:
        """A change of membership; tried again while the cluster says that it is not ready."""
        interrupted = False

        def done() -> bool:
            nonlocal interrupted
            result = self.etcdctl("member", *arguments)
            if result.returncode == 0 or (interrupted and any(text in result.stderr for text in APPLIED)):
                return True
            interrupted |= any(text in result.stderr for text in INTERRUPTED)
            assert any(text in result.stderr for text in NOT_NOW + INTERRUPTED), f"member {arguments}: {result.stderr}"
            return False
        wait_until(done, HANG_LIMIT_S, f"etcdctl member {' '.join(arguments)}", every_s=0.2)

    def id_of(self, member: Member) -> str:
        """Asked again while the answer does not name it: etcdctl 3.4 gets the local view of one member, which may not
        know yet of a change that is done, nor that it is itself no learner any more."""
        def listed() -> str | None:
            for line in self.etcdctl("member", "list").stdout.splitlines():
                fields = [field.strip() for field in line.split(",")]
                if fields[3] == member.peer_url:
                    return fields[0]
            return None
        return wait_until(listed, HANG_LIMIT_S, f"{member.name} in etcdctl member list", every_s=0.2)

    def announce(self, learner: bool = False) -> Member:
        """Adds a member, which is still to be started."""
        member = self._make()
        self.change("add", member.name, f"--peer-urls={member.peer_url}", *(["--learner"] if learner else []))
        member.cluster_flags = self._joining([*self.members, member])
        return member

    def add(self, learner: bool = False) -> Member:
        """Adds a member, starts it, and returns it once it serves."""
        member = self.announce(learner)
        with self._changes(member, "add", "added"):
            member.start()
            if learner:
                self.change("promote", self.id_of(member))  # at the others: a learner would refuse
            member.wait_healthy()
        self.members.append(member)
        return member

    @staticmethod
    def _joining(members: list[Member]) -> list[str]:
        cluster = ",".join(f"{member.name}={member.peer_url}" for member in members)
        return [f"--initial-cluster={cluster}", "--initial-cluster-state=existing"]

    def interrupt_joining(self) -> None:
        """A member that was not added asks the cluster who it is, in vain, and ends cleanly when it is told to."""
        member = self._make()
        member.cluster_flags = self._joining([*self.members, member])
        member.start()
        wait_until(lambda: "asking the cluster" in member.log_tail(), HANG_LIMIT_S, f"{member.name} asks")
        status = member.terminate(INTERRUPTED_WITHIN_S if self._timing else HANG_LIMIT_S)
        assert status == 0, f"{member.name} was told to stop and ended with status {status}"
        assert "stopped before it served" in member.log_tail()

    def remove(self, member: Member) -> None:
        """Removes a member that runs: it ends by itself, and does not start again."""
        with self._changes(member, "remove", "removed"):
            self.change("remove", self.id_of(member))
            self.members.remove(member)
            assert member.wait_exited() == 0, f"{member.name} was removed and ended with status {member.exit_status}"
        # It refuses to start if its own log told it, and is told again by its peers if they did.
        member.start()
        member.wait_exited()
        assert "removed from the cluster" in member.log_tail()

    def remove_dead(self, member: Member) -> None:
        """Removes a member that is down: when it comes back, its peers tell it, and it disturbs nobody."""
        member_id = self.id_of(member)
        with self._changes(member, "remove", "killed and removed"):
            member.kill()
            self.change("remove", member_id)
            self.members.remove(member)
        term = self._term()
        member.start()
        assert member.wait_exited() == 0, f"{member.name} was removed and ended with status {member.exit_status}"
        assert "permanently removed from the cluster" in member.log_tail()
        assert not self._timing or self._term() == term, f"{member.name} came back and there was an election"

    def wipe(self, member: Member) -> None:
        """A member that lost its data does not start again under its old id, and says what to do."""
        with self._changes(member, "wipe", "killed and without its data"):
            member.kill()
            shutil.rmtree(member.data_dir)
            member.cluster_flags = self._joining(self.members)
            member.start()
            assert member.wait_exited() == 1, f"{member.name} lost its data and started again"
        assert "etcdctl member remove" in member.log_tail()

    def forget(self, member: Member) -> None:
        """Removes a member that will not come back."""
        self.change("remove", self.id_of(member))
        self.members.remove(member)

    def _term(self) -> int:
        return max(rpc.status_or_none(address).raftTerm for address in self.endpoints)

    # ---- What must hold. ----

    def missing(self, written: dict[str, str]) -> list[str]:
        """Those of the keys that a member does not have with their value, linearizably."""
        lost = []
        for address in self.endpoints:
            with rpc.Connection(address) as connection:
                response = connection.call_until_served("KV.Range", key=b"\0", range_end=b"\0")
                held = {kv.key.decode(): kv.value.decode() for kv in response.kvs}
                lost += [key for key, value in written.items() if held.get(key) != value]
        return lost
