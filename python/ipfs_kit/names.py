"""The names of ipfs_kit_py, each once, with what they do on a node of today.

Operations of the registry (``pin.add``, or ``pin_add`` where a name has to be one word) need no entry.
"""

from __future__ import annotations

import base64
import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from .kit import ipfs_kit

EVERYONE = frozenset({"master", "worker", "leecher"})
MEMBERS = frozenset({"master", "worker"})
MASTERS = frozenset({"master"})

#: Pins and entries asked for at once.
PAGE = 1000


Run = TypeVar("Run", bound=Callable[..., Any])


@dataclass(frozen=True)
class Entry:
    """One name: what it does, and which roles have it."""

    run: Callable[..., Any]
    roles: frozenset[str]
    #: Whether it is about a cluster, so that there is nothing to do it without one.
    needs_cluster: bool
    #: The operation that receives the function's ``**options``; its fields appear in the generated signature.
    options: str | None = None


TABLE: dict[str, Entry] = {}


def named(
    *names: str, roles: frozenset[str] = EVERYONE, needs_cluster: bool = False, options: str | None = None
) -> Callable[[Run], Run]:
    """Enters a function under its names."""

    def enter(run: Run) -> Run:
        for name in names:
            TABLE[name] = Entry(run, roles, needs_cluster, options)
        return run

    return enter


def text(value: Any, what: str) -> str:
    """Text or a path; anything else is a slip of whoever calls."""
    if isinstance(value, (str, os.PathLike)):
        return os.fspath(value)
    raise TypeError(f"{what} is text, not {type(value).__name__}")


def as_added(answer: dict[str, Any], name: str) -> dict[str, Any]:
    """What was added, with the keys that other clients of IPFS have for it."""
    size = answer.get("bytes", answer.get("size_bytes"))
    cid = answer.get("root", answer.get("cid"))
    return {**answer, "cid": cid, "Hash": cid, "Name": name, "Size": size}


# Content.


@named("ipfs_add", "ipfs_add_file", "ipfs_add_path", "ipfs_upload", options="add")
def add(
    kit: ipfs_kit,
    path: Any,
    recursive: bool = True,
    on_bytes: Callable[[int], object] | None = None,
    **options: Any,
) -> dict[str, Any]:
    """Adds a file or folder and pins it. ``skipped`` in the result counts the entries that were not added."""
    path = text(path, "path")
    if not recursive and os.path.isdir(path):
        raise IsADirectoryError(f"{path} is a folder, and recursive is False")
    answer = kit.ask("add", {"path": os.path.abspath(path), **options}, on_bytes)
    return as_added(answer, os.path.basename(os.path.abspath(path)))


@named("ipfs_add_bytes", "ipfs_add_str", options="add")
def add_bytes(kit: ipfs_kit, data: bytes | str, name: str = "", **options: Any) -> dict[str, Any]:
    """Adds bytes or text as one file and pins it."""
    return as_added(kit.add_bytes(as_bytes(data), {"name": name, **options}), name)


@named("ipfs_cat")
def cat(kit: ipfs_kit, cid: Any, offset: int = 0, length: int | None = None) -> dict[str, Any]:
    """A file's bytes."""
    data = kit.read(text(cid, "cid"), offset, length)
    return {"data": data, "size": len(data)}


@named("ipfs_get", "ipget_download_object")
def get(kit: ipfs_kit, cid: Any, path: Any = None, on_bytes: Callable[[int], object] | None = None) -> dict[str, Any]:
    """Writes a file or folder to ``path``, where nothing may be yet."""
    cid = text(cid, "cid")
    to = text(path, "path") if path is not None else cid.rstrip("/").rsplit("/", 1)[-1]
    answer = kit.ask("get", {"path": cid, "to": os.path.abspath(to)}, on_bytes)
    return {**answer, "path": answer["to"]}


@named("get_cache_stats")
def cache_figures(kit: ipfs_kit) -> dict[str, Any]:
    """The cache in figures, with the part of its reads that memory and disk served."""
    stats = kit.ask("cache.stats")
    memory, disk = stats["tiers"][:2]
    reads = memory["hits"] + memory["misses"]
    return {**stats, "hit_rate": (memory["hits"] + disk["hits"]) / reads if reads else 0.0}


