"""`kit.map` of a trivial function, against Ray with one task for each local file."""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from compare_report import Row
from harness.runner import Network
from python_loader_nodes import kit_of, start_master, start_worker


def mapping(network: Network) -> Iterator[Row]:
    count = 100 * network.options.percent
    directory, master = network.directory(count), start_master(network)
    worker = start_worker(network, master, "w1")
    worker.stop()
    python = str(Path(sys.executable).resolve())
    worker.environment |= {"IPFS_KIT_TASKS_PROGRAMS": python, "IPFS_KIT_TASKS_READABLE": sys.base_prefix}
    kit, cid = kit_of(master), worker.up().add(directory)
    os.sync()
    ours = {}
    for reuse_process, what in ((True, "`reuse_process=True`"), (False, "a process for each")):
        started = time.perf_counter()
        assert kit.map(lambda path: len(path.read_bytes()), f"{cid}/*", reuse_process=reuse_process) == [100] * count
        ours[what] = count / (time.perf_counter() - started)
    for node in (worker, master):
        node.stop()

    # The paths of Ray's sockets must be short.
    home = network.enter_context(tempfile.TemporaryDirectory())
    script = Path(__file__).parent / "fan_out" / "ray_sizes.py"
    subprocess.run([os.environ["FAN_OUT_PYTHON"], "-B", script, directory, home], check=True)
    sizes, seconds = json.loads(Path(home, "result").read_text())
    assert sizes == [100] * count
    theirs = count / seconds
    for what, rate in ours.items():
        yield Row(f"`kit.map` over {count:,} files, {what}", "files/s", rate, "Ray", theirs)
