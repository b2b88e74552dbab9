"""Two ZooKeeper clients share a lock and a queue."""

import collections
import pathlib
import sys
import time
from collections.abc import Mapping, Sequence

from chaos.evidence import Outcome
from e2e.faults.lifetime.checker import Operation, Rollback, check_queue, check_tokens
from e2e.faults.lifetime.users.user import User

CLIENT = pathlib.Path(__file__).with_name("zookeeper_client.py")


class ZooKeeperClients(User):
    def start(self) -> None:
        for name in ("zk1", "zk2"):
            self._launch(name, [sys.executable, "-I", str(CLIENT), name])

    def wait_working(self, since_s: float) -> None:
        for program in self.programs:
            self.admin.until(
                lambda one=program: any(at_s > since_s and text.startswith("empty") for at_s, text in one.lines[-20:]),
                lambda one=program: f"{one.name} to get the ZooKeeper lock and empty the queue; its last errors: {one.errors[-3:]}",
            )

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        origin_s, events = time.monotonic() - self.clock(), collections.defaultdict(list)
        outputs = {program.name: program.lines for program in self.programs}  # read once, because the clients keep running
        for name, lines in outputs.items():
            for event, subject, called, returned in (text.split() for _, text in lines):
                key, number = (name, int(subject)) if event == "fenced" else (subject, 0)
                events[event].append(Operation(key, number, float(called) - origin_s, float(returned) - origin_s))
        # The other client's last lines may not have been read yet.
        empty_s = min(max((float(text.split()[2]) for _, text in lines if text.startswith("empty")), default=0) for lines in outputs.values())
        return {
            "zookeeper: the tokens of a lock only rise": check_tokens(events["fenced"]),
            "zookeeper: each item of a queue is taken once": check_queue(
                events["added"], {one.key for one in events["saw"]}, events["took"], empty_s - origin_s, rollbacks
            ),
        }
