"""The conditions of `scripts/benchmark --stress`, in which a cluster is slow, busy or briefly interrupted, but nothing is broken."""

import dataclasses
import re
from collections.abc import Callable
from typing import Any

SYNTAX = """A condition is a list of settings, such as trip=120ms,import=8x65536. A TIME is a number with ms, s or m.

  trip=TIME      round trip between members
  mbit=N         Mbit/s that a member can send, half of them to each peer
  client=TIME    round trip of clients
  sync=TIME      added to each sync
  import=NxB     N callers put values of B bytes
  share=PERCENT  the members run for this part of every 400 ms

These happen once, five seconds into the load, and in this order:

  silence=TIME   the links between members deliver nothing
  freeze=TIME    all members are paused
  stall=TIME     no disk completes a sync
  restart=1      a rolling restart"""

USUAL = (
    "trip=0s",
    "trip=300ms,import=8x4096",
    "mbit=80,import=40x262144",
    "client=1500ms",
    "sync=200ms,import=64x4096",
    "share=10,import=16x4096",
    "silence=4s",
    "freeze=5s",
    "stall=3s",
    "stall=15s",
    "restart=1,trip=100ms",
)


@dataclasses.dataclass(frozen=True)
class Condition:
    """The settings that SYNTAX describes. Times are in seconds."""

    text: str
    trip: float = 0
    mbit: int = 0  # 0 is unlimited
    client: float = 0
    sync: float = 0
    importers: tuple[int, int] = (0, 0)  # callers, and the bytes of a value
    share: int = 100
    silence: float = 0
    freeze: float = 0
    stall: float = 0
    restart: int = 0


def _seconds(text: str) -> float:
    match = re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s|m)", text)
    if match is None:
        raise ValueError("expected a time, such as 300ms or 4s")
    return float(match[1]) * {"ms": 1, "s": 1000, "m": 60_000}[match[2]] / 1000


def _number(least: int, most: int) -> Callable[[str], int]:
    def parse_number(text: str) -> int:
        if not text.isdecimal() or not least <= int(text) <= most:
            raise ValueError(f"expected a number from {least} to {most}")
        return int(text)

    return parse_number


def _importers(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)x(\d+)", text)
    if match is None:
        raise ValueError("expected callers and bytes, such as 8x4096")
    return int(match[1]), int(match[2])


PARSERS: dict[str, Callable[[str], Any]] = {
    **dict.fromkeys(("trip", "client", "sync", "silence", "freeze", "stall"), _seconds),
    "mbit": _number(1, 100_000),
    "import": _importers,
    "share": _number(1, 100),
    "restart": _number(0, 1),
}


def parse_condition(text: str) -> Condition:
    """Returns the condition. Raises ValueError, which names the wrong setting."""
    settings: dict[str, Any] = {}
    for setting in text.split(","):
        name, _, value = setting.partition("=")
        field = "importers" if name == "import" else name
        if name not in PARSERS:
            raise ValueError(f"unknown setting {name!r} in {text!r}; the settings are {', '.join(sorted(PARSERS))}")
        if field in settings:
            raise ValueError(f"{text!r} sets {name} twice")
        try:
            settings[field] = PARSERS[name](value)
        except ValueError as error:
            raise ValueError(f"invalid setting {setting!r}: {error}") from None
    return Condition(text, **settings)
