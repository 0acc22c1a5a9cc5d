"""The mutable namespace through fsspec. fsspec's own suites are in tests/peers/python_fsspec.sh."""

import contextlib
import multiprocessing
import os
import pickle
import uuid
from pathlib import Path
from typing import Any

import pytest

from ipfs_kit import IPFSError, ipfs_kit
from ipfs_kit._draft import Draft
from ipfs_kit._namespace import Namespace
from ipfs_kit.errors import IPFSConnectionError, IPFSMissingBlockError
from ipfs_kit.filesystem import IPFSKitFileSystem


@pytest.fixture(scope="module")
def kit(shared_home: Path) -> ipfs_kit:
    """Not the default leecher, so a file system finds it only because it is open."""
    return ipfs_kit(ipfs_path=shared_home / "node")


@pytest.fixture
def fs(kit: ipfs_kit) -> IPFSKitFileSystem:
    return IPFSKitFileSystem()


@pytest.fixture
def other(kit: ipfs_kit) -> IPFSKitFileSystem:
    """Another client of the same node."""
    return IPFSKitFileSystem(kit.settings.folder)


@pytest.fixture
def top() -> str:
    return f"files/{uuid.uuid4().hex}"


def revision(kit: ipfs_kit) -> int:
    return max((item["revision"] for item in kit.ask("files.history")["items"]), default=0)


def contents(fs: IPFSKitFileSystem, top: str) -> dict[str, bytes]:
    return {path.removeprefix(f"{top}/"): fs.cat_file(path) for path in fs.find(top)}


def test_a_file_appears_whole_with_the_cid_of_add(fs: IPFSKitFileSystem, kit: ipfs_kit, top: str) -> None:
    path, data = f"{top}/deep/file", os.urandom(3000)
    with fs.open(path, "wb", block_size=1000) as file:
        file.write(data[:2500])
        assert not fs.exists(path)
        file.write(data[2500:])
    assert fs.ukey(path) == kit.add_bytes(data, {"only_hash": True})["root"]
    with pytest.raises(KeyError), fs.open(path, "wb") as file:
        file.write(b"partial")
        raise KeyError
    with fs.open(path, "ab") as file:
        assert file.tell() == len(data)
        file.write(b"more")
    assert fs.cat(path) == data + b"more"


def test_reads_are_current_and_an_open_file_is_not(fs: IPFSKitFileSystem, other: IPFSKitFileSystem, top: str) -> None:
    assert not fs.exists(top)
    other.pipe(f"{top}/a", b"old")
    key = fs.ukey(f"{top}/a")
    with fs.open(f"{top}/a") as file:
        other.pipe({f"{top}/a": b"newer", f"{top}/b": b""})
        assert pickle.loads(pickle.dumps(file)).read() == file.read() == b"old"
    assert contents(fs, top) == {"a": b"newer", "b": b""}
    assert fs.ukey(f"{top}/a") != key


@pytest.mark.parametrize("in_transaction", [False, True])
def test_changes_and_their_errors(fs: IPFSKitFileSystem, top: str, in_transaction: bool) -> None:
    with fs.transaction if in_transaction else contextlib.nullcontext():
        fs.pipe({f"{top}/d/[a]": b"1", f"{top}/d/a": b"2", rf"{top}/d/tab\x09": b"3"})
        refusals: list[tuple[type[Exception], Any, tuple[Any, ...]]] = [
            (FileExistsError, fs.mkdir, (f"{top}/d",)),
            (FileExistsError, fs.makedirs, (f"{top}/d/a", True)),
            (FileExistsError, fs.pipe_file, (f"{top}/d/a", b"", "create")),
            (FileNotFoundError, fs.mkdir, (f"{top}/none/d", False)),
            (FileNotFoundError, fs.rm, (f"{top}/none",)),
            (FileNotFoundError, fs.mv, (f"{top}/none", f"{top}/new/x")),
            (IsADirectoryError, fs.pipe, (f"{top}/d", b"")),
            (IsADirectoryError, fs.rm, (f"{top}/d",)),
            (NotADirectoryError, fs.pipe, (f"{top}/d/a/b", b"")),
            (OSError, fs.rmdir, (f"{top}/d",)),
            (PermissionError, fs.mv, ("bafkqaaa", f"{top}/x")),
            (ValueError, fs.mv, (f"{top}/d", f"{top}/d/inner")),
            (ValueError, fs.pipe, (f"{top}/{'n' * 2000}", b"")),
            (ValueError, fs.pipe, (f"{top}/nul\0", b"")),
        ]
        for expected, call, arguments in refusals:
            with pytest.raises(expected):
                call(*arguments)
        fs.copy(f"{top}/d", f"{top}/copy", recursive=True)
        fs.rm(f"{top}/d/[a]")
        fs.mv(f"{top}/d/t*", f"{top}/moved")
        fs.mv(f"{top}/d", f"{top}/new/e")
        fs.rm(f"{top}/copy/*a*")
        fs.rmdir(f"{top}/copy")
    assert contents(fs, top) == {"new/e/a": b"2", r"moved/tab\x09": b"3"}


