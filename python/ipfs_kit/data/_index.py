"""The sample index: a data set's files, and where each sample is in them. It is stored, so its format has a version."""

import base64
import fnmatch
import functools
import itertools
import json
import operator
import re
import sys
from array import array
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..errors import IPFSValidationError
from . import _parquet, _tables, _tar
from ._reader import Reader, malformed

VERSION = 1
FORMATS = ("files", "jsonl", "parquet", "webdataset")
INDEX_BYTES_MAX = 2 << 30
#: Bytes that a scan reads at a time.
SCAN_BYTES = 4 << 20

_BY_EXTENSION = {"jsonl": "jsonl", "ndjson": "jsonl", "parquet": "parquet", "pq": "parquet", "tar": "webdataset"}
_COMPRESSED = re.compile(r"\.(tgz|(tar|jsonl|ndjson)\.(gz|bz2|xz|zst))$", re.IGNORECASE)
#: The first bytes of gzip, bzip2, xz, Zstandard and zip.
_COMPRESSED_STARTS = (b"\x1f\x8b", b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"PK\x03\x04")
#: Never shards, as in Hadoop and pyarrow: `_temporary/0.parquet`, `._0.tar`.
_HIDDEN = re.compile(r"(^|/)[._][^=/]*(/|$)")
#: Files that commonly accompany shards, unless they have a shard's extension.
_AUXILIARY = re.compile(r"(^|/)(readme|licen[cs]e)[^/]*$|\.(md|txt|json|ya?ml)$", re.IGNORECASE)
_NOT_BLANK = re.compile(rb"[^ \t\r\n]")
_BYTE_ORDER_MARK = b"\xef\xbb\xbf"


@dataclass(frozen=True, slots=True)
class Shard:
    """One file of a data set."""

    #: Relative to the data set's root; empty if the root is this file.
    path: str
    size: int
    #: The CID of the target, if the path passes through a symbolic link.
    target: str | None = None
    #: The start of each sample, then the end of the last. For Parquet, cumulative uncompressed sizes of row groups.
    offsets: Sequence[int] = ()
    #: For Parquet, the first row of each row group, then the number of rows.
    rows: Sequence[int] = ()

    def __len__(self) -> int:
        return self.rows[-1] if self.rows else len(self.offsets) - 1

    def location(self, root: str) -> str:
        """The path to read. Starting at the root tells the node which pin's holders to ask."""
        return self.target or (f"{root}/{self.path}" if self.path else root)


@dataclass(frozen=True)
class Index:
    """Everything that the order and the reads depend on."""

    cid: str
    format: str
    pattern: str | None
    shards: list[Shard]

    def encode(self) -> bytes:
        """JSON, with each array as little-endian 64-bit integers in base64."""
        shards = [[one.path, one.size, one.target, _pack(one.offsets), _pack(one.rows)] for one in self.shards]
        fields = {"version": VERSION, "cid": self.cid, "format": self.format, "pattern": self.pattern, "shards": shards}
        return json.dumps(fields, separators=(",", ":")).encode()

    @classmethod
    def decode(cls, data: bytes, origin: str) -> Index:
        """The inverse of :meth:`encode`. Errors name ``origin``."""
        try:
            fields = json.loads(data)
            if fields["version"] != VERSION or fields["format"] not in FORMATS:
                raise ValueError(f"it has version {fields['version']} and the format {fields['format']}")
            shards = [
                Shard(path, operator.index(size), target, _unpack(offsets), _unpack(rows))
                for path, size, target, offsets, rows in fields["shards"]
            ]
            if not all(_is_consistent(shard, fields["format"]) for shard in shards):
                raise ValueError("its offsets do not fit its files")
            return cls(fields["cid"], fields["format"], fields["pattern"], shards)
        except (KeyError, TypeError, ValueError) as error:
            raise malformed(origin, f"not a sample index of version {VERSION} ({error})") from None


def build(reader: Reader, root: str, item: dict[str, Any], format: str | None, pattern: str | None) -> Index:
    """Lists and scans the data set at ``root``, which ``item`` describes."""
    if item["kind"] == "directory":
        listed = reader.run(lambda: list(_walk(reader, root, "", None, (item["cid"],))))
        files = [file for file in listed if pattern is None or fnmatch.fnmatchcase(file.path, pattern)]
        if format in (None, "parquet"):
            _tables.check_listing(root, [file.path for file in listed], (file.path for file in files))
        _refuse_compressed(root, files, format)
        format = format or _detect(root, [file.path for file in files])
        # An explicit pattern also selects files with unusual extensions.
        if format != "files" and (pattern is None or any(_format_of(file.path) == format for file in files)):
            files = [file for file in files if _format_of(file.path) == format]
    else:
        files = [Shard("", item["size_bytes"])]
        if format is None:
            raise IPFSValidationError(f"{root} is a single file of unknown format", "E_USAGE", "pass `format`")
    files.sort(key=lambda file: file.path)
    if format == "files":
        return Index(item["cid"], format, pattern, [replace(file, offsets=(0, file.size)) for file in files])
    scans = [reader.submit(functools.partial(_scan, reader, file.location(root), file, format)) for file in files]
    return Index(item["cid"], format, pattern, [reader.wait(scan) for scan in scans])


