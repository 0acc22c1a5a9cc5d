"""The mutable namespace, ``files/...``: its paths, its snapshots and changes that are committed one by one.

Nothing is cached. Each read first asks for the current root, and then reads below that CID like any other content.
"""

from __future__ import annotations

import contextlib
import os
import posixpath
import re
import tempfile
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ._tree import DirectoryError
from .errors import IPFSContentNotFoundError, IPFSError, IPFSMissingBlockError, IPFSValidationError

if TYPE_CHECKING:
    from ._native import File
    from .kit import ipfs_kit

#: The first component of every mutable path.
PREFIX = "files"
_ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|(\\)|-)")


class ExistsError(IPFSValidationError, FileExistsError):
    """The path must not exist, and does."""


class ParentError(IPFSValidationError, NotADirectoryError):
    """A directory is needed where there is a file."""


class NotEmptyError(IPFSValidationError, OSError):
    """``rmdir`` found entries."""


class ReadOnlyError(IPFSValidationError, PermissionError):
    """The path is below a CID."""


def is_mutable(path: str) -> bool:
    """Whether a path without protocol is in the namespace."""
    return path.partition("/")[0] == PREFIX


def normalized(path: str) -> str:
    """Resolves ``.``, ``..`` and repeated slashes in a mutable path, as the node does when it writes."""
    return (PREFIX + posixpath.normpath("/" + path.removeprefix(PREFIX).lstrip("/"))).rstrip("/")


def components(path: str) -> list[str]:
    """The names in a path that is to be changed, without the escapes that listings show."""
    if not is_mutable(path):
        message = f"{path} can't be changed: what a CID names never changes"
        raise ReadOnlyError(message, "E_USAGE", f"write below ipfskit://{PREFIX}/")
    return [_unescaped(name) for name in path.split("/")[1:]]


def _unescaped(text: str) -> str:
    with contextlib.suppress(UnicodeError):
        raw = _ESCAPE.sub(
            lambda found: bytes.fromhex(found[1].decode()) if found[1] else found[2] or b"", text.encode()
        )
        if raw not in (b"", b".", b"..") and b"/" not in raw and b"\0" not in raw:
            return raw.decode()
    raise IPFSValidationError(f"{text!r} is not a valid name", "E_USAGE", "use UTF-8 without slashes and nul bytes")


def absolute(path: str) -> str:
    """A mutable path as the ``files`` operations take it."""
    return "/" + "/".join(components(path))


def not_found(path: str) -> IPFSContentNotFoundError:
    return IPFSContentNotFoundError(f"{path} does not exist", "E_NOT_FOUND", reason="no_such_path")


class Spool:
    """A temporary file that is deleted with this object, but not by a forked child."""

    def __init__(self) -> None:
        descriptor, self._path = tempfile.mkstemp(prefix="ipfskit-")
        os.close(descriptor)
        weakref.finalize(self, _delete, self._path, os.getpid())

    def append(self, data: bytes | memoryview) -> None:
        # Not mode "a", which would start an empty file if this one was deleted.
        with open(self._path, "r+b") as file:
            file.seek(0, os.SEEK_END)
            file.write(data)

    def __fspath__(self) -> str:
        return self._path


def _delete(path: str, owner: int) -> None:
    if os.getpid() == owner:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)


#: A file's bytes, or a local file that has them.
Content = bytes | os.PathLike[str]


class Snapshot:
    """Reads ``files/...`` below one root. It has the methods of a kit that read by CID."""

    def __init__(self, namespace: Namespace, root: str) -> None:
        self._namespace = namespace
        self._root = root

    def ask(self, operation: str, request: Mapping[str, Any]) -> Any:
        return self._send(request["path"], lambda kit, path: kit.ask(operation, {**request, "path": path}))

    def read(self, path: str, offset: int, length: int | None) -> bytes:
        return self._send(path, lambda kit, path: kit.read(path, offset, length))

    def _read_open(self, file: File, path: str, offset: int, length: int) -> bytes:
        return self._send(path, lambda kit, path: kit._read_open(file, path, offset, length))

    @contextlib.contextmanager
    def stream(self, path: str) -> Iterator[Iterator[bytes]]:
        with contextlib.ExitStack() as stack:
            yield self._send(path, lambda kit, path: stack.enter_context(kit.stream(path)))

    def _send[T](self, path: str, request: Callable[[ipfs_kit, str], T], may_restore: bool = True) -> T:
        try:
            return request(self._namespace.kit, self._root + path.removeprefix(PREFIX) if is_mutable(path) else path)
        except IPFSContentNotFoundError as error:
            if error.reason == "no_such_path":
                raise not_found(path) from None
            if not (may_restore and self._namespace.restore()):
                raise
        return self._send(path, request, may_restore=False)


