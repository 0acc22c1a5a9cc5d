"""Nodes of tests live in a home of their own, and end with it."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness.kits import isolated

from ipfs_kit import daemon


@pytest.fixture(params=["fork", "forkserver", "spawn"])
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
    with isolated(path):
        monkeypatch.chdir(path)
        yield path
        # Before the environment is restored, because it has recorded the variables of this home.
        monkeypatch.undo()


def node_at(folder: Path) -> int | None:
    """The process of the node that runs there."""
    return daemon.process_of(folder)
