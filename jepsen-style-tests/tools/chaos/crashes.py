"""Judges how the processes of a user's service ended."""

from typing import Sequence

from chaos.evidence import Evidence, Life, Outcome, overlap_s, shortened
from chaos.scenario import ZOOKEEPER_VARIABLE

NAME = "programs end only by faults"
SHORT_LIFE_S = 5.0
LOOP_EXITS = 3


def _failure(evidence: Evidence, copy: str, life: Life, text: str) -> Outcome:
    last = [(at_s, shortened(line)) for at_s, line in evidence.errors.get(copy, ()) if life.from_s <= at_s <= life.to_s][-3:]
    why = f": {last[-1][1]}" if last else ""
    if ZOOKEEPER_VARIABLE in why and ZOOKEEPER_VARIABLE not in evidence.environment:
        why += "; pass --zookeeper to set that variable"
    return Outcome("FAIL", f"{copy} {text} with status {life.status}{why}", len(evidence.lives), "programs", life.to_s, [copy], last)


def _loop(lives: Sequence[Life], evidence: Evidence, lease_s: float, is_final: bool) -> Sequence[Life]:
    """Returns the first crash loop: short lives that fail, either from the start of the run to its end, or for a long time without faults.
    A program may fail until a lease of its previous process has expired."""
    first_fault_s = min((fault["from_s"] for fault in evidence.faults), default=lives[-1].to_s)
    calms = [(0.0, first_fault_s), *evidence.calms]
    series: list[Life] = []
    calm_exits, calm_s = 0, 0.0  # of the series
    for life in lives:
        if life.to_s - life.from_s >= SHORT_LIFE_S or life.status == 0 or (life.status is None and life is not lives[-1] and series):
            series, calm_exits, calm_s = [], 0, 0.0
        elif life.status is not None:
            calm_s += sum(overlap_s(calm, (series[-1].to_s if series else life.from_s, life.to_s)) for calm in calms)
            calm_exits += any(from_s <= life.to_s <= to_s for from_s, to_s in calms)
            series.append(life)
        if calm_exits >= LOOP_EXITS and calm_s > lease_s + 2 * SHORT_LIFE_S:
            return series
    exits = [life for life in lives if life.status]
    never_up = all(life.status != 0 and life.to_s - life.from_s < SHORT_LIFE_S for life in lives)
    return exits if is_final and never_up and len(exits) >= LOOP_EXITS and exits[0].to_s <= first_fault_s else ()


def judge_exits(evidence: Evidence, restarted: set[str], lease_s: float, is_final: bool = True) -> Outcome:
    """A copy must not exit by itself. One that is `restarted` may, but not in a crash loop. Without `is_final` the run goes on."""
    failures = []
    for copy, lives in evidence.lives.items():
        if copy not in restarted:
            failures += [_failure(evidence, copy, life, "exited") for life in lives if life.status is not None]
        elif loop := _loop(lives, evidence, lease_s, is_final):
            failures.append(_failure(evidence, copy, loop[-1], f"is in a crash loop: it exited {len(loop)} times in a row,"))
    restarts = sum(life.status is not None for lives in evidence.lives.values() for life in lives)
    passed = Outcome("PASS", f"{restarts} exits and restarts" if restarts else "", len(evidence.lives), "programs")
    return min(failures, key=lambda failure: failure.at_s or 0.0, default=passed)