@named("prefetch")
def prefetch(kit: ipfs_kit, key: Any) -> dict[str, Any]:
    """Fetches content into memory."""
    return dict(kit.ask("cache.warm", {"cid": text(key, "key"), "to": "memory"}))


@named("move_to_tier")
def move_to_tier(kit: ipfs_kit, key: Any, target_tier: str) -> dict[str, Any]:
    """Moves cached content to ``memory`` or ``disk``."""
    return dict(kit.ask("cache.move", {"cid": text(key, "key"), "to": target_tier}))


@named("clear_cache")
def clear_cache(kit: ipfs_kit, tier: str | None = None) -> dict[str, Any]:
    """Empties ``memory``, ``disk``, or both."""
    return dict(kit.ask("cache.evict", {"all": True, "tier": tier}))


@named("ipfs_ls", "ipfs_ls_path")
def ls(kit: ipfs_kit, path: Any) -> dict[str, Any]:
    """A folder's entries."""
    items = list(pages(kit, "ls", {"path": text(path, "path")}, "skip"))
    return {"items": items, "count": len(items)}


@named("ipfs_stat_path", "ipfs_object_stat")
def stat(kit: ipfs_kit, path: Any) -> dict[str, Any]:
    """What a path is."""
    answer = kit.ask("stat", {"path": text(path, "path")})
    return as_added(answer, answer["name"])


# Pins.


@named("ipfs_add_pin", "ipfs_pin_add", options="pin.add")
def pin_add(kit: ipfs_kit, pin: Any, recursive: bool = True, **options: Any) -> dict[str, Any]:
    """Keeps a CID: on members of the cluster, or here without one."""
    if not recursive:
        raise ValueError("a pin keeps everything below its root; there is no other kind")
    return kit.ask("pin.add", {"cid": text(pin, "pin"), **options})


@named("ipfs_remove_pin", "ipfs_pin_rm", "ipfs_remove_path")
def pin_rm(kit: ipfs_kit, pin: Any, recursive: bool = True) -> dict[str, Any]:
    """Ends a pin."""
    del recursive
    return kit.ask("pin.rm", {"cid": text(pin, "pin")})


@named("ipfs_pin_ls", "ipfs_ls_pin", options="pin.ls")
def pin_ls(kit: ipfs_kit, **options: Any) -> dict[str, Any]:
    """All pins, by CID."""
    pins = {pin["cid"]: pin for pin in pages(kit, "pin.ls", options, "after")}
    return {"pins": pins, "count": len(pins)}


@named("ipfs_get_pinset")
def get_pinset(kit: ipfs_kit) -> dict[str, Any]:
    """Pins that this node holds, and those of the cluster."""
    pins = pin_ls(kit)["pins"]
    node = kit.ask("status")["node"]
    if node is None:
        return {"ipfs": pins, "ipfs_cluster": {}}
    here = {cid: pin for cid, pin in pins.items() if _is_held_by(pin, node)}
    return {"ipfs": here, "ipfs_cluster": pins}


def _is_held_by(pin: dict[str, Any], node: int) -> bool:
    return any(copy["node"] == node and copy["state"] == "pinned" for copy in pin["replicas"])


# Blocks and DAGs.


@named("ipfs_block_get", "block_get")
def block_get(kit: ipfs_kit, cid: Any) -> dict[str, Any]:
    """A block's bytes."""
    answer = kit.ask("block.get", {"cid": text(cid, "cid")})
    return {"data": base64.b64decode(answer["bytes"]), "size": answer["size_bytes"]}


@named("ipfs_block_put", "block_put", options="block.put")
def block_put(kit: ipfs_kit, data: bytes | str, codec: str = "raw", **options: Any) -> dict[str, Any]:
    """Stores bytes as one block."""
    return as_added(
        kit.ask("block.put", {"bytes": base64.b64encode(as_bytes(data)).decode(), "codec": codec, **options}), ""
    )


