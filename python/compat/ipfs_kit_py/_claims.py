"""Changes the metadata of a pin and keeps its other options, which ``pin.add`` alone would reset."""

from collections.abc import Mapping
from typing import Any

from ipfs_kit import IPFSError, ipfs_kit

_PAGE_MAX = 1000
_KEPT = ("name", "replicas_min", "replicas_max", "constraint", "expires_ms", "direct")


def on(kit: ipfs_kit, cid: str) -> list[dict[str, Any]]:
    """The caller's claims on a CID, newest first."""
    page = kit.ask("claim.ls", {"cids": [cid], "limit": _PAGE_MAX})
    if page["count"] > len(page["items"]):
        raise IPFSError(f"{cid} has more than {_PAGE_MAX} claims", "E_USAGE", "change them with pin_add()")
    return page["items"]


def update(kit: ipfs_kit, item: Mapping[str, Any], metadata: Mapping[str, str]) -> None:
    """Replaces the metadata of one item of :func:`on`."""
    options = {key: item["claim"][key] for key in _KEPT if key in item["claim"]}
    kit.ask("pin.add", {"cid": item["cid"], **options, "metadata": dict(metadata)})
