"""Condenses the record of a user's service for the result and the report."""

import bisect
import collections
from typing import Any, Sequence

from chaos.evidence import Evidence, Keys, shortened
from chaos.leader_probe import LeaderProbe
from chaos.properties import ELECTIONS, Property, keys_of
from chaos.safety import OneLeader, numbered

LINES_AROUND = 400  # before a violation and after it, and at the end of the run; for all copies together
LINES_MIN = 5  # of each copy


def _terms(wanted: OneLeader | LeaderProbe, evidence: Evidence) -> list[dict[str, Any]]:
    if isinstance(wanted, LeaderProbe):
        return [
            {"key": wanted.program, "copy": copy, "token": None, "from_s": round(from_s, 3), "to_s": round(max(from_s, to_s), 3), "writes": 0}
            for from_s, to_s, copy in wanted.terms(evidence)
        ]
    terms: dict[int, dict[str, Any]] = {}
    for write, token in numbered(wanted.token, evidence.writes.get(wanted.key, ())):
        term = terms.setdefault(
            token, {"key": wanted.key, "copy": evidence.leaders.get(wanted.key, {}).get(token), "token": token, "from_s": round(write.at_s, 3), "writes": 0}
        )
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
