"""The uncommitted tree of a transaction.

Changed directories are edited in memory and stored as unpinned blocks, so other clients see nothing of them. The commit
merges the draft with the current root, and replaces the smallest subtree that has all changes with one ``files.cp``.
"""

from __future__ import annotations

import base64
import contextlib
import copy
import pathlib
import threading
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from . import names
from ._namespace import PREFIX, Content, ExistsError, Namespace, ParentError, Spool, components, not_found, translated
from ._tree import DirectoryError
from .errors import IPFSError, IPFSMissingBlockError, IPFSValidationError

if TYPE_CHECKING:
    from .kit import ipfs_kit

#: How often a commit merges again because others changed the subtree that it replaces.
COMMIT_ATTEMPTS = 32
#: Bytes of a path that is within the node's limits for names and depth.
SHORT_PATH = 255
#: The UnixFS message of a directory without a mode or modification time.
_PLAIN_DIRECTORY = b"\x08\x01"
_BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


class ConflictError(IPFSError, OSError):
    """A transaction and another writer changed the same path."""


@dataclass(frozen=True)
class Link:
    """Stored content, with the cumulative size that its directory records."""

    cid: str
    dag_size: int


@dataclass(eq=False)
class Directory:
    """A directory in memory."""

    entries: dict[str, Link | Directory]
    is_v0: bool
    data: bytes = _PLAIN_DIRECTORY
    #: Its block, until an entry changes.
    saved: Link | None = None


Node = Link | Directory


