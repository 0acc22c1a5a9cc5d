"""ipfs_kit.data.DataLoader through a leecher, against webdataset. Both shuffle, and run in this process."""

import os
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import webdataset
from compare_report import Row
from harness.nodes import IpfsKit, KuboPeer, free_port
from harness.runner import Network
from harness.sites import Link, Sites, address
from python_loader_nodes import kit_of, payload, start_leecher, start_master, write_tars

from ipfs_kit.data import DataLoader, Dataset

SAMPLE_BYTES = 100_000
PER_TAR = 500
#: About as many samples as the loader's default `shuffle_bytes` holds.
SHUFFLE_SAMPLES = 670
REPETITIONS = 3
OVER_KUBO = "`webdataset` over Kubo's gateway"


class Samples:
    """The same tars on a master and in Kubo."""

    def __init__(self, network: Network, master: Any, kubo: KuboPeer, gateway: str) -> None:
        # The full size fits in a leecher's default disk cache.
        self.network, self.count = network, 50 * network.options.percent
        directory = write_tars(network.path(), self.count, SAMPLE_BYTES, PER_TAR)
        self.cid = master.add(directory)
        self.index = Dataset(self.cid, kit=kit_of(master)).save_index()
        self.paths = sorted(map(str, directory.iterdir()))
        top = f"{gateway}/ipfs/{kubo.add(directory, '--chunker=size-1048576')}"
        self.urls = [f"{top}/{os.path.basename(path)}" for path in self.paths]
        os.sync()

    def rate(self, open_samples: Callable[[], Iterable[Any]]) -> float:
        """Samples per second, from opening the data set to the end of one epoch."""
        started, numbers = time.perf_counter(), []
        for last in open_samples():
            assert len(last["bin"]) == SAMPLE_BYTES
            numbers.append(int(last["cls"]))
        seconds = time.perf_counter() - started
        assert sorted(numbers) == list(range(self.count)) and last["bin"] == payload(numbers[-1], SAMPLE_BYTES)
        return self.count / seconds

    def theirs(self, urls: list[str]) -> float:
        return self.rate(lambda: webdataset.WebDataset(urls, shardshuffle=len(urls)).shuffle(SHUFFLE_SAMPLES))

    def ours(self, leecher: Any, **options: Any) -> float:
        os.environ["XDG_CACHE_HOME"] = str(self.network.path())
        kit = kit_of(leecher)
        return self.rate(lambda: DataLoader(self.cid, kit=kit, **options))


def medians(repetition: Callable[[int], list[float]]) -> list[float]:
    return list(map(statistics.median, zip(*map(repetition, range(REPETITIONS)), strict=True)))


def loader(network: Network) -> Iterator[Row]:
    master, kubo = start_master(network), network.kubo(routing="none")
    samples = Samples(network, master, kubo, f"http://127.0.0.1:{kubo.find_port()}")

    def repetition(number: int) -> list[float]:
        rates = [samples.theirs(samples.paths), samples.theirs(samples.urls)]
        leecher = start_leecher(network, master, f"scanning{number}")
        rates.append(samples.ours(leecher))
        leecher.stop()
        leecher = start_leecher(network, master, f"indexed{number}")
        rates.append(samples.ours(leecher, index=samples.index))
        leecher.call("cache.warm", cid=samples.cid)
        os.sync()
        rates.append(samples.ours(leecher, index=samples.index))
        leecher.stop()
        return rates

    local, over_kubo, scanning, cold, warm = medians(repetition)
    yield Row("Loader, warm", "samples/s", warm, "`webdataset` on local tars", local)
    yield Row("Loader, cold, with a stored index", "samples/s", cold, OVER_KUBO, over_kubo)
    yield Row("Loader, cold, scanning the tars first", "samples/s", scanning, OVER_KUBO, over_kubo)


def loader_far(network: Network) -> Iterator[Row]:
    sites, port = Sites(network, 2, Link(round_trip_seconds=0.06)), free_port()
    master = sites.member(2, "m1", "--role", "master")
    kubo = sites.place(2, KuboPeer(network.options.kubo, network.path()))
    kubo.up(routing="none", settings={"Addresses.Gateway": f"/ip4/{address(2)}/tcp/{port}"})
    samples = Samples(network, master, kubo, f"http://{address(2)}:{port}")

    def repetition(number: int) -> list[float]:
        theirs = samples.theirs(samples.urls)
        leecher: IpfsKit = sites.member(1, f"l{number}", *master.join_options("leecher"))
        ours = samples.ours(leecher, index=samples.index)
        leecher.stop()
        return [ours, theirs]

    ours, theirs = medians(repetition)
    yield Row("Loader, cold, with a stored index, 60 ms away", "samples/s", ours, OVER_KUBO, theirs)
