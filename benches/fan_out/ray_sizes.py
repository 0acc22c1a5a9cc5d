"""Reads each file in a Ray task of its own. data_sets_map.py runs it with the interpreter that has Ray.

Usage: ray_sizes.py INPUTS DIRECTORY

Writes the sizes, and the seconds without startup and warm-up, to DIRECTORY/result as JSON.
"""

import json
import sys
import time
from pathlib import Path

from peers import WARM_UP_TASKS, ray_cluster


def main(inputs: Path, directory: Path) -> None:
    paths = list(map(str, inputs.iterdir()))
    with ray_cluster("", directory, lambda path, *_: len(Path(path).read_bytes())) as run:
        run(paths[:WARM_UP_TASKS], "")
        started = time.perf_counter()
        sizes = run(paths, "")
        seconds = time.perf_counter() - started
    (directory / "result").write_text(json.dumps([sizes, seconds]))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
