"""The methods of the file system that change ``files/...``, and its transactions."""

import asyncio
import contextlib
import errno
import functools
import os
import pathlib
import posixpath
import stat
import threading
from collections.abc import Callable
from glob import has_magic
from typing import Any

import fsspec.transaction
from fsspec.asyn import AsyncFileSystem, get_loop, sync
from fsspec.callbacks import DEFAULT_CALLBACK, Callback

from ._draft import Draft
from ._namespace import (
    PREFIX,
    Content,
    Namespace,
    NotEmptyError,
    ParentError,
    Snapshot,
    components,
    is_mutable,
    not_found,
)
from ._nodes import Nodes
from ._tree import DirectoryError, Tree, translated
from .errors import IPFSError, IPFSMissingBlockError, IPFSValidationError

#: Snapshots that one read tries while garbage collection removes replaced roots.
READ_ATTEMPTS = 3


class Transaction(fsspec.transaction.Transaction):
    """Collects all changes that are made through a file system, and commits them as one new root."""

    def __init__(self, fs: WritableFileSystem, **options: Any) -> None:
        super().__init__(fs, **options)
        self.process = os.getpid()
        self._lock = threading.Lock()
        self._is_started = False
        self._is_over = False
        self._draft: Draft | None = None

    def start(self) -> None:
        with self._lock:
            if self._is_started:
                raise RuntimeError("this file system is in a transaction; create another with skip_instance_cache=True")
            self._is_started = True
        super().start()

    def draft(self, nodes: Nodes) -> Draft:
        with self._lock:
            if self._draft is None:
                self._draft = Draft(nodes.primary())
            return self._draft

    def complete(self, commit: bool = True) -> None:
        if self.process != os.getpid() or self._is_over:
            return
        self._is_over = True
        try:
            if commit:
                for file in list(self.files):
                    # A text or compression wrapper may still have data for it.
                    if not file.closed:
                        raise IPFSValidationError(f"{file.path} is still open", "E_USAGE", "nothing was changed")
                    file.commit()
                if self._draft is not None:
                    self._draft.commit()
        finally:
            for file in self.files:
                file.discard()
            self.files.clear()
            if self._draft is not None:
                self._draft.close()
            self._draft = None
            self.fs._intrans, self.fs._transaction = False, None


