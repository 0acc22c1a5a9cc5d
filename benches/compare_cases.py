"""The parts of benches/compare.sh."""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from compare_far import archive, members_far, peers_far
from compare_report import Row, write
from compare_writes import writes
from harness.runner import Network, parser_of

# For each command line of ipfs-kit-bench, the label and the baseline of each figure that is reported.
FIGURES = {
    "import_large": {"import_large": ("`ipfs-kit add`, 2 GiB", "Hashing and a durable write")},
    "kubo-rpc --rounds 1 --large-mib 2048 --case add,cat,add-tree,write": {
        "rpc_add": ("`ipfs add`, 2 GiB", "Kubo"),
        "rpc_cat": ("`ipfs cat`, 2 GiB", "Kubo"),
        "rpc_add_tree": ("`ipfs add`, 20,000 small files", "Kubo"),
        "rpc_write": ("`files/write`, 16 clients", "Kubo"),
    },
    "gateway": {
        "gateway_small_nginx": ("Gateway, one 64 KiB file", "nginx"),
        "gateway_small_kubo": ("Gateway, one 64 KiB file", "Kubo"),
        "gateway_random_nginx": ("Gateway, random small files of 20,000", "nginx"),
        "gateway_random_kubo": ("Gateway, random small files of 20,000", "Kubo"),
        "gateway_stream_nginx": ("Gateway, one 512 MiB file", "nginx"),
        "gateway_stream_1_nginx": ("Gateway, one 512 MiB file, 1 connection", "nginx"),
        "gateway_car_kubo": ("Gateway, CAR of 1 GiB", "Kubo"),
    },
    "bitswap --percent 25": {
        "bitswap_fetch_large": ("Bitswap, fetching 256 MiB", "Kubo"),
        "bitswap_serve_large": ("Bitswap, serving 256 MiB", "Kubo"),
        "bitswap_fetch_small": ("Bitswap, fetching 12,500 small files", "Kubo"),
        "bitswap_serve_small": ("Bitswap, serving 12,500 small files", "Kubo"),
    },
    "cluster-api --rounds 1 --pins 30000": {
        "cluster_pin_1": ("`POST /pins`, 1 client", "ipfs-cluster"),
        "cluster_pin_256": ("`POST /pins`, 256 clients", "ipfs-cluster"),
        "cluster_status_all": ("Status of 30,000 pins", "ipfs-cluster"),
    },
}
HEADLINES = {"rpc_add", "rpc_add_tree", "gateway_small_nginx", "gateway_small_kubo", "cluster_pin_256"}


def bench(arguments: str, network: Network) -> Iterator[Row]:
    command = [network.options.bench, *arguments.split(), "--json", "--binary", network.options.program]
    if arguments.startswith("gateway"):
        # As root, nginx gives its files to a user that this namespace does not have.
        command = ["unshare", "--map-user=1000", "--map-group=1000", *command]
    # It also exits with 1 for a missed goal. After an error, a figure is missing.
    output = subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout
    figures = {figure["name"]: figure for figure in map(json.loads, output.splitlines())}
    for name, (what, baseline) in FIGURES[arguments].items():
        figure = figures[name]
        yield Row(what, figure["unit"], figure["value"], baseline, figure["limit"], name in HEADLINES)


def main() -> None:
    parser = parser_of("benches/compare.sh", "--kubo", "--garage", "--rclone", "--program", "--bench")
    parser.add_argument("--before", type=Path)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    # The section of the manual, the name, and the measurement.
    parts: list[tuple[str, str, Callable[[Network], Iterator[Row]]]] = [
        ("writes", "writes", writes),
        *(("far", part.__name__, part) for part in (members_far, peers_far, archive)),
        *(("loopback", arguments.split()[0], partial(bench, arguments)) for arguments in FIGURES),
    ]
    sections: dict[str, list[Row]] = {}
    for section, name, measure in parts:
        if re.search(options.only, name):
            with Network(options) as network:
                for row in measure(network):
                    print(row, flush=True)
                    sections.setdefault(section, []).append(row)
    if not sections:
        parser.error("no part is selected")
    if not options.only:
        write(sections)


if __name__ == "__main__":
    main()
