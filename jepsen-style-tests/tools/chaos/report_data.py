"""What reports take from a result: the fields that they know, with the types that they need, and text that people can read.

A field that is missing gets an empty value, so that a run that ended early has a report too.
"""

from typing import Any, Callable

FORMAT = 1
NAME_MAX = 60
TEXT_MAX = 300
EXPLANATION_MAX = 4000
COMMAND_MAX = 100_000  # commands are there to be copied, whole
NUMBER_MAX = 1e15  # pages count exactly up to there

Reader = Callable[[Any, str], Any]


class UnreadableResult(ValueError):
    """The message is for users, and names the place."""


def readable(text: str, limit: int = TEXT_MAX) -> str:
    """Every character visible, for keys and values are anything: control characters, marks that turn the direction of text
    and halves of characters are written as escapes. Of long text the beginning, and its length."""
    seen = "".join(sign if sign.isprintable() or sign == "\n" else sign.encode("unicode_escape").decode() for sign in text[:limit])
    return seen if len(text) <= limit else f"{seen}… ({len(text):,} characters)"


def _text(limit: int = TEXT_MAX) -> Reader:
    def read(value: Any, place: str) -> str:
        if value is None:
            return ""
        if not isinstance(value, str):
            raise UnreadableResult(f"{place} is not a string")
        return readable(value, limit)

    return read


_name = _text(NAME_MAX)


def _number(value: Any, place: str) -> float | None:
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not abs(value) < NUMBER_MAX:
        raise UnreadableResult(f"{place} is not a number")
    return value


def _count(value: Any, place: str) -> float:
    return _number(value, place) or 0


def _moment(value: Any, place: str) -> float:
    """Without a time, nothing can be drawn."""
    if value is None:
        raise UnreadableResult(f"{place} is missing")
    return _number(value, place) or 0


def _flag(value: Any, _: str) -> bool:
    return bool(value)


def _digits(value: Any, place: str) -> str:
    """Reads an integer as text, because JavaScript rounds large numbers."""
    return str(_name(str(value) if isinstance(value, int) else value, place))


def _list(item: Reader) -> Reader:
    def read(value: Any, place: str) -> list[Any]:
        if value is None:
            return []
        if not isinstance(value, list):
            raise UnreadableResult(f"{place} is not a list")
        return [item(one, f"{place}[{number}]") for number, one in enumerate(value)]

    return read


def _record(**fields: Reader) -> Reader:
    def read(value: Any, place: str) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise UnreadableResult(f"{place} is not an object")
        return {name: field(value.get(name), f"{place}.{name}") for name, field in fields.items()}

    return read


def _optional(record: Reader) -> Reader:
    return lambda value, place: None if value is None else record(value, place)


def _writes(value: Any, place: str) -> list[dict[str, Any]]:
    """Reads the writes a second by key. The page gets a list, so that users' keys never become names of properties."""
    if not isinstance(value, dict | None):
        raise UnreadableResult(f"{place} is not an object")
    return [{"key": readable(key), "counts": _list(_count)(counts, f"{place}[{readable(key)!r}]")} for key, counts in (value or {}).items()]


def _sample(value: Any, place: str) -> list[float]:
    pair: list[float] = _list(_moment)(value, place)
    if len(pair) != 2:
        raise UnreadableResult(f"{place} is not a pair of numbers")
    return pair


SERVICE = _record(
    copies=_list(_name),
    writes=_writes,
    terms=_list(_record(key=_text(), copy=_name, token=_digits, from_s=_moment, to_s=_number, writes=_count)),
    output=_list(_record(at_s=_moment, copy=_name, stream=_name, text=_text())),
    exits=_list(_record(at_s=_moment, copy=_name, status=_digits)),
    store=_optional(
        _record(
            at_s=_moment,
            count=_count,
            keys=_list(_record(key=_text(), value=_text(), lease=_name, created=_digits, modified=_digits, writer=_name)),
            leases=_list(_record(id=_name, ttl_s=_count, left_s=_count)),
        )
    ),
)
FAULTS = _list(_record(from_s=_moment, to_s=_number, kind=_name, members=_list(_name), reached=_optional(_list(_name)), text=_text()))
JUDGED = {
    "verdict": _name,
    "anomaly": _name,
    "explanation": _text(EXPLANATION_MAX),
    "checked": _count,
    "unit": _name,
    "operations": _list(_record(process=_name, called_s=_moment, returned_s=_number, outcome=_name, text=_text())),
    "at_s": _number,
    "copies": _list(_name),
    "events": _list(_record(at_s=_number, text=_text())),
    "carried_over": _flag,
}
RESULT = _record(
    title=_text(),
    began=_text(),
    seconds=_count,
    seed=_digits,
    command=_text(COMMAND_MAX),
    server=_optional(_record(kind=_name, version=_name)),
    members=_list(_name),
    verdict=_name,
    clients=_list(_record(at_s=_moment, workload=_name, ok=_count, fail=_count, info=_count, p50_us=_number, p99_us=_number, max_us=_number, after_load=_flag)),
    leaders=_list(_record(from_s=_moment, to_s=_number, member=_name)),
    faults=FAULTS,
    recoveries=_list(_record(healed_s=_moment, served_s=_number, interrupted=_flag)),
    verdicts=_list(_record(workload=_name, checker=_name, **JUDGED)),
    properties=_list(_record(name=_text(), **JUDGED)),
    reduced=_optional(_record(command=_text(COMMAND_MAX), faults=FAULTS)),
    service=_optional(SERVICE),
    clusters=_list(_record(from_s=_moment, to_s=_moment)),
    cpu_waits=_list(_sample),
    resources=_list(_record(name=_name, unit=_name, samples=_list(_sample))),
)


def read_result(result: Any) -> dict[str, Any]:
    """Raises UnreadableResult."""
    if not isinstance(result, dict) or "format" not in result:
        raise UnreadableResult("this is not a result of conclave-chaos: it does not name its format")
    if result["format"] != FORMAT:
        raise UnreadableResult(
            f"the result has format {readable(str(result['format']))}, and this program reads format {FORMAT}: "
            "make the report with the conclave-chaos that made the result"
        )
    read: dict[str, Any] = RESULT(result, "result")
    return read