@named("ipfs_dag_get", "dag_get")
def dag_get(kit: ipfs_kit, path: Any) -> dict[str, Any]:
    """The value at a path."""
    return {"data": kit.ask("dag.get", {"path": text(path, "path")})}


@named("ipfs_dag_put", "dag_put", options="dag.put")
def dag_put(kit: ipfs_kit, data: Any, pin: bool = True, **options: Any) -> dict[str, Any]:
    """Stores a value as one block."""
    return as_added(kit.ask("dag.put", {"value": data, "pin": pin, **options}), "")


@named("add_car_to_ipfs", "load_car", options="dag.import")
def load_car(kit: ipfs_kit, path: Any, **options: Any) -> dict[str, Any]:
    """Takes in a CAR and pins its roots."""
    answer = kit.ask("dag.import", {"path": os.path.abspath(text(path, "path")), **options})
    return {**answer, "cid": answer["roots"][0]["cid"] if answer["roots"] else None}


@named("save_car")
def save_car(kit: ipfs_kit, cid: Any, path: Any) -> dict[str, Any]:
    """Writes a DAG as CAR."""
    return kit.ask("dag.export", {"cid": text(cid, "cid"), "to": os.path.abspath(text(path, "path"))})


# The node and its cluster.


@named("ipfs_id")
def identity(kit: ipfs_kit) -> dict[str, Any]:
    """Who this node is."""
    status = kit.ask("status")
    return {**status, "id": status["peer"], "ID": status["peer"], "Addresses": status["addrs"]}


@named("ipfs_swarm_peers", needs_cluster=True)
@named("ipfs_cluster_ctl_peers_ls", "ipfs_cluster_peers_ls", roles=MEMBERS, needs_cluster=True)
def peers(kit: ipfs_kit) -> dict[str, Any]:
    """The cluster's members."""
    members = kit.ask("node.ls")["items"]
    listed = [{**member, "id": member["peer"], "addresses": member["addrs"]} for member in members]
    return {"peers": listed, "count": len(listed)}


@named(
    "get_cluster_status",
    "ipfs_cluster_status",
    "ipfs_cluster_ctl_status",
    "ipfs_cluster_follow_status",
    "ipfs_cluster_service_status",
    roles=MEMBERS,
    needs_cluster=True,
)
def cluster_status(kit: ipfs_kit, cid: Any = None) -> dict[str, Any]:
    """The cluster at a glance, or one pin with its copies."""
    if cid is not None:
        return kit.ask("pin.status", {"cid": text(cid, "cid")})
    status = kit.ask("status")
    return {**status["view"], "cluster": status["cluster"], "role": status["role"], **peers(kit)}


@named("ipfs_cluster_ctl_health", roles=MEMBERS, needs_cluster=True)
def cluster_health(kit: ipfs_kit) -> dict[str, Any]:
    """How each member is."""
    members = kit.ask("node.ls")["items"]
    health = [{"peer_id": member["peer"], "status": member["liveness"]} for member in members]
    return {"health": health}


@named("ipfs_cluster_ctl_add_pin", roles=MASTERS, needs_cluster=True, options="pin.add")
def cluster_add_pin(
    kit: ipfs_kit,
    path: Any,
    name: str = "",
    metadata: dict[str, str] | None = None,
    replication: int | None = None,
    **options: Any,
) -> dict[str, Any]:
    """Keeps a CID, or a local file or folder, on members."""
    path = text(path, "path")
    options |= {"name": name, "metadata": metadata or {}}
    if replication is not None:
        options |= {"replicas_min": replication, "replicas_max": replication}
    if os.path.exists(path):
        return add(kit, path, **options)
    return kit.ask("pin.add", {"cid": path, **options})


@named("ipfs_cluster_ctl_rm_pin", "ipfs_cluster_ctl_remove_pin", roles=MASTERS, needs_cluster=True)
def cluster_rm_pin(kit: ipfs_kit, pin: Any) -> dict[str, Any]:
    """Ends a pin of the cluster."""
    return kit.ask("pin.rm", {"cid": text(pin, "pin")})


