"""Runs random commits, reverts, jobs, changes by people, rollbacks and rollouts, and checks each `config apply` against a model.

A place is one key of a document or layer, and its value is None while the text does not exist. A value is withdrawn when a person replaces it,
rolls it back or abandons its rollout. `apply` may bring it back only with --overwrite, or after a commit that sets it and has not been applied.

python3 -m e2e config_merge_model [--first-seed N] [--seeds N] [--steps N]
"""

import argparse
import collections
import json
import pathlib
import random
import signal
import subprocess
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e.client.config.merge_test import git
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

NAMES = ("app", "web")
TEXTS = ("app", "app@eu", "web")
KEYS = ("a", "b")
PLACES = [(text, key) for text in TEXTS for key in KEYS]

Place = tuple[str, str]
Values = dict[Place, int | None]


def values_of(texts: dict[str, str]) -> Values:
    return {(text, key): json.loads(texts.get(text, "{}")).get(key) for text, key in PLACES}


def name_of(place: Place) -> str:
    return place[0].partition("@")[0]


class Run:
    """One history of a repository and a store."""

    def __init__(self, tool: Tool, seed: int, seen: collections.Counter[str]) -> None:
        self.tool, self.random, self.seen = tool, random.Random(seed), seen
        self.repository = tool.folder / "git"
        self.repository.mkdir()
        self.commits: list[tuple[str, dict[str, str]]] = []
        self.newest_applied = 0  # an index of `commits`
        self.withdrawn: set[tuple[Place, int | None]] = set()
        self.unapplied: set[Place] = set()  # a commit has changed them since the store last had the file's value
        self.touched: set[str] = set()  # a person has changed these configurations
        self.trace: list[str] = []
        tool.run("del", "--prefix", "config")
        git(self.repository, "init")
        self.commit({name: json.dumps(dict.fromkeys(KEYS, 0)) for name in NAMES})
        self.apply()

    def read_store(self) -> tuple[Values, Values]:
        """Returns the values in force, and the values once all rollouts have completed."""
        lines = self.tool.run("get", "--prefix", "config/").splitlines()
        in_force = {key.removeprefix("config/"): text for key, text in zip(lines[::2], lines[1::2], strict=True)}
        coming = dict(in_force)
        for stage in self.tool.run("get", "--prefix", "config.stage/", "--print-value-only").splitlines():
            documents = json.loads(stage)["documents"]
            coming = {text: value for text, value in coming.items() if not text.startswith(min(documents))} | documents
        return values_of(in_force), values_of(coming)

    def command(self, *words: str) -> tuple[int | None, str]:
        """Returns the status and the output. A job that waits for a long rollout is cancelled, and has no status."""
        output, status = "", None
        signal.alarm(HANG_LIMIT_S)
        with self.tool.start("config", *words) as process:
            assert process.stdout is not None
            for line in process.stdout:
                output += line
                if ("1h" in words and "% of version" in line) or "already has these texts" in line:
                    process.kill()
                    break
            else:
                status = process.wait(HANG_LIMIT_S)
        signal.alarm(0)
        self.trace.append(f"$ config {' '.join(words)}: status {status}\n{output}")
        assert status in (0, 1, None), "the command has failed in an unexpected way"
        return status, output

    def commit(self, files: dict[str, str]) -> None:
        before = values_of(self.commits[-1][1] if self.commits else {})
        self.unapplied |= {place for place, value in values_of(files).items() if value != before[place]}
        for text in TEXTS:
            path = self.repository / f"{text}.json"
            if text in files:
                path.write_text(files[text])
            else:
                path.unlink(missing_ok=True)
        git(self.repository, "add", "--all")
        git(self.repository, "commit", "--allow-empty", "-m", "change")
        self.commits.append((git(self.repository, "rev-parse", "HEAD"), files))
        self.trace.append(f"commit {files}")

    def edit(self) -> None:
        files = dict(self.commits[-1][1])
        text, key = self.random.choice(PLACES)
        if "@" in text and text in files and self.random.random() < 0.3:
            del files[text]
        else:
            files[text] = json.dumps(json.loads(files.get(text, "{}")) | {key: self.random.randrange(6)})
        self.commit(files)

    def revert(self) -> None:
        self.commit(self.random.choice(self.commits[-3:])[1])

    def copy_from_store(self) -> None:
        values = self.read_store()[0]
        texts = {text: {key: values[text, key] for key in KEYS if values[text, key] is not None} for text in TEXTS}
        self.commit({text: json.dumps(value) for text, value in texts.items() if value})

    def change_by_person(self) -> None:
        text, key = self.random.choice(PLACES)
        name = name_of((text, key))
        change = ("set", text, f"/{key}", str(self.random.randrange(6)))
        words = self.random.choice((change, (*change, "--emergency"), ("rollback", name), ("rollback", name), ("delete", "app@eu")))
        before = self.read_store()
        self.command(*words)
        in_force, coming = self.read_store()
        for place in PLACES:
            replaced = {values[place] for values in before} - {in_force[place], coming[place]}
            self.withdrawn = self.withdrawn - {(place, in_force[place])} | {(place, value) for value in replaced}
            if replaced:
                self.touched.add(name_of(place))

    def apply(self, *flags: str) -> None:
        files = values_of(self.commits[-1][1])
        before = self.read_store()
        rollouts = self.tool.run("get", "--prefix", "config.stage/", "--keys-only")
        status, output = self.command("apply", str(self.repository), *flags)
        after = self.read_store()
        for place in PLACES:
            waits = f"config.stage/{name_of(place)}" in rollouts and f"abandon it with `conclavectl config rollback {name_of(place)}`" in output
            for value in {values[place] for values in after} - {values[place] for values in before}:
                assert value == files[place], f"{place} has {value}, which is not the value of its file"
                assert "--overwrite" in flags or place in self.unapplied or (place, value) not in self.withdrawn, f"the withdrawn {value} is back at {place}"
                self.withdrawn.discard((place, value))
            if status != 1 and after[1][place] == files[place]:
                self.unapplied.discard(place)
            elif status != 1 and not waits:
                assert name_of(place) in self.touched, f"{place} does not follow git, although no person has changed it"
                assert f"{place[0]} keeps the store's value" in output or f"{place[0]} stays" in output, f"{place} differs from its file in silence"
        if status == 1:
            assert self.touched or rollouts, "the job has failed, although no person has changed anything and no rollout runs"
        else:
            self.newest_applied = len(self.commits) - 1
        self.seen.update(word for word in ("keeps the store's", "since the last apply", "rolled out in stages", "is being rolled out") if word in output)

    def some_apply(self) -> None:
        stages = ("--stages", "50", "--force", "--bake")
        self.apply(*self.random.choice(((), (), (), ("--prune",), ("--overwrite",), (*stages, "0s"), (*stages, "1h"), (*stages, "1h"))))

    def outdated_job(self) -> None:
        if self.newest_applied == 0:
            return
        before = self.read_store()
        git(self.repository, "checkout", self.random.choice(self.commits[: self.newest_applied])[0])
        self.seen["outdated"] += self.command("apply", str(self.repository))[0] == 1
        git(self.repository, "checkout", "-")
        assert self.read_store() == before, "a job for an older commit has changed the store"

    def step(self) -> None:
        commit = self.random.choice((self.edit, self.edit, self.edit, self.revert, self.copy_from_store))
        for action, share in ((commit, 0.8), (self.change_by_person, 0.1), (self.some_apply, 0.85), (self.change_by_person, 0.35), (self.outdated_job, 0.1)):
            if self.random.random() < share:
                action()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--seeds", type=int, default=4)
    parser.add_argument("--steps", type=int, default=20)


def main(options: argparse.Namespace) -> None:
    seen: collections.Counter[str] = collections.Counter()
    with Cluster(Binary.of(SERVER), steady=True) as cluster:
        for seed in range(options.first_seed, options.first_seed + options.seeds):
            print(f"seed {seed}", flush=True)  # a timeout must leave the seed in the output
            with tempfile.TemporaryDirectory() as folder:
                run = Run(Tool(CTL, cluster, pathlib.Path(folder)), seed, seen)
                try:
                    for _ in range(options.steps):
                        run.step()
                except (AssertionError, subprocess.SubprocessError):
                    print(*run.trace, f"seed {seed} has failed", sep="\n")
                    raise
    print(dict(seen))
    assert len(+seen) == 5, "some outcome of apply has never occurred"
