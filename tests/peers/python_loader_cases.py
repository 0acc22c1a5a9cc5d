"""The cases of python_loader.sh."""

import itertools
import json
import os
import random
import subprocess
import sys
import threading
import warnings
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace

import torch
from harness.nodes import wait_for
from harness.runner import parser_of, run
from python_loader_nodes import isolate, kit_of, payload, start_leecher, start_master, start_worker, write_tars
from torchdata.stateful_dataloader import StatefulDataLoader

from ipfs_kit import IPFSError, daemon
from ipfs_kit.data import DataLoader, Dataset, Registry
from ipfs_kit_py.ai_ml_integration import IPFSDataLoader

EXAMPLE = Path(__file__).parents[2] / "examples/training/train.py"
SMALL, LARGE = 2_000, 100_000
BATCH = 4


def start(network):
    """Two workers hold the data. The leecher has no cache, so every epoch needs them."""
    isolate(network)
    master = start_master(network)
    holders = [start_worker(network, master, name) for name in ("w1", "w2")]
    wait_for("all are up", lambda: [it["liveness"] for it in master.json("node", "ls")] == ["alive"] * 3)
    members = [it["node"] for it in master.json("node", "ls") if it["name"] != "m1"]
    options = {"replicas_min": 2, "replicas_max": 2, "constraint": json.dumps({"nodes": members})}
    writer, kit = kit_of(holders[0]), kit_of(start_leecher(network, master, "l1", cache=False))

    def dataset(samples, size):
        cid = writer.ask("add", {"path": str(write_tars(network.path(), samples, size, 90)), **options})["root"]
        return Dataset(cid, index=Dataset(cid, kit=writer).save_index(**options), kit=kit)

    return SimpleNamespace(master=master, holders=holders, small=dataset(203, SMALL), large=dataset(400, LARGE))


def number_of(sample):
    number = int(sample["cls"])
    assert len(sample["bin"]) in (SMALL, LARGE) and sample["bin"] == payload(number, len(sample["bin"])), number
    return number


def small_loader(network, **options):
    dataset = network.shared(start).small
    return DataLoader(dataset, BATCH, seed=3, shuffle_bytes=256 << 10, transform=number_of, **options)


def large_loader(cluster):
    return DataLoader(cluster.large, shuffle_bytes=2 << 20, prefetch_bytes=4 << 20, transform=number_of)


def flat(batches):
    return [int(number) for batch in batches for number in batch]


def one_order_for_all_ranks_and_workers(network):
    expected = list(small_loader(network).order())
    assert sorted(expected) == list(range(203)) != expected
    for world_size, workers, method in itertools.product((1, 2, 4), range(4), ("fork", "forkserver")):
        options = {"batch_size": None, "num_workers": workers, "multiprocessing_context": method if workers else None}
        loaders = [small_loader(network, rank=rank, world_size=world_size) for rank in range(world_size)]
        ranks = [flat(torch.utils.data.DataLoader(one, **options)) for one in loaders]
        assert ranks == [expected[rank::world_size] for rank in range(world_size)], (world_size, workers, method)


