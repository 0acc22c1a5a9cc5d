"""Durations, sizes and replica counts as the CLI writes them. Each parser raises ``ValueError`` with what it expects."""

import contextlib
import datetime
import re
from fractions import Fraction

TEXT_LENGTH_MAX = 80

_SECOND = 1000
_DAY = 86_400 * _SECOND
_MILLISECONDS = {
    unit: scale
    for units, scale in {
        "ms msec millis": 1,
        "s sec secs second seconds": _SECOND,
        "m min mins minute minutes": 60 * _SECOND,
        "h hr hrs hour hours": 3600 * _SECOND,
        "d day days": _DAY,
        "w week weeks": 7 * _DAY,
        # 30.44 and 365.25 days, as in the CLI.
        "month months": 2_630_016 * _SECOND,
        "y year years": 31_557_600 * _SECOND,
    }.items()
    for unit in units.split()
}
_NUMBER = r"[0-9]+(?:\.[0-9]+)?"
_TERM = rf"({_NUMBER}) *([a-z]+) *"


def _text(value: object) -> str:
    """Text or a number as text; empty for anything else, and for text that is too long."""
    text = str(value).strip() if isinstance(value, (str, int, float)) and not isinstance(value, bool) else ""
    return text if len(text) <= TEXT_LENGTH_MAX else ""


def milliseconds(value: object) -> int:
    """Reads ``"1m30s"``, a ``timedelta``, or a number of seconds."""
    total = Fraction(-1)
    if isinstance(value, datetime.timedelta):
        total = Fraction(value // datetime.timedelta(microseconds=1), 1000)
    elif not isinstance(value, str):
        with contextlib.suppress(ValueError):
            total = Fraction(_text(value)) * _SECOND
    # M could mean minutes or months.
    elif re.fullmatch(f"(?:{_TERM})+", _text(value).lower()) and "M" not in re.findall("[A-Za-z]+", value):
        with contextlib.suppress(KeyError):
            terms = re.findall(_TERM, value.lower())
            total = sum((Fraction(count) * _MILLISECONDS[unit] for count, unit in terms), Fraction())
    if total < 0:
        raise ValueError('a duration such as "90s", "1.5h" or "30d", a timedelta, or a number of seconds')
    # Rounded up, because 0 means "never" to some operations.
    return -(-total // 1)


def size_bytes(value: object) -> int:
    """Reads ``"1.5GiB"`` or a number of bytes. Units without an ``i`` are decimal."""
    found = re.fullmatch(rf"({_NUMBER}) *(?:([kmgtpe])(i?))?b?", _text(value).lower())
    if found:
        count, prefix, binary = Fraction(found[1]), found[2], found[3]
        if prefix:
            return round(count * (1024 if binary else 1000) ** ("kmgtpe".index(prefix) + 1))
        if count.denominator == 1:
            return int(count)
    raise ValueError('a size such as "64KiB" or "1.5TB", or a number of bytes')


def replicas(value: object) -> tuple[int, int]:
    """Reads ``2``, ``"2-3"`` or ``(2, 3)`` as the minimum and the target."""
    text = "-".join(map(_text, value)) if isinstance(value, tuple) else _text(value)
    found = re.fullmatch("([0-9]+)(?:-([0-9]+))?", text)
    if not found or int(found[1]) > int(found[2] or found[1]):
        raise ValueError('N, "MIN-MAX" or (MIN, MAX), such as 2 or "2-3"')
    return int(found[1]), int(found[2] or found[1])
