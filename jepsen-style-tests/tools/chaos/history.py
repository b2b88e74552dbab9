"""Saves a run in a directory, for `conclave-chaos judge`.

    history.json    the list of the parts below; written last
    result.json     the result, as --result writes it
    clients.jsonl   the workloads' histories; a Python scenario's further loads are in load-2/, ...
    service.json    the record of the user's service; further ones are service-2.json, ...
    scenario.yaml   its properties; further ones are scenario-2.yaml, ...

With --runs, each run has such a directory of its own, run-SEED. A run on several clusters has one for each, cluster-1, ...,
and beside them its own list and result, and the service of the first.
"""

import copy
import json
import os
import pathlib
import shutil
from typing import Any, Sequence

import yaml

from chaos.evidence import Evidence
from chaos.target import Refused

FORMAT, FORMAT_OF_CLUSTERS = 1, 2
INDEX, RESULT = "history.json", "result.json"
RUN = "run"  # with "-SEED"


def create(directory: str) -> None:
    """Creates the directory. Raises Refused if it holds data, so that nothing is overwritten and no two runs are mixed."""
    os.makedirs(directory, exist_ok=True)
    if any(entry.is_dir() or entry.stat().st_size > 0 for entry in pathlib.Path(directory).iterdir()):
        raise Refused(f"cannot save the history in {directory}: the directory is not empty; remove it or name another one")


def numbered(name: str, number: int) -> str:
    """Returns the name of a file of the service with this number, from 1."""
    return name if number == 1 else name.replace(".", f"-{number}.")


def load_directory(directory: str, number: int) -> str:
    """Returns the directory of the load with this number, from 1."""
    return directory if number == 1 else os.path.join(directory, f"load-{number}")


def cluster_directory(directory: str, number: int) -> str:
    """Returns the directory of the cluster with this number, from 1."""
    return os.path.join(directory, f"cluster-{number}")


def definitions(scenario: bytes) -> list[Any]:
    """Returns the properties of a valid scenario as they are written. Parsed ones would depend on the file's location."""
    return list(json.loads(json.dumps(yaml.safe_load(scenario)["properties"], default=str)))


class History:
    """Collects the parts of one run. Without a directory it saves nothing. `infix` is "-SEED" for one of several runs."""

    def __init__(self, directory: str | None = None, infix: str = "", scenario: str | None = None):
        self._directory = os.path.join(directory, RUN + infix) if directory and infix else directory
        self._scenario = pathlib.Path(scenario).read_bytes() if directory and scenario else b""  # it may be edited during the run
        self._loads: list[dict[str, float]] = []
        self._services: list[dict[str, Any]] = []
        self.is_conclusive = True  # false if the run cannot pass, whatever its checks say
        self._clusters = 0  # whose histories are in subdirectories

    def of_cluster(self, number: int) -> "History":
        """Returns the history for one cluster of the run. `combined` gives it its final place."""
        part = copy.deepcopy(self)
        part._directory = self._directory and os.path.join(self._directory, f"unfinished-{number}")
        return part

    def discard(self) -> None:
        """Removes the files of a history from `of_cluster`."""
        if self._directory:
            shutil.rmtree(self._directory, ignore_errors=True)

    def combined(self, parts: Sequence[tuple["History", dict[str, Any]]]) -> "History":
        """Moves the histories of the clusters, with their results, into this one's directory. Returns the history to `save`."""
        if not self._directory:
            return self
        for number, (part, result) in enumerate(parts, 1):
            assert part._directory
            part.save(result)
            if number == 1:
                shutil.copytree(part._directory, self._directory, ignore=shutil.ignore_patterns(INDEX), dirs_exist_ok=True)
            if len(parts) > 1:
                os.rename(part._directory, cluster_directory(self._directory, number))
            part.discard()
        whole = copy.copy(parts[0][0])
        whole._directory, whole._clusters = self._directory, len(parts) if len(parts) > 1 else 0
        return whole

    def next_load(self) -> str | None:
        """Returns the directory in which the next load saves its histories."""
        return load_directory(self._directory, len(self._loads) + 1) if self._directory else None

    def add_load(self, began: float) -> None:
        """Records that this load has finished. `began` is the start of the run on the monotonic clock."""
        self._loads.append({"began": began})

    def add_service(self, evidence: Evidence | None, first: int, fields: dict[str, Any] | None = None) -> None:
        """Saves a service. The verdicts on its properties start at index `first` in the result. `fields` stand in for a scenario file."""
        if not self._directory or evidence is None:
            return
        scenario = self._scenario if fields is None else yaml.safe_dump(json.loads(json.dumps(fields, default=str))).encode()
        self._services.append({"first": first, "definitions": definitions(scenario)})
        self._write(numbered("service.json", len(self._services)), json.dumps(evidence.to_dict()).encode())
        self._write(numbered("scenario.yaml", len(self._services)), scenario)

    def save(self, result: dict[str, Any]) -> None:
        """Completes the directory. May be called again with a newer result."""
        if self._directory:
            self._write(RESULT, json.dumps(result).encode())
            own = {"format": FORMAT, "loads": self._loads, "services": self._services, "conclusive": self.is_conclusive}
            self._write(INDEX, json.dumps({"format": FORMAT_OF_CLUSTERS, "clusters": self._clusters} if self._clusters else own).encode())

    def _write(self, name: str, content: bytes) -> None:
        assert self._directory
        os.makedirs(self._directory, exist_ok=True)
        pathlib.Path(self._directory, name).write_bytes(content)
