"""Nodes on loopback for the scripts that test the Python file system."""

from __future__ import annotations

import os
import signal
import socket
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

from ipfs_kit import _running, daemon, ipfs_kit
from ipfs_kit.filesystem import IPFSKitFileSystem

READY_SECONDS = 60


@contextmanager
def isolated() -> Iterator[Path]:
    """An empty home directory. The nodes in it are killed at the end."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("IPFS_KIT_")}
    with tempfile.TemporaryDirectory() as home:
        variables = {"HOME": home, "XDG_STATE_HOME": f"{home}/state", "IPFS_KIT_PROGRAM": daemon.program()}
        with mock.patch.dict(os.environ, kept | variables, clear=True):
            try:
                yield Path(home)
            finally:
                for kit in _running.kits():
                    kit.close()
                IPFSKitFileSystem.clear_instance_cache()
                for address in Path(home).glob("*/api.sock"):
                    kill(address.parent)


def kill(directory: Path) -> None:
    if pid := daemon.process_of(directory):
        os.kill(pid, signal.SIGKILL)
        daemon.wait_until(lambda: daemon.process_of(directory) is None, READY_SECONDS, "the node does not exit")


def cluster(home: Path) -> list[ipfs_kit]:
    """A master and two workers."""
    master = member(home, "master", "master")
    tokens = {name: master.ask("cluster.token.create", {"role": "worker"})["token"] for name in ("w1", "w2")}
    kits = [master, *(member(home, name, "worker", token) for name, token in tokens.items())]

    def is_complete() -> bool:
        return all((kit.ask("status")["view"] or {}).get("alive") == len(kits) for kit in kits)

    daemon.wait_until(is_complete, READY_SECONDS, "the workers do not join")
    return kits


def member(home: Path, name: str, role: str, token: str = "") -> ipfs_kit:
    """Creates a cluster, or joins one with `token`."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        flags = ["--role", role, "--name", name, "--listen", f"127.0.0.1:{probe.getsockname()[1]}"]
    daemon.run(["--folder", str(home / name), "init", *flags, *(["--join", "-"] if token else [])], token)
    return ipfs_kit(role=role, ipfs_path=home / name)