@named("ipfs_cluster_get_pinset", "ipfs_cluster_ctl_get_pinset", roles=MEMBERS, needs_cluster=True)
def cluster_pinset(kit: ipfs_kit) -> dict[str, Any]:
    """All pins of the cluster."""
    answer = pin_ls(kit)
    return {"pins": answer["pins"], "pin_count": answer["count"]}


@named("ipfs_follow_list", "ipfs_follow_ls", "ipfs_follow_info", roles=MEMBERS, needs_cluster=True)
def follow_list(kit: ipfs_kit) -> dict[str, Any]:
    """What this node holds for the cluster."""
    pins = get_pinset(kit)["ipfs"]
    return {"pins": pins, "count": len(pins)}


@named("ipfs_kit_ready")
def ready(kit: ipfs_kit, cluster_name: str | None = None) -> dict[str, Any]:
    """Whether the node does its work."""
    del cluster_name
    health = kit.ask("health")
    in_cluster = kit.ask("status")["cluster"] is not None
    return {
        "ready": health["ready"],
        "ipfs_ready": health["ready"],
        "cluster_ready": in_cluster and health["ready"],
        "reasons": health["reasons"],
    }


@named("check_daemon_status")
def daemon_status(kit: ipfs_kit) -> dict[str, Any]:
    """The node's parts, as the names of other programs."""
    status = kit.ask("status")
    in_cluster = status["cluster"] is not None
    return {
        "daemons": {
            "ipfs": {"running": True},
            "ipfs_cluster_service": {"running": in_cluster and status["role"] == "master"},
            "ipfs_cluster_follow": {"running": in_cluster and status["role"] == "worker"},
        }
    }


@named("submit_cluster_task", "create_task", needs_cluster=True)
def submit_task(
    kit: ipfs_kit,
    task_type: Any,
    payload: dict[str, Any] | None = None,
    priority: int | None = None,
    timeout: float | None = None,
) -> dict[str, Any]:
    """Submits a task of a kind, each run of which may take ``timeout`` seconds.

    The payload has ``cid``, ``program`` and ``args`` as far as the kind needs them, and any field of ``task.run``.
    """
    spec = dict(payload or {})
    run = {key: spec.pop(key) for key in ("program", "args") if key in spec}
    spec["run"] = {"kind": text(task_type, "task_type"), **run}
    if "cid" in spec:
        spec["inputs"] = [spec.pop("cid"), *spec.get("inputs", [])]
    if priority is not None:
        spec["schedule"] = {**spec.get("schedule", {}), "priority": priority}
    if timeout is not None:
        spec["limits"] = {**spec.get("limits", {}), "wall_ms": round(timeout * 1000)}
    return {"task_id": kit.ask("task.run", spec)["id"]}


@named("get_task_status", needs_cluster=True)
def task_status(kit: ipfs_kit, task_id: int | str, wait: bool = False) -> dict[str, Any]:
    """Where a task stands; with ``wait``, once it has ended."""
    task = kit.ask("task.show", {"id": int(task_id)})
    while wait and task["ended_ms"] is None:
        task = kit.ask("task.wait", {"id": task["id"], "within_ms": 1000})
    return {"task_id": task["id"], "status": task["state"], "result": task["result"], "task": task}


@named("cancel_task", needs_cluster=True)
def cancel_task(kit: ipfs_kit, task_id: int | str) -> dict[str, Any]:
    """Ends a task and stops its jobs."""
    task = kit.ask("task.cancel", {"id": int(task_id)})
    return {"task_id": task["id"], "status": task["state"]}


def pages(kit: ipfs_kit, operation: str, request: dict[str, Any], after: str) -> Iterator[Any]:
    """The items of all pages."""
    request = {"limit": PAGE, **request}
    while True:
        page = kit.ask(operation, request)
        yield from page["items"]
        if page["next"] is None:
            return
        request[after] = page["next"]


def as_bytes(data: Any) -> bytes:
    """Bytes or text; anything else is a slip of whoever calls."""
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"data is bytes or text, not {type(data).__name__}")
