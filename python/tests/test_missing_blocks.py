"""Content that cannot be read never looks like content that does not exist."""

import asyncio
import io
import os
import pickle
from collections.abc import Callable
from pathlib import Path
from typing import Any

import fsspec
import pytest

from ipfs_kit import IPFSSimpleAPI, _native, errors, ipfs_kit
from ipfs_kit.errors import IPFSConnectionError, IPFSContentNotFoundError, IPFSError
from ipfs_kit.filesystem import IPFSKitFileSystem

ABSENT = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"
Call = Callable[[IPFSKitFileSystem, str], Any]


@pytest.fixture(scope="module")
def fs(shared_home: Path) -> IPFSKitFileSystem:
    return IPFSKitFileSystem()


def add_without(fs: IPFSKitFileSystem, directory: Path, *lost: str) -> str:
    """Adds a directory and removes the root blocks of some of its entries."""
    root = fs.kit.ipfs_add(directory, hidden=True)["cid"]
    blocks = [fs.kit.ipfs_stat_path(f"{root}/{path}")["cid"] for path in lost]
    fs.kit.ask("pin.rm", {"cid": root})
    for block in blocks:
        fs.kit.ask("block.rm", {"cid": block})
    return root


@pytest.fixture(scope="module")
def root(fs: IPFSKitFileSystem, shared_home: Path) -> str:
    for name in ("intact/file", "lost-file", "outer/lost/file"):
        path = shared_home / "tree" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
    (shared_home / "tree/link").symlink_to("outer/lost/file")
    return add_without(fs, shared_home / "tree", "lost-file", "outer/lost")


