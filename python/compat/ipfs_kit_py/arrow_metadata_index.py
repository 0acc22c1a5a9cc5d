"""``from ipfs_kit_py.arrow_metadata_index import ArrowMetadataIndex``"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from . import _claims
from ._base import KitClient, result

if TYPE_CHECKING:
    import pyarrow

__all__ = ["ArrowMetadataIndex"]

Filters = str | Sequence[Sequence[Any]] | None

_DEPTH_KEY = "ipfs-kit.index"
_STORED = {"cid", "name", "filename", "tags", "metadata", "properties"}


class ArrowMetadataIndex(KitClient):
    """The metadata index, which has a record for each claim on pinned content. Queries need pyarrow, and raise."""

    @result
    def add(self, record: Mapping[str, Any]) -> dict[str, Any]:
        """Pins ``record["cid"]``, with the record's ``name`` or ``filename``, ``tags``, ``metadata`` and ``properties``.

        An existing claim of that name, or the newest if the record has no name, is ``updated`` and keeps its other
        metadata and options. The node derives all other columns from the content; ``ignored`` lists those given.
        """
        cid, name = record["cid"], record.get("name") or record.get("filename")
        given = {**(record.get("properties") or {}), **(record.get("metadata") or {})}
        metadata = {key: str(value) for key, value in given.items() if value is not None}
        if (tags := record.get("tags")) is not None:
            metadata["tags"] = tags if isinstance(tags, str) else ",".join(tags)
        item = next((item for item in _claims.on(self.kit, cid) if name in (None, item["claim"]["name"])), None)
        if item is None:
            self.kit.ask("pin.add", {"cid": cid, "name": name or "", "metadata": metadata})
        else:
            kept = {key: value for key, value in item["metadata"].items() if (key, value) != (_DEPTH_KEY, "none")}
            _claims.update(self.kit, item, kept | metadata)
        return {"cid": cid, "updated": item is not None, "ignored": sorted(record.keys() - _STORED)}

    def delete_by_cid(self, cid: str) -> bool:
        """Removes the caller's records of a CID from the index, and says if there were any. The content stays pinned."""
        indexed = [item for item in _claims.on(self.kit, cid) if item["metadata"].get(_DEPTH_KEY) != "none"]
        for item in indexed:
            _claims.update(self.kit, item, item["metadata"] | {_DEPTH_KEY: "none"})
        return bool(indexed)

    def get_by_cid(self, cid: str) -> dict[str, Any] | None:
        """The first record of a CID, or ``None`` if it has none."""
        return next(iter(self.query([("cid", "==", cid)], limit=1).to_pylist()), None)

    def query(
        self, filters: Filters = None, columns: Sequence[str] | None = None, limit: int | None = None
    ) -> pyarrow.Table:
        """The records that pass all filters, such as ``[("size_bytes", ">", 5), ("tags", "contains", "raw")]``."""
        return self.kit.index.query(filters, columns, limit)

    def search_text(self, text: str, *, limit: int | None = None) -> pyarrow.Table:
        """The records whose name, path, title, description or tags contain the words."""
        return self.kit.index.query(limit=limit, words=text)

    def count(self, filters: Filters = None) -> int:
        """The number of records that pass the filters."""
        return self.query(filters, ["cid"]).num_rows

    @result
    def publish_index_dag(self) -> dict[str, Any]:
        """Pins a snapshot of the index as Parquet files, whose directory is ``dag_cid``. It needs a cluster."""
        answer = self.kit.ask("index.publish")
        return {**answer, "dag_cid": answer["cid"]}
