"""Directory listings that are complete or fail. fsspec's own ``walk`` treats an unreadable directory as empty."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

from ._tree import Entry, InvalidPathError, Tree, link_error
from .errors import IPFSError, IPFSLinkError

#: Codes of entries that no node can read as a file or directory.
_MALFORMED = frozenset({"E_NOT_UNIXFS", "E_CONTENT", "E_HASH"})

#: A directory's path, subdirectories and files. The last two are lists of names, or map names to details.
Level = tuple[str, Any, Any]
OnError = str | Callable[[Exception], object]


def ls(tree: Tree, path: str, detail: bool) -> list[Any]:
    """Lists a directory. Links that cannot be followed have the type ``link``, and malformed entries ``other``."""
    entry = tree.stat(path)
    children = tree.children(entry) if entry.is_directory else [entry]
    if not detail:
        return [child.path for child in children]
    infos = []
    for child in map(tree.complete, children):
        error = child.error
        if error is not None and not isinstance(error, IPFSLinkError) and error.code not in _MALFORMED:
            raise error
        infos.append(child.info())
    return infos


@dataclass(frozen=True)
class Walk:
    """One traversal, with the options of fsspec's ``walk``."""

    tree: Tree
    topdown: bool
    #: A function receives each error, and the entry is skipped. ``"omit"`` skips only a path that does not exist.
    on_error: OnError
    detail: bool
    #: A glob pattern. Entries that cannot lead to a match are not read, so their errors do not matter.
    pattern: str | None

    def start(self, path: str, maxdepth: int | None) -> Iterator[Level]:
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")
        try:
            entry = self.tree.stat(path)
        except IPFSError as error:
            # An empty result would hide a mistyped CID.
            is_absent = error.reason == "no_such_path" and not isinstance(error, InvalidPathError)
            if not (is_absent and self.on_error == "omit"):
                self._report(error)
            return
        if entry.is_directory:
            yield from self._visit(entry, maxdepth, ())
        else:
            yield self._level(path, {}, {"": entry})

    def _visit(self, directory: Entry, maxdepth: int | None, parents: tuple[str, ...]) -> Iterator[Level]:
        """``parents`` are the real paths of the directories that the traversal is inside."""
        try:
            if any(f"{parent}/".startswith(f"{directory.real_path}/") for parent in parents):
                link = f"{directory.path} -> {directory.destination}"
                raise link_error(directory.path, link, "is a loop: it leads back to a parent directory")
            children = self.tree.children(directory)
        except IPFSError as error:
            self._report(error)
            return
        directories: dict[str, Entry] = {}
        files: dict[str, Entry] = {}
        for child in map(self.tree.complete, filter(self._may_match, children)):
            if child.error is not None:
                self._report(child.error)
            else:
                (directories if child.is_directory else files)[child.path.rpartition("/")[2]] = child
        level = self._level(directory.path, directories, files)
        if self.topdown:
            yield level
        if maxdepth != 1:
            # The caller may have removed names from the level to prune the traversal.
            for name in level[1]:
                yield from self._visit(directories[name], maxdepth and maxdepth - 1, (*parents, directory.real_path))
        if not self.topdown:
            yield level

    def _level(self, path: str, directories: dict[str, Entry], files: dict[str, Entry]) -> Level:
        def describe(entries: dict[str, Entry]) -> Any:
            return {name: entry.info() for name, entry in entries.items()} if self.detail else list(entries)

        return path, describe(directories), describe(files)

    def _may_match(self, entry: Entry) -> bool:
        if self.pattern is None:
            return True
        for name, wanted in zip(entry.path.split("/"), self.pattern.split("/"), strict=False):
            if "**" in wanted:
                break
            if name != wanted and not fnmatchcase(name, wanted):
                return False
        return True

    def _report(self, error: IPFSError) -> None:
        if not callable(self.on_error):
            raise error
        self.on_error(error)
