"""``from ipfs_kit_py.cluster.role_manager import NodeRole, RoleManager``"""

import enum
from typing import Any

from .._base import KitClient, result

__all__ = ["NodeRole", "RoleManager"]


class NodeRole(enum.StrEnum):
    """The roles. Each is also its name as text, so it can be the setting ``role``."""

    MASTER = "master"
    WORKER = "worker"
    LEECHER = "leecher"


class RoleManager(KitClient):
    """Shows and changes the roles of members. ``node`` is a member's name; the default is this node."""

    @result
    def evaluate_potential_roles(self, node: str | None = None) -> dict[str, Any]:
        """The member's ``measured`` resources, and in ``suits`` the roles that they are enough for."""
        return self.kit.ask("role.show", {"node": node or self._name()})["items"][0]

    @result
    def switch_role(self, role: NodeRole | str, node: str | None = None) -> dict[str, Any]:
        """Asks the leader to change a member's role. Only a master may ask."""
        return self.kit.ask("node.role", {"node": node or self._name(), "role": role})

    def _name(self) -> str:
        return self.kit.ask("status")["name"]
