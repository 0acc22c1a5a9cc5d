"""Three engines read the index from two sources, and all agree with the node's own search."""

from __future__ import annotations

import io
import re
from collections.abc import Iterator
from pathlib import Path

import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest

from ipfs_kit import ipfs_kit
from ipfs_kit.errors import IPFSError

KEY = ["root", "path", "name"]

#: The same for the node, DuckDB, Polars and pyarrow.
QUERIES = [
    (
        "size_bytes >= 40 and mime_type == text/csv",
        "size_bytes >= 40 and mime_type = 'text/csv'",
        (pl.col("size_bytes") >= 40) & (pl.col("mime_type") == "text/csv"),
        lambda _: (pc.field("size_bytes") >= 40) & (pc.field("mime_type") == "text/csv"),
    ),
    (
        "not rows < 5 or kind in (directory, symlink)",
        "not rows < 5 or kind in ('directory', 'symlink')",
        ~(pl.col("rows") < 5) | pl.col("kind").is_in(["directory", "symlink"]),
        lambda _: ~(pc.field("rows") < 5) | pc.field("kind").isin(["directory", "symlink"]),
    ),
    (
        "tags contains odd",
        "list_contains(tags, 'odd')",
        pl.col("tags").list.contains("odd"),
        lambda table: pc.match_substring_regex(pc.binary_join(table["tags"], " "), r"\bodd\b"),
    ),
    (
        "metadata.title ends-with 7 or path starts-with part-1",
        "ends_with(metadata.title, '7') or starts_with(path, 'part-1')",
        pl.col("metadata").struct.field("title").str.ends_with("7") | pl.col("path").str.starts_with("part-1"),
        lambda _: pc.ends_with(pc.field("metadata", "title"), "7") | pc.starts_with(pc.field("path"), "part-1"),
    ),
    (
        "properties.site == s1 and rows is-null",
        "properties['site'] = 's1' and rows is null",
        pl.col("properties")
        .cast(pl.List(pl.Struct({"key": pl.String, "value": pl.String})))
        .list.eval((pl.element().struct.field("key") == "site") & (pl.element().struct.field("value") == "s1"))
        .list.any()
        & pl.col("rows").is_null(),
        lambda table: pc.and_(
            pc.equal(pc.map_lookup(table["properties"], "site", "first"), "s1"), pc.is_null(table["rows"])
        ),
    ),
]


@pytest.fixture(scope="module")
def kit(shared_home: Path) -> Iterator[ipfs_kit]:
    """A master whose index has had changes and ends since its first flush, with the catalogue as files."""
    kit = ipfs_kit(role="master", ipfs_path=shared_home / "master")
    parts = shared_home / "parts"
    parts.mkdir()
    roots = []
    for n in range(30):
        parts.joinpath(f"part-{n}.csv").write_text("a,b\n" + "1,2\n" * n)
        said = {"title": f"note {n}", "site": f"s{n % 3}", "tags": "raw,odd" if n % 2 else "oddly"}
        roots.append(kit.add_bytes(b"x" * n, {"name": f"it's {n}.txt", "metadata": said})["root"])
    pq.write_table(pa.table({"n": range(9)}), parts / "numbers")
    kit.ask("add", {"path": str(parts), "metadata": {"ipfs-kit.index": "all"}})
    kit.ask("index.flush")
    kit.ask("pin.rm", {"cid": roots[1]})
    kit.ask("pin.add", {"cid": roots[7], "name": "it's 7.txt"})
    kit.ask("pin.add", {"cid": roots[4], "name": "again", "metadata": {"tags": "odd"}})
    kit.ask("get", {"path": kit.ask("index.publish")["cid"], "to": str(shared_home / "catalogue")})
    yield kit
    kit.stop()


@pytest.mark.parametrize(("where", "sql", "expression", "mask"), QUERIES, ids=[query[0] for query in QUERIES])
def test_all_answer_alike(kit: ipfs_kit, shared_home: Path, where, sql, expression, mask) -> None:
    def keys(rows: list[dict[str, object]]) -> list[tuple[object, ...]]:
        return sorted(tuple(row[column] for column in KEY) for row in rows)

    expected = keys(kit.ask("index.find", {"where": where})["items"])
    files = [str(file) for file in shared_home.glob("catalogue/*.parquet")]
    stream = kit.tables["content"]
    assert 0 < len(expected) < stream.num_rows
    assert keys(kit.index.query(where).to_pylist()) == expected
    for relation in (duckdb.read_parquet(files), duckdb.from_arrow(stream)):
        assert sorted(relation.filter(sql).select(*KEY).fetchall()) == expected
    for frame in (pl.scan_parquet(files), pl.DataFrame(kit.index).lazy()):
        assert sorted(frame.filter(expression).select(KEY).collect().rows()) == expected
    for table in (pq.read_table(files), stream):
        assert keys(table.filter(mask(table)).to_pylist()) == expected


def test_a_table_is_not_copied_on_its_way(kit: ipfs_kit) -> None:
    before = pa.total_allocated_bytes()
    table = kit.index.query(columns=["size_bytes"])
    assert pa.total_allocated_bytes() <= before
    handed = pa.RecordBatchReader.from_stream(table).read_all()
    assert handed[0].chunk(0).buffers()[1].address == table[0].chunk(0).buffers()[1].address


def test_filters_may_be_tuples_and_errors_are_raised(kit: ipfs_kit) -> None:
    filters = [("name", "in", ["it's 3.txt", "numbers"]), ("pinned", "==", True), ("blocks", "is_null", False)]
    assert kit.index.query(filters, ["rows"], sort="name").to_pydict() == {"rows": [None, 9]}
    with pytest.raises(IPFSError, match="no column"):
        kit.index.query("colour == red")


def test_every_table_is_the_same_in_every_format(kit: ipfs_kit, tmp_path: Path) -> None:
    for name, table in kit.tables.items():
        written = {}
        for form in ("parquet", "csv", "jsonl"):
            kit.ask("index.export", {"table": name, "format": form, "to": str(tmp_path / f"{name}.{form}")})
            written[form] = tmp_path.joinpath(f"{name}.{form}").read_bytes()
        assert pq.read_table(io.BytesIO(written["parquet"])).shape == table.shape
        assert pl.read_csv(written["csv"], infer_schema=False).shape == table.shape
        assert len(written["jsonl"].splitlines()) == table.num_rows


def test_every_example_runs(home: Path) -> None:
    page = Path(__file__).parents[1].joinpath("catalogue.md").read_text()
    exec("\n".join(re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL)), {})
