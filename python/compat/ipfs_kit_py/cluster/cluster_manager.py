"""``from ipfs_kit_py.cluster.cluster_manager import ClusterManager``"""

import itertools
from typing import Any

from ipfs_kit import names

from .._base import KitClient, forward, result
from .role_manager import NodeRole

__all__ = ["ClusterManager"]


class ClusterManager(KitClient):
    """Tasks, members and settings of the node's cluster. Methods return result dictionaries."""

    create_task = forward("create_task")
    get_task_status = forward("get_task_status")
    cancel_task = forward("cancel_task")
    get_cluster_status = forward("get_cluster_status")
    get_content = forward("ipfs_cat")

    @result
    def get_tasks(self, status: str | None = None, task_type: str | None = None, limit: int = 100) -> dict[str, Any]:
        """At most ``limit`` ``tasks`` in a state such as ``queued`` or ``succeeded``, and of a kind."""
        listed = names.pages(self.kit, "task.ls", {"state": status}, "after")
        tasks = list(itertools.islice((task for task in listed if task_type in (None, task["kind"])), limit))
        return {"tasks": tasks, "count": len(tasks)}

    @result
    def get_nodes(self, role: str | None = None, status: str | None = None) -> dict[str, Any]:
        """The ``nodes`` that have a role, and that are ``alive``, ``lost`` or ``draining``."""
        if status not in (None, "alive", "lost", "draining"):
            raise ValueError(f"status is alive, lost or draining, not {status!r}")
        role = role and NodeRole(role)
        members = self.kit.ask("node.ls")["items"]
        nodes = [node for node in members if role in (None, node["role"]) and status in (None, node["liveness"])]
        return {"nodes": nodes, "count": len(nodes)}

    @result
    def get_cluster_metrics(self) -> dict[str, Any]:
        """Health, members, pins, space, transfers and the last hour's history."""
        return self.kit.ask("cluster.overview")

    @result
    def propose_config_change(self, key: str, value: str | int | bool) -> dict[str, Any]:
        """Commits a cluster setting, such as ``members.repair_grace``. Only a master may ask."""
        text = str(value).lower() if isinstance(value, bool) else str(value)
        return self.kit.ask("cluster.config.set", {"values": {key: text}})

    @result
    def find_content_providers(self, cid: str, count: int = 10) -> dict[str, Any]:
        """The members that hold a complete replica of a pin, as ``providers``."""
        replicas = self.kit.ask("pin.status", {"cid": cid})["replicas"]
        providers = [replica for replica in replicas if replica["state"] == "pinned"][:count]
        return {"providers": providers, "count": len(providers)}
