"""Reads of files through fsspec, on the node that has them. The two sides take turns, and the best round of each counts."""

import hashlib
import os
import random
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import fsspec
from compare_report import Row
from harness.nodes import IpfsKit
from harness.runner import Network

from ipfs_kit.filesystem import IPFSKitFileSystem

MIB = 1 << 20
PIECE = 4096
ROUNDS = 3
RANDOM_READS = 2000
#: Ends a round of random reads early.
SECONDS_MAX = 5

Opener = Callable[[], Any]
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


def random_rate(reader: Callable[[], AbstractContextManager[Reader]], content: bytes) -> float:
    """In reads per second, including the time to open the file. Every round and side has the same offsets."""
    offsets = random.Random(0)
    started, count = time.perf_counter(), 0
    with reader() as read:
        while count == 0 or (count < RANDOM_READS and time.perf_counter() - started < SECONDS_MAX):
            offset = offsets.randrange(len(content) - PIECE)
            assert read(offset) == content[offset : offset + PIECE], f"wrong content at offset {offset}"
            count += 1
    return count / (time.perf_counter() - started)


def compare(what: str, unit: str, ours: Callable[[], float], baseline: str, theirs: Callable[[], float]) -> Row:
    own, other = map(max, zip(*((ours(), theirs()) for _ in range(ROUNDS)), strict=True))
    return Row(what, unit, own, baseline, other)


def start(network: Network) -> tuple[IpfsKit, IPFSKitFileSystem]:
    node = network.keep(IpfsKit(network.options.program, network.path())).up()
    return node, IPFSKitFileSystem(node.directory, auto_start_daemons=False)


def sequential(network: Network) -> Iterator[Row]:
    (node, fs), mib = start(network), 1024 * network.options.percent // 100
    path = random_file(network.path(), mib)
    ours, local = partial(fs.open, node.add(path)), partial(open, path, "rb")
    os.sync()
    # The node bypasses the page cache for a block that it reads for the first time.
    assert digest(ours) == digest(ours) == digest(ours) == digest(local), "wrong content"
    what = f"Python, warm sequential read of {mib:,} MiB"
    yield compare(what, "MB/s", partial(sequential_rate, ours), "Local file", partial(sequential_rate, local))


def random_reads(network: Network) -> Iterator[Row]:
    (node, fs), kubo = start(network), network.kubo(routing="none")
    gateway = fsspec.filesystem("ipfs", gateway_addr=f"http://127.0.0.1:{kubo.find_port()}")
    for mib in (1, 64):
        path = random_file(network.path(), mib)
        cid, content = node.add(path), path.read_bytes()
        # A CAR gives both sides the same blocks.
        kubo.run("dag", "import", stdin=node.run("dag", "export", cid))
        for name, reader in (("`cat_file`", by_range), ("an open file", by_seeking)):
            ours, theirs = (partial(random_rate, partial(reader, side, cid), content) for side in (fs, gateway))
            yield compare(f"Python, 4 KiB at random in {mib} MiB, {name}", "reads/s", ours, "`ipfsspec`", theirs)
