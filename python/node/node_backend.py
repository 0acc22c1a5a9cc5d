"""The build backend of ipfskit-node: maturin's wheel of `ipfs-kit`, with `ipfs-kit-wasm` added.

maturin builds one Cargo package per wheel, and the executor is in a separate workspace. It is built as a second wheel
with the same arguments, so that both binaries get the same linker and the same manylinux check.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import maturin
from maturin import get_requires_for_build_wheel, prepare_metadata_for_build_wheel

__all__ = [
    "build_editable",
    "build_sdist",
    "build_wheel",
    "get_requires_for_build_wheel",
    "prepare_metadata_for_build_wheel",
]

EXECUTOR = Path(__file__).resolve().parents[2] / "executors" / "wasm"

os.environ["MATURIN_NO_MISSING_BUILD_BACKEND_WARNING"] = "1"


class UnsupportedOperation(Exception):
    """The exception that PEP 517 specifies for a backend that cannot build a source distribution."""


def build_sdist(sdist_directory: str, config_settings: Mapping[str, Any] | None = None) -> str:
    """Fails, because maturin's source distribution would lack the executor."""
    raise UnsupportedOperation("ipfskit-node has no source distribution; build a wheel from a clone")


def build_wheel(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    """Builds the wheel with both binaries, and returns its file name."""
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        name = maturin.build_wheel(temporary, config_settings, metadata_directory)
        tree = _unpack(work / name, work / "node")
        [scripts] = tree.glob("*.data/scripts")
        executor = _build_executor(work / "executor", config_settings)
        [binary] = executor.glob("*.data/scripts/ipfs-kit-wasm")
        binary.rename(scripts / binary.name)
        [metadata] = tree.glob("*.dist-info")
        for sboms in executor.glob("*.dist-info/sboms"):
            shutil.copytree(sboms, metadata / "sboms", dirs_exist_ok=True)
        _wheel("pack", "--dest-dir", work / "node", tree)
        # Packing sorts the platform tags, which can change the name.
        [wheel] = (work / "node").glob("*.whl")
        shutil.move(wheel, Path(wheel_directory) / wheel.name)
        return wheel.name


# There are no Python sources to edit.
build_editable = build_wheel


def _build_executor(work: Path, config_settings: Mapping[str, Any] | None) -> Path:
    """Returns the directory of the executor's unpacked wheel."""
    work.mkdir()
    project = Path.cwd()
    # maturin's hooks build the project in the current directory.
    os.chdir(EXECUTOR)
    try:
        name = maturin.build_wheel(str(work), config_settings)
    finally:
        os.chdir(project)
    return _unpack(work / name, work / "unpacked")


def _unpack(wheel: Path, destination: Path) -> Path:
    _wheel("unpack", "--dest", destination, wheel)
    [tree] = destination.iterdir()
    return tree


def _wheel(*arguments: str | Path) -> None:
    subprocess.run([sys.executable, "-m", "wheel", *arguments], check=True)
