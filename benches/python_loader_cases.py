"""The measurements of benches/python_loader.sh."""

import os
import statistics
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

import webdataset
from harness.runner import Network, parser_of, run
from python_loader_nodes import isolate, kit_of, payload, start_leecher, start_master, write_tars

from ipfs_kit import ipfs_kit
from ipfs_kit.data import DataLoader, Dataset

SAMPLE_BYTES = 100_000
PER_TAR = 500
#: About as many samples as the loader's default `shuffle_bytes` holds.
SHUFFLE_SAMPLES = 670
#: The rows of the result: our measurement, the one that it is compared with, and the goal.
RATIOS = [
    ("warm", "webdataset on local tars", "0.7"),
    ("cold, with a stored index", "webdataset over Kubo's gateway", "2"),
    ("cold, scanning the tars first", "webdataset over Kubo's gateway", "none"),
]


def rate(open_samples: Callable[[], Iterable[Any]], count: int) -> float:
    """Samples per second, from opening the data set to the end of one epoch."""
    started, numbers = time.perf_counter(), []
    for last in open_samples():
        assert len(last["bin"]) == SAMPLE_BYTES
        numbers.append(int(last["cls"]))
    seconds = time.perf_counter() - started
    assert sorted(numbers) == list(range(count)) and last["bin"] == payload(numbers[-1], SAMPLE_BYTES)
    return count / seconds


def loader_against_webdataset(network: Network) -> None:
    isolate(network)
    count = network.options.samples
    directory = write_tars(network.path(), count, SAMPLE_BYTES, PER_TAR)
    tars = sorted(directory.iterdir())
    master, kubo = start_master(network), network.kubo(routing="none")
    cid = master.add(directory)
    index = Dataset(cid, kit=kit_of(master)).save_index()
    gateway = f"http://127.0.0.1:{kubo.find_port()}/ipfs/{kubo.add(directory, '--chunker=size-1048576')}"
    os.sync()

    def theirs(urls: list[str]) -> float:
        return rate(lambda: webdataset.WebDataset(urls, shardshuffle=len(urls)).shuffle(SHUFFLE_SAMPLES), count)

    def ours(kit: ipfs_kit, **options: Any) -> float:
        os.environ["XDG_CACHE_HOME"] = str(network.path())
        return rate(lambda: DataLoader(cid, kit=kit, **options), count)

    def repetition(number: int) -> dict[str, float]:
        rates = {
            "webdataset on local tars": theirs([str(tar) for tar in tars]),
            "webdataset over Kubo's gateway": theirs([f"{gateway}/{tar.name}" for tar in tars]),
        }
        leecher = start_leecher(network, master, f"scanning{number}")
        rates["cold, scanning the tars first"] = ours(kit_of(leecher))
        leecher.stop()
        leecher = start_leecher(network, master, f"indexed{number}")
        kit = kit_of(leecher)
        rates["cold, with a stored index"] = ours(kit, index=index)
        kit.ask("cache.warm", {"cid": cid})
        os.sync()
        rates["warm"] = ours(kit, index=index)
        leecher.stop()
        return rates

    runs = [repetition(number) for number in range(network.options.repetitions)]
    median = {name: statistics.median(rates[name] for rates in runs) for name in runs[0]}
    print("| loader | samples/s | compared with | samples/s | ratio | goal |\n|---|---|---|---|---|---|")
    for own, other, goal in RATIOS:
        ratio = median[own] / median[other]
        print(f"| {own} | {median[own]:,.0f} | {other} | {median[other]:,.0f} | {ratio:.2f} | {goal} |")


if __name__ == "__main__":
    parser = parser_of("benches/python_loader.sh", "--kubo")
    parser.add_argument("--samples", default=5000, type=int)
    parser.add_argument("--repetitions", default=3, type=int)
    sys.exit(run(parser, [loader_against_webdataset]))
