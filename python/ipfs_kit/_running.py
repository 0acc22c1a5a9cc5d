"""The kits that are open in this process, so that the file system can read from their nodes."""

from __future__ import annotations

import os
import threading
import weakref
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .kit import ipfs_kit

_lock = threading.Lock()
#: Oldest first. The references are weak, because a kit that is kept here would keep its leecher running.
_open: list[weakref.ref[ipfs_kit]] = []


def kits() -> list[ipfs_kit]:
    """The open kits that this process created, newest first. A forked child starts with none."""
    with _lock:
        return [kit for reference in reversed(_open) if (kit := reference()) is not None]


def add(kit: ipfs_kit) -> None:
    """Lists a kit until it is removed or garbage-collected."""
    with _lock:
        _open[:] = [reference for reference in _open if reference() is not None]
        _open.append(weakref.ref(kit))


def remove(kit: ipfs_kit) -> None:
    """Does nothing if the kit is not listed."""
    with _lock:
        _open[:] = [reference for reference in _open if reference() is not kit]


def _reset() -> None:
    # Another thread of the parent may have held the lock at the time of the fork.
    global _lock
    _lock = threading.Lock()
    _open.clear()


os.register_at_fork(after_in_child=_reset)
