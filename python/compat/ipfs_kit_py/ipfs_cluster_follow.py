"""``from ipfs_kit_py.ipfs_cluster_follow import ipfs_cluster_follow``"""

from typing import Any, ClassVar

from ipfs_kit import IPFSConfigurationError

from ._base import forward, result
from ._member import Member

__all__ = ["ipfs_cluster_follow"]


class ipfs_cluster_follow(Member):
    """Starts and stops a worker, and lists its replicas. Methods return result dictionaries."""

    _DEFAULTS: ClassVar = {"role": "worker"}

    ipfs_follow_list = forward("ipfs_follow_list")
    ipfs_follow_ls = forward("ipfs_follow_ls")
    ipfs_follow_info = forward("ipfs_follow_info")

    @result
    def ipfs_follow_start(self, cluster_name: str | None = None) -> dict[str, Any]:
        """Starts the worker, which joins by its ``token`` or through this user's master on this machine.

        It fails if the worker has not joined. The node then runs standalone, and a later call tries again.
        """
        if cluster_name is not None and cluster_name != self._settings().cluster_name:
            if not self._owns_kit:
                raise IPFSConfigurationError(f"the kit's cluster_name is not {cluster_name!r}", "E_CONFIG")
            self._given["cluster_name"] = cluster_name
            self.close()
        return self._start()

    @result
    def ipfs_follow_stop(self) -> dict[str, Any]:
        """Stops the worker. It stays a member of the cluster."""
        self._stop()
        return self._status()

    @result
    def ipfs_cluster_follow_status(self) -> dict[str, Any]:
        """Whether the worker is ``running``, and if so the cluster's status. It does not start the worker."""
        return self._status()