class WritableFileSystem(AsyncFileSystem):
    """The base of ``IPFSKitFileSystem``, which adds reading."""

    transaction_type = Transaction
    _missing_block: type[IPFSError] = IPFSMissingBlockError

    def __init__(self, nodes: Nodes, asynchronous: bool, loop: Any) -> None:
        self._pid: int
        self._loop: Any
        self._transaction: Transaction | None
        super().__init__(asynchronous=asynchronous, loop=loop)
        self._nodes = nodes
        self._tree = Tree(lambda: nodes, self._missing_block)

    @property
    def loop(self) -> Any:
        """fsspec refuses to work in a forked child, where the thread of its event loop is gone."""
        if self._pid != os.getpid():
            self._loop = None if self.asynchronous else get_loop()
            self._pid = os.getpid()
        return self._loop

    @property
    def transaction(self) -> Transaction:
        """A context whose changes are committed as one new root, or not at all if it ends with an exception."""
        self._leave_inherited_transaction()
        transaction: Transaction = super().transaction
        return transaction

    def open(self, path: Any, *args: Any, **options: Any) -> Any:
        """Opens a file in the mode ``r``, ``w``, ``x`` or ``a``. A written file appears when it is closed."""
        self._leave_inherited_transaction()
        return super().open(path, *args, **options)

    def _leave_inherited_transaction(self) -> None:
        if self._transaction is not None and self._transaction.process != os.getpid():
            self._intrans, self._transaction = False, None

    def _namespace(self) -> Namespace:
        self._leave_inherited_transaction()
        with translated(self._missing_block):
            return self.transaction.draft(self._nodes) if self._intrans else Namespace(self._nodes.primary())

    def _snapshot(self, namespace: Namespace, root: str) -> Tree:
        snapshot = Snapshot(namespace, root)
        return Tree(lambda: snapshot, self._missing_block)

    def _tree_for(self, path: str) -> Tree:
        """For a mutable path, a snapshot of the namespace as it is now."""
        if not is_mutable(path):
            return self._tree
        namespace = self._namespace()
        return self._snapshot(namespace, namespace.root())

    def _read[T](self, path: str, work: Callable[[Tree], T]) -> T:
        """Runs a read that can be repeated."""
        if not is_mutable(path):
            return work(self._tree)
        namespace = self._namespace()
        root = namespace.root()
        for _ in range(READ_ATTEMPTS - 1):
            try:
                return work(self._snapshot(namespace, root))
            except self._missing_block as error:
                tried, root = root, namespace.root()
                if error.reason == "no_such_path" or root == tried:
                    raise
        return work(self._snapshot(namespace, root))

    async def _run[T](self, work: Callable[[], T]) -> T:
        """Runs blocking work in a thread. The client releases the interpreter's lock while it waits."""
        return await asyncio.get_running_loop().run_in_executor(None, work)

    def _writable(self, path: Any) -> str:
        """Strips the protocol, and refuses a path that cannot be changed before any work is done."""
        stripped: str = self._strip_protocol(path)
        components(stripped)
        return stripped

    def _kind(self, path: str) -> str | None:
        """The type of an entry without following a link; ``None`` if there is none."""
        try:
            return str(self._read(path, lambda tree: tree.lstat(path))["kind"])
        except FileNotFoundError:
            return None

    def _children(self, path: str) -> list[str]:
        return [child.path for child in self._read(path, lambda tree: tree.children(tree.stat(path)))]

    async def _write(self, path: str, content: Content, mode: str) -> None:
        if mode not in ("overwrite", "create"):
            raise ValueError(f"mode is 'overwrite' or 'create', not {mode!r}")

        def write() -> None:
            namespace = self._namespace()
            namespace.link(path, namespace.store(content), overwrite=mode == "overwrite")

        await self._run(write)

    async def _pipe_file(self, path: str, value: Any, mode: str = "overwrite", **_: Any) -> None:
        data = value if isinstance(value, bytes) else memoryview(value).tobytes()
        await self._write(self._writable(path), data, mode)

    async def _put_file(
        self, lpath: Any, rpath: str, mode: str = "overwrite", callback: Callback = DEFAULT_CALLBACK, **_: Any
    ) -> None:
        rpath, source = self._writable(rpath), os.stat(lpath)
        if stat.S_ISDIR(source.st_mode):
            return await self._makedirs(rpath, exist_ok=True)
        if not stat.S_ISREG(source.st_mode):
            raise OSError(errno.EINVAL, "not a regular file", os.fspath(lpath))
        callback.set_size(source.st_size)
        await self._write(rpath, pathlib.Path(lpath), mode)
        callback.relative_update(source.st_size)

    async def _mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        path = self._writable(path)
        if create_parents and path != PREFIX:
            await self._makedirs(posixpath.dirname(path), exist_ok=True)
        await self._run(lambda: self._namespace().mkdir(path))

    async def _makedirs(self, path: str, exist_ok: bool = False) -> None:
        if not exist_ok:
            await self._mkdir(path)
        elif not await self._isdir(path):
            # Libraries call this before every write, and a change would wait for its turn in the cluster.
            await self._run(lambda: self._namespace().makedirs(self._writable(path)))

    def rmdir(self, path: str) -> None:
        """Removes an empty directory."""
        path = self._writable(path)
        if self._read(path, lambda tree: tree.lstat(path))["kind"] != "directory":
            raise ParentError(f"{path} is not a directory", "E_USAGE")
        # The root itself always exists.
        was_empty = not self._children(path) if path == PREFIX else self._namespace().remove_if_empty(path)
        if not was_empty:
            raise NotEmptyError(f"{path} is not empty", "E_USAGE", "rm() with recursive=True removes its entries too")

    async def _rm_file(self, path: str, **_: Any) -> None:
        await self._run(lambda: self._remove(self._writable(path), recursive=False))

    async def _rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Removes a whole directory in one step. Links are not followed."""
        paths = [self._writable(one) for one in (path if isinstance(path, (list, tuple)) else [path])]
        if maxdepth is not None and recursive:
            return await self._rm_levels(await self._expand_path(paths, recursive=True, maxdepth=maxdepth))
        matches = [match for one in paths for match in await self._matches(one, maxdepth)]
        # A match must not be skipped because another one fails, nor still be running when this returns.
        removals = [self._run(functools.partial(self._remove, match, recursive)) for match in _outermost(matches)]
        for result in await asyncio.gather(*removals, return_exceptions=True):
            if isinstance(result, BaseException):
                raise result

    async def _rm_levels(self, paths: list[str]) -> None:
        """Keeps the directories that have entries below ``maxdepth``."""
        for path in reversed(paths):
            try:
                await self._rm_file(path)
            except IsADirectoryError:
                with contextlib.suppress(NotEmptyError):
                    await self._run(functools.partial(self.rmdir, path))

    def _remove(self, path: str, recursive: bool) -> None:
        if path != PREFIX:
            self._namespace().remove(path, recursive)
        elif not recursive:
            raise DirectoryError(f"{path} is a directory", "E_NOT_A_FILE")
        else:
            # The root itself always exists.
            for child in self._children(path):
                self._remove(child, recursive)

    async def _matches(self, path: str, maxdepth: int | None = None) -> list[str]:
        """Expands a glob pattern, unless an entry has exactly that name."""
        if not has_magic(path) or await self._run(lambda: self._kind(path) is not None):
            return [path]
        matches: list[str] = await self._glob(path, maxdepth=maxdepth)
        if not matches:
            raise not_found(path)
        return matches

    async def _cp_file(self, path1: str, path2: str, **_: Any) -> None:
        source, target = await self._info(path1), self._writable(path2)
        if source["type"] == "directory":
            await self._makedirs(target, exist_ok=True)
        else:
            await self._run(lambda: self._namespace().link(target, source["cid"], overwrite=True))

    async def _copy(
        self,
        path1: Any,
        path2: Any,
        recursive: bool = False,
        on_error: str | None = None,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Copies a directory to a new path in one step. No copy transfers data to this process."""
        is_plain = isinstance(path1, str) and isinstance(path2, str) and not (has_magic(path1) or path2.endswith("/"))
        if recursive and maxdepth is None and is_plain:
            source, target = await self._info(path1), self._writable(path2)
            with contextlib.suppress(FileExistsError):
                return await self._run(lambda: self._namespace().link(target, source["cid"], overwrite=False))
        await super()._copy(path1, path2, recursive=recursive, on_error=on_error, maxdepth=maxdepth, **options)

    async def _mv_file(self, path1: str, path2: str) -> None:
        await self._run(lambda: self._move(self._writable(path1), self._writable(path2)))

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Moves each source in one step, a directory with all its entries. Several sources go into a directory."""
        if maxdepth is not None:
            raise NotImplementedError("mv() moves whole directories, and takes no maxdepth")
        if isinstance(path2, list):
            moves = [(self._writable(old), self._writable(new)) for old, new in zip(path1, path2, strict=True)]
        else:
            patterns = [self._writable(one) for one in (path1 if isinstance(path1, list) else [path1])]
            sources = _outermost([match for one in patterns for match in sync(get_loop(), self._matches, one)])
            moves = [(source, self._writable(path2)) for source in sources]
            if isinstance(path1, list) or sources != patterns or os.fspath(path2).endswith("/"):
                self._namespace().makedirs(self._writable(path2))
        for source, target in moves:
            self._move(source, target)

    def _move(self, source: str, target: str) -> None:
        if (kind := self._kind(source)) is None:
            raise not_found(source)
        if source == target:
            return
        if source == PREFIX or target.startswith(f"{source}/"):
            raise IPFSValidationError(f"{source} cannot be moved into itself", "E_USAGE")
        if kind == "directory" and self._kind(target) not in (None, "directory"):
            raise ParentError(f"the directory {source} cannot replace the file {target}", "E_USAGE")
        namespace = self._namespace()
        if target != PREFIX and self._kind(posixpath.dirname(target)) != "directory":
            namespace.makedirs(posixpath.dirname(target))
        namespace.move(source, target)


def _outermost(paths: list[str]) -> list[str]:
    """Drops duplicates, and paths that are below another one."""
    known = set(paths)
    return [path for path in sorted(known) if known.isdisjoint(map(str, pathlib.PurePosixPath(path).parents))]