@pytest.fixture(scope="module")
def holed(fs: IPFSKitFileSystem) -> tuple[str, bytes]:
    """The CID and content of a file whose middle block is missing."""
    content = os.urandom(3 << 20)
    cid = fs.kit.ipfs_add_bytes(content)["cid"]
    blocks = fs.kit.dag_get(cid)["data"]["Links"]
    fs.kit.ask("pin.rm", {"cid": cid})
    fs.kit.ask("block.rm", {"cid": blocks[len(blocks) // 2]["Hash"]["/"]})
    return cid, content


def assert_missing_block(call: Callable[[], Any]) -> None:
    with pytest.raises(OSError) as raised:
        call()
    assert not isinstance(raised.value, FileNotFoundError)
    assert isinstance(raised.value, errors.IPFSMissingBlockError)
    assert (raised.value.code, raised.value.reason) == ("E_NOT_FOUND", "missing_block")


def pickled(value: Any) -> Any:
    return pickle.loads(pickle.dumps(value))


async def collect(levels: Any) -> list[Any]:
    return [level async for level in levels]


METHODS = ("cat", "cat_file", "open", "head", "info", "ls", "size", "exists", "isdir", "isfile", "find", "glob", "du")
CALLS: dict[str, Call] = {
    **{name: lambda fs, path, name=name: getattr(fs, name)(path) for name in METHODS},
    "cat omit": lambda fs, path: fs.cat(path, on_error="omit"),
    "cat list omit": lambda fs, path: fs.cat([path], on_error="omit"),
    "cat_file empty": lambda fs, path: fs.cat_file(path, 1, 1),
    "cat_file suffix": lambda fs, path: fs.cat_file(path, -1),
    "cat_ranges": lambda fs, path: fs.cat_ranges([path] * 2, [0, 1], [1, 2], on_error="raise"),
    "cat_ranges open end": lambda fs, path: fs.cat_ranges([path], [0], [None], on_error="raise"),
    "read": lambda fs, path: fs.open(path, size=5).read(),
    "get": lambda fs, path: fs.get(path, "copy"),
    "get_file": lambda fs, path: fs.get_file(path, io.BytesIO()),
    "walk": lambda fs, path: list(fs.walk(path, on_error="omit")),
    "async walk": lambda fs, path: asyncio.run(collect(fs._walk(path))),
    "glob below": lambda fs, path: fs.glob(f"{path}/*"),
    "lexists": lambda fs, path: fs.lexists(f"{path}/key"),
    "mapper get": lambda fs, path: fs.get_mapper(path).get("key"),
    "mapper contains": lambda fs, path: "key" in fs.get_mapper(path),
    "mapper len": lambda fs, path: len(fs.get_mapper(path)),
    "mapper omit": lambda fs, path: pickled(fs.get_mapper(path)).getitems(["key"], on_error="omit"),
}


@pytest.mark.parametrize("call", CALLS)
def test_a_missing_block_is_an_io_error(fs: IPFSKitFileSystem, root: str, call: str) -> None:
    for path in (ABSENT, f"{root}/lost-file", f"{root}/outer/lost/file", f"{root}/link"):
        assert_missing_block(lambda path=path: CALLS[call](fs, path))


@pytest.mark.parametrize("call", CALLS)
def test_a_stopped_node_is_a_connection_error(tmp_path: Path, call: str) -> None:
    fs = IPFSKitFileSystem(tmp_path / "none", auto_start_daemons=False)
    with pytest.raises(IPFSConnectionError):
        CALLS[call](fs, ABSENT)


def test_a_missing_binary_is_not_a_missing_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("IPFS_KIT_PROGRAM", str(tmp_path / "uninstalled"))
    with pytest.raises(IPFSConnectionError, match="uninstalled"):
        IPFSKitFileSystem(tmp_path / "node").exists(ABSENT)


TRAVERSALS: dict[str, Call] = {
    "ls": lambda fs, root: fs.ls(f"{root}/outer"),
    "find": lambda fs, root: fs.find(f"{root}/outer"),
    "walk": lambda fs, root: list(fs.walk(root)),
    "glob": lambda fs, root: fs.glob(f"{root}/o*/*/file"),
    "glob recursive": lambda fs, root: fs.glob(f"{root}/**/file"),
    "du": lambda fs, root: fs.du(f"{root}/outer"),
    "get": lambda fs, root: fs.get(f"{root}/outer", "copy", recursive=True),
}


@pytest.mark.parametrize("call", TRAVERSALS)
def test_a_listing_is_never_partial(fs: IPFSKitFileSystem, root: str, call: str) -> None:
    assert_missing_block(lambda: TRAVERSALS[call](fs, root))


def test_intact_entries_stay_readable(fs: IPFSKitFileSystem, root: str) -> None:
    assert fs.glob(f"{root}/int*/*") == [f"{root}/intact/file"]
    assert fs.ls(f"{root}/outer", detail=False) == [f"{root}/outer/lost"]
    skipped: list[IPFSError] = []
    assert fs.find(root, on_error=skipped.append) == [f"{root}/intact/file", f"{root}/lost-file"]
    assert [error.reason for error in skipped] == ["missing_block"] * 2


def test_entries_that_the_node_left_unknown_are_fetched(
    fs: IPFSKitFileSystem, root: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    expected = fs.ls(f"{root}/intact")
    ask = fs.kit.ask

    # The node lists like this once its time or byte limit for remote blocks is used up.
    def out_of_time(operation: str, request: dict[str, Any]) -> Any:
        return ask(operation, {**request, "names_only": True} if operation == "ls" else request)

    monkeypatch.setattr(fs.kit, "ask", out_of_time)
    assert fs.ls(f"{root}/intact") == expected
    assert fs.glob(f"{root}/int*/*") == [f"{root}/intact/file"]


@pytest.mark.parametrize("name", ["none", "none/below", "intact/none", "intact/file/below"])
def test_a_nonexistent_path_is_absent(fs: IPFSKitFileSystem, root: str, name: str) -> None:
    path = f"{root}/{name}"
    assert not (fs.exists(path) or fs.lexists(path) or fs.isfile(path) or fs.isdir(path))
    assert fs.find(path) == fs.glob(f"{path}/*") == []
    assert fs.cat([path], on_error="omit") == fs.get_mapper(root).getitems([name], on_error="omit") == {}
    for call in (fs.cat, fs.ls, fs.open, lambda path: fs.cat_file(path, 0, 0)):
        with pytest.raises(FileNotFoundError) as raised:
            call(path)
        assert raised.value.reason == "no_such_path"


def test_a_block_that_is_missing_mid_file(fs: IPFSKitFileSystem, holed: tuple[str, bytes], tmp_path: Path) -> None:
    cid, _ = holed
    assert_missing_block(lambda: fs.cat(cid))
    assert_missing_block(lambda: fs.open(cid).read())
    assert_missing_block(lambda: fs.get_file(cid, tmp_path / "copy"))
    assert not (tmp_path / "copy").exists()


def test_a_failed_download_is_not_cached(fs: IPFSKitFileSystem, holed: tuple[str, bytes], tmp_path: Path) -> None:
    cached = fsspec.filesystem("simplecache", fs=fs, cache_storage=str(tmp_path))
    for _ in range(2):
        with pytest.raises(IPFSError), cached.open(holed[0]) as file:
            file.read()


def test_only_the_ranges_in_a_missing_block_fail(fs: IPFSKitFileSystem, holed: tuple[str, bytes]) -> None:
    cid, content = holed
    starts = [0, len(content) // 2, len(content) - 5]
    first, lost, last = fs.cat_ranges([cid] * 3, starts, [start + 5 for start in starts], max_gap=len(content))
    assert (first, lost.reason, last) == (content[:5], "missing_block", content[-5:])


def test_zarr_fills_only_chunks_that_were_never_written(fs: IPFSKitFileSystem, tmp_path: Path) -> None:
    import zarr

    array = zarr.create_array(str(tmp_path / "a"), shape=(10,), chunks=(2,), dtype="i4", fill_value=0)
    array[:8] = range(1, 9)
    root = add_without(fs, tmp_path / "a", "c/1")
    stored = zarr.open_array(f"ipfskit://{root}", mode="r")
    assert list(stored[4:]) == [5, 6, 7, 8, 0, 0]
    assert_missing_block(lambda: stored[:])


def test_pandas_does_not_skip_a_missing_partition(fs: IPFSKitFileSystem, tmp_path: Path) -> None:
    import pandas

    pandas.DataFrame({"n": [1, 2], "part": ["a", "b"]}).to_parquet(tmp_path / "table", partition_cols=["part"])
    root = add_without(fs, tmp_path / "table", "part=b")
    assert_missing_block(lambda: pandas.read_parquet(f"ipfskit://{root}"))


def test_the_kit_keeps_its_classes_and_adds_the_reason(
    fs: IPFSKitFileSystem, root: str, holed: tuple[str, bytes]
) -> None:
    api = IPFSSimpleAPI()
    for name, reason in (("lost-file", "missing_block"), ("none", "no_such_path")):
        result = fs.kit.ipfs_cat(f"{root}/{name}")
        assert (result["error_type"], result["code"], result["reason"]) == ("content_not_found", "E_NOT_FOUND", reason)
        for call in (api.cat, api.open, api.ls):
            with pytest.raises(IPFSContentNotFoundError) as raised:
                call(f"{root}/{name}")
            assert raised.value.reason == reason
    with pytest.raises(IPFSContentNotFoundError):
        api.open(holed[0]).read()
    assert fs.kit.ipfs_remove_pin(ABSENT)["reason"] is None


def test_exists_of_the_simple_api(root: str) -> None:
    api = IPFSSimpleAPI()
    for path in (ABSENT, f"/ipfs/{ABSENT}/", f"{root}/none", "nonsense"):
        assert not api.exists(path)
    for path in (f"{root}/lost-file", f"{root}/outer/lost/file"):
        with pytest.raises(IPFSContentNotFoundError):
            api.exists(path)


def test_open_of_the_simple_api_does_not_start_a_node_unless_allowed(shared_home: Path) -> None:
    kit = ipfs_kit(ipfs_path=shared_home / "stopped")
    api = IPFSSimpleAPI(ipfs_path=kit.settings.folder, auto_start_daemons=False)
    kit.stop()
    with pytest.raises(IPFSConnectionError):
        api.open(ABSENT)


def test_errors_survive_pickling(fs: IPFSKitFileSystem, root: str) -> None:
    paths = [ABSENT, f"{root}/none", f"{root}/intact", "nonsense"]
    built = [kind("message", "E_X", "hint", True, "why") for kind in (IPFSError, errors.IPFSLinkError)]
    for error in [*fs.cat_ranges(paths, 0, 1), *built]:
        copy = pickled(error)
        assert (type(copy), vars(copy), str(copy)) == (type(error), vars(error), str(error))


@pytest.mark.parametrize(
    ("hint", "expected"), [("`ls` shows what is there", FileNotFoundError), (None, IPFSError)], ids=["path", "block"]
)
def test_a_node_that_sends_no_reason(
    fs: IPFSKitFileSystem, monkeypatch: pytest.MonkeyPatch, hint: str | None, expected: type[Exception]
) -> None:
    def fail(*_: Any) -> None:
        raise errors.of_native(_native.NodeError("not found", "E_NOT_FOUND", "NotFound", hint, False, None))

    monkeypatch.setattr(fs.kit, "ask", fail)
    with pytest.raises(expected) as raised:
        fs.info(f"{ABSENT}/name")
    assert isinstance(raised.value, FileNotFoundError) == (raised.value.reason == "no_such_path") == bool(hint)
