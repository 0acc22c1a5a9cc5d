"""``from ipfs_kit_py.ipfs_cluster_ctl import ipfs_cluster_ctl``"""

from typing import ClassVar

from ._base import KitClient, forward

__all__ = ["ipfs_cluster_ctl"]


class ipfs_cluster_ctl(KitClient):
    """Pins and members of a running master's cluster. Methods return result dictionaries."""

    # Starting a master in an empty data directory would create a new cluster.
    _DEFAULTS: ClassVar = {"role": "master", "auto_start_daemons": False}

    ipfs_cluster_ctl_add_pin = ipfs_cluster_ctl_add_pin_recursive = forward("ipfs_cluster_ctl_add_pin")
    ipfs_cluster_ctl_remove_pin = ipfs_cluster_ctl_rm_pin = forward("ipfs_cluster_ctl_remove_pin")
    ipfs_cluster_get_pinset = forward("ipfs_cluster_get_pinset")
    ipfs_cluster_ctl_peers_ls = forward("ipfs_cluster_ctl_peers_ls")
    ipfs_cluster_ctl_health = forward("ipfs_cluster_ctl_health")
    ipfs_cluster_ctl_status = forward("ipfs_cluster_ctl_status")
