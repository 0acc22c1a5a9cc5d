"""Refuses tables whose log says which data files are current. Reading all files would return deleted and old rows."""

import re
from collections.abc import Iterable, Sequence
from typing import NoReturn

from ..errors import IPFSContentNotFoundError, IPFSValidationError
from ._reader import Reader

#: For each format, a directory at the table's root and a pattern for the files in it.
_LOGS = {
    "Delta Lake": ("_delta_log", r".+"),
    "Iceberg": ("metadata", r"(v?\d+[^/]*\.metadata\.json(\.gz)?|snap-[^/]*\.avro)"),
    "Hudi": (".hoodie", r".+"),
}
#: File ID, write token and commit time. ``add`` omits ``.hoodie`` by default, which leaves only these names.
_HUDI_FILE = re.compile(r"[0-9a-f]{12}(-\d+)?_\d+-\d+-\d+_\d{14,17}\.parquet$")


def check_listing(root: str, listed: Sequence[str], selected: Iterable[str]) -> None:
    """Raises if a selected file belongs to a table whose log is listed. Paths are relative to ``root``."""
    tables = {}
    for name, (directory, file) in _LOGS.items():
        log = re.compile(rf"(|.*/){re.escape(directory)}/{file}")
        tables.update({found[1]: name for found in map(log.fullmatch, listed) if found})
    for path in selected:
        for prefix, name in tables.items():
            if path.startswith(prefix):
                _refuse(f"{root}/{prefix}".rstrip("/"), name)
        if _HUDI_FILE.search(path):
            _refuse(root, "Hudi")


def check_parents(reader: Reader, path: str) -> None:
    """Raises if a directory, or one above it in its path, is the root of a table."""
    while path:
        for directory, _ in _LOGS.values():
            try:
                if reader.ask("stat", {"path": f"{path}/{directory}"})["kind"] != "directory":
                    continue
            except IPFSContentNotFoundError:
                continue
            skip = 0
            while skip is not None:
                page = reader.ask("ls", {"path": f"{path}/{directory}", "skip": skip, "limit": 1000})
                check_listing(path, [f"{directory}/{item['name']}" for item in page["items"]], [""])
                skip = page["next"]
        path = path.rpartition("/")[0]


def _refuse(path: str, name: str) -> NoReturn:
    message = f"{path} is a table in the {name} format, whose files may contain deleted and outdated rows"
    raise IPFSValidationError(message, "E_USAGE", f"export its current rows to plain Parquet with a {name} reader")
