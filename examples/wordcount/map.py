"""Counts words with ``kit.map``, and prints the same table as the Go program.

Usage: map.py DATA_DIRECTORY PATH

DATA_DIRECTORY is that of a running master or worker. PATH is a CID, optionally followed by a path or pattern.
"""

import sys
from collections import Counter
from pathlib import Path

from ipfs_kit import IPFSKit


def count(path: Path) -> Counter[str]:
    return Counter(path.read_text(encoding="utf-8").split())


def main(data_directory: str, path: str) -> None:
    total: Counter[str] = Counter()
    with IPFSKit(ipfs_path=data_directory, auto_start_daemons=False) as kit:
        # With a short lease, the items of a lost worker are reassigned sooner.
        for counts in kit.map(count, path, name="wordcount", lease="5s"):
            total.update(counts)
    for word, number in sorted(total.items()):
        print(f"{word}\t{number}")


if __name__ == "__main__":
    main(*sys.argv[1:])
