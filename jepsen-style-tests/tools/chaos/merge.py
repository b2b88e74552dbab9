"""Combines the results of the clusters that have played the rounds of one run."""

import collections
import math
from typing import Any, Sequence

from chaos.headline import had_effect
from chaos.run import WORST_FIRST, worst

Result = dict[str, Any]
TIMES = ("at_s", "from_s", "to_s", "healed_s", "served_s")
SAME_UNITS = ("members", "programs")  # each cluster has the same ones


def ordered(results: Sequence[Result]) -> list[int]:
    """Returns the positions of the results, the worst first. The first one keeps its times, which its explanations quote."""

    def rank(position: int) -> int:
        return WORST_FIRST.index(worst([one["verdict"] for one in results[position]["properties"] if not one.get("lacks")]))

    return sorted(range(len(results)), key=rank)


def _shifted(value: Any, by_s: int) -> Any:
    if isinstance(value, list):
        return [_shifted(item, by_s) for item in value]
    if isinstance(value, dict):
        return {name: round(item + by_s, 3) if name in TIMES and isinstance(item, (int, float)) else _shifted(item, by_s) for name, item in value.items()}
    return value


def _merged_check(checks: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """A violation or a doubt on any cluster stands. A test that a property needs may have taken place on any cluster."""
    counts = [check["checked"] for check in checks]
    checked = {"checked": max(counts) if checks[0]["unit"] in SAME_UNITS else sum(counts)}
    if doubts := [check for check in checks if check["verdict"] != "PASS" and not check.get("lacks")]:
        return min(doubts, key=lambda check: WORST_FIRST.index(check["verdict"])) | checked
    if lacks := set.intersection(*(set(check.get("lacks", ())) for check in checks)):
        return min(checks, key=lambda check: len(check["lacks"])) | checked | {"lacks": sorted(lacks)}
    common = {name: value for name, value in checks[0].items() if name != "lacks"}
    return common | checked | {"verdict": "PASS", "explanation": checks[0]["explanation"] if len(checks) == 1 else ""}


def _merged_service(services: Sequence[dict[str, Any]], offsets_s: Sequence[int]) -> dict[str, Any]:
    writes: dict[str, list[int]] = {}
    for service, offset_s in zip(services, offsets_s, strict=True):
        for key, counts in service["writes"].items():
            writes[key] = (writes.get(key, []) + [0] * offset_s)[:offset_s] + counts
    lists = {name: [item for service in services for item in service[name]] for name in ("terms", "output", "exits")}
    return services[0] | lists | {"writes": writes}


def merged(results: Sequence[Result], more: Sequence[dict[str, Any]] = ()) -> Result:
    """Returns one result in which the clusters follow each other on the timeline, in the given order. `more` are checks of the whole run."""
    offsets_s = [sum(math.ceil(result["seconds"]) + 1 for result in results[:position]) for position in range(len(results))]
    parts = [_shifted(result, offset_s) for result, offset_s in zip(results, offsets_s, strict=True)]
    whole: Result = parts[0] | {name: [item for part in parts for item in part[name]] for name in ("clients", "leaders", "faults", "recoveries", "verdicts")}
    checks: dict[tuple[str, int], list[dict[str, Any]]] = collections.defaultdict(list)
    for part in parts:
        occurrences: collections.Counter[str] = collections.Counter()
        for check in part["properties"]:
            occurrences[check["name"]] += 1
            checks[check["name"], occurrences[check["name"]]].append(check)
    waits: list[list[float]] = []
    for result, offset_s in zip(results, offsets_s, strict=True):
        samples = [sample for sample in result["cpu_waits"] if sample[0] <= result["seconds"] + 1]
        base_s = (waits[-1][1] if waits else 0.0) - (samples[0][1] if samples else 0.0)
        waits += [[round(at_s + offset_s, 3), round(waited_s + base_s, 3)] for at_s, waited_s in samples]
    properties = [*map(_merged_check, checks.values()), *more]
    verdict = worst([check["verdict"] for check in (*whole["verdicts"], *properties)])
    has_effect = any(had_effect(fault, bool(whole["verdicts"])) for fault in whole["faults"])
    return whole | {
        "seconds": round(offsets_s[-1] + results[-1]["seconds"], 3),
        "verdict": "INVALID" if verdict == "PASS" and not has_effect else verdict,
        "properties": properties,
        "cpu_waits": waits,
        "service": _merged_service([part["service"] for part in parts], offsets_s),
        "clusters": [{"from_s": offset_s, "to_s": round(offset_s + result["seconds"], 3)} for result, offset_s in zip(results, offsets_s, strict=True)],
    }
