"""What a run says while it goes on: one line a second at most, and the verdict at the end."""

import bisect
import sys
from typing import Any, TextIO

from chaos.headline import counted_faults

LINES_BEFORE, LINES_AFTER = 6, 3  # of the programs' output, around a violation
ROWS_MAX = 8  # of a violation's events
TERMS_MAX = 3
HEALED_TOGETHER_S = 0.1
TEXT_MAX = 200
INDENT = " " * 9


def plain(text: str) -> str:
    """Others' text, without what would move a terminal's cursor."""
    return "".join(sign if sign.isprintable() else repr(sign)[1:-1] for sign in text)


class Display:
    """On a terminal, a second in which nothing happened is written over by the next one; elsewhere it is left out. One of several
    displays on a stream has a `prefix` for its lines, or no notes, and overwrites nothing."""

    def __init__(self, stream: TextIO = sys.stderr, prefix: str = "", has_notes: bool = True):
        self._stream = stream
        self._prefix = prefix
        self._has_notes = has_notes
        self._is_terminal = stream.isatty() and has_notes and not prefix
        self._clears = stream.isatty() and not self._is_terminal  # another display may have left its line open
        self._notes: list[str] = []
        self._open = False

    def note(self, text: str) -> None:
        """Something that happened in this second."""
        if self._has_notes:
            self._notes.append(plain(text))

    def second(self, at_s: float, text: str) -> None:
        notes, self._notes = self._notes, []
        if notes or self._is_terminal:
            self._write(f"{at_s:5.0f} s  {text}  {'; '.join(notes)}".rstrip(), bool(notes))

    def line(self, text: str) -> None:
        self._write(text, True)

    def _write(self, text: str, stays: bool) -> None:
        if self._clears or (self._is_terminal and self._open):
            self._stream.write("\r\033[K")
        self._stream.write(self._prefix + text + ("\n" if stays else ""))
        self._stream.flush()
        self._open = not stays


def _timed(at_s: float | None, text: str) -> str:
    shown = plain(text[:TEXT_MAX]) + ("..." if len(text) > TEXT_MAX else "")
    return f"{INDENT}{'' if at_s is None else f'{at_s:.3f} s':>11}  {shown}"


def _leaders_before(service: dict[str, Any], at_s: float) -> list[str]:
    """Returns a line for each of the last terms that began until then."""
    terms = sorted((term for term in service["terms"] if term["from_s"] <= at_s), key=lambda term: float(term["from_s"]))
    return [
        _timed(
            term["from_s"],
            f"{term['copy'] or 'an unknown copy'} "
            + ("led" if term["token"] is None else f"wrote {term['key']} with token {term['token']}")
            + ("" if term["to_s"] is None else f" until {term['to_s']:.3f} s"),
        )
        for term in terms[-TERMS_MAX:]
    ]


def _output_around(service: dict[str, Any], at_s: float, copies: list[str]) -> list[str]:
    """Returns the lines just before and after that time: those of `copies` if they printed any, or else those of all."""
    lines = [line for line in service["output"] if line["copy"] in copies] or service["output"]
    lines = sorted(lines, key=lambda line: float(line["at_s"]))
    middle = bisect.bisect_right(lines, at_s, key=lambda line: float(line["at_s"]))
    shown = [
        _timed(line["at_s"], f"{line['copy']}{' (stderr)' if line['stream'] == 'stderr' else ''}: {line['text']}")
        for line in lines[max(0, middle - LINES_BEFORE) : middle + LINES_AFTER]
    ]
    if shown:
        shown.insert(min(middle, LINES_BEFORE), _timed(at_s, "--- violation ---"))
    return shown


def _faults_before(faults: list[dict[str, Any]], at_s: float) -> list[str]:
    """Returns a line for each fault in force at that time, or else for those that ended last."""
    begun = [fault for fault in faults if fault["from_s"] <= at_s and fault.get("reached") != []]
    ends_s = [min(at_s, fault.get("to_s") or at_s) for fault in begun]
    return [
        _timed(fault["from_s"], fault.get("text", fault["kind"]) + (f", until {fault['to_s']:.3f} s" if fault.get("to_s") else ""))
        for fault, end_s in zip(begun, ends_s, strict=True)
        if end_s >= max(ends_s) - HEALED_TOGETHER_S
    ]


def _evidence(check: dict[str, Any], result: dict[str, Any]) -> list[str]:
    """Returns the lines below a failed check."""
    service = result.get("service")
    lines = [
        f"{INDENT}{operation['called_s']:9.3f} s  {plain(operation['process'])}: {plain(operation['text'])}  {plain(operation['outcome'])}"
        for operation in check.get("operations", ())
    ]
    lines += [_timed(event.get("at_s"), event["text"]) for event in (check.get("events") or [])[:ROWS_MAX]]
    at_s = check.get("at_s")
    if service and at_s is not None:
        parts = {
            "latest faults": _faults_before(result["faults"], at_s) or [_timed(None, "none")],
            "latest leaders": _leaders_before(service, at_s),
            "program output": _output_around(service, at_s, check.get("copies") or []),
        }
        for title, part in parts.items():
            lines += [f"{INDENT}{title}:", *part] if part else []
    return lines


def summary(result: dict[str, Any]) -> list[str]:
    """Returns a line for each check, the evidence of violations, the reasons why checks are undecided, and the verdict."""
    rows = [(f"{verdict['workload']}: {verdict['checker']}", verdict) for verdict in result["verdicts"]]
    rows += [(one["name"], one) for one in result["properties"]]
    width = max((len(plain(name)) for name, _ in rows), default=0)
    lines, undecided = [], []
    for name, one in rows:
        why, *more = map(plain, " ".join(filter(None, (one.get("anomaly", ""), one["explanation"]))).rstrip("\n").split("\n"))
        more = [f"{INDENT}{line}" for line in more]
        if why and one["verdict"] in ("UNKNOWN", "INVALID"):
            undecided += [f"{one['verdict']:7}  {plain(name)}: {why}", *more]
            why, more = "", []
        row = (
            f"{one['verdict']:7}",
            f"{plain(name):{width}}",
            f"{one['checked']:,} {plain(one['unit'])}",
            why,
            "(carried over from the run)" if one.get("carried_over") else "",
        )
        lines += ["  ".join(filter(None, row)), *more]
        if one["verdict"] == "FAIL":
            lines += _evidence(one, result)
    if undecided:
        lines += ["", "These checks could not be decided:", *undecided, ""]
    operations = sum(second["ok"] for second in result["clients"])
    answered = f", {operations:,} operations answered" if operations > 0 else ""
    lines.append(f"{result['verdict']}: {plain(result['title'])}, {counted_faults(result)}{answered}")
    return lines
