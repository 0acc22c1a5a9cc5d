"""Parquet files, read one row group at a time. This is the only format that needs pyarrow."""

import io
from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import unquote

from ..errors import IPFSError
from ._reader import Reader, malformed

#: Rows that are converted to Python objects at a time.
CONVERTED_ROWS = 256


def library() -> Any:
    """The module ``pyarrow.parquet``."""
    try:
        import pyarrow.parquet
    except ImportError as error:
        raise ImportError("Parquet data sets need pyarrow: pip install pyarrow") from error
    return pyarrow.parquet


class File(io.RawIOBase):
    """A Parquet file on the node."""

    def __init__(self, reader: Reader, path: str, size: int) -> None:
        self._reader, self._path, self._size = reader, path, size
        self._at = 0
        self._loaded_at, self._loaded = 0, b""

    def footer(self) -> Any:
        """The file's ``FileMetaData``."""
        parquet = library()
        try:
            return parquet.read_metadata(self)
        except IPFSError:
            raise
        except (ValueError, OSError) as error:
            raise malformed(self._path, str(error)) from error

    def row_group(self, footer: Any, number: int, columns: Sequence[str] | None) -> Any:
        """A ``pyarrow.Table``. It takes one range read for all columns, or one for each selected column."""
        if columns is None:
            group = footer.row_group(number)
            spans = [_span(group.column(column)) for column in range(group.num_columns)]
            self._loaded_at = min(start for start, _ in spans)
            self._loaded = self._reader.read(self._path, self._loaded_at, max(end for _, end in spans))
        try:
            file = library().ParquetFile(self, metadata=footer, pre_buffer=False)
            return file.read_row_group(number, columns, use_threads=False)
        except IPFSError:
            raise
        except (ValueError, OSError) as error:
            raise malformed(self._path, str(error)) from error
        finally:
            self._loaded = b""

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._at = offset + (0, self._at, self._size)[whence]
        return self._at

    def read(self, size: int = -1) -> bytes:
        start = self._at
        self._at = self._size if size < 0 else min(start + size, self._size)
        if self._loaded_at <= start and self._at <= self._loaded_at + len(self._loaded):
            return self._loaded[start - self._loaded_at : self._at - self._loaded_at]
        return self._reader.read(self._path, start, self._at)


def partitions(path: str) -> dict[str, str | None]:
    """The columns that Hive partitioning puts in directory names, as in ``year=2026/part-0.parquet``."""
    pairs = (name.partition("=") for name in path.split("/")[:-1])
    return {
        key: None if value == "__HIVE_DEFAULT_PARTITION__" else unquote(value) for key, equals, value in pairs if equals
    }


def rows(table: Any, numbers: list[int], constants: dict[str, str | None]) -> Iterator[dict[str, Any]]:
    """The given rows, in that order."""
    try:
        return _converted(table.take(numbers), constants)
    except NotImplementedError:
        # pyarrow has no `take` for some types, such as string views.
        return (row for number in numbers for row in _converted(table.slice(number, 1), constants))


def _converted(table: Any, constants: dict[str, str | None]) -> Iterator[dict[str, Any]]:
    """Converts lazily, because Python objects are several times as large as Arrow's."""
    for start in range(0, table.num_rows, CONVERTED_ROWS):
        for row in table.slice(start, CONVERTED_ROWS).to_pylist():
            yield constants | row if constants else row


def _span(column: Any) -> tuple[int, int]:
    start = min(column.dictionary_page_offset or column.data_page_offset, column.data_page_offset)
    return start, start + column.total_compressed_size
