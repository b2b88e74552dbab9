"""The property for elections without fencing tokens. It is checked on the copies' own answers to the question whether they lead."""

import dataclasses
import itertools
import math
from typing import Iterator, NamedTuple, Sequence

from chaos.evidence import Evidence, Outcome
from chaos.liveness import Lapse, conclusion, first_violation
from chaos.overload import AMPLE_S
from chaos.safety import DEPOSING
from chaos.take_over import missed_take_over

HALTING = ("pause-program", "kill-program", "power-loss-program")  # a probe that reads a file can say yes for a copy that does not run
PARENT = "kill-program-parent"


class Term(NamedTuple):
    """Consecutive answers of one copy that it leads. The times are certain however slow the probe is: from the arrival of the first answer
    to the start of the last question. With a single answer, `to_s` is therefore before `from_s`."""

    from_s: float
    to_s: float
    copy: str


@dataclasses.dataclass(frozen=True)
class LeaderProbe:
    """Your command asks each copy whether it leads. Two copies never do so at once, and without faults one does."""

    program: str
    run: Sequence[str]
    line: str = ""
    overlap: float = 0.0
    within: float = 5.0
    every: float = 0.25
    lease: float = 0.0  # as in OneLeader
    minority: bool = False
    name = "exactly one copy leads"

    @property
    def proof_s(self) -> float:
        """How long two copies must lead until the answers are sure to show a violation."""
        return self.overlap + 3 * self.every

    def terms(self, evidence: Evidence) -> list[Term]:
        """Returns the terms of all copies, in the order of their start."""
        terms = []
        for copy in evidence.copies_of(self.program):
            halts = [(fault["from_s"], fault["to_s"] or math.inf) for fault in evidence.faults if fault["kind"] in HALTING and copy in fault["members"]]
            claims = [
                answer
                if answer.leads and not any(from_s <= answer.asked_s <= to_s or answer.asked_s <= from_s <= answer.answered_s for from_s, to_s in halts)
                else None
                for answer in evidence.answers.get(copy, ())
            ]
            for _, group in itertools.groupby(claims, bool):
                if answers := list(filter(None, group)):
                    terms.append(Term(answers[0].answered_s, answers[-1].asked_s, copy))
        return sorted(terms)

    def judge(self, evidence: Evidence) -> Outcome:
        terms = self.terms(evidence)
        checked = sum(len(evidence.answers.get(copy, ())) for copy in evidence.copies_of(self.program))
        if not terms:
            return Outcome("UNKNOWN", "no copy ever answered that it leads" + evidence.error_hint(), checked, "answers")
        if violation := self._two_leaders(terms, checked) or first_violation(_vacancies(terms), evidence, self, checked, "answers"):
            return violation
        signs = sorted((at_s, term.copy) for term in terms for at_s in (term.from_s, *range(math.ceil(term.from_s), math.ceil(term.to_s)), term.to_s))
        if vacancy := missed_take_over(signs, evidence, self, checked, "answers"):
            return vacancy
        changes = [(old, new) for old, new in itertools.pairwise(terms) if old.copy != new.copy]
        deposed = sum(
            any(old.from_s <= from_s <= new.from_s <= to_s for from_s, to_s in evidence.faults_of([*DEPOSING, PARENT], [old.copy])) for old, new in changes
        )
        missing = "" if deposed else "no leader was replaced while it was paused or cut off" + evidence.missed_hint(DEPOSING)
        outcome = Outcome.if_tested(f"{deposed} leaders were replaced while they were paused or cut off", checked, "answers", deposed=missing)
        return conclusion(outcome, evidence, self)

    def _two_leaders(self, terms: Sequence[Term], checked: int) -> Outcome | None:
        longest: Iterator[Term] = itertools.accumulate(terms, lambda old, new: new if new.to_s > old.to_s else old)
        overlaps = [
            (old, new, max(new.from_s, min(old.to_s, new.to_s)))
            for old, new in zip(longest, terms[1:], strict=False)
            if new.from_s < old.to_s and old.from_s < new.to_s
        ]
        both = [(old, new, to_s) for old, new, to_s in overlaps if to_s - new.from_s >= self.overlap]
        if not both:
            return None
        old, new, to_s = both[0]
        events = [(term.from_s, f"{term.copy} began to answer that it leads") for term in (old, new)]
        misses = [(term.from_s, until_s) for _, term, until_s in both]
        if not self.overlap or any(until_s - from_s >= max(AMPLE_S, 2 * self.overlap) for from_s, until_s in misses):
            misses = []  # no overload excuses this
        return Outcome(
            "FAIL",
            f"{old.copy} and {new.copy} both led for {to_s - new.from_s:.1f} s",
            checked,
            "answers",
            new.from_s + self.overlap,
            [old.copy, new.copy],
            events,
            misses,
        )


def _vacancies(terms: Sequence[Term]) -> Iterator[Lapse]:
    since_s = 0.0
    for term in terms:
        yield Lapse(since_s, term.from_s, "no copy led")
        since_s = max(since_s, term.from_s, term.to_s)
    yield Lapse(since_s, math.inf, "no copy led")
