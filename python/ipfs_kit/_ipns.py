"""Publishes IPNS names for :class:`IPFSSimpleAPI`."""

from __future__ import annotations

import math
import re
import warnings
from typing import Any

from . import names
from .errors import IPFSValidationError
from .kit import ipfs_kit

_UNIT_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
_TERM = r"([0-9]{1,12})(ms|s|m|h|d)"


def publish(kit: ipfs_kit, cid: str, key: str, lifetime: str | float | None, ttl: str | float | None) -> dict[str, Any]:
    """Runs ``name.publish``, and repeats the node's warnings as Python warnings."""
    request: dict[str, Any] = {"path": names.text(cid, "cid"), "key": key}
    for name, value in ("lifetime", lifetime), ("ttl", ttl):
        if value is not None:
            request[f"{name}_ms"] = _milliseconds(name, value)
    answer = kit.ask("name.publish", request)
    for warning in answer["warnings"]:
        warnings.warn(warning, stacklevel=3)
    return {**answer, "ipns_name": answer["name"]}


def _milliseconds(name: str, value: str | float) -> int:
    if isinstance(value, str):
        if re.fullmatch(f"(?:{_TERM}){{1,5}}", value):
            return sum(int(number) * _UNIT_MS[unit] for number, unit in re.findall(_TERM, value))
    elif 0 <= value < math.inf:
        return round(value * 1000)
    raise IPFSValidationError(f"{name} is {value!r}", "E_USAGE", 'give seconds, or a duration such as "24h"')
