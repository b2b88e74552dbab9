"""The properties that a scenario can ask of a user's service. To add one, write a class in safety.py or liveness.py and name it in PROPERTIES.

A property passes only if the run put it to the test. Otherwise it is UNKNOWN, and its explanation says what was missing.
"""

import dataclasses
import json
import os
import subprocess
import tempfile
from typing import Any, Sequence

from chaos.evidence import Evidence, Keys, Outcome
from chaos.leader_probe import LeaderProbe
from chaos.liveness import Agrees, Cache, Recovers
from chaos.registry import Registry
from chaos.safety import AtMostOnce, NoLostUpdate, OneLeader

COMMAND_MAX_S = 60


@dataclasses.dataclass(frozen=True)
class Command:
    """Your command runs at the end, with the record in the file $CONCLAVE_HISTORY. It exits with 0 if the property holds, and with 1 if not."""

    run: Sequence[str]
    within: float = 0.0
    prefix: str | None = None  # the keys whose writes it needs
    name = "command"

    def judge(self, evidence: Evidence) -> Outcome:
        try:
            with tempfile.NamedTemporaryFile("w", prefix="conclave-history-", suffix=".json") as history:
                print(json.dumps(evidence.to_dict()), file=history, flush=True)
                done = subprocess.run(
                    [evidence.filled.get(word, word) for word in self.run],
                    env=os.environ | evidence.environment | {"CONCLAVE_HISTORY": history.name},
                    text=True,
                    errors="replace",
                    timeout=COMMAND_MAX_S,
                    check=False,
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                )
        except (OSError, subprocess.TimeoutExpired) as error:
            return Outcome("UNKNOWN", str(error), 0, "runs")
        verdict = {0: "PASS", 1: "FAIL"}.get(done.returncode, "UNKNOWN")
        return Outcome(verdict, "".join(done.stdout.splitlines(keepends=True)[-5:]).strip(), 1, "runs")


ELECTIONS = (OneLeader, LeaderProbe)
OF_COPIES = (Agrees, Cache, Registry)  # each copy of their `program` must reach a state
Property = OneLeader | NoLostUpdate | AtMostOnce | Recovers | Agrees | Cache | Registry | LeaderProbe | Command
PROPERTIES: dict[str, type[Property]] = {
    "one-leader": OneLeader,
    "leader-probe": LeaderProbe,
    "no-lost-update": NoLostUpdate,
    "at-most-once": AtMostOnce,
    "recovers": Recovers,
    "agrees": Agrees,
    "cache": Cache,
    "registry": Registry,
    "command": Command,
}


def keys_of(wanted: Property) -> Keys | None:
    """Returns the keys whose writes the property needs."""
    if isinstance(wanted, (AtMostOnce, Cache, Registry, Command)):
        return None if wanted.prefix is None else Keys(wanted.prefix, is_prefix=True)
    return None if isinstance(wanted, (Agrees, LeaderProbe)) else Keys(wanted.key)


def judge(wanted: Property, evidence: Evidence) -> dict[str, Any]:
    """Returns the verdict as the result has it."""
    keys = keys_of(wanted)
    outcome = wanted.judge(evidence)
    if keys is not None and not any(recorded.covers(keys) for recorded in evidence.recorded):
        # The record ends early. A safety violation in it stands, but every other verdict needs the rest.
        if outcome.verdict != "FAIL" or isinstance(wanted, (Recovers, Cache, Registry, Command)) or outcome.misses:
            outcome = Outcome(
                "UNKNOWN", "not all writes were recorded: the keys were not watched, could not be read, or were compacted first", outcome.checked, outcome.unit
            )
    subject = " ".join(wanted.run) if isinstance(wanted, Command) else keys.text if keys is not None else getattr(wanted, "program", "")
    return outcome.to_dict(f"{wanted.name}: {subject}")


def judge_all(properties: Sequence[Property], evidence: Evidence) -> list[dict[str, Any]]:
    return [judge(wanted, evidence) for wanted in properties]
