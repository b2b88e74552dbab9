"""The scenario `election` fails for each language if a watcher revokes the lease of a paused service."""

import json
import subprocess
import tempfile

from chaos.output import VIOLATED
from e2e.support import settings
from e2e.support.candidates import LANGUAGES
from e2e.support.election.checker import EXCLUSIVE


def main() -> None:
    with tempfile.NamedTemporaryFile(suffix=".json") as result:
        done = subprocess.run(
            [
                settings.CHAOS,
                "run",
                "--scenario=election",
                f"--server={settings.SERVER}",
                "--seed=1",
                "--ttl=10",
                "--fault=pause-service",
                "--wrong-watcher",
                f"--result={result.name}",
            ],
            check=False,
        )
        assert done.returncode == VIOLATED, f"conclave-chaos exited with status {done.returncode}"
        failed = {check["name"]: check for check in json.load(result)["properties"] if check["verdict"] != "PASS"}
    assert list(failed) == [EXCLUSIVE], f"these checks did not pass: {list(failed)}"
    deposed = {event["text"].split()[0] for event in failed[EXCLUSIVE]["events"]}
    assert deposed == set(LANGUAGES), f"the checker found overlaps only for {deposed}"
    print("the scenario failed as it must")