def test_the_root_is_a_directory_like_any_other(fs: IPFSKitFileSystem, top: str) -> None:
    name = uuid.uuid4().hex
    fs.pipe(f"{top}/{name}/a", b"1")
    fs.copy(f"{top}/{name}", "files", recursive=True)
    assert fs.cat(f"files/{name}/a") == b"1"
    with pytest.raises(IsADirectoryError):
        fs.pipe("files", b"1")


def test_a_moved_directory_does_not_replace_a_file(fs: IPFSKitFileSystem, top: str) -> None:
    fs.pipe({f"{top}/d/a": b"1", f"{top}/file": b"2"})
    with pytest.raises(NotADirectoryError):
        fs.mv(f"{top}/d", f"{top}/file")
    assert contents(fs, top) == {"d/a": b"1", "file": b"2"}


def test_a_transaction_is_one_root_that_keeps_other_changes(
    fs: IPFSKitFileSystem, other: IPFSKitFileSystem, kit: ipfs_kit, top: str
) -> None:
    fs.pipe({f"{top}/a/old": b"0", f"{top}/b/gone": b"0"})
    directory = top.removeprefix("files")
    kit.ask("files.chmod", {"path": directory, "mode": 0o750})
    kit.ask("files.touch", {"path": directory, "mtime_s": 1000, "mtime_ns": 5})
    with fs.transaction:
        fs.pipe(f"{top}/a/new", b"1")
        fs.rm(f"{top}/b/gone")
        other.pipe(f"{top}/a/theirs", b"2")
        before = revision(kit)
        assert contents(other, top) == {"a/old": b"0", "a/theirs": b"2", "b/gone": b"0"}
        kit.ask("store.gc")
    assert revision(kit) == before + 1
    assert contents(other, top) == {"a/old": b"0", "a/new": b"1", "a/theirs": b"2"}
    # The node builds the same directories when it changes and restores them.
    committed = fs.info(top)
    other.pipe(f"{top}/a/probe", b"")
    other.rm(f"{top}/a/probe")
    assert fs.info(top) == committed and committed["mode"] == 0o750 and committed["mtime"] > 1000


def test_a_failed_transaction_changes_nothing(fs: IPFSKitFileSystem, other: IPFSKitFileSystem, top: str) -> None:
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe(f"{top}/a", b"1")
        raise KeyError
    with pytest.raises(IPFSError, match="still open"), fs.transaction:
        fs.pipe(f"{top}/a", b"1")
        fs.open(f"{top}/b", "wb")
    with pytest.raises(IPFSError, match="E_CONFLICT"), fs.transaction:
        fs.pipe({f"{top}/a": b"1", f"{top}/both": b"ours"})
        other.pipe(f"{top}/both", b"theirs")
    assert contents(fs, top) == {"both": b"theirs"}


@pytest.mark.parametrize("change", ["increment", "create", "move"])
def test_equal_changes_conflict(fs: IPFSKitFileSystem, other: IPFSKitFileSystem, top: str, change: str) -> None:
    fs.pipe(f"{top}/n", b"1")
    with pytest.raises(IPFSError, match="E_CONFLICT"), fs.transaction:
        for name, writer in (("ours", fs), ("theirs", other)):
            if change == "increment":
                writer.pipe(f"{top}/n", b"%d" % (int(writer.cat(f"{top}/n")) + 1))
            elif change == "create":
                writer.open(f"{top}/lock", "xb").close()
            else:
                writer.mv(f"{top}/n", f"{top}/{name}")


def test_a_mapping_reports_a_failed_removal(fs: IPFSKitFileSystem, top: str, tmp_path: Path) -> None:
    mapping = fs.get_mapper(top)
    mapping.clear()
    mapping.update(a=b"1", b=b"2")
    unreachable = IPFSKitFileSystem(tmp_path, auto_start_daemons=False).get_mapper(top)
    for failing, error in ((unreachable, IPFSConnectionError), (fs.get_mapper(fs.ukey(top)), PermissionError)):
        with pytest.raises(error):
            failing.clear()
        with pytest.raises(error):
            del failing["a"]
    del mapping["a"]
    with pytest.raises(KeyError):
        del mapping["a"]
    mapping.clear()
    assert fs.ls(top) == []


