"""Ranges, file objects and paths that are not files, as fsspec's callers pass them."""

import io
import itertools
from pathlib import Path
from typing import Any

import numpy
import pytest

from ipfs_kit import IPFSValidationError, filesystem
from ipfs_kit.filesystem import IPFSKitFileSystem

DIGITS, LETTERS = b"0123456789", b"abcdefghij"


@pytest.fixture(scope="module")
def fs(shared_home: Path) -> IPFSKitFileSystem:
    return IPFSKitFileSystem()


@pytest.fixture(scope="module")
def root(fs: IPFSKitFileSystem, shared_home: Path) -> str:
    (shared_home / "tree/below").mkdir(parents=True)
    (shared_home / "tree/digits").write_bytes(DIGITS)
    (shared_home / "tree/below/letters").write_bytes(LETTERS)
    return fs.kit.ipfs_add(shared_home / "tree")["cid"]


@pytest.mark.parametrize("sequence", [list, tuple, numpy.array])
def test_nested_ranges_in_any_sequence(fs: IPFSKitFileSystem, root: str, sequence: Any) -> None:
    paths = sequence([f"{root}/digits"] * 2)
    assert fs.cat_ranges(paths, sequence([0, 2]), sequence([10, 4])) == [DIGITS, b"23"]
    assert fs.cat_ranges(paths, numpy.uint8(1), sequence([2, -1])) == [b"1", b"12345678"]
    assert fs.cat_ranges(paths, numpy.array(8), None) == [b"89", b"89"]
    assert fs.cat_ranges(sequence([]), sequence([]), sequence([])) == []


@pytest.mark.parametrize(("offsets", "merged"), [([5, 0, 12, 2, 10], 100), ([5, 0, 12, 2], 3), ([None, -20, -3, 8], 3)])
def test_ranges_equal_slices(
    fs: IPFSKitFileSystem, root: str, monkeypatch: pytest.MonkeyPatch, offsets: list[int | None], merged: int
) -> None:
    monkeypatch.setattr(filesystem, "MERGED", merged)
    files = {f"ipfskit://{root}/digits": DIGITS, f"{root}/below/letters": LETTERS}
    ranges = list(itertools.product(offsets, offsets, files))
    starts, ends, paths = zip(*ranges, strict=True)
    assert fs.cat_ranges(paths, starts, ends, max_gap=1) == [files[path][start:end] for start, end, path in ranges]


def test_failed_ranges_are_returned_or_raised(fs: IPFSKitFileSystem, root: str) -> None:
    paths = [f"{root}/none", f"{root}/digits", root]
    for end in (0, 2, None):
        absent, read, directory = fs.cat_ranges(paths, 0, end)
        assert isinstance(absent, FileNotFoundError) and isinstance(directory, IsADirectoryError)
        assert read == DIGITS[:end]
        with pytest.raises(FileNotFoundError):
            fs.cat_ranges(paths, 0, end, on_error="raise")
    with pytest.raises(ValueError, match="starts has 2 values for 3 paths"):
        fs.cat_ranges(paths, [0, 1], 2)
    with pytest.raises(TypeError):
        fs.cat_ranges(root, 0, 1)


def test_a_directory_is_not_an_empty_file(fs: IPFSKitFileSystem, root: str) -> None:
    for call in (
        fs.open,
        fs.cat,
        fs.tail,
        fs.read_text,
        lambda path: fs.cat_file(path, -1),
        lambda path: fs.open(path, size=1).read(),
        lambda path: fs.get_file(path, io.BytesIO()),
    ):
        with pytest.raises(IsADirectoryError) as raised:
            call(f"{root}/below")
        assert isinstance(raised.value, IPFSValidationError)
    assert fs.get_mapper(root).get("below") is None


@pytest.mark.parametrize("path", ["nonsense", "ipfskit://nonsense/below", "", "/", "bafy"])
def test_a_path_without_a_cid_does_not_exist(fs: IPFSKitFileSystem, path: str) -> None:
    assert not (fs.exists(path) or fs.lexists(path) or fs.isfile(path) or fs.isdir(path))
    for call in (fs.info, fs.cat_file, fs.find):
        with pytest.raises(FileNotFoundError) as raised:
            call(path)
        assert isinstance(raised.value, IPFSValidationError)


def test_get_file_writes_into_a_file_object(fs: IPFSKitFileSystem, root: str) -> None:
    file = io.BytesIO()
    fs.get_file(f"{root}/digits", file)
    fs.get_file(f"{root}/below/letters", None, outfile=file)
    assert file.getvalue() == DIGITS + LETTERS


def test_walk_keeps_the_options_of_fsspec(fs: IPFSKitFileSystem, root: str) -> None:
    top, below = (root, ["below"], ["digits"]), (f"{root}/below", [], ["letters"])
    assert list(fs.walk(root)) == [top, below]
    assert list(fs.walk(root, topdown=False)) == [below, top]
    assert list(fs.walk(root, maxdepth=1)) == [top]
    levels = fs.walk(root)
    next(levels)[1].clear()
    assert list(levels) == []
    with pytest.raises(FileNotFoundError):
        list(fs.walk(f"{root}/none", on_error="raise"))
