"""``from ipfs_kit_py.tiered_cache import TieredCacheManager``"""

from collections.abc import Iterable
from typing import Any

from ipfs_kit import IPFSContentNotFoundError, IPFSValidationError, names

from ._base import KitClient, forward, result

__all__ = ["TieredCacheManager"]


class TieredCacheManager(KitClient):
    """The node's cache. Keys are CIDs, and the tiers are ``memory`` and ``disk``."""

    prefetch = forward("prefetch")
    move_to_tier = forward("move_to_tier")
    get_stats = forward("get_cache_stats")

    def get(self, key: str) -> bytes | None:
        """Reads a file through the cache. ``None`` means that no reachable node has it; other failures are raised."""
        try:
            return self.kit.read(key)
        except IPFSContentNotFoundError:
            return None

    def batch_get(self, keys: Iterable[str]) -> dict[str, bytes | None]:
        """:meth:`get` for each key."""
        return {key: self.get(key) for key in keys}

    def put(self, key: str | None, content: bytes) -> str:
        """Stores a file on this node, unpinned, until garbage collection removes it. Returns its CID.

        ``key`` must be that CID, or ``None``.
        """
        if key is not None and key != (cid := names.add_bytes(self.kit, content, only_hash=True)["cid"]):
            raise IPFSValidationError(f"the content's CID is {cid}, not {key}", "E_USAGE", "pass None as the key")
        return names.add_bytes(self.kit, content, pin=False)["cid"]

    @result
    def batch_delete(self, keys: Iterable[str]) -> dict[str, Any]:
        """Evicts content from both tiers. The result counts the ``blocks`` and ``bytes``."""
        return self._evict({"cid": key} for key in keys)

    @result
    def clear(self, tiers: Iterable[str] | None = None) -> dict[str, Any]:
        """Empties the given tiers, or both. The result counts the ``blocks`` and ``bytes``."""
        return self._evict({"all": True, "tier": tier} for tier in ([None] if tiers is None else tiers))

    def _evict(self, requests: Iterable[dict[str, Any]]) -> dict[str, Any]:
        answers = [self.kit.ask("cache.evict", request) for request in requests]
        return {unit: sum(answer[unit] for answer in answers) for unit in ("blocks", "bytes")}