@pytest.mark.parametrize("options", [{"use_listings_cache": False}, {"auto_mkdir": True}, {"batch_size": 2}])
def test_options_of_fsspec_do_not_select_another_node(kit: ipfs_kit, options: dict[str, Any]) -> None:
    assert IPFSKitFileSystem(**options).kit is kit


def test_a_commit_merges_again_after_a_late_write(
    fs: IPFSKitFileSystem, other: IPFSKitFileSystem, top: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    fs.mkdir(top)
    replace = Draft._replace

    def late(*arguments: Any) -> bool:
        other.pipe(f"{top}/late", b"2")
        return replace(*arguments)

    monkeypatch.setattr(Draft, "_replace", late)
    with fs.transaction:
        fs.pipe({f"{top}/a": b"1", f"{top}/b": b"1"})
    assert contents(fs, top) == {"a": b"1", "b": b"1", "late": b"2"}


def test_a_transaction_stores_collected_blocks_again(fs: IPFSKitFileSystem, kit: ipfs_kit, top: str) -> None:
    data = os.urandom(10)
    with fs.transaction:
        fs.pipe(f"{top}/a", data)
        directory = fs.ukey(top)
        kit.ask("block.rm", {"cid": directory})
        assert contents(fs, top) == {"a": data}
        kit.ask("block.rm", {"cid": directory})
    assert fs.ukey(top) == directory


def append_in_child(fs: IPFSKitFileSystem, path: str) -> None:
    fs.pipe(path, fs.cat(path) + b" child")


def test_a_child_uses_the_same_node(fs: IPFSKitFileSystem, top: str, start_method: str) -> None:
    fs.pipe(top, b"parent")
    child = multiprocessing.get_context(start_method).Process(target=append_in_child, args=(fs, top))
    child.start()
    child.join()
    assert fs.cat(top) == b"parent child"


def test_reads_try_open_kits_and_then_the_default_leecher(
    fs: IPFSKitFileSystem, kit: ipfs_kit, other: IPFSKitFileSystem, top: str, shared_home: Path
) -> None:
    with ipfs_kit() as leecher:
        on_leecher = leecher.add_bytes(b"leecher", {})["root"]
    on_kit = kit.add_bytes(b"kit", {})["root"]
    fs.pipe(top, b"kit")
    with ipfs_kit(ipfs_path=shared_home / "newer") as newer:
        on_newer = newer.add_bytes(b"second", {})["root"]
        assert [fs.cat(cid) for cid in (on_newer, on_kit, on_leecher)] == [b"second", b"kit", b"leecher"]
        assert not fs.exists(top)
        with pytest.raises(IPFSMissingBlockError):
            other.cat(on_newer)
        sent = pickle.dumps(fs)
        newer.stop()
    assert fs.exists(top)
    # A copy stays with its namespace, and does not start the node of another process.
    with pytest.raises(IPFSConnectionError):
        pickle.loads(sent).exists(top)
    assert pickle.loads(sent).cat(on_kit) == b"kit"


def test_libraries_write_and_see_overwrites(fs: IPFSKitFileSystem, top: str) -> None:
    import duckdb
    import pandas
    import zarr

    database = duckdb.connect()
    database.register_filesystem(fs)
    for value in (1, 2):
        pandas.DataFrame({"n": [value]}).to_parquet(f"ipfskit://{top}/t.parquet")
        assert database.sql(f"select n from 'ipfskit://{top}/t.parquet'").fetchall() == [(value,)]
        array = zarr.create_array(f"ipfskit://{top}/z", shape=4, chunks=2, dtype="i4", overwrite=True)
        array[value * 2 - 2 : value * 2] = value
    assert list(zarr.open_array(f"ipfskit://{top}/z", mode="r")[:]) == [0, 0, 2, 2]


def test_rmdir_keeps_a_file_that_is_written_after_its_check(
    fs: IPFSKitFileSystem, other: IPFSKitFileSystem, top: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    ask = Namespace.ask

    def write_first(namespace: Namespace, operation: str, /, **request: Any) -> Any:
        if operation == "files.rm":
            other.pipe_file(f"{top}/late", b"kept")
        return ask(namespace, operation, **request)

    fs.mkdir(top)
    monkeypatch.setattr(Namespace, "ask", write_first)
    with pytest.raises(OSError, match="not empty"):
        fs.rmdir(top)
    assert contents(fs, top) == {"late": b"kept"}
