"""Runs the parts of benches/data_sets.sh, each with new nodes."""

import re
import subprocess
from pathlib import Path

from compare_report import hardware, table
from data_sets_files import random_reads, sequential
from data_sets_loader import loader, loader_far
from data_sets_map import mapping
from data_sets_mount import listing, mounts
from harness.runner import Network, parser_of
from python_loader_nodes import isolate

if __name__ == "__main__":
    parser = parser_of("benches/data_sets.sh", "--kubo", "--garage", "--rclone")
    parser.add_argument("--program", required=True, type=lambda text: Path(text).resolve(strict=True))
    parser.add_argument("--only", default="", type=re.compile)
    parser.add_argument("--percent", default=100, type=int)
    options = parser.parse_args()
    subprocess.check_call(["ip", "link", "set", "lo", "up"])
    print(f"{hardware()}\n\n{table([])}", flush=True)
    # Ray changes this process's environment, so it is last.
    for part in (sequential, random_reads, loader, loader_far, mounts, listing, mapping):
        if options.only.search(part.__name__):
            with Network(options) as network:
                isolate(network)
                for row in part(network):
                    print(row, flush=True)
