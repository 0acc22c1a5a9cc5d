"""The index and the cluster's other tables, in Arrow.

pyarrow uses the node's answer where it lies, and hands it on to Polars or DuckDB by the C data interface.
"""

from __future__ import annotations

import datetime
import json
import numbers
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import pyarrow

NAMES = ("content", "pins", "placements", "nodes", "tasks", "events")
_TESTS = ("==", "!=", "<", "<=", ">", ">=", "in", "contains", "starts-with", "ends-with", "is-null")

#: Answers a request with an Arrow IPC stream.
Fetch = Callable[[str], bytes]


class Table:
    """One table, of which nothing has been fetched yet."""

    def __init__(self, fetch: Fetch, name: str) -> None:
        self._fetch = fetch
        self.name = name

    def query(
        self,
        filters: str | Sequence[Sequence[Any]] | None = None,
        columns: str | Sequence[str] | None = None,
        limit: int | None = None,
        *,
        words: str = "",
        sort: str | Sequence[str] | None = None,
        local: bool = False,
    ) -> pyarrow.Table:
        """The rows that pass; a failure is raised.

        :param filters: A text such as ``"size_bytes > 1MiB or tags contains raw"``, or tuples such as
            ``("size_bytes", ">", 5)``, all of which must hold.
        :param words: Parts of the name, path, title, description or tags.
        :param sort: Columns; ``-size_bytes`` puts the largest first.
        :param local: Only what this node holds.
        """
        try:
            import pyarrow.ipc
        except ImportError as error:
            raise ImportError("tables need pyarrow: pip install pyarrow") from error
        query = {
            "where": filters if isinstance(filters, str) else " and ".join(_term(*term) for term in filters or ()),
            "columns": _names(columns),
            "limit": limit,
            "words": words,
            "sort": _names(sort),
            "local": local,
        }
        stream = self._fetch(json.dumps({"table": self.name, "query": query}))
        table = pyarrow.ipc.open_stream(pyarrow.py_buffer(stream)).read_all()
        if int(table.schema.metadata[b"undescribed"]) and not local:
            warnings.warn("some records lack blocks, rows and entries so far; see index_flush()", stacklevel=2)
        return table

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        return self.query().__arrow_c_stream__(requested_schema)

    def __repr__(self) -> str:
        return f"<table {self.name}>"


class Tables(Mapping[str, "pyarrow.Table"]):
    """``tables["pins"]`` fetches a whole table, :meth:`query` a part of one."""

    def __init__(self, fetch: Fetch) -> None:
        self._fetch = fetch

    def query(self, name: str, *args: Any, **arguments: Any) -> pyarrow.Table:
        """See :meth:`Table.query`."""
        if name not in self:
            raise KeyError(f"there is no table {name!r}; there are {', '.join(NAMES)}")
        return Table(self._fetch, name).query(*args, **arguments)

    __getitem__ = query

    def __contains__(self, name: object) -> bool:
        return name in NAMES

    def __iter__(self) -> Iterator[str]:
        return iter(NAMES)

    def __len__(self) -> int:
        return len(NAMES)

    def __repr__(self) -> str:
        return f"<tables {', '.join(NAMES)}>"


def _names(names: str | Sequence[str] | None) -> str:
    return names if isinstance(names, str) else ",".join(names or ())


def _term(column: str, test: str, value: Any = None) -> str:
    test = test.replace("_", "-")
    if test not in _TESTS:
        raise ValueError(f"there is no test {test!r}; there are {' '.join(_TESTS)}")
    if test == "is-null":
        return f"{'not ' if value is False else ''}{_literal(column)} is-null"
    return f"{_literal(column)} {test} {_literal(value)}"


def _literal(value: Any) -> str:
    if value is None:
        raise ValueError("nothing compares with None; use is-null")
    if isinstance(value, (list, tuple, set, frozenset)):
        return f"({', '.join(map(_literal, value))})"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, datetime.datetime):
        return str(round(value.timestamp() * 1000))
    if isinstance(value, (numbers.Number, datetime.date)):
        return str(value)
    return "'" + str(value).replace("'", "''") + "'"
