"""For tests in which the Python package starts the nodes: an isolated home directory, and a cluster in it."""

import os
import signal
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest import mock

from harness.nodes import clean_environment, free_port
from ipfs_kit import _running, daemon, ipfs_kit
from ipfs_kit.filesystem import IPFSKitFileSystem

READY_SECONDS = 60


@contextmanager
def isolated(home: Path) -> Iterator[Path]:
    """Makes `home` the home directory of this process. The nodes in it are killed at the end."""
    environment = clean_environment() | {"HOME": str(home), "XDG_STATE_HOME": str(home / "state")}
    if program := os.environ.get("IPFS_KIT_PROGRAM"):
        environment["IPFS_KIT_PROGRAM"] = program
    # fsspec keeps file systems, and with them the node of another home.
    IPFSKitFileSystem.clear_instance_cache()
    with mock.patch.dict(os.environ, environment, clear=True):
        try:
            yield home
        finally:
            # A later file system would use these kits, and start their nodes again.
            for kit in _running.kits():
                if kit.settings.folder.is_relative_to(home):
                    kit.close()
            for address in home.glob("**/api.sock"):
                kill(address.parent)


@contextmanager
def temporary_home() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as directory, isolated(Path(directory)) as home:
        yield home


def kill(directory: Path) -> None:
    if pid := daemon.process_of(directory):
        with suppress(ProcessLookupError):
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
    flags = ["--role", role, "--name", name, "--listen", f"127.0.0.1:{free_port()}"]
    daemon.run(["--folder", str(home / name), "init", *flags, *(["--join", "-"] if token else [])], token)
    return ipfs_kit(role=role, ipfs_path=home / name)
