"""A data set as a sequence of samples."""

import contextlib
import hashlib
import json
import operator
import os
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from .._namespace import is_mutable
from .._nodes import Nodes
from ..errors import IPFSValidationError
from ..kit import ipfs_kit
from . import _index, _order, _parquet, _tables
from ._index import Index
from ._plan import Planner, execute
from ._reader import Reader, kit_of, malformed

SHUFFLE_BYTES = 64 << 20
PREFETCH_BYTES = 256 << 20
#: Increase it with the index's version, and when a new check must not be bypassed by a cached index.
_CACHE_VERSION = 2


class Dataset:
    """The samples below a CID, numbered in stored order. It works as a PyTorch map-style data set.

    :param source: ``CID``, ``CID/path``, an ``ipfskit://`` URL or an ``/ipns/`` path. A mutable path is resolved once.
    :param format: ``files``, ``jsonl``, ``parquet`` or ``webdataset``. By default, the file extensions decide.
    :param pattern: Selects files by their relative path, as in ``train-*``. A ``*`` also matches slashes.
    :param columns: The Parquet columns to read; all by default.
    :param index: A CID from :meth:`save_index`, which saves listing and scanning the files.
    :param timeout: Seconds without any data from the node, after which a read raises ``IPFSTimeoutError``.
    :param kit: By default, the one that ``ipfskit://`` uses for the source.
    """

    def __init__(
        self,
        source: str,
        format: str | None = None,
        *,
        pattern: str | None = None,
        columns: Sequence[str] | None = None,
        index: str | None = None,
        timeout: float = 60.0,
        kit: Any = None,
    ) -> None:
        if format is not None and format not in _index.FORMATS:
            raise ValueError(f"format must be one of {', '.join(_index.FORMATS)}, not {format!r}")
        if not timeout > 0:
            raise ValueError("timeout must be positive")
        if isinstance(columns, str) or (columns is not None and len(columns) == 0):
            raise ValueError("columns must be a list of at least one name")
        self.timeout = timeout
        self.kit, root, item = _locate(source, kit, timeout)
        with Reader(self.kit, timeout) as reader:
            if index is None:
                if format is None and item["kind"] != "directory":
                    format = _index.format_by_extension(_path_of(source))
                self._index = _cached_index(reader, root, item, format, pattern)
            else:
                self._index = _stored_index(reader, index, item["cid"], format, pattern)
            if self.format == "parquet" and item["kind"] == "directory":
                reader.run(lambda: _tables.check_parents(reader, root))
        if self.format == "parquet":
            _parquet.library()
        elif columns is not None:
            raise ValueError(f"columns apply only to Parquet, and this data set's format is {self.format}")
        self._planner = Planner(root, self._index, columns and list(columns))
        if len(self) == 0:
            hint = "check `format` and `pattern`"
            raise IPFSValidationError(f"{source} has no samples in the format {self.format}", "E_USAGE", hint)

    @property
    def cid(self) -> str:
        """What the source resolved to."""
        return self._index.cid

    @property
    def format(self) -> str:
        """The given or detected format."""
        return self._index.format

    @property
    def pattern(self) -> str | None:
        """``None`` if no pattern restricts the files."""
        return self._index.pattern

    def save_index(self, **options: Any) -> str:
        """Adds and pins the sample index, and returns its CID. The options are those of ``add``."""
        return str(self.kit.add_bytes(self._index.encode(), {"name": f"sample index of {self.cid}", **options})["root"])

    def __len__(self) -> int:
        return self._planner.firsts[-1]

    def __getitem__(self, number: int) -> Any:
        return self.__getitems__([number])[0]

    def __getitems__(self, numbers: Sequence[int]) -> list[Any]:
        """Reads several samples concurrently. PyTorch calls this for each batch."""
        valid = range(len(self))
        try:
            samples = [valid[operator.index(number)] for number in numbers]
        except IndexError:
            raise IndexError(f"sample number out of range: the data set has {len(self)} samples") from None
        with Reader(self.kit, self.timeout) as reader:
            return list(execute(reader, self._planner.plans(samples, PREFETCH_BYTES // 2), PREFETCH_BYTES))

    def __iter__(self) -> Iterator[Any]:
        windows = _order.windows(_order.chunks(self._index.shards, SHUFFLE_BYTES), SHUFFLE_BYTES, None, 0)
        plans = (plan for _, samples in windows for plan in self._planner.plans(samples, PREFETCH_BYTES // 2))
        with Reader(self.kit, self.timeout) as reader:
            yield from execute(reader, plans, PREFETCH_BYTES)

    def __repr__(self) -> str:
        return f"<Dataset {self.cid}: {len(self)} samples, {self.format}>"


def _locate(source: str, given: Any, timeout: float) -> tuple[ipfs_kit, str, dict[str, Any]]:
    """Returns the kit to read through, an immutable path of the source, and its description."""
    if not isinstance(source, str):
        raise TypeError(f"a data set is given as a CID or a path below one, not as {type(source).__name__}")
    if given is None and not is_mutable(path := _path_of(source)):
        return Nodes({}, None).first(path, lambda kit: (kit, *resolve(kit, source, timeout)))
    kit = kit_of(given)
    return kit, *resolve(kit, source, timeout)


def _path_of(source: str) -> str:
    return source.removeprefix("ipfskit://").removeprefix("ipfs://").removeprefix("/ipfs/").rstrip("/")


def resolve(kit: ipfs_kit, source: str, timeout: float) -> tuple[str, dict[str, Any]]:
    """Returns an immutable path of the source, and what ``stat`` says about it."""
    path = _path_of(source)
    with Reader(kit, timeout) as reader:
        if is_mutable(path):
            item = reader.run(lambda: reader.ask("files.stat", {"path": path.removeprefix("files") or "/"}))
            return item["cid"], item
        item = reader.run(lambda: reader.ask("stat", {"path": path}))
        if item["kind"] == "symlink":
            item = reader.run(lambda: reader.tree.stat(path).item)
            return item["cid"], item
    return item["cid"] if path.startswith(("/ipns/", "ipns://")) else path, item


def _stored_index(reader: Reader, index: str, cid: str, format: str | None, pattern: str | None) -> Index:
    size = reader.run(lambda: reader.ask("stat", {"path": index}))["size_bytes"]
    if size is None or size > _index.INDEX_BYTES_MAX:
        raise malformed(index, f"a sample index is a file of at most {_index.INDEX_BYTES_MAX} bytes")
    found = Index.decode(reader.run(lambda: reader.read(index, 0, size)), index)
    if found.cid != cid or format not in (None, found.format) or pattern not in (None, found.pattern):
        described = f"{found.cid} with the format {found.format} and the pattern {found.pattern}"
        raise IPFSValidationError(f"{index} is the sample index of {described}", "E_USAGE")
    return found


def _cached_index(reader: Reader, root: str, item: dict[str, Any], format: str | None, pattern: str | None) -> Index:
    """The cache only saves time, so a file that cannot be read or written is ignored."""
    key = hashlib.sha256(json.dumps([_CACHE_VERSION, item["cid"], format, pattern]).encode()).hexdigest()
    path = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "ipfs-kit", "sample-indexes", key)
    with contextlib.suppress(OSError, ValueError):
        if path.stat().st_size <= _index.INDEX_BYTES_MAX:
            return Index.decode(path.read_bytes(), str(path))
    index = _index.build(reader, root, item, format, pattern)
    draft = path.with_suffix(f".{uuid.uuid4().hex}")
    with contextlib.suppress(OSError):
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            draft.write_bytes(index.encode())
            draft.replace(path)
        finally:
            draft.unlink(missing_ok=True)
    return index
