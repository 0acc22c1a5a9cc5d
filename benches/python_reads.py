"""How fast content is read from Python, beside the program itself and plain HTTP, all on this machine.

python benches/python_reads.py [MIB]
"""

from __future__ import annotations

import http.client
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from ipfs_kit import daemon
from ipfs_kit.filesystem import IPFSKitFileSystem

#: Bytes of one random read, and how many there are.
PIECE, PIECES = 4096, 2000
#: Bytes of one read in order.
CHUNK = 1 << 20


def best_of(runs: int, work: Callable[[], object]) -> float:
    """Seconds of the fastest run."""
    times = []
    for _ in range(runs):
        begun = time.perf_counter()
        work()
        times.append(time.perf_counter() - begun)
    return min(times)


class Plain(http.client.HTTPConnection):
    """HTTP as any client speaks it, over the node's socket."""

    def __init__(self, folder: Path) -> None:
        super().__init__("localhost")
        self._path = str(folder / "api.sock")

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(self._path)

    def read(self, cid: str, offset: int) -> bytes:
        self.request("GET", f"/api/v1/cat?path={cid}&offset={offset}&length={PIECE}")
        return self.getresponse().read()


def main() -> None:
    size = int(sys.argv[1] if len(sys.argv) > 1 else 1024) << 20
    with tempfile.TemporaryDirectory() as place:
        folder, content = Path(place, "node"), Path(place, "content")
        with content.open("wb") as file:
            for _ in range(size >> 20):
                file.write(os.urandom(1 << 20))
        fs = IPFSKitFileSystem(folder=folder)
        cid = fs.kit.ipfs_add(content)["cid"]
        content.unlink()

        def by_program() -> None:
            command = [daemon.program(), "--folder", str(folder), "cat", cid]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as cat:
                assert cat.stdout is not None
                while cat.stdout.read(CHUNK):
                    pass

        def by_fsspec() -> None:
            with fs.open(cid) as file:
                while file.read(CHUNK):
                    pass

        program, opened = best_of(3, by_program), best_of(3, by_fsspec)
        print(f"in order, {size >> 20} MiB: ipfs-kit cat {size / program / 1e6:.0f} MB/s, ", end="")
        print(f"fsspec {size / opened / 1e6:.0f} MB/s, ratio {program / opened:.2f}")

        offsets = [random.randrange(size - PIECE) for _ in range(PIECES)]
        plain = Plain(folder)
        direct = best_of(3, lambda: [plain.read(cid, offset) for offset in offsets])
        pieces = best_of(3, lambda: [fs.cat_file(cid, offset, offset + PIECE) for offset in offsets])
        print(f"{PIECES} reads of {PIECE} bytes: HTTP {PIECES / direct:.0f}/s, ", end="")
        print(f"fsspec {PIECES / pieces:.0f}/s, ratio {direct / pieces:.2f}")
        fs.kit.stop()


if __name__ == "__main__":
    main()
