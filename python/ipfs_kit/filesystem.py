"""Content as files, for all that reads through fsspec: ``ipfskit://CID/path`` and ``ipfskit://files/path``.

A CID names the same bytes for ever. ``files/`` is the mutable namespace; ``_writing`` has the methods that change it.

fsspec's base classes turn many errors into ``False`` or an empty result. The overrides here do that only for a path
that does not exist, never for a missing block or an unreachable node.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import io
import os
import time
from collections.abc import AsyncIterator, Iterator
from datetime import datetime, timezone
from typing import Any

import fsspec
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.mapping import FSMap
from fsspec.spec import AbstractBufferedFile

from . import _listing, _namespace, _nodes, _ranges
from ._readahead import ReadAhead
from ._tree import NO_SUCH_KEY, Entry, Tree
from ._writable_file import WritableFile
from ._writing import WritableFileSystem
from .errors import IPFSContentNotFoundError, IPFSMissingBlockError
from .kit import ipfs_kit

#: Bytes that a file buffers in memory when it is written, and the block size of fsspec's caches.
BLOCK = 8 << 20
#: Ranges with less than this between them are read as one.
GAP = 64 << 10
#: Most bytes in one read for several ranges.
MERGED = 64 << 20
#: Options that libraries pass to any file system. As settings of a kit, they would select the default leecher.
_IGNORED_OPTIONS = ("auto_mkdir", "use_listings_cache", "listings_expiry_time", "max_paths")


class IPFSKitFileSystem(WritableFileSystem):
    """Reads content by CID, and reads and writes the mutable namespace ``files/``.

    Without arguments it uses the kits that are open in this process, and then the default leecher.

    :param folder: The data directory of the only node to use.
    :param settings: As :class:`ipfs_kit` takes them.
    """

    protocol = ("ipfskit", "ipfs")
    root_marker = ""
    cachable = True

    def __init__(
        self,
        folder: str | os.PathLike[str] | None = None,
        asynchronous: bool = False,
        loop: Any = None,
        **settings: Any,
    ) -> None:
        adopted = settings.pop("_adopted", None)
        batch_size = settings.pop("batch_size", None)
        settings = {key: value for key, value in settings.items() if key not in _IGNORED_OPTIONS}
        nodes = _nodes.Nodes({"ipfs_path": folder and os.fspath(folder), **settings}, adopted)
        super().__init__(nodes, asynchronous, loop)
        self.batch_size = batch_size

    @property
    def kit(self) -> ipfs_kit:
        """The kit whose namespace is ``files/``. Its node is started when it is first needed."""
        return self._nodes.primary()

    def __reduce__(self) -> tuple[Any, ...]:
        # The process that receives this has no open kits, and would use another node.
        kits = self._nodes.exported()
        if not kits:
            return super().__reduce__()
        return _with_kits, (type(self), self.storage_args, self.storage_options, kits)

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        path = os.fspath(path)
        for start in ("ipfskit://", "ipfs://", "/ipfs/", "ipfs/"):
            path = path.removeprefix(start)
        path = path.strip("/")
        return _namespace.normalized(path) if _namespace.is_mutable(path) else path

    # What there is.

    async def _info(self, path: str, **_: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        return await self._run(lambda: self._read(path, lambda tree: tree.stat(path).info()))

    async def _isdir(self, path: str) -> bool:
        return await self._type(path) == "directory"

    async def _isfile(self, path: str) -> bool:
        return await self._type(path) == "file"

    async def _type(self, path: str) -> str | None:
        try:
            return (await self._info(path))["type"]
        except FileNotFoundError:
            return None

    def lexists(self, path: str, **_: Any) -> bool:
        """Like ``exists``, but also true for a link that cannot be followed."""
        return self._kind(self._strip_protocol(path)) is not None

    async def _ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        path = self._strip_protocol(path)
        return await self._run(lambda: self._read(path, lambda tree: _listing.ls(tree, path, detail)))

    def walk(
        self,
        path: str,
        maxdepth: int | None = None,
        topdown: bool = True,
        on_error: _listing.OnError = "omit",
        **options: Any,
    ) -> Iterator[_listing.Level]:
        """``"omit"`` skips only a path that does not exist. A function as ``on_error`` skips unreadable entries."""
        path = self._strip_protocol(path)
        tree = self._tree_for(path)
        walk = _listing.Walk(tree, topdown, on_error, options.get("detail", False), options.get("_pattern"))
        yield from walk.start(path, maxdepth)

    async def _walk(self, path: str, *args: Any, **options: Any) -> AsyncIterator[_listing.Level]:
        levels = self.walk(path, *args, **options)
        while level := await self._run(lambda: next(levels, None)):
            yield level

    async def _glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        # fsspec passes unknown options on to `_walk`.
        return await super()._glob(path, maxdepth, _pattern=self._strip_protocol(path), **options)

    def ukey(self, path: str) -> str:
        """The CID, which changes whenever the content at a mutable path does."""
        return str(self.info(path)["cid"])

    checksum = ukey

    def modified(self, path: str) -> datetime:
        """The recorded time. Without one, 1970 below a CID, and now for a mutable path, so that no cache keeps it."""
        unknown = time.time() if _namespace.is_mutable(self._strip_protocol(path)) else 0
        return datetime.fromtimestamp(self.info(path).get("mtime", unknown), timezone.utc)

    # What is in it.

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        """Reads a file, or a range of it, in the calling thread."""
        path = self._strip_protocol(path)
        return self._read(path, lambda tree: _read_range(tree, path, start, end))

    async def _cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        return await self._run(lambda: self.cat_file(path, start, end))

    async def _cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **options: Any) -> Any:
        """``"omit"`` skips only paths that are not files."""
        if on_error != "omit":
            return await super()._cat(path, recursive, on_error, **options)
        read = await super()._cat(path, recursive, "return", **options)
        if isinstance(read, dict):
            return _omit(read, NO_SUCH_KEY)
        # fsspec returns the error itself for a single path.
        _omit({path: read}, NO_SUCH_KEY)
        return read

    async def _cat_ranges(
        self,
        paths: Any,
        starts: Any,
        ends: Any,
        max_gap: int | None = None,
        batch_size: int | None = None,
        on_error: str = "return",
        **_: Any,
    ) -> list[Any]:
        """Neighbours are read as one."""
        if isinstance(paths, (str, os.PathLike)):
            raise TypeError("paths must be a sequence of paths")
        ranges = _ranges.parse(self._strip_protocol(list(paths)), starts, ends)
        results: list[Any] = [None] * len(ranges)

        async def fetch(read: _ranges.Read) -> None:
            try:
                data = await self._cat_file(*read.span)
            except Exception as error:
                if isinstance(error, IPFSMissingBlockError) and len(read.parts) > 1:
                    # The block may lie in a gap, or affect only some of the ranges.
                    await asyncio.gather(*(fetch(_ranges.Read(ranges[at], {at: slice(None)})) for at in read.parts))
                else:
                    for at in read.parts:
                        results[at] = error
            else:
                for at, part in read.parts.items():
                    results[at] = data[part]

        await asyncio.gather(*map(fetch, _ranges.plan(ranges, GAP if max_gap is None else max_gap, MERGED)))
        if on_error != "return":
            for result in results:
                if isinstance(result, Exception):
                    raise result
        return results

    async def _get_file(
        self, rpath: str, lpath: Any = None, callback: Callback = DEFAULT_CALLBACK, outfile: Any = None, **_: Any
    ) -> None:
        """Streams a file to a local path, or into a file object, which stays open."""
        rpath = self._strip_protocol(rpath)
        if outfile is None and hasattr(lpath, "write"):
            outfile = lpath

        def copy(tree: Tree, source: Entry, file: Any) -> None:
            callback.set_size(source.item["size_bytes"])
            for piece in tree.stream(source):
                file.write(piece)
                callback.relative_update(len(piece))

        def get() -> None:
            tree = self._tree_for(rpath)
            if outfile is not None:
                copy(tree, tree.stat_file(rpath), outfile)
            elif (source := tree.stat(rpath)).is_directory:
                os.makedirs(lpath, exist_ok=True)
            else:
                with _created(lpath) as file:
                    copy(tree, source, file)

        await self._run(get)

    def get_mapper(
        self, root: str = "", check: bool = False, create: bool = False, missing_exceptions: Any = None
    ) -> FSMap:
        """A mapping of the files below ``root``."""
        return _Mapper(root, self, check=check, create=create, missing_exceptions=missing_exceptions)

    def _open(
        self, path: str, mode: str = "rb", block_size: int | None = None, cache_options: Any = None, **settings: Any
    ) -> AbstractBufferedFile:
        autocommit = settings.pop("autocommit", True)
        if mode != "rb":
            return WritableFile(self, path, mode, block_size or BLOCK, autocommit)
        return IPFSKitFile(self, path, mode, block_size or BLOCK, cache_options=cache_options, **settings)


class _SimpleAPIFileSystem(IPFSKitFileSystem):
    """Serves ``IPFSSimpleAPI.open``, which raises the same class for a missing block as the rest of that API."""

    _missing_block = IPFSContentNotFoundError


class _Mapper(FSMap):
    def getitems(self, keys: Any, on_error: str = "raise") -> dict[str, Any]:
        """``"omit"`` skips only keys that do not exist."""
        if on_error != "omit":
            return super().getitems(keys, on_error)
        return _omit(super().getitems(keys, "return"), (KeyError,))

    def clear(self) -> None:
        """Removes all keys. fsspec's own ignores every error."""
        with contextlib.suppress(FileNotFoundError):
            self.fs.rm(self.root, recursive=True)
        self.fs.makedirs(self.root, exist_ok=True)

    def __delitem__(self, key: str) -> None:
        try:
            self.fs.rm_file(self._key_to_str(key))
        except self.missing_exceptions as error:
            raise KeyError(key) from error

    def __reduce__(self) -> tuple[Any, ...]:
        return _Mapper, super().__reduce__()[1]


