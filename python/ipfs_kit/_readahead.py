"""The buffer of a file that is open for reading. fsspec's own reads a whole block ahead after every seek."""

from collections.abc import Callable

from fsspec.caching import BaseCache

from ._native import File


class ReadAhead(BaseCache):
    """Reads through the native module, which adapts its read-ahead within one memory budget for the process."""

    name = "adaptive"

    def __init__(self, read: Callable[[int, int, File], bytes], size: int) -> None:
        self._file = file = File(size)
        super().__init__(0, lambda start, stop: read(start, stop - start, file), size)

    def _fetch(self, start: int | None, stop: int | None) -> bytes:
        start, stop = start or 0, self.size if stop is None else min(stop, self.size)
        if start >= stop:
            return b""
        return self._file.try_read(start, stop - start) or self.fetcher(start, stop)

    def close(self) -> None:
        """Cancels the read-ahead, and frees its memory."""
        self._file.close()
