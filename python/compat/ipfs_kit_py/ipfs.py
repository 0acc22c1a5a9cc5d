"""``from ipfs_kit_py.ipfs import ipfs_py``"""

from collections.abc import Iterable
from typing import Any

from ipfs_kit import names

from ._base import KitClient, forward, result

__all__ = ["ipfs_py"]


class ipfs_py(KitClient):
    """Content, pins and blocks of one node. Methods return result dictionaries."""

    add = forward("ipfs_add")
    ipfs_add_file = forward("ipfs_add_file")
    ipfs_add_path = forward("ipfs_add_path")
    cat = ipfs_cat = forward("ipfs_cat")
    ipfs_get = forward("ipfs_get")
    ipfs_ls_path = forward("ipfs_ls_path")
    ipfs_object_stat = forward("ipfs_object_stat")
    ipfs_id = forward("ipfs_id")
    pin_add = ipfs_add_pin = forward("ipfs_add_pin")
    pin_rm = ipfs_remove_pin = forward("ipfs_remove_pin")
    pin_ls = ipfs_ls_pin = forward("ipfs_ls_pin")
    ipfs_get_pinset = forward("ipfs_get_pinset")
    block_get = ipfs_block_get = forward("ipfs_block_get")
    block_put = ipfs_block_put = forward("ipfs_block_put")
    dag_get = forward("ipfs_dag_get")
    dag_put = forward("ipfs_dag_put")

    @result
    def pin_multiple(self, cids: Iterable[str]) -> dict[str, Any]:
        """Pins each CID, and fails at the first error; the earlier ones stay pinned."""
        pins = {cid: names.pin_add(self.kit, cid) for cid in cids}
        return {"pins": pins, "count": len(pins)}

    @result
    def ipfs_mkdir(self, path: str) -> dict[str, Any]:
        """Creates a directory and its parents in the mutable file system."""
        return self.kit.ask("files.mkdir", {"path": path, "parents": True})

    @result
    def ipfs_stat_path(self, path: str) -> dict[str, Any]:
        """The CID, type and size of a mutable path such as ``/docs``, or of ``CID/path``."""
        return self.kit.ask("files.stat", {"path": path}) if _is_mutable(path) else names.stat(self.kit, path)

    @result
    def ipfs_remove_path(self, path: str) -> dict[str, Any]:
        """Removes a mutable path with everything below it, or unpins a CID."""
        if _is_mutable(path):
            return self.kit.ask("files.rm", {"path": path, "recursive": True})
        return names.pin_rm(self.kit, path)

    @result
    def start_daemon(self) -> dict[str, Any]:
        """Starts the node unless it is running, and returns its status."""
        return self.kit.ask("status")

    ensure_daemon_running = start_daemon

    @result
    def stop_daemon(self) -> dict[str, Any]:
        """Stops the node, whoever started it."""
        self._stop()
        return {"running": False}

    @result
    def restart_daemon(self) -> dict[str, Any]:
        """Stops the node and starts it again."""
        self._stop()
        return self.kit.ask("status")

    @result
    def get_daemon_status(self) -> dict[str, Any]:
        """Whether the node is ``running``, and if so its status. It does not start the node."""
        return {**self.kit.ask("status"), "running": True} if self._is_running() else {"running": False}

    def is_daemon_healthy(self) -> bool:
        """Whether the node is running and ready. It does not start the node."""
        return self._is_running() and self.kit.ask("health")["ready"]


def _is_mutable(path: str) -> bool:
    return path.startswith("/") and not path.startswith(("/ipfs/", "/ipns/"))