class Namespace:
    """Changes the namespace of a kit's node. Each method is one atomic change."""

    def __init__(self, kit: ipfs_kit) -> None:
        self.kit = kit

    def root(self) -> str:
        """The CID of the root directory, with every change so far."""
        return str(self.ask("files.flush", path="/")["cid"])

    def store(self, content: Content) -> str:
        """Imports a file without pinning it. The node keeps it for long enough to link it."""
        with translated():
            if isinstance(content, bytes):
                return str(self.kit.add_bytes(content, {"pin": False})["root"])
        return str(self.ask("add", path=os.path.realpath(content), hidden=True, pin=False)["root"])

    def restore(self) -> bool:
        """Stores uncommitted blocks again, which garbage collection may have removed. Returns whether there are any."""
        return False

    def link(self, path: str, cid: str, overwrite: bool) -> None:
        """Puts content at a path, and creates its parents. A directory is never overwritten."""
        if path == PREFIX:
            # The node would take "/" for the directory to copy into, and name the entry after its CID.
            kind, code = (DirectoryError, "E_NOT_A_FILE") if overwrite else (ExistsError, "E_DESTINATION")
            raise kind(f"{path} is a directory", code)
        self._create("files.cp", **{"from": f"/ipfs/{cid}"}, to=absolute(path), force=overwrite)

    def makedirs(self, path: str) -> None:
        """Accepts a directory that exists."""
        self._create("files.mkdir", path=absolute(path))

    def mkdir(self, path: str) -> None:
        """The parent must exist, and the path must not."""
        self.ask("files.mkdir", path=absolute(path))

    def remove(self, path: str, recursive: bool) -> None:
        self.ask("files.rm", path=absolute(path), recursive=recursive)

    def remove_if_empty(self, path: str) -> bool:
        """Returns ``False``, and changes nothing, unless the path is an empty directory that nobody is changing."""
        stat = self.ask("files.stat", path=absolute(path))
        if stat["kind"] != "directory" or self.ask("ls", path=stat["cid"], names_only=True)["items"]:
            return False
        try:
            self.ask("files.rm", path=absolute(path), recursive=True, expected=stat["cid"])
        except IPFSError as error:
            if error.code != "E_CONFLICT":
                raise
            return False
        return True

    def move(self, source: str, target: str) -> None:
        """Like ``mv``: a file at the target is replaced, and a directory there receives the source."""
        self.ask("files.mv", **{"from": absolute(source)}, to=absolute(target))

    def ask(self, operation: str, /, **request: Any) -> Any:
        """Runs an operation, and raises the ``OSError`` that a file system would."""
        with translated():
            return self.kit.ask(operation, request)

    def _create(self, operation: str, /, **request: Any) -> None:
        try:
            self.ask(operation, parents=True, **request)
        except IPFSContentNotFoundError as error:
            # Missing parents are created, so one is a file. fsspec's `copy` would ignore a FileNotFoundError.
            raise ParentError(error.message, error.code, error.hint) from None


@contextlib.contextmanager
def translated() -> Iterator[None]:
    """Gives the errors of the node the classes that callers of a file system expect."""
    try:
        yield
    except IPFSError as error:
        kind: type[IPFSError] | None = {"E_DESTINATION": ExistsError, "E_NOT_A_FILE": DirectoryError}.get(error.code)
        if isinstance(error, IPFSContentNotFoundError) and error.reason != "no_such_path":
            kind = IPFSMissingBlockError
        if kind is None:
            raise
        raise kind(error.message, error.code, error.hint, error.recoverable, error.reason) from None
