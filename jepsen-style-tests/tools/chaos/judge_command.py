"""`conclave-chaos judge`: checks a saved run again, without a cluster. It never runs a command that a saved file names."""

import argparse
import dataclasses
import json
import os
import pathlib
import re
import sys
from typing import Any

from chaos import campaign, history, merge, output, scenario
from chaos.catalogue import PYTHON, path_of
from chaos.display import plain, summary
from chaos.evidence import Evidence, Outcome
from chaos.load import judged_again
from chaos.overload import Overload
from chaos.properties import Command, judge
from chaos.report_data import read_result
from chaos.run import worst
from chaos.service_summary import summarize
from chaos.settings import find_clients
from chaos.target import Refused

Verdict = dict[str, Any]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("directory", metavar="DIR", help="a directory that `run --history` wrote")
    parser.add_argument(
        "--scenario", metavar="NAME|FILE", help="check the properties of this scenario instead of the saved ones; the rest of the file has no effect"
    )
    output.add_file_options(parser)


def _read_json(directory: str, name: str) -> Any:
    path = os.path.join(directory, name)
    with open(path, encoding="utf-8") as file:
        try:
            return json.load(file)
        except (ValueError, RecursionError) as error:
            raise Refused(f"cannot read {path}: it is not valid JSON: {error}") from None


def _judge_service(directory: str, number: int, recorded: list[tuple[Any, Verdict]], edited: str | None) -> tuple[list[Verdict], dict[str, Any]]:
    """Returns the verdicts on the properties of one service, and its summary. `recorded` are the run's definitions and verdicts."""
    path = edited or os.path.join(directory, history.numbered("scenario.yaml", number))
    properties = scenario.load(path).properties
    evidence = Evidence.from_dict(_read_json(directory, history.numbered("service.json", number)))
    evidence = dataclasses.replace(evidence, within_s=max((wanted.within for wanted in properties), default=0.0))
    verdicts = []
    for wanted, definition in zip(properties, history.definitions(pathlib.Path(path).read_bytes()), strict=True):
        if isinstance(wanted, Command):
            unknown = Outcome("UNKNOWN", "this command was not part of the run, and it needs the cluster", 0, "runs")
            verdicts.append(next((verdict for same, verdict in recorded if same == definition), unknown.to_dict(f"command: {' '.join(wanted.run)}")))
        else:
            verdicts.append(judge(wanted, evidence))
    return verdicts, summarize(properties, evidence, verdicts)


def _judge_properties(directory: str, services: list[dict[str, Any]], result: dict[str, Any], edited: str | None) -> dict[str, Any]:
    """Returns the new fields `properties` and `service` of the result."""
    before = [one | {"carried_over": True} for one in result["properties"]]
    overload = Overload(result["cpu_waits"])
    properties, service, position = [], result.get("service"), 0
    for number, saved in enumerate(services, 1):
        first, end = saved["first"], saved["first"] + len(saved["definitions"])
        verdicts, service = _judge_service(directory, number, list(zip(saved["definitions"], before[first:end], strict=True)), edited)
        properties += [*before[position:first], *map(overload.applied, verdicts)]
        position = end
    return {"properties": properties + before[position:], "service": service and service | {"store": (result.get("service") or {}).get("store")}}


def _judge_clusters(directory: str, count: int, result: dict[str, Any], edited: str | None) -> dict[str, Any]:
    parts = [judge_directory(history.cluster_directory(directory, number), edited) for number in range(1, count + 1)]
    rounds = [one | {"carried_over": True} for one in result["properties"] if one["name"] == campaign.NAME]
    whole = merge.merged([parts[position] for position in merge.ordered(parts)], rounds)
    keeps_reduced = whole["verdict"] == "FAIL" and edited is None
    return whole | {"title": result["title"], "command": result["command"], "reduced": result.get("reduced") if keeps_reduced else None}


def judge_directory(directory: str, edited: str | None = None) -> dict[str, Any]:
    """Returns the new result of one saved run. Raises Refused, ScenarioError, ClientsFailed, ValueError or OSError."""
    if not os.path.isfile(os.path.join(directory, history.INDEX)):
        raise Refused(f"cannot judge {directory}: it has no {history.INDEX}; `run --history DIR` writes that file when the run is complete")
    index = _read_json(directory, history.INDEX)
    if not isinstance(index, dict) or index.get("format") not in (history.FORMAT, history.FORMAT_OF_CLUSTERS):
        raise Refused(f"cannot judge {directory}: unknown format; use the conclave-chaos that saved it")
    result: dict[str, Any] = _read_json(directory, history.RESULT)
    read_result(result)
    try:
        if index["format"] == history.FORMAT_OF_CLUSTERS:
            return _judge_clusters(directory, int(index["clusters"]), result, edited)
        if edited is not None and len(index["services"]) != 1:
            raise Refused(f"cannot use --scenario with {directory}: it needs a run with one service, and this one has {len(index['services'])}")
        result |= _judge_properties(directory, index["services"], result, edited)
        result["verdicts"] = [
            verdict
            for number, load in enumerate(index["loads"], 1)
            for verdict in judged_again(find_clients(), history.load_directory(directory, number), load["began"])
        ]
        checks = [*result["verdicts"], *result["properties"]]
        verdict = worst([one["verdict"] for one in checks])
        is_conclusive = index["conclusive"]
    except (KeyError, TypeError) as error:
        raise Refused(f"cannot judge {directory}: its files are corrupt ({error!r})") from None
    if all(one.get("carried_over") for one in checks):
        print("conclave-chaos: nothing could be checked again: there are no workloads and no properties of a service", file=sys.stderr)
        is_conclusive = False
    # A shorter schedule was found for the run's violation, which may be gone now.
    return result | {
        "verdict": "INVALID" if verdict == "PASS" and not is_conclusive else verdict,
        "reduced": result.get("reduced") if verdict == "FAIL" and edited is None else None,
    }


def _runs_in(directory: str) -> dict[str, str]:
    """Returns the directories of the saved runs by their infix: "" for a single run, or else "-SEED"."""
    matches = [re.fullmatch(rf"{history.RUN}-(-?\d+)", name) for name in os.listdir(directory)]
    seeds = sorted(int(match[1]) for match in matches if match)
    return {f"-{seed}": os.path.join(directory, f"{history.RUN}-{seed}") for seed in seeds} or {"": directory}


def run(arguments: argparse.Namespace) -> int:
    """Returns the exit status, which means the same as that of a run."""
    edited = path_of(arguments.scenario) if arguments.scenario else None
    if edited is not None and edited.endswith(PYTHON):
        raise Refused(f"cannot use {edited}: judge takes properties from a scenario in YAML")
    runs = _runs_in(arguments.directory)
    saved = {os.path.realpath(os.path.join(directory, history.RESULT)) for directory in runs.values()}
    if arguments.result and os.path.realpath(arguments.result) in saved:
        raise Refused(f"cannot write {arguments.result}: it is part of the saved run; name another file")

    def once(infix: str) -> dict[str, Any]:
        if infix:
            print(f"{plain(runs[infix])}:")
        result = judge_directory(runs[infix], edited)
        output.write(result, arguments, infix)
        print("\n".join(summary(result)), flush=True)
        return result

    return output.run_each(arguments, list(runs), once)
