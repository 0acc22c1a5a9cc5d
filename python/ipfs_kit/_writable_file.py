"""A file of ``files/...`` that is open for writing."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from fsspec.spec import AbstractBufferedFile

from ._draft import Draft
from ._namespace import Content, ExistsError, Spool
from ._tree import DirectoryError

if TYPE_CHECKING:
    from types import TracebackType

    from ._writing import WritableFileSystem


class WritableFile(AbstractBufferedFile):
    """Appears at its path, complete, when it is closed. Until then, more than one block is kept in a temporary file."""

    def __init__(self, fs: WritableFileSystem, path: str, mode: str, block_size: int, autocommit: bool) -> None:
        if mode not in ("wb", "xb", "ab"):
            raise NotImplementedError(f"the mode {mode!r} is not supported; use rb, wb, xb or ab")
        self._path = fs._writable(path)
        self._process = os.getpid()
        self._namespace = fs._namespace()
        self._spool: Spool | None = None
        #: Set from closing until the commit.
        self._content: Content | None = None
        kind = fs._kind(self._path)
        if kind is not None and mode == "xb":
            raise ExistsError(f"{path} already exists", "E_DESTINATION")
        if kind == "directory":
            raise DirectoryError(f"{path} is a directory, not a file", "E_NOT_A_FILE")
        if kind is not None and mode == "ab":
            self._spool, tree = Spool(), fs._tree_for(self._path)
            for piece in tree.stream(tree.stat_file(self._path)):
                self._spool.append(piece)
        # In a transaction, the draft defers the commit.
        super().__init__(fs, path, mode, block_size, autocommit or isinstance(self._namespace, Draft))
        self.loc = os.path.getsize(self._spool) if self._spool else 0

    def _upload_chunk(self, final: bool = False) -> bool:
        if self._process != os.getpid():
            raise RuntimeError(f"{self.path} was opened before a fork; open it again in the child")
        try:
            if self._spool is not None or not final:
                self._spool = self._spool or Spool()
                self._spool.append(self.buffer.getvalue())
        except BaseException:
            # Closing must not commit a file that lacks a part.
            self.discard()
            raise
        if final:
            self._content, self._spool = self._spool or self.buffer.getvalue(), None
            if self.autocommit:
                self._link()
        return True

    def _link(self) -> None:
        content, self._content = self._content, None
        if content is not None:
            self._namespace.link(self._path, self._namespace.store(content), overwrite=self.mode != "xb")

    def commit(self) -> None:
        """Closes the file and puts it at its path, if that has not happened."""
        self.close()
        self._link()

    def discard(self) -> None:
        """Closes the file without changing its path."""
        self.closed = True
        self._content = self._spool = None

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if kind is None:
            self.close()
        else:
            self.discard()

    def __del__(self) -> None:
        if not self.closed and self._process == os.getpid():
            self.close()

    def __hash__(self) -> int:
        return id(self)
