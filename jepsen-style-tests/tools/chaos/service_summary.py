"""Condenses the record of a user's service for the result and the report."""

import bisect
import collections
import contextlib
from typing import Any, Callable, Sequence

from chaos.evidence import Evidence, Keys, shortened
from chaos.leader_probe import LeaderProbe
from chaos.properties import ELECTIONS, Property, keys_of
from chaos.safety import OneLeader, numbered
from chaos.store import NoAnswer, ask_any, decoded, prefix_range

LINES_AROUND = 400  # before a violation and after it, and at the end of the run; for all copies together
LINES_MIN = 5  # of each copy
KEYS_MAX = 100  # in the state of the store; likewise for leases
KEYS_READ_MAX = 10_000
STATE_WITHIN_S = 3.0


def _terms(wanted: OneLeader | LeaderProbe, evidence: Evidence) -> list[dict[str, Any]]:
    if isinstance(wanted, LeaderProbe):
        return [
            {"key": wanted.program, "copy": copy, "token": None, "from_s": round(from_s, 3), "to_s": round(max(from_s, to_s), 3), "writes": 0}
            for from_s, to_s, copy in wanted.terms(evidence)
        ]
    terms: dict[int, dict[str, Any]] = {}
    leaders = wanted.leaders(evidence)
    for write, token in numbered(wanted.token, evidence.writes.get(wanted.key, ())):
        term = terms.setdefault(token, {"key": wanted.key, "copy": leaders.get(token), "token": token, "from_s": round(write.at_s, 3), "writes": 0})
        term |= {"to_s": round(write.at_s, 3), "writes": term["writes"] + 1}
    return list(terms.values())


def _writes_per_second(keys: Keys, evidence: Evidence) -> list[int]:
    counts = collections.Counter(int(write.at_s) for _, write in evidence.writes_of(keys))
    return [counts[second] for second in range(max(counts, default=-1) + 1)]


def _output(evidence: Evidence, violations_s: Sequence[float]) -> list[dict[str, Any]]:
    count = max(LINES_MIN, LINES_AROUND // max(1, len(evidence.lines)))
    found = []
    for stream, by_copy in (("stdout", evidence.lines), ("stderr", evidence.errors)):
        for copy, lines in by_copy.items():
            middles = [len(lines), *(bisect.bisect(lines, at_s, key=lambda line: line[0]) for at_s in violations_s)]
            chosen = {index for middle in middles for index in range(max(0, middle - count), min(len(lines), middle + count))}
            found += [(lines[index][0], index, copy, stream, lines[index][1]) for index in chosen]
    return [{"at_s": round(at_s, 3), "copy": copy, "stream": stream, "text": shortened(text, 500)} for at_s, _, copy, stream, text in sorted(found)]


def store_state(addresses: Sequence[str], at_s: float, writer_of: Callable[[int], str | None]) -> dict[str, Any] | None:
    """Returns the store's present keys and leases, or None if no member answers. Keys with a lease come first, and then the latest ones."""
    with contextlib.suppress(NoAnswer):
        found = ask_any(addresses, "kv/range", STATE_WITHIN_S, keys_only=True, limit=KEYS_READ_MAX, **prefix_range(""))
        keys = []
        for pair in sorted(found.get("kvs", ()), key=lambda pair: ("lease" not in pair, -int(pair["mod_revision"])))[:KEYS_MAX]:
            (whole,) = ask_any(addresses, "kv/range", 0, key=pair["key"], revision=found["header"]["revision"])["kvs"]
            keys.append(
                {
                    "key": shortened(decoded(pair["key"])),
                    "value": shortened(decoded(whole.get("value", ""))),
                    "lease": f"{int(whole['lease']):x}" if "lease" in whole else "",
                    "created": int(whole["create_revision"]),
                    "modified": int(whole["mod_revision"]),
                    "writer": writer_of(int(whole["mod_revision"])),
                }
            )
        leases = [ask_any(addresses, "lease/timetolive", 0, ID=lease["ID"]) for lease in ask_any(addresses, "lease/leases", 0).get("leases", ())[:KEYS_MAX]]
        return {
            "at_s": round(at_s, 3),
            "count": int(found.get("count", 0)),
            "keys": sorted(keys, key=lambda key: str(key["key"])),
            "leases": [{"id": f"{int(one['ID']):x}", "ttl_s": int(one.get("grantedTTL", 0)), "left_s": max(0, int(one.get("TTL", 0)))} for one in leases],
        }
    return None


def summarize(properties: Sequence[Property], evidence: Evidence, verdicts: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Returns the field `service` of a result."""
    return {
        "copies": list(evidence.lines),
        "terms": [term for wanted in properties if isinstance(wanted, ELECTIONS) for term in _terms(wanted, evidence)],
        "writes": {keys.text: _writes_per_second(keys, evidence) for keys in map(keys_of, properties) if keys is not None},
        "output": _output(evidence, [verdict["at_s"] for verdict in verdicts if "at_s" in verdict]),
        "exits": [
            {"at_s": round(life.to_s, 3), "copy": copy, "status": life.status}
            for copy, lives in evidence.lives.items()
            for life in lives
            if life.status is not None
        ],
    }
