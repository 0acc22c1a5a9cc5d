"""``python -m ipfs_kit_py.cli`` is the ``ipfs-kit`` binary."""

import os
import subprocess
import sys
from collections.abc import Sequence

from ipfs_kit import daemon

__all__ = ["main"]


def main(argv: Sequence[str] | None = None) -> int:
    """Runs ``ipfs-kit`` with these arguments, or with the program's own, and returns its exit status."""
    return subprocess.call([daemon.program(), *(sys.argv[1:] if argv is None else argv)])


if __name__ == "__main__":
    # Replaces the interpreter, so that signals reach the binary.
    os.execvp(daemon.program(), ["ipfs-kit", *sys.argv[1:]])