class IPFSKitFile(AbstractBufferedFile):
    """A file that is read where it is needed. A mutable file keeps the content that it had when it was opened."""

    def __init__(self, fs: IPFSKitFileSystem, path: str, *args: Any, **options: Any) -> None:
        self._tree, self._real_path = fs._tree, path
        if _may_change(path):
            self._tree, entry = fs._read(path, lambda tree: (tree, tree.stat_file(path)))
            self._real_path, self._details, options["size"] = entry.item["cid"], entry.info(), None
        # A caller that passes the size wants no request before the first read.
        elif options.get("size") is None:
            entry = fs._tree.stat_file(path)
            self._real_path, self._details = entry.real_path, entry.info()
        super().__init__(fs, path, *args, **options)
        if "cache_type" not in options:
            self.cache = ReadAhead(functools.partial(self._tree.read, self._real_path), self.size)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self._tree.read(self._real_path, start, end - start)

    def readuntil(self, char: bytes = b"\n", blocks: int | None = None) -> bytes:
        """fsspec's default would copy a whole block for each line."""
        return super().readuntil(char, blocks or 1024)

    def __reduce__(self) -> tuple[Any, ...]:
        path = self._real_path if _may_change(self.path) else self.path
        return _open_again, (self.fs, path, self.blocksize, self.tell())


