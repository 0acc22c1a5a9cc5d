"""DuckDB queries a Parquet file over HTTP ranges. Run by clients.sh with the argument PROGRAM."""

import sys
from pathlib import Path

import duckdb
from clients_node import expect, workspace

ROWS = "SELECT range AS id, range % 7 AS kind, md5(range::VARCHAR) AS padding FROM range(300000)"
QUERY = "SELECT kind, count(*), sum(id) FROM '{}' WHERE id >= 100000 GROUP BY kind ORDER BY kind"


def main(program):
    with workspace(program) as (work, node):
        # The extension comes from the installed package, never from DuckDB's server.
        config = {"autoinstall_known_extensions": False, "extension_directory": str(work), "threads": 2}
        database = duckdb.connect(config=config)
        (httpfs,) = Path(sys.prefix).rglob("httpfs.duckdb_extension")
        database.execute(f"LOAD '{httpfs}'")

        def sql(statement):
            return database.execute(statement).fetchall()

        table = work / "table.parquet"
        sql(f"COPY ({ROWS}) TO '{table}' (ROW_GROUP_SIZE 50000)")
        expected = sql(QUERY.format(table))
        expect("the local query has a row for each kind", len(expected), 7)
        node.up()
        cid = node.add({table.name: table.read_bytes()})
        url = f"http://127.0.0.1:{node.port}/ipfs/{cid}/{table.name}"
        expect("the query over HTTP has the same result", sql(QUERY.format(url)), expected)

        # A request is logged when its response ends, so only a stopped node has logged them all.
        node.stop()
        reads = [request for request in node.logged("request") if request["method"] == "GET"]
        expect(f"all {len(reads)} GET requests got 206", {request["status"] for request in reads}, {206})
        sent, size = sum(request["bytes"] for request in reads), table.stat().st_size
        expect(f"they read less than half of the file: {sent} of {size} bytes", 0 < sent < size / 2, True)


if __name__ == "__main__":
    main(*sys.argv[1:])
