"""Instances of `config render`: three that take part in one rollout after another, and one that follows a prefix with a watch."""

import contextlib
import itertools
import json
import pathlib
from collections.abc import Mapping, Sequence
from typing import Any

from chaos.evidence import Line, Outcome
from chaos.store import NoAnswer, ask_any, decoded, encoded, prefix_range
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.checker import Rollback, outcome
from e2e.faults.lifetime.users.user import CONFIG, User

INSTANCES = ("web1", "web2", "web3")
BROKEN_EVERY = 3  # versions
MIRRORED_KEYS = 10


def _rendered(path: pathlib.Path) -> dict[str, Any]:
    """Returns the content of a file, which is empty before its first version."""
    return json.loads(path.read_text()) if path.exists() else {}


class Rollouts(User):
    """Every third version makes the reload fail, so its rollout must be abandoned."""

    def __init__(self, admin: Admin):
        super().__init__(admin)
        self._folder = pathlib.Path(self.fleet.directory)
        self._number = 0  # of the version that is being published
        self._completed = 0.0, 0  # when the latest rollout completed, and its version's number
        self._abandoned = 0
        self._last_output = ""
        self._violations: list[Line] = []

    def start(self) -> None:
        self.admin.repeat("config", "publish", self._write_version(False))
        for instance in INSTANCES:
            self._launch(
                instance,
                [
                    self._ctl,
                    "config",
                    "render",
                    CONFIG,
                    f"--instance={instance}",
                    f"--to={self._folder}/{instance}.json",
                    '--reload=grep -q works "$1"',
                    f"--cache-dir={self._folder}/{instance}.cache",
                ],
            )
        self._repeat(self._roll_out, 0.5)

    def wait_working(self, since_s: float) -> None:
        self.admin.until(lambda: self._completed[0] > since_s, lambda: f"a rollout to complete; the last attempt printed: {self._last_output}")
        number = self._completed[1]
        for instance in INSTANCES:
            self.admin.until(lambda one=instance: _rendered(self._folder / f"{one}.json").get("number", 0) >= number, f"{instance} to render a new version")

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        return {"rollouts: a version that fails never takes effect": outcome(self._violations, self._abandoned, "abandoned rollouts")}

    def _write_version(self, is_broken: bool) -> str:
        path = self._folder / f"{CONFIG}.json"
        path.write_text(json.dumps({"number": self._number, "state": "broken" if is_broken else "works"}))
        return str(path)

    def _roll_out(self) -> None:
        self._number += 1
        is_broken = self._number % BROKEN_EVERY == 1
        done = self._run_ctl("config", "publish", self._write_version(is_broken), "--stages=30", "--bake=1s", "--wait=15s")
        self._last_output = done.output
        if done.status == 0 and not is_broken:
            self._completed = self.clock(), self._number
        elif "is being rolled out" in done.output:
            self._run_ctl("config", "resume", CONFIG)  # the manual's remedy if the rollout has stopped
        elif is_broken:
            self._abandoned += "abandoned" in done.output
            if done.status == 0 or "broken" in self._run_ctl("config", "get", CONFIG, "/state").output.split():
                self._violations.append((self.clock(), f"the broken version {self._number} took effect: {done.output}"))


class Mirror(User):
    """No key is written twice, so later changes do not correct a file that has missed a delete, or has kept a key that a rollback undid."""

    def __init__(self, admin: Admin):
        super().__init__(admin)
        self._path = pathlib.Path(self.fleet.directory, "mirror.json")
        self._numbers = itertools.count(MIRRORED_KEYS)
        self._comparisons = 0
        self._violations: list[Line] = []

    def start(self) -> None:
        self._launch("mirror", [self._ctl, "config", "render", "--prefix=keys=mirror/", f"--to={self._path}"])
        self._repeat(self._change, 1.0)

    def wait_working(self, since_s: float) -> None:
        self.admin.until(lambda: any(float(value) > since_s for value in self._stored().values()), "a new key in the watched prefix", 0.4)
        self._comparisons += 1
        try:
            self.admin.until(
                lambda: (stored := self._stored()) and stored == _rendered(self._path).get("keys"),
                lambda: f"the rendered file to equal the prefix: it has {_rendered(self._path)}, and the store {self._stored()}",
                0.4,
            )
        except TimeoutError as error:
            self._violations.append((self.clock(), str(error)))
            raise

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        return {"render: a watched prefix equals the store after each step": outcome(self._violations, self._comparisons, "comparisons")}

    def _ask(self, method: str, **fields: Any) -> dict[str, Any]:
        with contextlib.suppress(NoAnswer):
            return ask_any([machine.client_address for machine in self.fleet.permanent], method, 0, **fields)
        return {}

    def _stored(self) -> dict[str, str]:
        pairs = self._ask("kv/range", **prefix_range("mirror/")).get("kvs", ())
        return {decoded(pair["key"]).removeprefix("mirror/"): decoded(pair["value"]) for pair in pairs}

    def _change(self) -> None:
        number = next(self._numbers)
        key = f"mirror/kept-{number}" if number % MIRRORED_KEYS == 0 else f"mirror/{number:08}"  # few stay, so that a missed put stays visible
        self._ask(
            "kv/txn",
            success=[
                {"request_delete_range": {"key": encoded("mirror/"), "range_end": encoded(f"mirror/{number - MIRRORED_KEYS:08}")}},
                {"request_put": {"key": encoded(key), "value": encoded(str(self.clock()))}},
            ],
        )
