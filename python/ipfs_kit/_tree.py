"""Blocking reads of a UnixFS tree with the semantics of a file system: symbolic links and ``OSError`` subclasses.

Libraries take ``FileNotFoundError`` to mean "skip this" or "use the fill value", so it is raised only for a path that
is known not to exist. The node does not follow links. Each request is sent for the path as given, and links are resolved
only if the answer suggests one.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol, cast

from . import names
from .errors import (
    IPFSConnectionError,
    IPFSContentNotFoundError,
    IPFSError,
    IPFSLinkError,
    IPFSValidationError,
)

if TYPE_CHECKING:
    from ._native import File
    from .kit import ipfs_kit

#: Links followed for one path, as on Linux.
MAX_LINKS = 40
#: Path components that link resolution remembers. Content is immutable, so they never go stale.
CACHED_COMPONENTS = 4096
#: What fsspec and zarr treat as "no such key".
NO_SUCH_KEY = (FileNotFoundError, IsADirectoryError, NotADirectoryError)

#: An entry as the node's ``stat`` and ``ls`` return it.
Item = dict[str, Any]


class Reader(Protocol):
    """The methods of a kit that a tree uses."""

    def ask(self, operation: str, request: Mapping[str, Any], /) -> Any: ...

    def read(self, path: str, offset: int, length: int | None, /) -> bytes: ...

    def _read_open(self, file: File, path: str, offset: int, length: int, /) -> bytes: ...

    def stream(self, path: str, /) -> contextlib.AbstractContextManager[Iterator[bytes]]: ...


class InvalidPathError(IPFSContentNotFoundError, IPFSValidationError):
    """The path does not start with a CID, so it cannot exist."""

    error_type = IPFSValidationError.error_type


class DirectoryError(IPFSValidationError, IsADirectoryError):
    """A directory was read as a file."""


@dataclass(frozen=True)
class Entry:
    """What a path refers to, after following links."""

    #: The path as requested.
    path: str
    #: The same location without links.
    real_path: str
    item: Item
    #: The link's target, if the last component of ``path`` is a link.
    destination: str | None = None
    #: Only in listings: why the entry could not be resolved. ``item`` is then what the directory says about it.
    error: IPFSError | None = None

    @property
    def is_directory(self) -> bool:
        return self.item["kind"] == "directory"

    def info(self) -> dict[str, Any]:
        """The entry in fsspec's format."""
        item = self.item
        kind = {"directory": "directory", "file": "file", "symlink": "link"}.get(item["kind"], "other")
        info = {"name": self.path, "size": item["size_bytes"] or 0, "type": kind, "cid": item["cid"]}
        if item.get("mode") is not None:
            info["mode"] = int(item["mode"], 8)
        if item.get("mtime_s") is not None:
            info["mtime"] = item["mtime_s"] + item.get("mtime_ns", 0) / 1e9
        if self.destination is not None:
            info |= {"islink": True, "destination": self.destination}
        return info


@dataclass
class _Resolution:
    """The state of resolving one path."""

    path: str
    #: The components of the current location, which contain no link.
    location: list[str]
    is_directory: bool = True
    #: Each link followed so far, as ``path -> target``.
    links: list[str] = field(default_factory=list)


