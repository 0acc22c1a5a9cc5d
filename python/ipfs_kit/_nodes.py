"""Chooses the node for each request of the file system."""

import contextlib
import dataclasses
import functools
import hashlib
import os
import pickle
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from . import _running, settings
from ._native import File
from .errors import IPFSConfigurationError, IPFSConnectionError, IPFSContentNotFoundError, IPFSMissingBlockError
from .kit import _again, ipfs_kit

#: Root CIDs for which the kit that had them is remembered.
REMEMBERED_ROOTS = 1024

#: Returns a kit, and may have to attach to its node or start it.
Candidate = Callable[[], ipfs_kit]

#: The kits that were open in the parent when it forked this process.
_forked: list[ipfs_kit] = []
#: The same list for a child that is being forked.
_forking: list[ipfs_kit] = []
#: The kits that unpickled file systems brought from other processes, by the key of :func:`adopt`.
_adopted: dict[str, list[_Foreign]] = {}


class _Foreign:
    """A kit of another process. Its node is never started: on another machine that would create an empty one."""

    def __init__(self, of: settings.Settings) -> None:
        self.settings = dataclasses.replace(of, auto_start=False)
        self._kit: ipfs_kit | None = None

    def __call__(self) -> ipfs_kit:
        if self._kit is None:
            self._kit = _unlisted(_again(self.settings))
        return self._kit


def adopt(kits: list[settings.Settings]) -> str:
    """Registers the kits of another process. The key is text, because fsspec and zarr copy options as JSON."""
    key = hashlib.sha256(pickle.dumps(kits)).hexdigest()
    _adopted.setdefault(key, [_Foreign(kit) for kit in kits])
    return key


class Nodes:
    """The nodes of one file system. It has the methods of a kit that read by CID, and tries the nodes in order.

    :param options: Settings of a kit. If any is given, only that kit is used.
    :param adopted: A key of :func:`adopt`. Those kits come before this process's.
    """

    def __init__(self, options: Mapping[str, Any], adopted: str | None) -> None:
        if adopted is not None and adopted not in _adopted:
            raise IPFSConfigurationError("this file system is from another process", "E_CONFIG", "send it with pickle")
        self._options = options
        self._is_explicit = any(value is not None for value in options.values())
        self._foreign = _adopted[adopted] if adopted else []
        self._own: ipfs_kit | None = None
        self._served_by: dict[str, weakref.ref[ipfs_kit]] = {}

    def primary(self) -> ipfs_kit:
        """The kit whose namespace is ``files/``. Masters and workers come first, since a leecher has its own."""
        if self._foreign:
            return self._foreign[0]()
        kits = self._local()
        return next(filter(_member, kits), kits[0]) if kits else self._default()

    def exported(self) -> list[settings.Settings]:
        """What another process needs to use the same nodes; the primary is first."""
        local = sorted(self._local(), key=lambda kit: not _member(kit))
        return [kit.settings for kit in self._foreign] + [kit.settings for kit in local]

    def ask(self, operation: str, request: Mapping[str, Any]) -> Any:
        return self.first(request["path"], lambda kit: kit.ask(operation, request))

    def read(self, path: str, offset: int, length: int | None) -> bytes:
        return self.first(path, lambda kit: kit.read(path, offset, length))

    def _read_open(self, file: File, path: str, offset: int, length: int) -> bytes:
        return self.first(path, lambda kit: kit._read_open(file, path, offset, length))

    @contextlib.contextmanager
    def stream(self, path: str) -> Iterator[Iterator[bytes]]:
        with contextlib.ExitStack() as stack:
            yield self.first(path, lambda kit: stack.enter_context(kit.stream(path)))

    def first[T](self, path: str, request: Callable[[ipfs_kit], T]) -> T:
        """Goes on to the next node only if one is unreachable or lacks a block. Other answers hold for all nodes."""
        root = path.partition("/")[0]
        failures: list[OSError] = []
        for candidate in self._candidates(root):
            try:
                kit = candidate()
                answer = request(kit)
            except (IPFSConnectionError, IPFSContentNotFoundError, IPFSMissingBlockError) as error:
                if error.reason == "no_such_path":
                    raise
                failures.append(error)
                continue
            if failures:
                if len(self._served_by) >= REMEMBERED_ROOTS:
                    self._served_by.clear()
                self._served_by[root] = weakref.ref(kit)
            return answer
        # An unreachable node may have the block.
        raise next((error for error in failures if isinstance(error, IPFSConnectionError)), failures[0])

    def _candidates(self, root: str) -> Iterator[Candidate]:
        kits = self._local()
        known = self._served_by.get(root, lambda: None)()
        if known is not None and not known._is_closed:
            yield functools.partial(_same, known)
        yield from self._foreign
        yield from (functools.partial(_same, kit) for kit in kits if kit is not known)
        if not kits or settings.load({}) not in [kit.settings for kit in kits]:
            yield self._default

    def _local(self) -> list[ipfs_kit]:
        return [] if self._is_explicit else _open_kits()

    def _default(self) -> ipfs_kit:
        if self._own is None:
            # Threads that come at once may each create one. They share the node, and the first kit stays.
            created = _unlisted(ipfs_kit(self._options))
            self._own = self._own or created
        return self._own


def _same(kit: ipfs_kit) -> ipfs_kit:
    return kit


def _unlisted(kit: ipfs_kit) -> ipfs_kit:
    """A file system's own kit must not become the node of other file systems."""
    _running.remove(kit)
    return kit


def _member(kit: ipfs_kit) -> bool:
    # Not `role`, which sends a request.
    return kit._role != "leecher"


def _open_kits() -> list[ipfs_kit]:
    return [*_running.kits(), *(kit for kit in _forked if not kit._is_closed)]


def _before_fork() -> None:
    _forking[:] = _open_kits()


def _in_child() -> None:
    _forked[:] = _forking
    _forking.clear()


os.register_at_fork(before=_before_fork, after_in_parent=_forking.clear, after_in_child=_in_child)
