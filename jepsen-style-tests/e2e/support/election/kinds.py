"""The faults of the scenario. Each is aimed at the leading candidate."""

import dataclasses
import enum
from signal import SIGKILL, SIGSTOP


class Effect(enum.Enum):
    """What the history must show for a fault to count."""

    NONE = "the candidate led"
    REPLACED = "the leader was replaced"
    REPLACED_EARLY = "the leader was replaced before its deadline"
    STALE_WRITE = "the leader was replaced and then tried to write"
    EXPIRED = "the leader's deadline passed"


@dataclasses.dataclass(frozen=True)
class Kind:
    """`service`, `watcher` and `proxy` are the signals for these processes. `member` is a fault of the Raft leader."""

    effect: Effect
    service: int = 0
    watcher: int = 0
    proxy: int = 0
    member: str = ""
    step_down: bool = False
    ttls: float = 0  # the fault's length; without one, it lasts until the leader is replaced


KINDS = {
    "kill-service": Kind(Effect.REPLACED_EARLY, service=SIGKILL),
    "pause-service": Kind(Effect.STALE_WRITE, service=SIGSTOP),
    # A C++ service renews its own lease, and keeps leading in these two.
    "kill-watcher": Kind(Effect.NONE, watcher=SIGKILL, ttls=1.2),
    "pause-watcher": Kind(Effect.NONE, watcher=SIGSTOP, ttls=1.2),
    "kill-both": Kind(Effect.REPLACED, service=SIGKILL, watcher=SIGKILL),
    "pause-both": Kind(Effect.STALE_WRITE, service=SIGSTOP, watcher=SIGSTOP),
    "kill-service-pause-watcher": Kind(Effect.REPLACED, service=SIGKILL, watcher=SIGSTOP),
    "pause-service-kill-watcher": Kind(Effect.STALE_WRITE, service=SIGSTOP, watcher=SIGKILL),
    "restart-proxy": Kind(Effect.NONE, proxy=SIGKILL, ttls=0.1),
    # The proxy delivers a write after the lease has expired, so only the store can reject it.
    "pause-proxy": Kind(Effect.EXPIRED, proxy=SIGSTOP, ttls=1.2),
    "step-down": Kind(Effect.REPLACED_EARLY, step_down=True),
    # A paused leader cannot stop, so its successor must wait for the deadline.
    "step-down-paused": Kind(Effect.STALE_WRITE, service=SIGSTOP, step_down=True),
    "kill-member": Kind(Effect.NONE, member="kill", ttls=0.5),
    "partition-member": Kind(Effect.NONE, member="partition", ttls=1.2),
    "kill-member-and-service": Kind(Effect.REPLACED, member="kill", service=SIGKILL),
}
