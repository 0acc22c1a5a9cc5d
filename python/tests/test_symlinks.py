"""The file system follows links that stay inside their tree, and names the others in an error."""

import os
from pathlib import Path
from typing import Any

import pytest

from ipfs_kit import IPFSError
from ipfs_kit.filesystem import IPFSKitFileSystem

GOOD = {
    "file": "../data/deep/file",
    "directory": "../data/deep/",
    "chain": "./file",
    "through": "directory/file",
    # `..` applies to the directory that the link leads to, not to the text of the path.
    "physical": "directory/../deep//file",
    "escaped": "../data/new\nline",
}
BAD = {
    "absolute": ("/data/deep/file", "is absolute"),
    "escaping": ("../../data/deep/file", "outside the tree"),
    "dangling": ("none", "is dangling"),
    "below-file": ("../data/deep/file/..", "is dangling"),
    "self": ("self", "is a loop"),
    "ping": ("pong", "is a loop"),
    "pong": ("ping", "is a loop"),
    "indirect": ("absolute", "is absolute"),
}


@pytest.fixture(scope="module")
def fs(shared_home: Path) -> IPFSKitFileSystem:
    return IPFSKitFileSystem()


@pytest.fixture(scope="module")
def root(fs: IPFSKitFileSystem, shared_home: Path) -> str:
    tree = shared_home / "tree"
    links = {f"good/{name}": target for name, target in GOOD.items()}
    links |= {f"bad/{name}": target for name, (target, _) in BAD.items()}
    links |= {"up/down/parent": "..", "mutual/a/to-b": "../b", "mutual/b/to-a": "../a"}
    links |= {f"long/{n}": str(n - 1) if n > 1 else "../data/deep/file" for n in range(1, 42)}
    for name in ("data/deep/file", "data/new\nline", "bad/plain.txt", *links):
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        if name in links:
            (tree / name).symlink_to(links[name])
        else:
            (tree / name).write_bytes(b"content")
    return fs.kit.ipfs_add(tree)["cid"]


@pytest.mark.parametrize("name", ["file", "directory/file", "chain", "through", "physical", "escaped"])
def test_a_link_reads_like_its_target(fs: IPFSKitFileSystem, root: str, name: str) -> None:
    path = f"{root}/good/{name}"
    assert fs.cat(path) == fs.open(path).read() == fs.open(path, size=7).read() == b"content"
    assert fs.cat_ranges([path] * 2, [1, -2], [3, None]) == [b"on", b"nt"]
    assert fs.isfile(path) and fs.size(path) == 7 and fs.info(path)["name"] == path
    assert fs.ukey(path) == fs.ukey(f"{root}/data/deep/file")


def test_a_link_to_a_directory_is_a_directory(fs: IPFSKitFileSystem, root: str) -> None:
    path = f"{root}/good/directory"
    info = fs.info(path)
    assert (info["type"], info["islink"], info["destination"]) == ("directory", True, "../data/deep/")
    assert info in fs.ls(f"{root}/good")
    assert fs.ls(path, detail=False) == fs.find(path) == fs.glob(f"{root}/good/*/f*") == [f"{path}/file"]
    assert not fs.exists(f"{path}/none") and not fs.exists(f"{root}/good/file/none")
    for call in (fs.open, fs.cat_file):
        with pytest.raises(IsADirectoryError):
            call(path)


def test_recursive_get_copies_the_targets(fs: IPFSKitFileSystem, root: str, tmp_path: Path) -> None:
    fs.get(f"{root}/good", str(tmp_path / "copy"), recursive=True)
    files = [path for path in (tmp_path / "copy").rglob("*") if not path.is_dir()]
    assert [path.read_bytes() for path in files if not path.is_symlink()] == [b"content"] * len(GOOD)
    assert fs.du(f"{root}/good") == 7 * len(GOOD)


