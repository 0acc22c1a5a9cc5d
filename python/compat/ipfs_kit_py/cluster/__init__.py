"""``from ipfs_kit_py.cluster import ClusterManager, NodeRole, RoleManager``"""

from .cluster_manager import ClusterManager
from .role_manager import NodeRole, RoleManager

__all__ = ["ClusterManager", "NodeRole", "RoleManager"]
