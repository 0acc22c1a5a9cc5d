"""The measurements of benches/python_files.sh. The two sides take turns, and the best round of each counts."""

from __future__ import annotations

import argparse
import hashlib
import os
import random
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from typing import BinaryIO, cast

import fsspec
from harness.kits import temporary_home
from harness.nodes import Kubo
from harness.runner import parser_of

from ipfs_kit.filesystem import IPFSKitFileSystem

MIB = 1 << 20
PIECE = 4096
ROUNDS = 3

Opener = Callable[[], BinaryIO]
#: Returns the piece at an offset.
Reader = Callable[[int], bytes]


def random_file(path: Path, mib: int) -> Path:
    with path.open("wb") as file:
        for _ in range(mib):
            file.write(os.urandom(MIB))
    return path


def digest(opener: Opener) -> bytes:
    total = hashlib.sha256()
    with opener() as file:
        while piece := file.read(MIB):
            total.update(piece)
    return total.digest()


def sequential_rate(opener: Opener) -> float:
    """In MB/s, including the time to open the file."""
    started, size = time.perf_counter(), 0
    with opener() as file:
        while piece := file.read(MIB):
            size += len(piece)
    return size / (time.perf_counter() - started) / 1e6


@contextmanager
def by_range(fs: fsspec.AbstractFileSystem, cid: str) -> Iterator[Reader]:
    yield lambda offset: fs.cat_file(cid, offset, offset + PIECE)


@contextmanager
def by_seeking(fs: fsspec.AbstractFileSystem, cid: str) -> Iterator[Reader]:
    def read(offset: int) -> bytes:
        file.seek(offset)
        return file.read(PIECE)

    with fs.open(cid) as file:
        yield read


def random_rate(
    reader: Callable[[], AbstractContextManager[Reader]], content: bytes, options: argparse.Namespace
) -> float:
    """In reads per second, including the time to open the file. Every round and side has the same offsets."""
    offsets = random.Random(0)
    started, count = time.perf_counter(), 0
    with reader() as read:
        while count == 0 or (count < options.reads and time.perf_counter() - started < options.seconds):
            offset = offsets.randrange(len(content) - PIECE)
            assert read(offset) == content[offset : offset + PIECE], f"wrong content at offset {offset}"
            count += 1
    return count / (time.perf_counter() - started)


def compare(what: str, unit: str, ours: Callable[[], float], baseline: str, theirs: Callable[[], float]) -> None:
    own, other = map(max, zip(*((ours(), theirs()) for _ in range(ROUNDS)), strict=True))
    print(f"{what}: ipfskit {own:.1f} {unit}, {baseline} {other:.1f} {unit}, ratio {own / other:.2f}", flush=True)


def sequential(fs: IPFSKitFileSystem, home: Path, mib: int) -> None:
    path = random_file(home / "sequential", mib)
    ours = partial(fs.open, fs.kit.ipfs_add(path)["cid"])
    local = cast(Opener, partial(open, path, "rb"))
    # This also fills the page cache.
    assert digest(ours) == digest(local), "wrong content"
    what = f"sequential read of {mib} MiB"
    compare(what, "MB/s", lambda: sequential_rate(ours), "local file", lambda: sequential_rate(local))


def random_reads(fs: IPFSKitFileSystem, home: Path, mib: int, options: argparse.Namespace) -> None:
    path = random_file(home / f"random-{mib}", mib)
    cid, content, car = fs.kit.ipfs_add(path)["cid"], path.read_bytes(), path.with_suffix(".car")
    kubo = Kubo(options.kubo, home / f"kubo-{mib}")
    try:
        # A CAR gives both sides the same blocks.
        fs.kit.ask("dag.export", {"cid": cid, "to": str(car)})
        kubo.run("dag", "import", car)
        port = kubo.daemon("--offline")
        gateway = fsspec.filesystem("ipfs", gateway_addr=f"http://127.0.0.1:{port}")
        for name, reader in (("cat_file", by_range), ("open, seek and read", by_seeking)):
            ours, theirs = (
                partial(random_rate, partial(reader, side, cid), content, options) for side in (fs, gateway)
            )
            compare(f"4 KiB at random in {mib} MiB, {name}", "reads/s", ours, "ipfsspec", theirs)
    finally:
        kubo.stop()


def main() -> None:
    parser = parser_of("benches/python_files.sh", "--kubo")
    for name, default in (("--mib", 1024), ("--reads", 2000), ("--seconds", 10)):
        parser.add_argument(name, type=int, default=default)
    parser.add_argument("--random-mib", type=int, nargs="+", default=[1, 64])
    options = parser.parse_args()
    with temporary_home() as home:
        fs = IPFSKitFileSystem(home / "node")
        sequential(fs, home, options.mib)
        for mib in options.random_mib:
            random_reads(fs, home, mib, options)


if __name__ == "__main__":
    main()
