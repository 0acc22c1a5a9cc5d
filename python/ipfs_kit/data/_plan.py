"""Turns sample numbers into few reads, and runs those ahead of the consumer within a byte budget."""

import bisect
import functools
import itertools
import json
from array import array
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

from ..errors import IPFSValidationError
from . import _parquet, _tar
from ._index import Index, Shard
from ._order import SAMPLE_BYTES_MIN
from ._reader import REQUEST_BYTES_MAX, Reader, malformed

#: Samples with at most this many bytes between them share a read.
GAP_BYTES_MAX = 32 << 10
CACHED_FOOTERS = 256


class Read(NamedTuple):
    """A byte range or a row group."""

    size: int
    #: Fetches it, and returns its samples in the order in which they are needed.
    load: Callable[[Reader], Iterator[Any]]


class Plan(NamedTuple):
    """The reads for a sequence of samples."""

    #: In the order of first use.
    reads: list[Read]
    #: For each sample, the read that has it.
    sources: list[int]
    size: int


class Planner:
    """Plans reads of one data set."""

    def __init__(self, root: str, index: Index, columns: Sequence[str] | None) -> None:
        self._root, self._index, self._columns = root, index, columns
        #: The number of each shard's first sample, then the number of samples.
        self.firsts = array("Q", itertools.accumulate(map(len, index.shards), initial=0))
        self._footers: dict[str, Any] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return Planner, (self._root, self._index, self._columns)

    def plans(self, samples: Sequence[int], size_max: int) -> Iterator[Plan]:
        """Splits the samples until each plan fits. Parquet is not split: every part would read the same row groups."""
        plan = self.plan(samples)
        if plan.size <= size_max or len(samples) == 1 or self._index.format == "parquet":
            yield plan
            return
        step = max(len(samples) // max(plan.size // max(size_max, 1), 2), 1)
        del plan
        for start in range(0, len(samples), step):
            yield from self.plans(samples[start : start + step], size_max)

    def plan(self, samples: Sequence[int]) -> Plan:
        """One plan for all the samples, which may repeat."""
        reads: list[Read] = []
        sources = [0] * len(samples)
        for slots, shard, first in sorted(self._runs(samples), key=lambda run: run[0][0]):
            for slot in slots:
                sources[slot] = len(reads)
            numbers = [samples[slot] - first for slot in slots]
            reads.append(self._row_group(shard, numbers) if shard.rows else self._range(shard, numbers))
        return Plan(reads, sources, sum(read.size for read in reads))

    def _runs(self, samples: Sequence[int]) -> Iterator[tuple[list[int], Shard, int]]:
        """Yields the positions in ``samples`` that share a read, with their shard and its first sample."""
        slots = sorted(range(len(samples)), key=samples.__getitem__)
        at = 0
        while at < len(slots):
            which = bisect.bisect_right(self.firsts, samples[slots[at]]) - 1
            shard, first = self._index.shards[which], self.firsts[which]
            offsets, previous = shard.offsets, samples[slots[at]] - first
            if shard.rows:
                limit = shard.rows[bisect.bisect_right(shard.rows, previous)]
            else:
                limit = max(bisect.bisect_right(offsets, offsets[previous] + REQUEST_BYTES_MAX) - 1, previous + 1)
            end = at + 1
            while end < len(slots) and (number := samples[slots[end]] - first) < limit:
                if not shard.rows and offsets[number] - offsets[previous + 1] > GAP_BYTES_MAX:
                    break
                previous, end = number, end + 1
            yield sorted(slots[at:end]), shard, first
            at = end

    def _range(self, shard: Shard, numbers: list[int]) -> Read:
        path, offsets = shard.location(self._root), shard.offsets
        start, end = offsets[min(numbers)], offsets[max(numbers) + 1]

        def decode(data: bytes) -> Iterator[Any]:
            for number in numbers:
                a, b = offsets[number] - start, offsets[number + 1] - start
                try:
                    if self._index.format == "webdataset":
                        sample = _tar.decode(data, a, b)
                    elif self._index.format == "jsonl":
                        sample = json.loads(data[a:b])
                    else:
                        sample = {"__key__": shard.path, "data": data}
                except ValueError as error:
                    problem = str(error)
                    if isinstance(error, json.JSONDecodeError):
                        # Its own line number counts from the start of the sample.
                        problem = f"record {number + 1} is not one JSON value on one line ({error.msg})"
                    raise malformed(path, f"the sample at offset {offsets[number]} is invalid: {problem}") from None
                yield sample

        size = max(end - start, len(numbers) * SAMPLE_BYTES_MIN)
        return Read(size, lambda reader: decode(reader.read(path, start, end)))

    def _row_group(self, shard: Shard, numbers: list[int]) -> Read:
        path, group = shard.location(self._root), bisect.bisect_right(shard.rows, numbers[0]) - 1

        def load(reader: Reader) -> Iterator[Any]:
            file = _parquet.File(reader, path, shard.size)
            if (footer := self._footers.get(path)) is None:
                if len(self._footers) >= CACHED_FOOTERS:
                    self._footers.clear()
                footer = self._footers[path] = file.footer()
            constants, stored = _parquet.partitions(shard.path), None
            if self._columns is not None:
                names = footer.schema.to_arrow_schema().names
                # pyarrow ignores unknown columns.
                if unknown := [name for name in self._columns if name not in names and name not in constants]:
                    raise IPFSValidationError(f"{path} has no column {unknown[0]!r}", "E_USAGE")
                constants = {name: value for name, value in constants.items() if name in self._columns}
                stored = [name for name in self._columns if name in names]
                if not stored:
                    return (dict(constants) for _ in numbers)
            table = file.row_group(footer, group, stored)
            return _parquet.rows(table, [number - shard.rows[group] for number in numbers], constants)

        return Read(max(shard.offsets[group + 1] - shard.offsets[group], len(numbers) * SAMPLE_BYTES_MIN), load)


def execute(reader: Reader, plans: Iterable[Plan], budget: int) -> Iterator[Any]:
    """Yields the samples of the plans. The plans that have started and are not used up fit in the budget, or are one."""
    started: deque[tuple[Plan, list[Future[Iterator[Any]]]]] = deque()
    for plan in plans:
        while started and sum(earlier.size for earlier, _ in started) + plan.size > budget:
            yield from _samples(reader, *started.popleft())
        started.append((plan, [reader.submit(functools.partial(read.load, reader)) for read in plan.reads]))
    while started:
        yield from _samples(reader, *started.popleft())


def _samples(reader: Reader, plan: Plan, loads: list[Future[Iterator[Any]]]) -> Iterator[Any]:
    loaded: list[Iterator[Any]] = []
    for source in plan.sources:
        if source == len(loaded):
            loaded.append(reader.wait(loads[source]))
        yield next(loaded[source])