def _walk(reader: Reader, root: str, prefix: str, target: str | None, parents: tuple[str, ...]) -> Iterator[Shard]:
    skip = 0
    while skip is not None:
        page = reader.ask("ls", {"path": target or f"{root}/{prefix}".rstrip("/"), "skip": skip, "limit": 1000})
        skip = page["next"]
        for item in page["items"]:
            path, is_linked = prefix + item["name"], target is not None or item["kind"] == "symlink"
            if item["kind"] != "directory" and (item["kind"] != "file" or item["size_bytes"] is None):
                # Follows a link, or raises the reason why the listing does not know the entry.
                item = reader.tree.stat(f"{root}/{path}").item
            cid = item["cid"] if is_linked else None
            if item["kind"] == "file":
                yield Shard(path, item["size_bytes"], cid)
            elif item["kind"] != "directory" or item["cid"] in parents:
                raise malformed(f"{root}/{path}", "it is a loop of links, or neither a file nor a directory")
            else:
                yield from _walk(reader, root, f"{path}/", cid, (*parents, item["cid"]))


def format_by_extension(path: str) -> str | None:
    """``None`` for a file that is not a shard."""
    return _BY_EXTENSION.get(path.rpartition(".")[2].lower())


def _format_of(path: str) -> str | None:
    return None if _HIDDEN.search(path) else format_by_extension(path)


def _refuse_compressed(root: str, files: list[Shard], format: str | None) -> None:
    """Selecting shards by extension would otherwise leave out their samples."""
    for file in files:
        found = _COMPRESSED.search(file.path)
        if found and not _HIDDEN.search(file.path) and format in (None, format_by_extension(found[2] or "tar")):
            hint = 'decompress it, exclude it with `pattern`, or pass format="files" to get each file as a sample'
            raise IPFSValidationError(f"{root}/{file.path} is compressed and cannot be read by range", "E_USAGE", hint)


def _detect(root: str, paths: list[str]) -> str:
    visible = itertools.filterfalse(_HIDDEN.search, paths)
    found = {_format_of(path) or "files" for path in visible if _format_of(path) or not _AUXILIARY.search(path)}
    if len(found) > 1:
        message = f"{root} mixes the formats {' and '.join(sorted(found))}"
        raise IPFSValidationError(message, "E_USAGE", "pass `format` or `pattern`")
    return found.pop() if found else "files"


def _scan(reader: Reader, path: str, file: Shard, format: str) -> Shard:
    if format == "jsonl":
        return replace(file, offsets=array("Q", _lines(reader, path, file.size)))
    if format == "parquet":
        footer = _parquet.File(reader, path, file.size).footer()
        groups = [footer.row_group(number) for number in range(footer.num_row_groups)]
        sizes = itertools.accumulate((group.total_byte_size for group in groups), initial=0)
        rows = itertools.accumulate((group.num_rows for group in groups), initial=0)
        return replace(file, offsets=array("Q", sizes), rows=array("Q", rows))
    loaded_at, loaded = 0, b""

    def read(start: int, end: int) -> bytes:
        nonlocal loaded_at, loaded
        if end > loaded_at + len(loaded):
            loaded_at, loaded = start, reader.read(path, start, min(max(end, start + SCAN_BYTES), file.size))
        return loaded[start - loaded_at : end - loaded_at]

    try:
        return replace(file, offsets=array("Q", _tar.scan(read, file.size)))
    except IPFSValidationError:
        raise
    except ValueError as error:
        raise malformed(path, str(error)) from None


def _lines(reader: Reader, path: str, size: int) -> Iterator[int]:
    """Yields where each line that is not blank has its first character, then the file's size."""
    in_line = False
    for start in range(0, size, SCAN_BYTES):
        data = reader.read(path, start, min(start + SCAN_BYTES, size))
        if start == 0:
            _check_encoding(path, data)
        at = len(_BYTE_ORDER_MARK) if start == 0 and data.startswith(_BYTE_ORDER_MARK) else 0
        while True:
            if in_line and (at := data.find(b"\n", at)) < 0:
                break
            found = _NOT_BLANK.search(data, at)
            in_line = found is not None
            if found is None:
                break
            at = found.start()
            yield start + at
    yield size


def _check_encoding(path: str, first: bytes) -> None:
    """Splitting anything but UTF-8 at newline bytes gives a wrong number of samples."""
    if first.startswith(_COMPRESSED_STARTS):
        raise malformed(path, "it is compressed and cannot be read by range; decompress it")
    if not (encoding := json.detect_encoding(first)).startswith("utf-8"):
        raise malformed(path, f"it is encoded in {encoding.upper()}; save JSON Lines as UTF-8")


def _is_consistent(shard: Shard, format: str) -> bool:
    if not all(a <= b for values in (shard.offsets, shard.rows) for a, b in itertools.pairwise(values)):
        return False
    if format == "parquet":
        return len(shard.rows) == len(shard.offsets) > 0 and shard.rows[0] == 0
    return not shard.rows and len(shard.offsets) > 0 and shard.offsets[-1] <= shard.size


def integers(data: bytes) -> Sequence[int]:
    """Reads unsigned 64-bit integers in little-endian order, whatever the machine's is."""
    values = array("Q", data)
    if sys.byteorder == "big":
        values.byteswap()
    return values


def _pack(values: Sequence[int]) -> str:
    packed = array("Q", values)
    if sys.byteorder == "big":
        packed.byteswap()
    return base64.b64encode(packed).decode()


def _unpack(text: str) -> Sequence[int]:
    return integers(base64.b64decode(text, validate=True)) if text else ()