@pytest.mark.parametrize("name", BAD)
def test_other_links_raise_and_are_named(fs: IPFSKitFileSystem, root: str, name: str) -> None:
    link = f"{root}/bad/{name}"
    for path in (link, f"{link}/below"):
        for call in (fs.cat, fs.open, fs.exists, fs.isfile, fs.isdir, fs.ls, fs.find):
            with pytest.raises(OSError, match=f"{link}.*{BAD[name][1]}") as raised:
                call(path)
            assert isinstance(raised.value, IPFSError) and not isinstance(raised.value, FileNotFoundError)
    assert fs.lexists(link)


def test_a_link_that_is_the_root_has_no_tree(fs: IPFSKitFileSystem, root: str) -> None:
    with pytest.raises(OSError, match="outside the tree"):
        fs.cat(fs.kit.ipfs_stat_path(f"{root}/good/file")["cid"])


def test_a_chain_may_have_40_links(fs: IPFSKitFileSystem, root: str) -> None:
    assert fs.cat(f"{root}/long/40") == b"content"
    with pytest.raises(OSError, match="long/41 -> 40"):
        fs.cat(f"{root}/long/41")


def test_a_bad_link_fails_only_the_listings_that_need_it(fs: IPFSKitFileSystem, root: str) -> None:
    assert {os.path.basename(info["name"]) for info in fs.ls(f"{root}/bad") if info["type"] == "link"} == set(BAD)
    assert fs.glob(f"{root}/bad/*.txt") == [f"{root}/bad/plain.txt"]
    for pattern in ("*", "*/*.txt", "**/*.txt"):
        with pytest.raises(OSError, match="bad/absolute"):
            fs.glob(f"{root}/bad/{pattern}")


@pytest.mark.parametrize(("start", "link"), [("up", "parent"), ("up/down", "parent"), ("mutual", "to-a")])
def test_a_directory_cycle_raises(fs: IPFSKitFileSystem, root: str, start: str, link: str) -> None:
    with pytest.raises(OSError, match=f"{link} -> .* is a loop"):
        fs.find(f"{root}/{start}")
    assert fs.isdir(f"{root}/up/down/parent/down/parent")


def test_a_path_without_links_takes_one_request(
    fs: IPFSKitFileSystem, root: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Only the first miss in a directory checks its parents for links.
    assert not fs.exists(f"{root}/data/deep/first")
    requests: list[Any] = []
    send = fs.kit._with_node
    monkeypatch.setattr(fs.kit, "_with_node", lambda work: requests.append(work) or send(work))
    for call, name in ((fs.cat, "file"), (fs.info, "file"), (fs.open, "file"), (fs.exists, "second")):
        requests.clear()
        call(f"{root}/data/deep/{name}")
        assert len(requests) == 1


def test_libraries_read_every_row_or_fail(fs: IPFSKitFileSystem, tmp_path: Path) -> None:
    import duckdb
    import pandas
    import pyarrow.dataset

    for name, rows in (("whole/a", 10), ("broken/a", 10), ("other/b", 5)):
        (tmp_path / name).parent.mkdir()
        pandas.DataFrame({"n": range(rows)}).to_parquet(tmp_path / f"{name}.parquet")
    (tmp_path / "whole/b.parquet").symlink_to("../other/b.parquet")
    (tmp_path / "broken/b.parquet").symlink_to(tmp_path / "other/b.parquet")
    root = fs.kit.ipfs_add(tmp_path)["cid"]
    database = duckdb.connect()
    database.register_filesystem(fs)
    for count in (
        lambda path: len(pandas.read_parquet(f"ipfskit://{path}")),
        lambda path: pyarrow.dataset.dataset(path, filesystem=fs).count_rows(),
        lambda path: database.sql(f"select count(*) from 'ipfskit://{path}/*.parquet'").fetchall()[0][0],
    ):
        assert count(f"{root}/whole") == 15
        with pytest.raises((OSError, duckdb.Error), match="broken/b.parquet"):
            count(f"{root}/broken")
