"""The order of an epoch. Saved states refer to it, so any change here needs a new state version.

1. Each file is cut into chunks of consecutive samples; a Parquet row group is one chunk.
2. The chunks are shuffled, and grouped into windows of up to ``shuffle_bytes``.
3. A window is split into 2^k partitions of consecutive samples, each of which is shuffled. Position ``p`` of the epoch
   takes the next sample of the partition that ``p mod 2^k`` selects.

Rank ``r`` of ``n`` gets the positions ``r mod n``. If ``n`` is a power of two, step 3 therefore gives it whole
partitions, which it reads as long ranges that other ranks do not need.

Random numbers come from SHAKE-128, because ``random`` and numpy do not promise the same shuffle in every version.
"""

import bisect
import hashlib
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ._index import Shard, integers

CHUNK_BYTES_MAX = 4 << 20
CHUNKS_PER_WINDOW_MIN = 16
#: A sample counts as at least this large, which limits the memory for the bookkeeping of tiny samples.
SAMPLE_BYTES_MIN = 1 << 10
PARTITION_BITS_MAX = 6


class Chunk(NamedTuple):
    """Samples that are stored next to each other."""

    first: int
    samples: int
    size: int


def chunks(shards: Sequence[Shard], shuffle_bytes: int) -> list[Chunk]:
    """Step 1, which is the same in every epoch."""
    step = max(min(CHUNK_BYTES_MAX, shuffle_bytes // CHUNKS_PER_WINDOW_MIN), SAMPLE_BYTES_MIN)
    found, first = [], 0
    for shard in shards:
        for samples, size in _cut(shard, step):
            if samples:
                found.append(Chunk(first, samples, max(size, samples * SAMPLE_BYTES_MIN)))
                first += samples
    return found


def windows(stored: list[Chunk], shuffle_bytes: int, key: str | None, start: int) -> Iterator[tuple[int, list[int]]]:
    """Yields the first position and the sample numbers of each window that ends after the position ``start``.

    :param key: Seeds the shuffle. ``None`` keeps the stored order.
    """
    ordered = stored if key is None else [stored[number] for number in permutation(len(stored), key)]
    position = 0
    for window in _group(ordered, shuffle_bytes):
        count = sum(chunk.samples for chunk in window)
        if position + count > start:
            samples = [number for chunk in window for number in range(chunk.first, chunk.first + chunk.samples)]
            bits = min(len(window).bit_length() - 1, PARTITION_BITS_MAX)
            yield position, samples if key is None else _interleave(samples, position, bits, key)
        position += count


def permutation(count: int, key: str) -> list[int]:
    """The numbers below ``count``, sorted by pseudorandom 64-bit values."""
    values = integers(hashlib.shake_128(key.encode()).digest(8 * count))
    return sorted(range(count), key=values.__getitem__)


def _cut(shard: Shard, step: int) -> Iterator[tuple[int, int]]:
    offsets, at = shard.offsets, 0
    while at < len(offsets) - 1:
        if shard.rows:
            end, samples = at + 1, shard.rows[at + 1] - shard.rows[at]
        else:
            # Cutting at multiples of the step keeps most blocks within one chunk.
            limit = min(at + step // SAMPLE_BYTES_MIN, len(offsets) - 1)
            end = bisect.bisect_left(offsets, (offsets[at] // step + 1) * step, at + 1, limit)
            samples = end - at
        yield samples, offsets[end] - offsets[at]
        at = end


def _group(ordered: list[Chunk], shuffle_bytes: int) -> Iterator[list[Chunk]]:
    window: list[Chunk] = []
    size = 0
    for chunk in ordered:
        if window and size + chunk.size > shuffle_bytes:
            yield window
            window, size = [], 0
        window.append(chunk)
        size += chunk.size
    yield window


def _interleave(samples: list[int], position: int, bits: int, key: str) -> list[int]:
    result, taken, partitions = samples.copy(), 0, 1 << bits
    # In bit-reversed order, the partitions of one rank are adjacent.
    for residue in sorted(range(partitions), key=lambda number: f"{number:0{bits}b}"[::-1]):
        first = (residue - position) % partitions
        count = len(range(first, len(samples), partitions))
        result[first::partitions] = [samples[taken + at] for at in permutation(count, f"{key}/{position}/{residue}")]
        taken += count
    return result
