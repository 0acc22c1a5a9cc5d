"""``from ipfs_kit_py.ipfs_cluster_service import ipfs_cluster_service``"""

from typing import Any, ClassVar

from ._base import result
from ._member import Member

__all__ = ["ipfs_cluster_service"]


class ipfs_cluster_service(Member):
    """Starts and stops a master. Methods return result dictionaries."""

    _DEFAULTS: ClassVar = {"role": "master"}

    @result
    def ipfs_cluster_service_start(self) -> dict[str, Any]:
        """Starts the master, which creates a cluster on its first start, and returns the cluster's status."""
        return self._start()

    @result
    def ipfs_cluster_service_stop(self) -> dict[str, Any]:
        """Stops the master, whoever started it."""
        self._stop()
        return self._status()

    @result
    def ipfs_cluster_service_status(self) -> dict[str, Any]:
        """Whether the master is ``running``, and if so the cluster's status. It does not start the master."""
        return self._status()
