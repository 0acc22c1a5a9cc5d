"""The client of a node. The rest of the package gives it its forms."""

import os
from collections.abc import Callable

def operations() -> list[str]:
    """The names of the registry."""

class NodeError(Exception):
    """A request that failed."""

    #: Message, code, kind, hint, whether a retry may help, and reason (see ``IPFSError``).
    args: tuple[str, str, str, str | None, bool, str | None]

class Node:
    """The node of a folder, or at an address."""

    def __init__(
        self,
        folder: str | os.PathLike[str],
        api: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        patience_s: float = 0.0,
        ca_file: str | os.PathLike[str] | None = None,
        context: str | None = None,
    ) -> None: ...
    def call(self, operation: str, request: str = "{}") -> str: ...
    def call_telling(self, operation: str, request: str, on_bytes: Callable[[int], object]) -> str: ...
    def add_bytes(self, request: str, data: bytes) -> str: ...
    def cat(self, path: str, offset: int = 0, length: int | None = None, file: File | None = None) -> bytes: ...
    def open(self, path: str, offset: int = 0, length: int | None = None) -> Download: ...
    def table(self, request: str) -> bytes: ...
    def hold(self) -> Hold: ...

class File:
    """The read-ahead of an open file."""

    def __init__(self, size: int) -> None: ...
    def try_read(self, offset: int, length: int) -> bytes | None: ...
    def close(self) -> None: ...

class Download:
    """A file's bytes, a piece at a time."""

    def read(self) -> bytes: ...

class Hold:
    """A node is in use for as long as this is there."""
