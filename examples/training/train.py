#!/usr/bin/env python3
"""Trains a small classifier with PyTorch on a data set in ipfs-kit, and registers the model with its lineage.

The first run generates the data set: noisy points around four centers, as WebDataset tars. Checkpoints include the
loader's state, so an interrupted run continues with the next batch and ends with the same weights.
"""

import argparse
import importlib
import io
import json
import random
import tarfile
import tempfile
from pathlib import Path
from typing import Any

from ipfs_kit import ipfs_kit
from ipfs_kit.data import DataLoader, Entry, Registry

# Imported by name, because the type checker runs without torch.
torch = importlib.import_module("torch")

CENTERS = [(1, 1), (1, -1), (-1, 1), (-1, -1)]
CHECKPOINT_STEPS = 10


def generate(registry: Registry) -> Entry:
    """Writes four tars of 500 samples, and registers them with a sample index."""
    noise = random.Random(0)
    with tempfile.TemporaryDirectory() as directory:
        for shard in range(4):
            with tarfile.open(Path(directory, f"train-{shard}.tar"), "w") as archive:
                for number in range(500):
                    label = noise.randrange(len(CENTERS))
                    point = [noise.gauss(center, 0.4) for center in CENTERS[label]]
                    for field, value in (("json", point), ("cls", label)):
                        data = json.dumps(value).encode()
                        member = tarfile.TarInfo(f"{shard}-{number}.{field}")
                        member.size = len(data)
                        archive.addfile(member, io.BytesIO(data))
        return registry.datasets.add("points", directory, format="webdataset")


def decode(sample: dict[str, Any]) -> tuple[Any, int]:
    """Runs in PyTorch's worker processes."""
    return torch.tensor(json.loads(sample["json"])), int(sample["cls"])


def train(model: Any, loader: DataLoader, options: argparse.Namespace) -> bool:
    """Returns whether all epochs are complete."""
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    parts = {"model": model, "optimizer": optimizer, "loader": loader}
    if options.checkpoint.exists():
        for name, state in torch.load(options.checkpoint).items():
            parts[name].load_state_dict(state)
    steps = 0
    for epoch in range(loader.epoch, options.epochs):
        loader.set_epoch(epoch)
        for points, labels in loader.to_pytorch(num_workers=options.workers):
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(model(points), labels).backward()
            optimizer.step()
            steps += 1
            if steps % CHECKPOINT_STEPS == 0:
                draft = options.checkpoint.with_suffix(".tmp")
                torch.save({name: part.state_dict() for name, part in parts.items()}, draft)
                draft.replace(options.checkpoint)
            if steps == options.stop_after:
                return False
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", help="the node's data directory (default: the leecher in ~/.ipfs-kit)")
    parser.add_argument("--checkpoint", type=Path, default=Path("checkpoint.pt"))
    parser.add_argument("--epochs", type=int, default=2)
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--stop-after", type=int, metavar="STEPS", help="exit early, as if interrupted")
    options = parser.parse_args()

    registry = Registry(ipfs_kit(ipfs_path=options.folder))
    data = registry.datasets.get("points") if registry.datasets.versions("points") else generate(registry)
    dataset = data.dataset()
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(2, 16), torch.nn.ReLU(), torch.nn.Linear(16, len(CENTERS)))
    if not train(model, DataLoader(dataset, batch_size=32, seed=1, transform=decode), options):
        print(f"stopped; run again to continue from {options.checkpoint}")
        return

    batches = DataLoader(dataset, batch_size=500, shuffle=False, transform=decode).to_pytorch()
    accuracy = sum(int((model(points).argmax(1) == labels).sum()) for points, labels in batches) / len(dataset)
    weights = io.BytesIO()
    torch.save(model.state_dict(), weights)
    entry = registry.models.add("classifier", weights.getvalue(), metadata={"accuracy": accuracy}, parents=[data])
    print(f"{entry.ref} is {entry.cid}, with a training accuracy of {accuracy:.3f}")


if __name__ == "__main__":
    main()
