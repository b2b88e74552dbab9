"""A run in one sentence and a few figures, for the pages about it. Takes what `read_result` returns."""

import collections
import dataclasses
import itertools
import statistics
from typing import Any

NAMES_MAX = 3
STEADY_LOAD_MIN = 20  # operations a second; under a lighter load, a second without any is no outage
WAITING_WORKLOADS = {"election", "lock"}  # their clients wait for seconds until an abandoned lease expires


@dataclasses.dataclass(frozen=True)
class Fact:
    name: str
    value: str
    detail: str = ""


def _listed(names: list[str]) -> str:
    """ "a, b and c", "a, b, c and 4 more"."""
    shown, more = names[:NAMES_MAX], len(names) - NAMES_MAX
    if more > 0:
        return f"{', '.join(shown)} and {more} more"
    return " and ".join(filter(None, (", ".join(shown[:-1]), shown[-1])))


def counted(number: int, thing: str) -> str:
    return f"{number:,} {thing}{'' if number == 1 else 's'}"


def checks(result: dict[str, Any]) -> list[tuple[str, dict[str, Any]]]:
    """All that was judged, by name."""
    return [*((f"{one['workload']} ({one['checker']})", one) for one in result["verdicts"]), *((one["name"], one) for one in result["properties"])]


def has_workloads(result: dict[str, Any]) -> bool:
    return bool(result["clients"] or result["verdicts"])


def had_effect(fault: dict[str, Any], with_workloads: bool) -> bool:
    """Returns false if the fault reached none of its targets. Workloads use all members, so every fault of a member reaches them."""
    return fault.get("reached") != [] or (with_workloads and "program" not in fault["kind"])


def effective_faults(result: dict[str, Any]) -> list[dict[str, Any]]:
    return [fault for fault in result["faults"] if had_effect(fault, has_workloads(result))]


def _without_effect(result: dict[str, Any]) -> str:
    missed = len(result["faults"]) - len(effective_faults(result))
    return f" ({missed:,} more without effect)" if missed else ""


def counted_faults(result: dict[str, Any]) -> str:
    """Returns "3 faults", or "3 faults (2 more without effect)"."""
    return counted(len(effective_faults(result)), "fault") + _without_effect(result)


def operations(result: dict[str, Any], *outcomes: str) -> int:
    return int(sum(second[outcome] for second in result["clients"] for outcome in outcomes))


