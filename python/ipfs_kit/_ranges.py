"""Plans the reads of ``cat_ranges``. fsspec's ``merge_offset_ranges`` mishandles nested ranges before 2026.2."""

import operator
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple


class Range(NamedTuple):
    """A requested range. The offsets mean the same as in a slice."""

    path: str
    start: int | None
    end: int | None


@dataclass
class Read:
    """One request to the node."""

    span: Range
    #: For each range that it serves: its position in the result, and its part of the bytes read.
    parts: dict[int, slice]


def offset(value: Any) -> int | None:
    """Converts a numpy integer, whose arithmetic can overflow, to an ``int``."""
    return None if value is None else operator.index(value)


def parse(paths: list[str], starts: Any, ends: Any) -> list[Range]:
    """Pairs paths with offsets. ``starts`` and ``ends`` are each a sequence, or one value for all paths."""
    starts, ends = _offsets("starts", starts, len(paths)), _offsets("ends", ends, len(paths))
    return list(map(Range, paths, starts, ends, strict=True))


def plan(ranges: list[Range], max_gap: int, max_size: int) -> list[Read]:
    """Merges ranges of a file that are at most ``max_gap`` bytes apart into reads of up to ``max_size`` bytes."""
    reads, mergeable = [], []
    for index, (path, start, end) in enumerate(ranges):
        start = start or 0
        if end is None or start < 0 or end < 0:
            reads.append(Read(ranges[index], {index: slice(None)}))
        else:
            mergeable.append((path, start, max(start, end), index))

    read, first, last = None, 0, 0
    for path, start, end, index in sorted(mergeable):
        if read is None or read.span.path != path or start > last + max_gap or end > max(last, first + max_size):
            read, first, last = Read(Range(path, start, end), {}), start, end
            reads.append(read)
        last = max(last, end)
        read.span = Range(path, first, last)
        read.parts[index] = slice(start - first, end - first)
    return reads


def _offsets(name: str, values: Any, count: int) -> list[int | None]:
    # A numpy array without dimensions claims to be iterable.
    if not isinstance(values, Iterable) or getattr(values, "ndim", None) == 0:
        return [offset(values)] * count
    offsets = list(map(offset, values))
    if len(offsets) != count:
        raise ValueError(f"{name} has {len(offsets)} values for {count} paths")
    return offsets