class Tree:
    """Reads paths of the form ``CID/name/...``.

    :param kit: Returns the kit, which may start the node.
    :param missing_block: The class to raise when no reachable node has a block.
    """

    def __init__(self, kit: Callable[[], Reader], missing_block: type[IPFSError]) -> None:
        self._kit = kit
        self._missing_block = missing_block
        self._component = functools.lru_cache(CACHED_COMPONENTS)(self._lookup)

    def stat(self, path: str) -> Entry:
        """Describes what a path refers to."""
        real_path, item = self._following(path, self._stat)
        if item["kind"] != "symlink":
            return Entry(path, real_path, item)
        real_path = self._resolve(path)
        return Entry(path, real_path, self._stat(real_path), item["target"])

    def stat_file(self, path: str) -> Entry:
        """Like :meth:`stat`, but raises for a directory."""
        entry = self.stat(path)
        if entry.is_directory:
            raise DirectoryError(f"{path} is a directory, not a file", "E_NOT_A_FILE", "ls() lists it, get() copies it")
        return entry

    def lstat(self, path: str) -> Item:
        """Like :meth:`stat`, but does not follow a link in the last component."""
        return self._following(path, self._stat)[1]

    def children(self, directory: Entry) -> list[Entry]:
        """A directory's entries as the node lists them. Pass each to :meth:`complete` before using its type or size."""
        with translated(self._missing_block):
            items = names.ls(cast("ipfs_kit", self._kit()), directory.real_path)["items"]
        return [
            Entry(f"{directory.path}/{item['name']}", f"{directory.real_path}/{item['name']}", item, item.get("target"))
            for item in items
        ]

    def complete(self, child: Entry) -> Entry:
        """Follows a listed link, and fetches a type or size that the node's listing left unknown."""
        if child.is_directory or (child.item["kind"] == "file" and child.item["size_bytes"] is not None):
            return child
        try:
            return self.stat(child.path)
        except IPFSError as error:
            return Entry(child.path, child.real_path, child.item, child.destination, error)

    def read(self, path: str, offset: int, length: int | None, file: File | None = None) -> bytes:
        """Reads a range of a file; to its end if ``length`` is ``None``. An open ``file`` reads ahead."""

        def request(real_path: str) -> bytes:
            with translated(self._missing_block):
                if file is None or length is None:
                    return self._kit().read(real_path, offset, length)
                return self._kit()._read_open(file, real_path, offset, length)

        try:
            return self._following(path, request)[1]
        except IPFSValidationError as error:
            if error.code != "E_NOT_A_FILE" or isinstance(error, IPFSLinkError):
                raise
        return request(self.stat_file(path).real_path)

    def stream(self, file: Entry) -> Iterator[bytes]:
        """Yields a file's content as it arrives."""
        with translated(self._missing_block), self._kit().stream(file.real_path) as pieces:
            yield from pieces

    def _following[T](self, path: str, request: Callable[[str], T]) -> tuple[str, T]:
        """Sends a request, and repeats it with the real path if a parent directory turns out to be a link."""
        try:
            return path, request(path)
        except IPFSContentNotFoundError as error:
            if error.reason != "no_such_path" or isinstance(error, InvalidPathError):
                raise
            parent, _, name = path.rpartition("/")
            if "/" not in parent or (real_parent := self._resolve(parent, requested=path)) == parent:
                raise
        real_path = f"{real_parent}/{name}"
        return real_path, request(real_path)

    def _resolve(self, path: str, requested: str | None = None) -> str:
        """Replaces every link in a path. Errors name ``requested``, if given."""
        root, *components = filter(None, path.split("/"))
        state = _Resolution(requested or path, [root])
        if not components and (item := self._component(root)) and item["kind"] == "symlink":
            raise link_error(state.path, f"{root} -> {item['target']}", "points outside the tree")
        for name in components:
            if not self._descend(state, name):
                raise IPFSContentNotFoundError(f"{state.path} does not exist", "E_NOT_FOUND", reason="no_such_path")
        return "/".join(state.location)

    def _descend(self, state: _Resolution, name: str) -> bool:
        """Moves to an entry of the current directory, or to its target. Returns whether the entry exists."""
        path = "/".join([*state.location, name])
        item = self._component(path) if state.is_directory else None
        if item is None:
            return False
        if item["kind"] == "symlink":
            self._follow(state, path, item["target"])
        else:
            state.location.append(name)
            state.is_directory = item["kind"] == "directory"
        return True

    def _follow(self, state: _Resolution, path: str, target: str) -> None:
        link = f"{path} -> {target}"
        state.links.append(link)
        if len(state.links) > MAX_LINKS:
            raise link_error(state.path, state.links[0], f"is a loop or a chain of more than {MAX_LINKS} links")
        if target.startswith("/"):
            raise link_error(state.path, link, "is absolute")
        if not target:
            raise link_error(state.path, link, "is dangling")
        for name in target.split("/"):
            exists = state.is_directory if name in ("", ".", "..") else self._descend(state, name)
            if not exists:
                raise link_error(state.path, link, "is dangling")
            if name == "..":
                if len(state.location) == 1:
                    raise link_error(state.path, link, "points outside the tree")
                state.location.pop()

    def _lookup(self, path: str) -> Item | None:
        try:
            return self._stat(path)
        except IPFSContentNotFoundError as error:
            if error.reason != "no_such_path":
                raise
            return None

    def _stat(self, path: str) -> Item:
        with translated(self._missing_block):
            return self._kit().ask("stat", {"path": path})


@contextlib.contextmanager
def translated(missing_block: type[IPFSError]) -> Iterator[None]:
    """Keeps every failure other than a nonexistent path from looking like one."""
    try:
        yield
    except IPFSContentNotFoundError as error:
        if error.reason == "no_such_path":
            raise
        raise missing_block(error.message, error.code, error.hint, error.recoverable, error.reason) from None
    except IPFSError as error:
        if error.code != "E_USAGE":
            raise
        raise InvalidPathError(error.message, error.code, error.hint, reason="no_such_path") from None
    except NO_SUCH_KEY as error:
        # This is about a local file, such as the binary or the data directory.
        raise IPFSConnectionError(f"the node cannot be started: {error}", "E_NO_NODE") from error


def link_error(path: str, link: str, problem: str) -> IPFSLinkError:
    """The error for a link, given as ``path -> target``, that was met on the way to ``path``."""
    context = "" if link.startswith(f"{path} -> ") else f"{path}: "
    hint = "only links to a file or directory under the same root CID are followed"
    return IPFSLinkError(f"{context}symbolic link {link} {problem}", "E_NOT_A_FILE", hint)