class Draft(Namespace):
    """Collects changes on top of the root that was current at its creation."""

    def __init__(self, kit: ipfs_kit) -> None:
        super().__init__(kit)
        self._lock = threading.RLock()
        self._listed: dict[str, Directory | None] = {}
        #: Kept until the commit, because garbage collection may remove unpinned blocks.
        self._contents: dict[str, Content] = {}
        self._base = self._stored(super().root())
        self._root: Node = self._base
        self._is_closed = False

    def root(self) -> str:
        with self._lock:
            return self._save(self._root).cid

    def store(self, content: Content) -> str:
        cid = super().store(content)
        if isinstance(content, bytes):
            data, content = content, Spool()
            content.append(data)
        self._contents[cid] = content if isinstance(content, Spool) else pathlib.Path(content).absolute()
        return cid

    def restore(self) -> bool:
        with self._lock:
            for content in list(self._contents.values()):
                super().store(content)
            self._save(self._root, again=True)
        return True

    def link(self, path: str, cid: str, overwrite: bool) -> None:
        with self._lock:
            # A changed directory is copied in memory, so that `restore` still finds its blocks.
            node = copy.deepcopy(None if cid in self._contents else _saved_as(self._root, cid)) or self._stored(cid)
            self._put(components(path), node, overwrite)

    def makedirs(self, path: str) -> None:
        with self._lock:
            if self._directory(self._find(components(path))) is None:
                self._put(components(path), self._empty(), overwrite=False)

    def mkdir(self, path: str) -> None:
        with self._lock:
            self._existing(components(path)[:-1])
            self._put(components(path), self._empty(), overwrite=False)

    def remove(self, path: str, recursive: bool) -> None:
        with self._lock:
            at = components(path)
            if self._directory(self._existing(at)) is not None and not recursive:
                raise DirectoryError(f"{path} is a directory", "E_NOT_A_FILE")
            del self._edit(at[:-1]).entries[at[-1]]

    def remove_if_empty(self, path: str) -> bool:
        with self._lock:
            directory = self._directory(self._existing(components(path)))
            if directory is None or directory.entries:
                return False
            self.remove(path, recursive=True)
            return True

    def move(self, source: str, target: str) -> None:
        with self._lock:
            old, new = components(source), components(target)
            node = self._existing(old)
            self._existing(new[:-1])
            is_into = self._directory(self._find(new)) is not None
            new += old[-1:] if is_into else []
            if new == old and not is_into:
                return
            if len(new) > len(old) and new[: len(old)] == old:
                raise IPFSValidationError(f"{source} cannot be moved into itself", "E_USAGE")
            self._put(new, node, overwrite=not is_into)
            del self._edit(old[:-1]).entries[old[-1]]

    def commit(self) -> None:
        """Applies all changes as one new root, or none."""
        with self._lock:
            self._is_closed = True
            try:
                self._commit()
            except IPFSMissingBlockError:
                self.restore()
                self._commit()

    def close(self) -> None:
        """Deletes the temporary files. A thread that is still writing gets an error."""
        with self._lock:
            self._is_closed = True
            self._contents.clear()

    def _commit(self) -> None:
        for _ in range(COMMIT_ATTEMPTS):
            current = self._stored(super().root())
            merged = self._merge([], self._base, self._root, current)
            if merged is None or merged == current:
                return
            at, old, new = self._narrow(current, merged)
            if self._replace(at, old, self._save(new, again=True)):
                return
        raise ConflictError("other writers kept changing the directory", "E_CONFLICT", "nothing was changed", True)

    def _replace(self, at: list[str], old: Link | None, new: Link) -> bool:
        """Returns ``False``, and changes nothing, if the path no longer has ``old``."""
        path = "/" + "/".join(at)
        condition = {} if old is None else {"replace": True, "expected": old.cid}
        try:
            self.ask("files.cp", **{"from": f"/ipfs/{new.cid}"}, to=path, **condition)
        except FileExistsError, FileNotFoundError:
            return False
        except IPFSError as error:
            if error.code != "E_CONFLICT":
                raise
            return False
        return True

    def _merge(self, at: list[str], base: Link | None, ours: Node | None, theirs: Link | None) -> Node | None:
        """A three-way merge. The result is ``theirs`` itself if it needs no change."""
        # Equal changes conflict too: both writers may have incremented a counter, or created the same lock file.
        if ours == base:
            return theirs
        before, edited, current = self._directory(base), self._directory(ours), self._directory(theirs)
        if edited is None or current is None:
            if theirs == base:
                return ours
            raise ConflictError(f"{_shown(at)} was changed by another writer", "E_CONFLICT", "nothing was changed")
        if theirs == base and isinstance(ours, Link):
            return ours
        entries = {}
        for name in {*edited.entries, *current.entries, *(before.entries if before else ())}:
            node = self._merge([*at, name], _link(before, name), edited.entries.get(name), _link(current, name))
            if node is not None:
                entries[name] = node
        return theirs if entries == current.entries else Directory(entries, current.is_v0, current.data)

    def _narrow(self, root: Link, new: Node) -> tuple[list[str], Link | None, Node]:
        """The deepest path that has all differences, with its old and new content."""
        at: list[str] = []
        old: Link | None = root
        while isinstance(new, Directory) and (current := self._directory(old)) is not None:
            changed = [name for name, node in new.entries.items() if node != current.entries.get(name)]
            if len(changed) != 1 or not current.entries.keys() <= new.entries.keys():
                break
            at, old, new = [*at, changed[0]], _link(current, changed[0]), new.entries[changed[0]]
        return at, old, new

    def _find(self, at: list[str]) -> Node | None:
        node: Node | None = self._root
        for name in at:
            directory = self._directory(node)
            node = directory.entries.get(name) if directory else None
        return node

    def _existing(self, at: list[str]) -> Node:
        if (node := self._find(at)) is None:
            raise not_found(_shown(at))
        return node

    def _put(self, at: list[str], node: Node, overwrite: bool) -> None:
        if len((path := "/" + "/".join(at)).encode()) > SHORT_PATH:
            # Only the node knows its limits, and it does not check a subtree that is linked.
            with contextlib.suppress(FileNotFoundError):
                self.ask("files.flush", path=path)
        old = self._find(at)
        if old is not None and not overwrite:
            raise ExistsError(f"{_shown(at)} already exists", "E_DESTINATION")
        if self._directory(old) is not None:
            raise DirectoryError(f"{_shown(at)} is a directory", "E_NOT_A_FILE")
        self._edit(at[:-1]).entries[at[-1]] = node

    def _edit(self, at: list[str]) -> Directory:
        """The directory at a path, which is created if necessary. It and its parents are marked as changed."""
        if self._is_closed:
            raise IPFSValidationError("the transaction has ended", "E_USAGE", "wait for all writes before it ends")
        directory = self._root = self._editable(self._root, [])
        for depth, name in enumerate(at, 1):
            child = self._editable(directory.entries.get(name) or Directory({}, directory.is_v0), at[:depth])
            directory.entries[name] = child
            directory = child
        return directory

    def _editable(self, node: Node, at: list[str]) -> Directory:
        directory = self._directory(node)
        if directory is None:
            raise ParentError(f"{_shown(at)} is not a directory", "E_NOT_FOUND")
        if directory is not node:
            return Directory(dict(directory.entries), directory.is_v0, directory.data)
        directory.saved = None
        return directory

    def _empty(self) -> Directory:
        return Directory({}, _is_v0(self._base.cid))

    def _stored(self, cid: str) -> Link:
        return Link(cid, self.ask("files.stat", path=f"/ipfs/{cid}")["dag_size_bytes"])

    def _directory(self, node: Node | None) -> Directory | None:
        """``None`` for anything else. The directory of a link is shared, and must not be changed."""
        if not isinstance(node, Link):
            return node
        if node.cid not in self._listed:
            self._listed[node.cid] = None if node.cid in self._contents else self._list(node.cid)
        return self._listed[node.cid]

    def _list(self, cid: str) -> Directory | None:
        stat = self.ask("files.stat", path=f"/ipfs/{cid}")
        if stat["kind"] != "directory":
            return None
        entries: dict[str, Node] = {}
        with translated():
            items = list(names.pages(self.kit, "ls", {"path": cid, "names_only": True}, "skip"))
        for item in items:
            name = bytes.fromhex(item["name_hex"]).decode() if "name_hex" in item else item["name"]
            entries[name] = Link(item["cid"], item["dag_size_bytes"] or 0)
        return Directory(entries, _is_v0(cid), _directory_data(stat))

    def _save(self, node: Node, again: bool = False) -> Link:
        """Stores the blocks of changed directories; with ``again``, also those that were stored before."""
        if isinstance(node, Link):
            return node
        if node.saved is None or again:
            links = {name: self._save(node.entries[name], again) for name in sorted(node.entries)}
            value = {
                "Data": {"/": {"bytes": base64.b64encode(node.data).decode().rstrip("=")}},
                "Links": [{"Hash": {"/": to.cid}, "Name": name, "Tsize": to.dag_size} for name, to in links.items()],
            }
            try:
                block = self.ask("dag.put", value=value, codec="dag-pb")
            except IPFSError as error:
                if error.code != "E_TOO_LARGE":
                    raise
                message = f"a directory of {len(links)} entries is too large for a transaction"
                raise IPFSValidationError(message, error.code, "write to a temporary path, and move it") from None
            cid = _to_v0(block["cid"]) if node.is_v0 else block["cid"]
            node.saved = Link(cid, block["size_bytes"] + sum(to.dag_size for to in links.values()))
        return node.saved


