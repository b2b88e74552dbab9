"""Lengths of time as people write them."""

import re

_UNITS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


def seconds_of(text: object) -> float:
    """Of "90", "90s", "1m30s", "500ms" or a number; raises ValueError."""
    if isinstance(text, (int, float)) and not isinstance(text, bool) and 0 <= text < 1e9:
        return float(text)
    parts = re.findall(r"(\d+(?:\.\d+)?)(ms|s|m|h|$)", str(text))
    if not parts or "".join(number + unit for number, unit in parts) != str(text):
        raise ValueError(f"{text!r} is not a duration (expected 90s, 2m or 1h30m)")
    return sum(float(number) * _UNITS[unit or "s"] for number, unit in parts)


def text_of(seconds: float) -> str:
    """As seconds_of reads it: 120 is "2m"."""
    if seconds >= 60 and seconds % 60 == 0:
        return f"{seconds // 60:g}m"
    return f"{seconds:g}s"
