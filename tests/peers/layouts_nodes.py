"""A cluster whose workers are smaller than its content."""

import hashlib
import itertools
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from harness.nodes import Node, OwnPeer, listen_options, wait_for
from harness.runner import Network

MIB = 1 << 20
STEP_SECONDS_MAX = 1800


def digest_of_output(node: Node, *arguments: str) -> str:
    with node.background(*arguments) as process:
        assert process.stdout
        digest = hashlib.file_digest(process.stdout, "sha256").hexdigest()
        assert process.wait() == 0, f"{arguments} failed"
    return digest


def large_file(path: Path, mib: int) -> str:
    """Writes random bytes, and returns their digest."""
    digest = hashlib.sha256()
    with path.open("wb") as output:
        for _ in range(mib):
            digest.update(chunk := os.urandom(MIB))
            output.write(chunk)
    return digest.hexdigest()


class Cluster:
    """One master, and workers in a zone each. No node caches, so every read reaches the holders."""

    def __init__(
        self, network: Network, workers: int, capacity_bytes: int, repair_grace: str = "1h", timeout: str = "30s"
    ) -> None:
        self.network, self.capacity_bytes = network, capacity_bytes
        self.settings = {
            "IPFS_KIT_CACHE_MAX": "0B",
            "IPFS_KIT_CACHE_DISK_MAX": "0B",
            "IPFS_KIT_CACHE_PREFETCH": "0B",
            "IPFS_KIT_CLUSTER_HEARTBEAT": "250ms",
            "IPFS_KIT_IPFS_TIMEOUT": timeout,
            "IPFS_KIT_CLUSTER_LEASE": "3s",
            "IPFS_KIT_CLUSTER_REPAIR_GRACE": repair_grace,
        }
        self.master = self.start("m1", "--role", "master")
        self.numbers = itertools.count(1)
        self.workers: list[OwnPeer] = []
        for _ in range(workers):
            self.add_worker()

    def init(self, name: str, *init: str) -> OwnPeer:
        options = [*listen_options(), "--name", name, "--zone", name, "--storage-max", f"{self.capacity_bytes}B"]
        node = self.network.keep(OwnPeer(self.network.options.program, self.network.path(), *options, *init))
        node.environment |= self.settings
        node.timeout_seconds = STEP_SECONDS_MAX
        return node

    def start(self, name: str, *init: str) -> OwnPeer:
        node = self.init(name, *init)
        wait_for(f"{name} joins", node.up().has_joined)
        return node

    def restore(self, backup: Path) -> None:
        """Replaces the master, and brings the workers back one after the other."""
        for node in self.master, *self.workers:
            node.kill()
        self.master = self.init(f"m{next(self.numbers)}", "--role", "master")
        self.master.run("cluster", "restore", backup)
        self.master.up()
        for worker in self.workers:
            self.rejoin(worker)

    def rejoin(self, worker: OwnPeer) -> None:
        worker.run("cluster", "rejoin", "--join", self.master.text("-q", "cluster", "token", "create"))
        wait_for("the worker returns", worker.up().has_joined)

    def add_worker(self) -> OwnPeer:
        self.workers.append(self.start(f"w{next(self.numbers)}", *self.master.join_options("worker")))
        return self.workers[-1]

    def pin(self, cid: str) -> dict[str, Any]:
        return self.master.json("pin", "status", cid)

    def layouts(self, cid: str) -> list[tuple[str, int | None]]:
        """The code of each layout, and how many failures it tolerates."""
        return [(layout["code"], layout.get("tolerates")) for layout in self.pin(cid).get("layouts", [])]

    def wait_for_layout(self, cid: str, code: str, tolerates: int | None) -> None:
        """Waits until it is all that keeps the pin."""

        def is_reached() -> bool:
            return self.layouts(cid) == [(code, tolerates)] and self.pin(cid).get("split", False)

        wait_for(f"{cid} is kept as {code} and tolerates {tolerates}", is_reached, STEP_SECONDS_MAX / 10, 0.3)

    def stored_bytes(self, field: str = "block_bytes", nodes: Sequence[OwnPeer] = ()) -> int:
        """What these nodes, or all that run, have after a garbage collection."""
        running = [node for node in nodes or [self.master, *self.workers] if node.is_running()]
        for node in running:
            node.run("store", "gc", check=False)
        return sum(node.json("store", "stat")[field] for node in running)

    def away(self) -> int:
        return sum(member["away"] for member in self.master.json("node", "ls"))

    @contextmanager
    def without(self, *workers: OwnPeer) -> Iterator[None]:
        for worker in workers:
            worker.kill()
        yield
        for worker in workers:
            worker.up()
        wait_for("all workers are back", lambda: self.away() == 0)