def _may_change(path: str) -> bool:
    return _namespace.is_mutable(path) or path.startswith(("ipns/", "ipns://"))


def _read_range(tree: Tree, path: str, start: int | None, end: int | None) -> bytes:
    first, last = _ranges.offset(start) or 0, _ranges.offset(end)
    if first >= 0 and (last is None or last > first):
        return tree.read(path, first, None if last is None else last - first)
    # Negative offsets need the size, and an empty range must still fail if there is no such file.
    file = tree.stat_file(path)
    span = range(file.item["size_bytes"])[first:last]
    return tree.read(file.real_path, span.start, len(span)) if span else b""


def _with_kits(kind: type[IPFSKitFileSystem], args: Any, options: Any, kits: list[Any]) -> IPFSKitFileSystem:
    return kind(*args, **{**options, "_adopted": _nodes.adopt(kits)})


def _open_again(fs: IPFSKitFileSystem, path: str, block_size: int, at: int) -> io.IOBase:
    file = fs.open(path, "rb", block_size)
    file.seek(at)
    return file


def claim_ipfs() -> None:
    """Makes ``ipfs://`` this file system too. Other packages may want it, so nobody gets it unasked."""
    fsspec.register_implementation("ipfs", IPFSKitFileSystem, clobber=True)


def _omit(results: dict[str, Any], absent: tuple[type[Exception], ...]) -> dict[str, Any]:
    """Drops the results that are errors of the ``absent`` classes, and raises any other error."""
    for result in results.values():
        if isinstance(result, Exception) and not isinstance(result, absent):
            raise result
    return {key: result for key, result in results.items() if not isinstance(result, Exception)}


@contextlib.contextmanager
def _created(path: Any) -> Iterator[io.BufferedWriter]:
    """Opens a local file, and removes it on failure: fsspec's caches would later serve it as complete."""
    if parent := os.path.dirname(os.fspath(path)):
        os.makedirs(parent, exist_ok=True)
    file = open(path, "wb")
    try:
        with file:
            yield file
    except BaseException:
        if os.path.isfile(path) and not os.path.islink(path):
            os.unlink(path)
        raise
