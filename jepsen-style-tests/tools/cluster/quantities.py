"""Reads quantities as people type them: 200ms, 1.5s, 64k, 5%. Each raises ValueError, which says what is expected."""

import re

_SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
_BYTES = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_NUMBER = r"(\d+(?:\.\d+)?|\.\d+)"


def parse_seconds(text: str) -> float:
    """A duration, with + or - before it one of a direction."""
    match = re.fullmatch(rf"([+-]?){_NUMBER}(us|ms|s|m|h)", text)
    if match is None:
        raise ValueError(f"{text!r} is not a duration: expected a value such as 200ms, 2s or 5m")
    return float(match[1] + match[2]) * _SECONDS[match[3]]


def parse_ms(text: str) -> int:
    """A duration in whole milliseconds."""
    seconds = parse_seconds(text)
    if seconds < 0:
        raise ValueError(f"{text!r} is negative")
    return round(seconds * 1000)


def parse_bytes(text: str) -> int:
    """An amount, with k, M or G for the powers of 1024."""
    match = re.fullmatch(rf"{_NUMBER}([kmg]?)", text.lower())
    if match is None:
        raise ValueError(f"{text!r} is not a number of bytes: expected a value such as 5000, 64k or 1M")
    return round(float(match[1]) * _BYTES[match[2]])


def parse_permille(text: str) -> int:
    """A share of a hundred, in thousandths."""
    match = re.fullmatch(rf"{_NUMBER}%", text)
    if match is None or float(match[1]) > 100:
        raise ValueError(f"{text!r} is not a share: expected a value such as 5% or 0.5%")
    return round(float(match[1]) * 10)
