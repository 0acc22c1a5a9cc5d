"""The life cycle that a master and a worker share."""

from typing import Any

from ipfs_kit import IPFSConnectionError, names

from ._base import KitClient


class Member(KitClient):
    """A node that is meant to be in a cluster. Running standalone is a failure."""

    def _start(self) -> dict[str, Any]:
        ready = self.kit.cluster_ready
        if not ready:
            message = f"the node is in no cluster: it waits for {ready.waits_for}"
            raise IPFSConnectionError(message, "E_UNAVAILABLE", recoverable=True)
        return {**names.cluster_status(self.kit), "running": True}

    def _status(self) -> dict[str, Any]:
        return self._start() if self._is_running() else {"running": False}
