"""The buffer of a file that is open for reading. fsspec's own reads a whole block ahead after every seek."""

from __future__ import annotations

import contextlib
import functools
import os
import threading
from collections.abc import Callable

from fsspec.caching import BaseCache

#: Bytes that the first read, and one after a seek, fetches at least.
FIRST_WINDOW = 16 << 10
#: The factor by which the window grows with each sequential request.
GROWTH = 4

Fetcher = Callable[[int, int], bytes]


class _Prefetch(threading.Thread):
    """Fetches one range in the background."""

    def __init__(self, fetcher: Fetcher, first: int, end: int) -> None:
        super().__init__(name="ipfskit-prefetch")
        self.first = first
        self._fetch = functools.partial(fetcher, first, end)
        self._process = os.getpid()
        self._data = b""

    def run(self) -> None:
        # If the reader gets this far, it repeats the request and receives the error.
        with contextlib.suppress(Exception):
            self._data = self._fetch()

    def result(self) -> bytes:
        """Empty after a failure, and in a forked child."""
        if self._process != os.getpid():
            return b""
        self.join()
        return self._data


class ReadAhead(BaseCache):
    """Fetches more at a time while reads are sequential. At the block size, it also prefetches the next block."""

    name = "adaptive"

    def __init__(self, blocksize: int, fetcher: Fetcher, size: int) -> None:
        super().__init__(blocksize, fetcher, size)
        self._first = 0
        self._data = b""
        self._window = 0
        self._prefetch: _Prefetch | None = None

    def _fetch(self, start: int | None, stop: int | None) -> bytes:
        start, stop = start or 0, self.size if stop is None else min(stop, self.size)
        parts = []
        while start < stop:
            if not self._first <= start < self._first + len(self._data):
                self._fill(start, stop)
            parts.append(self._data[start - self._first : stop - self._first])
            if not parts[-1]:
                break
            start += len(parts[-1])
        return b"".join(parts)

    def _fill(self, start: int, stop: int) -> None:
        is_sequential = start == self._first + len(self._data)
        self._window = min(max(self._window * GROWTH if is_sequential else 0, FIRST_WINDOW), self.blocksize)
        prefetch, self._prefetch = self._prefetch, None
        data = prefetch.result() if prefetch and prefetch.first == start else b""
        self._data = data or self.fetcher(start, min(max(stop, start + self._window), self.size))
        self._first = start
        end = start + len(self._data)
        if is_sequential and self._window == self.blocksize > FIRST_WINDOW and end < self.size:
            self._prefetch = _Prefetch(self.fetcher, end, min(end + self.blocksize, self.size))
            self._prefetch.start()

    def close(self) -> None:
        """Waits for the prefetch, so that a closed file sends no more requests."""
        if self._prefetch is not None:
            self._prefetch.result()
