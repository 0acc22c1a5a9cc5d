"""Content as files, for all that reads through fsspec: ``ipfskit://CID/path``.

Nothing here changes what is there: a CID names the same bytes for ever, and the caches of fsspec never go stale.

fsspec's base classes turn many errors into ``False`` or an empty result. The overrides here do that only for a path
that does not exist, never for a missing block or an unreachable node.
"""

from __future__ import annotations

import asyncio
import contextlib
import io
import os
from collections.abc import AsyncIterator, Callable, Iterator
from datetime import datetime, timezone
from typing import Any

import fsspec
from fsspec.asyn import AsyncFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.mapping import FSMap
from fsspec.spec import AbstractBufferedFile

from . import _listing, _ranges
from ._tree import NO_SUCH_KEY, Entry, Tree
from .errors import IPFSContentNotFoundError, IPFSError, IPFSMissingBlockError
from .kit import ipfs_kit

#: Bytes that a file reads ahead.
BLOCK = 8 << 20
#: Ranges with less than this between them are read as one.
GAP = 64 << 10
#: Most bytes in one read for several ranges.
MERGED = 64 << 20


class IPFSKitFileSystem(AsyncFileSystem):
    """Reads what is in IPFS through a node on this machine.

    :param folder: The node's folder; the leecher of :class:`ipfs_kit` without it.
    :param settings: As :class:`ipfs_kit` takes them.
    """

    protocol = ("ipfskit", "ipfs")
    root_marker = ""
    cachable = True
    _missing_block: type[IPFSError] = IPFSMissingBlockError

    def __init__(
        self,
        folder: str | os.PathLike[str] | None = None,
        asynchronous: bool = False,
        loop: Any = None,
        **settings: Any,
    ) -> None:
        super().__init__(asynchronous=asynchronous, loop=loop)
        self._told = {"ipfs_path": folder and os.fspath(folder), **settings}
        self._kit: ipfs_kit | None = None
        self._tree = Tree(lambda: self.kit, self._missing_block)

    @property
    def kit(self) -> ipfs_kit:
        """The node; started when it is first needed, and in a forked child the same one."""
        if self._kit is None:
            # Threads that come at once may each make one: they share the node, and the first kit stays.
            made = ipfs_kit(self._told)
            self._kit = self._kit or made
        return self._kit

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        path = os.fspath(path)
        for start in ("ipfskit://", "ipfs://", "/ipfs/", "ipfs/"):
            path = path.removeprefix(start)
        return path.strip("/")

    # What there is.

    async def _info(self, path: str, **_: Any) -> dict[str, Any]:
        return await self._run(lambda: self._tree.stat(self._strip_protocol(path)).info())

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
        try:
            self._tree.lstat(self._strip_protocol(path))
        except FileNotFoundError:
            return False
        return True

    async def _ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        return await self._run(lambda: _listing.ls(self._tree, self._strip_protocol(path), detail))

    def walk(
        self,
        path: str,
        maxdepth: int | None = None,
        topdown: bool = True,
        on_error: _listing.OnError = "omit",
        **options: Any,
    ) -> Iterator[_listing.Level]:
        """``"omit"`` skips only a path that does not exist. A function as ``on_error`` skips unreadable entries."""
        walk = _listing.Walk(self._tree, topdown, on_error, options.get("detail", False), options.get("_pattern"))
        return walk.start(self._strip_protocol(path), maxdepth)

    async def _walk(self, path: str, *args: Any, **options: Any) -> AsyncIterator[_listing.Level]:
        levels = self.walk(path, *args, **options)
        while level := await self._run(lambda: next(levels, None)):
            yield level

    async def _glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        # fsspec passes unknown options on to `_walk`.
        return await super()._glob(path, maxdepth, _pattern=self._strip_protocol(path), **options)

    def ukey(self, path: str) -> str:
        """The CID: what it names never changes."""
        return str(self.info(path)["cid"])

    checksum = ukey

    def modified(self, path: str) -> datetime:
        """When its writer says; 1970 if nobody did. It has not changed since."""
        return datetime.fromtimestamp(self.info(path).get("mtime", 0), timezone.utc)

    # What is in it.

    async def _cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        path = self._strip_protocol(path)
        first, last = _ranges.offset(start) or 0, _ranges.offset(end)

        def read() -> bytes:
            if first >= 0 and (last is None or last > first):
                return self._tree.read(path, first, None if last is None else last - first)
            # Negative offsets need the size, and an empty range must still fail if there is no such file.
            file = self._tree.stat_file(path)
            span = range(file.item["size_bytes"])[first:last]
            return self._tree.read(file.real_path, span.start, len(span)) if span else b""

        return await self._run(read)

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

        def copy(source: Entry, file: Any) -> None:
            callback.set_size(source.item["size_bytes"])
            for piece in self._tree.stream(source):
                file.write(piece)
                callback.relative_update(len(piece))

        def get() -> None:
            if outfile is not None:
                copy(self._tree.stat_file(rpath), outfile)
            elif (source := self._tree.stat(rpath)).is_directory:
                os.makedirs(lpath, exist_ok=True)
            else:
                with _created(lpath) as file:
                    copy(source, file)

        await self._run(get)

    def get_mapper(
        self, root: str = "", check: bool = False, create: bool = False, missing_exceptions: Any = None
    ) -> FSMap:
        """A mapping of the files below ``root``."""
        return _Mapper(root, self, check=check, create=create, missing_exceptions=missing_exceptions)

    def _open(
        self, path: str, mode: str = "rb", block_size: int | None = None, cache_options: Any = None, **settings: Any
    ) -> AbstractBufferedFile:
        if mode != "rb":
            raise OSError(f"{path} can't be opened to write: what a CID names never changes")
        settings.pop("autocommit", None)
        return IPFSKitFile(self, path, mode, block_size or BLOCK, cache_options=cache_options, **settings)

    async def _run(self, work: Callable[[], Any]) -> Any:
        """The client waits without the interpreter's lock."""
        return await asyncio.get_running_loop().run_in_executor(None, work)


class _SimpleAPIFileSystem(IPFSKitFileSystem):
    """Serves ``IPFSSimpleAPI.open``, which raises the same class for a missing block as the rest of that API."""

    _missing_block = IPFSContentNotFoundError


class _Mapper(FSMap):
    def getitems(self, keys: Any, on_error: str = "raise") -> dict[str, Any]:
        """``"omit"`` skips only keys that do not exist."""
        if on_error != "omit":
            return super().getitems(keys, on_error)
        return _omit(super().getitems(keys, "return"), (KeyError,))

    def __reduce__(self) -> tuple[Any, ...]:
        return _Mapper, super().__reduce__()[1]


class IPFSKitFile(AbstractBufferedFile):
    """A file that is read where it is needed."""

    def __init__(self, fs: IPFSKitFileSystem, path: str, *args: Any, **options: Any) -> None:
        self._real_path = path
        # A caller that passes the size wants no request before the first read.
        if options.get("size") is None:
            entry = fs._tree.stat_file(path)
            self._real_path, self._details = entry.real_path, entry.info()
        super().__init__(fs, path, *args, **options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self.fs._tree.read(self._real_path, start, end - start)

    def __reduce__(self) -> tuple[Any, ...]:
        return _open_again, (self.fs, self.path, self.blocksize, self.tell())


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