def load_rows(result: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the clients' seconds under load. The clients keep reporting while they wind down and read the final state."""
    end_s = result["seconds"] + 0.5 if result["seconds"] else float("inf")
    return [row for row in result["clients"] if row["at_s"] <= end_s and not row["after_load"]]


def silent_seconds(result: dict[str, Any]) -> int | None:
    """Returns the seconds under load in which no operation succeeded, or None if the load has idle seconds of its own."""
    rows = load_rows(result)
    answered: collections.Counter[int] = collections.Counter()
    for row in rows:
        answered[round(row["at_s"] - rows[0]["at_s"])] += row["ok"]  # all workloads end their seconds at about the same time
    served = [number for number in answered.values() if number]
    if {row["workload"] for row in rows} <= WAITING_WORKLOADS or (served and statistics.median(served) < STEADY_LOAD_MIN):
        return None
    return len(answered) - len(served)


def slowest_recovery(result: dict[str, Any]) -> float | None:
    """Returns seconds, or infinity if service did not return after a heal. Skips heals that a fault followed too soon to tell."""
    return max(
        (float("inf") if one["served_s"] is None else one["served_s"] - one["healed_s"] for one in result["recoveries"] if not one["interrupted"]), default=None
    )


def leader_spans(result: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the store's leaders until the end of the run. They are also recorded while the history is checked."""
    end_s = result["seconds"] or float("inf")
    return [span | {"to_s": span["to_s"] and min(span["to_s"], end_s)} for span in result["leaders"] if span["from_s"] <= end_s]


def _cluster_of(span: dict[str, Any], result: dict[str, Any]) -> int:
    return sum(cluster["from_s"] <= span["from_s"] for cluster in result["clusters"])


def _service_facts(result: dict[str, Any]) -> list[Fact]:
    service = result["service"]
    found = [Fact("service copies", f"{len(service['copies']):,}", counted(len(service["exits"]), "unexpected exit"))]
    if service["terms"]:
        # A probe can find the same leader again after a gap.
        terms = sorted(service["terms"], key=lambda term: (term["key"], term["from_s"]))
        pairs = [(old, new) for old, new in itertools.pairwise(terms) if old["key"] == new["key"] and _cluster_of(old, result) == _cluster_of(new, result)]
        changes = sum((old["token"], old["copy"]) != (new["token"], new["copy"]) for old, new in pairs)
        found.append(Fact("leader changes", f"{changes:,}", "of the service"))
    if service["writes"]:
        found.append(Fact("service writes", f"{int(sum(sum(one['counts']) for one in service['writes'])):,}"))
    return found


def headline(result: dict[str, Any]) -> str:
    judged = checks(result)
    with_verdict = {verdict: [name for name, one in judged if one["verdict"] == verdict] for verdict in ("FAIL", "UNKNOWN", "INVALID")}
    if failed := with_verdict["FAIL"]:
        return f"{counted(len(failed), 'violation')} found in {counted(len(judged), 'check')}: {_listed(failed)}"
    if not judged:
        return "Nothing was checked"
    doubts = []
    if unknown := with_verdict["UNKNOWN"]:
        doubts.append(f"{counted(len(unknown), 'check')} could not be decided: {_listed(unknown)}")
    if invalid := with_verdict["INVALID"]:
        doubts.append(f"{counted(len(invalid), 'check')} had too little data: {_listed(invalid)}")
    if not doubts and result["verdict"] != "PASS":
        doubts.append(
            "the run does not count as passed"
            if effective_faults(result)
            else f"no fault {'had an effect' if result['faults'] else 'was injected'}, so the run proves little"
        )
    if doubts:
        return f"No violation found, but {'; '.join(doubts)}"
    faults = f"under {counted_faults(result)}" if result["faults"] else "without faults"
    return f"No violation found in {counted(len(judged), 'check')}, {faults}"


def facts(result: dict[str, Any]) -> list[Fact]:
    """How much was checked, and what it went through. What is not known is left out."""
    judged = [one["verdict"] for _, one in checks(result)]
    faults = effective_faults(result)
    kinds = {fault["kind"] for fault in faults}
    found = [Fact("checks passed", f"{judged.count('PASS')} of {len(judged)}")] if judged else []
    if result["service"] is not None:
        found += _service_facts(result)
    if result["clients"]:
        found.append(
            Fact(
                "operations", f"{operations(result, 'ok', 'fail', 'info'):,}", f"{operations(result, 'fail'):,} failed, {operations(result, 'info'):,} unknown"
            )
        )
    if (silent := silent_seconds(result)) is not None:
        found.append(Fact("without service", f"{silent:,} s"))
    found.append(Fact("faults", str(len(faults)), (f"of {counted(len(kinds), 'kind')}" if kinds else "") + _without_effect(result)))
    slowest = slowest_recovery(result)
    if slowest is not None:
        found.append(
            Fact("slowest recovery", "never" if slowest == float("inf") else f"{slowest:.3f} s", f"after {counted(len(result['recoveries']), 'heal')}")
        )
    if leaders := leader_spans(result):
        changes = sum(old["member"] != new["member"] and _cluster_of(old, result) == _cluster_of(new, result) for old, new in itertools.pairwise(leaders))
        found.append(Fact("leader changes", f"{changes:,}", "of the cluster"))
    clusters = f"{len(result['clusters'])} clusters, shown one after another" if len(result["clusters"]) > 1 else ""
    found.append(Fact("duration", f"{result['seconds']:,.0f} s", clusters))
    return found


def origin(result: dict[str, Any]) -> str:
    """Whose run it was, and when."""
    server = result["server"] or {"kind": "", "version": ""}
    kind = "a running cluster" if server["kind"] == "running" else server["kind"]
    version = f"(etcd API {server['version']})" if server["version"] and kind != "etcd" else server["version"]
    return " · ".join(
        filter(
            None,
            (
                " ".join(filter(None, (kind, version))),
                counted(len(result["members"]), "member") if result["members"] else "",
                f"seed {result['seed']}" if result["seed"] else "",
                f"started {result['began'].replace('T', ' ').replace('Z', ' UTC')}" if result["began"] else "",
            ),
        )
    )