def resumes_at_20_points(network):
    """Each part of the epoch has its own numbers of ranks and workers."""
    seed = random.randrange(1 << 32)
    draw, seen, state = random.Random(seed), [], small_loader(network).state_dict()
    for part in range(21):
        # At most 20 times 8 samples, so the last part is never empty.
        world_size = draw.choice((1, 2))
        steps = None if part == 20 else draw.randint(1, 2 // world_size)
        loaders = [small_loader(network, rank=rank, world_size=world_size) for rank in range(world_size)]
        ranks = []
        for loader in loaders:
            loader.load_state_dict(json.loads(json.dumps(state)))
            ranks.append(flat(itertools.islice(loader.to_pytorch(draw.randrange(4)), steps)))
        seen += [number for step in itertools.zip_longest(*ranks) for number in step if number is not None]
        state = loaders[0].state_dict()
        assert state == loaders[-1].state_dict(), seed
    assert seen == flat(small_loader(network)), seed


def resumes_in_stateful_data_loader(network):
    expected = flat(small_loader(network))
    for workers, steps in ((0, 7), (2, 0), (2, 7), (3, 8), (3, 50)):
        before, after = (StatefulDataLoader(small_loader(network), None, num_workers=workers) for _ in range(2))
        seen = flat(itertools.islice(iter(before), steps))
        after.load_state_dict(before.state_dict())
        assert seen + flat(after) == expected, (workers, steps)


def spawned_workers(network):
    loader = small_loader(network)
    loader.set_epoch(4)
    assert flat(loader.to_pytorch(2, multiprocessing_context="spawn")) == list(loader.order())


def map_style(network):
    batches = torch.utils.data.DataLoader(network.shared(start).small, 32, shuffle=True, num_workers=2)
    assert sorted(flat(batch["cls"] for batch in batches)) == list(range(203))


def each_iteration_of_the_compat_loader_is_an_epoch(network):
    loader = IPFSDataLoader()
    assert loader.load_dataset(network.shared(start).small, transform=number_of)["success"]
    orders = [flat(loader.to_pytorch()), flat(loader.to_pytorch()), flat(loader)]
    assert len(set(map(tuple, orders))) == 3


def memory_is_flat_over_three_epochs(network):
    loader, peaks = large_loader(network.shared(start)), []

    def resident():
        return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    # The first epoch lets the allocator reach its working size.
    for epoch in range(4):
        loader.set_epoch(epoch)
        peaks.append(max(resident() for _ in loader))
    print("        peak resident MB:", *(peak // 10**6 for peak in peaks))
    assert max(peaks[2:]) - peaks[1] < len(loader) * LARGE / 4, peaks
    wait_for("the threads exit", lambda: all(it.name != "ipfs-kit-data" for it in threading.enumerate()))


def an_epoch_survives_killed_holders(network):
    """Kills each holder in turn, because the test does not know which one the leecher prefers."""
    cluster = start(network)
    loader = large_loader(cluster)
    first, second = cluster.holders
    samples = iter(loader)
    seen = list(itertools.islice(samples, 50))
    first.process.kill()
    seen += itertools.islice(samples, 150)
    first.process.wait()
    first.up()
    second.process.kill()
    seen += samples
    assert seen == list(loader.order())

    first.process.kill()
    try:
        count = sum(1 for _ in loader)
    except IPFSError as error:
        print(f"        without holders: {type(error).__name__}")
    else:
        raise AssertionError(f"an epoch without holders ended after {count} samples")


def the_example_trains_and_resumes(network):
    master = network.shared(start).master

    def train(checkpoint, *options):
        command = [sys.executable, EXAMPLE, "--folder", master.directory, "--checkpoint", checkpoint, *options]
        subprocess.run(command, check=True, timeout=600)

    train(network.path())
    checkpoint = network.path()
    train(checkpoint, "--stop-after", "75")
    assert torch.load(checkpoint)["loader"]["epoch"] == 1
    train(checkpoint, "--workers", "3")
    registry = Registry(kit_of(master))
    whole, resumed = registry.models.list("classifier")
    assert resumed.metadata["accuracy"] > 0.95
    assert [one["ref"] for one in registry.lineage(resumed)] == ["datasets/points@1"]
    expected, weights = (torch.load(BytesIO(registry.kit.read(entry.cid))) for entry in (whole, resumed))
    assert all(torch.equal(expected[name], weights[name]) for name in expected)


def two_ranks_share_each_epoch(network, trainer, environments):
    master, directory = network.shared(start).master, network.path()
    directory.mkdir()
    cid = kit_of(master).ipfs_add_bytes(b"".join(b"%d\n" % number for number in range(64)))["cid"]
    command = [sys.executable, Path(__file__).with_name("python_loader_trainers.py"), trainer, master.directory, cid]
    group = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(daemon.free_port()), "GLOO_SOCKET_IFNAME": "lo"}
    processes = [subprocess.Popen(command, cwd=directory, env=os.environ | group | own) for own in environments]
    try:
        assert not any(process.wait(600) for process in processes)
    finally:
        for process in processes:
            process.kill()
    first, second = (json.loads((directory / rank).read_text()) for rank in "01")
    for name, epochs in first.items():
        assert [sorted(a + b) for a, b in zip(epochs, second[name], strict=True)] == [list(range(64))] * 2, name
        assert epochs[0] != epochs[1], name


def accelerate_gets_every_sample_once(network):
    sizes = {"WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "2", "OMP_NUM_THREADS": "1"}
    two_ranks_share_each_epoch(network, "accelerate", [{"RANK": rank, "LOCAL_RANK": rank, **sizes} for rank in "01"])


def lightning_gets_every_sample_once(network):
    two_ranks_share_each_epoch(network, "lightning", [{}])


CASES = [
    one_order_for_all_ranks_and_workers,
    resumes_at_20_points,
    resumes_in_stateful_data_loader,
    spawned_workers,
    map_style,
    accelerate_gets_every_sample_once,
    lightning_gets_every_sample_once,
    each_iteration_of_the_compat_loader_is_an_epoch,
    memory_is_flat_over_three_epochs,
    the_example_trains_and_resumes,
    an_epoch_survives_killed_holders,
]

if __name__ == "__main__":
    warnings.filterwarnings("ignore", "This DataLoader will create")
    sys.exit(run(parser_of("python_loader.sh"), CASES))
