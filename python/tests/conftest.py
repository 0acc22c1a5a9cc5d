"""Nodes of tests live in a home of their own, and end with it."""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipfs_kit import _running, daemon
from ipfs_kit.filesystem import IPFSKitFileSystem


@pytest.fixture(params=["fork", "spawn"])
def start_method(request: pytest.FixtureRequest) -> str:
    # In a build of the workspace, actix enables tokio's parking_lot feature, whose table of waiting threads can be
    # corrupt after a fork. The wheel is built without it, and `python/test.sh` runs these cases on the wheel.
    if request.param == "fork" and os.environ.get("PYTHON_TESTS_WORKSPACE_BUILD"):
        pytest.skip("the native module of the test build is not safe to fork while a kit is open")
    return str(request.param)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """An empty home, from which commands run."""
    yield from _home(tmp_path, monkeypatch)


@pytest.fixture(scope="module")
def shared_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The same for all tests of a module."""
    with pytest.MonkeyPatch.context() as monkeypatch:
        yield from _home(tmp_path_factory.mktemp("home"), monkeypatch)


def _home(path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    for name in [name for name in os.environ if name.startswith("IPFS_KIT_") and name != "IPFS_KIT_PROGRAM"]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(path))
    monkeypatch.setenv("XDG_STATE_HOME", str(path / "state"))
    monkeypatch.chdir(path)
    # fsspec keeps file systems, and with them the node of another home.
    IPFSKitFileSystem.clear_instance_cache()
    yield path
    # A later file system would use these kits, and start their nodes again.
    for kit in _running.kits():
        if kit.settings.folder.is_relative_to(path):
            kit.close()
    for socket in path.glob("**/api.sock"):
        if pid := node_at(socket.parent):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def node_at(folder: Path) -> int | None:
    """The process of the node that runs there."""
    return daemon.process_of(folder)
