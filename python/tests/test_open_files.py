"""Open files: their read-ahead, and the memory that they share with a local node."""

import contextlib
import os
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ipfs_kit.filesystem import IPFSKitFileSystem

MIB = 1 << 20
CONTENT = os.urandom(24 * MIB + 1)


@pytest.fixture(scope="module")
def fs(shared_home: Path) -> IPFSKitFileSystem:
    return IPFSKitFileSystem()


@pytest.fixture(scope="module")
def cid(fs: IPFSKitFileSystem) -> str:
    return fs.kit.add_bytes(CONTENT, {})["root"]


def shared_buffers() -> list[bytes]:
    buffers = []
    for path in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if "ipfs-kit-read" in os.readlink(path):
                buffers.append(path.read_bytes())
    return buffers


def test_any_reads_equal_slices_also_from_threads(fs: IPFSKitFileSystem, cid: str) -> None:
    def read(seed: int) -> None:
        draw = random.Random(seed)
        with fs.open(cid) as file:
            for _ in range(100):
                at = file.seek(draw.randrange(len(CONTENT) + 9)) if draw.random() < 0.3 else file.tell()
                length = draw.randrange(1 << draw.randrange(23))
                assert file.read(length) == CONTENT[at : at + length], (seed, at, length)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(read, range(8)))


def test_large_reads_pass_through_shared_memory_which_closing_frees(fs: IPFSKitFileSystem, cid: str) -> None:
    assert fs.cat_file(cid, 5, MIB) == CONTENT[5:MIB]
    assert CONTENT[5:MIB] in shared_buffers()
    # A reused buffer still has the earlier bytes after the end of the file.
    assert fs.cat_file(cid, 24 * MIB, 25 * MIB) == CONTENT[-1:]
    files = [fs.open(cid) for _ in range(20)]
    for file in files:
        assert file.read(8 * MIB) == CONTENT[: 8 * MIB]
    assert 64 * MIB < sum(map(len, shared_buffers())) <= 160 * MIB
    for file in files:
        file.close()
    assert len(shared_buffers()) <= 4


@pytest.mark.parametrize("size", [30 * MIB, 1 << 60])
def test_a_stated_size_may_be_too_large(fs: IPFSKitFileSystem, cid: str, size: int) -> None:
    with fs.open(cid, size=size) as file:
        assert file.read() == CONTENT


def test_lines(fs: IPFSKitFileSystem) -> None:
    lines = [b"x" * length + b"\n" for length in (0, 1023, 1024, 40_000, 5)]
    with fs.open(fs.kit.add_bytes(b"".join(lines), {})["root"]) as file:
        assert list(file) == lines


@pytest.mark.parametrize("start_method", ["fork"], indirect=True)
def test_parent_and_child_read_on_after_a_fork(fs: IPFSKitFileSystem, cid: str, start_method: str) -> None:
    with fs.open(cid) as file:
        assert file.read(MIB) + file.read(MIB) == CONTENT[: 2 * MIB]
        if (child := os.fork()) == 0:
            status = 1
            try:
                # Other bytes than the parent's buffers hold.
                status = fs.cat_file(cid, 7, 4 * MIB) != CONTENT[7 : 4 * MIB] or file.read() != CONTENT[2 * MIB :]
            finally:
                os._exit(status)
        assert os.waitpid(child, 0)[1] == 0
        assert file.read() == CONTENT[2 * MIB :]


def test_a_file_below_a_name_keeps_its_version(fs: IPFSKitFileSystem, cid: str) -> None:
    fs.kit.ask("key.gen", {"name": "site"})
    name = fs.kit.ask("name.publish", {"path": cid, "key": "site", "ttl_ms": 0})["name"]
    with fs.open(f"ipns/{name}") as file:
        other = fs.kit.add_bytes(bytes(len(CONTENT)), {})["root"]
        fs.kit.ask("name.publish", {"path": other, "key": "site", "ttl_ms": 0})
        assert file.read() == CONTENT
