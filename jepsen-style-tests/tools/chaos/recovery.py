"""Whether service returns in time once all faults are healed."""

import dataclasses
from typing import Any, Sequence

from chaos.overload import AMPLE_S


@dataclasses.dataclass
class _Heal:
    at_s: float
    served: dict[str, float]  # by workload, when its first operation succeeded
    until_s: float | None = None  # when the next fault came, or the run ended


class Recoveries:
    """Is told of heals, of successes after them, and of what ends the calm."""

    def __init__(self, workloads: Sequence[str], within_s: float):
        self._workloads = workloads
        self._within_s = within_s
        self._heals: list[_Heal] = []

    def healed(self, at_s: float) -> None:
        self._heals.append(_Heal(at_s, {}))

    def served(self, workload: str, at_s: float) -> None:
        """The first success of the workload since the last heal."""
        if self._heals and self._heals[-1].until_s is None and at_s >= self._heals[-1].at_s:
            self._heals[-1].served.setdefault(workload, at_s)

    def broken(self, at_s: float) -> None:
        if self._heals and self._heals[-1].until_s is None:
            self._heals[-1].until_s = at_s

    @property
    def waits(self) -> bool:
        """Whether a workload has not been served since the last heal."""
        return bool(self._heals) and len(self._heals[-1].served) < len(self._workloads)

    def records(self) -> list[dict[str, Any]]:
        """As the result has them; `served_s` is None if some workload was not served before the next fault. Without workloads
        nobody looks."""
        if not self._workloads:
            return []
        return [
            {
                "healed_s": round(heal.at_s, 3),
                "served_s": round(max(heal.served.values()), 3) if len(heal.served) == len(self._workloads) else None,
                **({"interrupted": True} if self._is_interrupted(heal) else {}),
            }
            for heal in self._heals
        ]

    def _is_interrupted(self, heal: _Heal) -> bool:
        """Returns true if the next fault came before both the recovery and its time limit."""
        return len(heal.served) < len(self._workloads) and (heal.until_s or heal.at_s) - heal.at_s < self._within_s

    def property(self) -> dict[str, Any]:
        """The verdict. A calm that was too short to tell does not count."""
        late, misses, judged, worst_s, is_outage = [], [], 0, 0.0, False
        for heal in self._heals:
            for workload in self._workloads:
                served_s = heal.served.get(workload)
                took_s = (served_s if served_s is not None else heal.until_s or heal.at_s) - heal.at_s
                if served_s is None and took_s < self._within_s:
                    continue
                judged += 1
                worst_s = max(worst_s, took_s)
                if took_s > self._within_s or served_s is None:
                    what = f"after {took_s:.2f} s" if served_s is not None else f"not within {took_s:.2f} s"
                    late.append(f"{workload}: {what}, healed at {heal.at_s:.1f} s")
                    misses.append({"from_s": round(heal.at_s, 3), "to_s": round(heal.at_s + took_s, 3)})
                    is_outage |= served_s is None and took_s >= AMPLE_S
        explanation = "; ".join(late) if late else f"{worst_s:.2f} s at most" if judged else f"no heal was followed by {self._within_s:g} s without faults"
        missed = {"at_s": round(misses[0]["from_s"] + self._within_s, 3), "misses": misses, "latency": not is_outage} if misses else {}
        return {
            "name": f"service returns within {self._within_s:g} s of the last heal",
            "verdict": "FAIL" if late else "PASS" if judged else "UNKNOWN",
            "explanation": explanation,
            "checked": judged,
            "unit": "recoveries",
            **missed,
        }
