"""Checks the history of an election. Every function is pure."""

import itertools
from collections.abc import Sequence

from chaos.evidence import Line, Outcome
from e2e.support.election.history import WORK_KEY, History, Injection, Term, replay
from e2e.support.election.kinds import KINDS, Effect

EXCLUSIVE = "no two live processes hold unexpired leaderships"
FENCED = "no stale fenced write succeeds"
RISING = "tokens only rise"
COVERED = "each fault hit a leader in each language"

Case = tuple[str, str]  # a kind of fault and a language


def _outcome(violations: Sequence[Line], checked: int, unit: str) -> Outcome:
    if violations:
        return Outcome("FAIL", f"violations: {len(violations)}", checked, unit, at_s=violations[0][0], events=violations)
    return Outcome("PASS", "", checked, unit) if checked else Outcome("UNKNOWN", f"there were no {unit}", 0, unit)


def _exclusive(history: History) -> Outcome:
    overlaps = [(new.from_s, f"{old}, and {new}") for old, new in itertools.combinations(history.terms, 2) if new.from_s < old.to_s]
    return _outcome(overlaps, len(history.terms[1:]), "hand-overs")


def _fenced(history: History) -> Outcome:
    """Compares each write with the store's own queue at its revision, so this check needs no clock."""
    violations, stored = [], set()
    for key, write, queue in replay(history.writes):
        if key == WORK_KEY and write.value is not None:
            stored.add(write.value)
            token, leading = int(write.value.split()[0]), queue[0].token if queue else None
            if token != leading:
                violations.append((write.at_s, f"revision {write.revision} has token {token}, but the leader's token was {leading}"))
    violations += [
        (attempt.called_s, f"a write with token {attempt.token} was acknowledged, but is not in the store")
        for attempt in history.attempts
        if attempt.acknowledged and attempt.value not in stored
    ]
    return _outcome(violations, len(stored), "writes")


def _rising(history: History) -> Outcome:
    violations = [(new.from_s, f"{old}, and then {new}") for old, new in itertools.pairwise(history.terms) if new.token <= old.token]
    return _outcome(violations, len(history.terms[1:]), "hand-overs")


def _took_effect(history: History, fault: Injection, term: Term) -> bool:
    if not term.from_s <= fault.from_s <= term.to_s:
        return False
    effect, successor = KINDS[fault.kind].effect, history.successor(term.token)
    if effect is Effect.NONE:
        return True
    if effect is Effect.EXPIRED:
        return term.deadline_s < fault.to_s
    if successor is None or successor.from_s > fault.to_s:
        return False
    if effect is Effect.STALE_WRITE:
        return any(attempt.token == term.token and attempt.called_s > successor.from_s for attempt in history.attempts)
    return effect is Effect.REPLACED or successor.from_s < term.deadline_s


def _covered(history: History, cases: Sequence[Case]) -> Outcome:
    hit = {
        (fault.kind, term.language)
        for fault in history.injections
        for term in history.terms
        if term.token == fault.token and _took_effect(history, fault, term)
    }
    missing = [f"{language} had no {kind} in which {KINDS[kind].effect.value}" for kind, language in cases if (kind, language) not in hit]
    return Outcome("UNKNOWN" if missing else "PASS", "\n".join(missing), len(cases) - len(missing), "cases")


def check(history: History, cases: Sequence[Case]) -> dict[str, Outcome]:
    """Returns the outcome of each check by its name. A history that lacks one of the cases does not pass."""
    return {EXCLUSIVE: _exclusive(history), FENCED: _fenced(history), RISING: _rising(history), COVERED: _covered(history, cases)}