def _saved_as(node: Node, cid: str) -> Directory | None:
    """The directory in memory that has this CID."""
    if isinstance(node, Link):
        return None
    if node.saved is not None and node.saved.cid == cid:
        return node
    return next(filter(None, (_saved_as(child, cid) for child in node.entries.values())), None)


def _link(directory: Directory | None, name: str) -> Link | None:
    """An entry of a stored directory."""
    entry = directory.entries.get(name) if directory else None
    return entry if isinstance(entry, Link) else None


def _shown(at: list[str]) -> str:
    return "/".join([PREFIX, *at])


def _is_v0(cid: str) -> bool:
    return cid.startswith("Qm")


def _to_v0(cid: str) -> str:
    """Converts the base32 CIDv1 of a dag-pb block with SHA-256. New entries inherit their directory's version."""
    multihash = base64.b32decode(cid[1:].upper() + "=" * (-len(cid[1:]) % 8))[2:]
    number, text = int.from_bytes(multihash, "big"), ""
    while number:
        number, digit = divmod(number, len(_BASE58))
        text = _BASE58[digit] + text
    return text


def _directory_data(stat: dict[str, Any]) -> bytes:
    """The UnixFS message of an unsharded directory with the mode (field 7) and time (field 8) of ``stat``."""
    data = _PLAIN_DIRECTORY
    if stat["mode"] is not None:
        data += b"\x38" + _varint(stat["mode"])
    if stat["mtime_s"] is not None:
        time = b"\x08" + _varint(stat["mtime_s"] % 2**64)
        time += b"\x15" + stat["mtime_ns"].to_bytes(4, "little") if stat["mtime_ns"] else b""
        data += b"\x42" + _varint(len(time)) + time
    return data


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)
