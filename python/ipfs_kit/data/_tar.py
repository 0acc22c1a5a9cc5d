"""WebDataset tars: consecutive members whose names agree up to the first dot form a sample.

``tarfile`` is not used, because it takes a damaged header for the end of the archive, and is slow per member.
"""

import sys
from collections.abc import Callable, Iterator
from typing import Any

BLOCK = 512
#: Limit of a PAX header or a GNU long name.
EXTENSION_BYTES_MAX = 1 << 20
#: Bytes after the end of the archive that are checked at a time.
PADDING_BYTES = 1 << 20

_END = bytes(BLOCK)
_FILES = (b"0", b"\0", b"7")
#: Directories, global PAX headers and volume labels.
_IGNORED = (b"5", b"g", b"V")

#: Returns the bytes from one offset to another.
Slice = Callable[[int, int], bytes]


def scan(read: Slice, size: int) -> Iterator[int]:
    """Yields the offset of each sample, then the end of the last one. Raises ``ValueError`` for a damaged archive."""
    key, end = None, 0
    fields: set[str] = set()
    # The fields of earlier samples. A key may repeat, but then not with other fields.
    earlier: dict[str | None, str] = {}
    for member_key, field, start, data, length in _members(read, size, whole=True):
        if member_key != key:
            earlier[key] = sys.intern("/".join(fields))
            if member_key in earlier and field not in earlier[member_key].split("/"):
                raise ValueError(f"the members of the sample {member_key!r} are not adjacent; use tar's --sort=name")
            key, fields = member_key, set()
            yield start
        if field in fields:
            raise ValueError(f"the sample {key!r} has two members named {field!r}")
        fields.add(field)
        end = data + _padded(length)
    yield end


def decode(buffer: bytes, start: int, end: int) -> dict[str, Any]:
    """The sample in a range that :func:`scan` has found."""
    sample: dict[str, Any] = {}
    for key, field, _, data, length in _members(lambda a, b: buffer[start + a : start + b], end - start, whole=False):
        sample["__key__"] = key
        sample[field] = buffer[start + data : start + data + length]
    return sample


def _members(read: Slice, size: int, *, whole: bool) -> Iterator[tuple[str, str, int, int, int]]:
    """Yields key, field, offset of the first header, offset of the data and its length."""
    at = first = 0
    extended: dict[bytes, bytes] = {}
    while whole or at < size:
        if at + BLOCK > size:
            raise ValueError("the archive is truncated")
        header = read(at, at + BLOCK)
        if header == _END:
            _check_padding(read, at, size)
            return
        if whole and not _has_checksum(header):
            raise ValueError(f"there is no valid tar header at offset {at}")
        kind, data = header[156:157], at + BLOCK
        length = int(extended[b"size"]) if b"size" in extended else _number(header[124:136])
        at = data + _padded(length)
        if length < 0 or at > size:
            raise ValueError("the archive is truncated")
        if kind in (b"x", b"L"):
            if length > EXTENSION_BYTES_MAX:
                raise ValueError(f"an extended header exceeds {EXTENSION_BYTES_MAX} bytes")
            text = read(data, data + length)
            extended.update(_pax(text) if kind == b"x" else {b"path": text.rstrip(b"\0")})
            continue
        name = (extended.get(b"path") or _name(header)).decode(errors="surrogateescape")
        if kind in _FILES and b"GNU.sparse.major" not in extended:
            directory, slash, base = name.rpartition("/")
            stem, _, field = base.partition(".")
            if stem and field:
                yield directory + slash + stem, field.lower(), first, data, length
        elif kind not in _IGNORED:
            raise ValueError(f"{name!r} is a link or a special file; use tar's --dereference and --hard-dereference")
        first, extended = at, {}


def _check_padding(read: Slice, end: int, size: int) -> None:
    """A zeroed header looks like the end of the archive, and so does the boundary of concatenated archives."""
    if any(read(at, min(at + PADDING_BYTES, size)).strip(b"\0") for at in range(end, size, PADDING_BYTES)):
        raise ValueError(f"there is data after the end-of-archive marker at offset {end}; join tars with `tar -A`")


def _padded(length: int) -> int:
    return -(-length // BLOCK) * BLOCK


def _number(field: bytes) -> int:
    if field[0] == 0x80:
        return int.from_bytes(field[1:], "big")
    return int(field.strip(b"\0 ") or b"0", 8)


def _has_checksum(header: bytes) -> bool:
    field = header[148:156]
    return field.strip(b"\0 ").lstrip(b"0") == b"%o" % (sum(header) - sum(field) + 8 * ord(" "))


def _name(header: bytes) -> bytes:
    name = header[:100].partition(b"\0")[0]
    # GNU tar keeps other data where POSIX has the prefix.
    if header[345] and header[257:263] == b"ustar\0":
        return header[345:500].partition(b"\0")[0] + b"/" + name
    return name


def _pax(text: bytes) -> dict[bytes, bytes]:
    records, at = {}, 0
    while at < len(text):
        space = text.index(b" ", at)
        end = at + int(text[at:space])
        if not space < end <= len(text):
            raise ValueError("a PAX header is malformed")
        key, _, value = text[space + 1 : end - 1].partition(b"=")
        records[key], at = value, end
    return records
