"""One of two ranks under Accelerate or Lightning. Writes the samples of each epoch to a file named after its rank."""

import json
import os
import sys
from collections import defaultdict
from pathlib import Path

import torch

from ipfs_kit import ipfs_kit
from ipfs_kit.data import DataLoader, Dataset


def with_accelerate(dataset):
    from accelerate import Accelerator

    accelerator, runs = Accelerator(cpu=True), {}
    for dispatches, start in ((True, None), (False, None), (True, "fork"), (True, "forkserver"), (True, "spawn")):
        accelerator.dataloader_config.dispatch_batches = dispatches
        workers = {"num_workers": 1, "multiprocessing_context": start} if start else {}
        batches = accelerator.prepare(torch.utils.data.DataLoader(DataLoader(dataset), 4, **workers))
        assert len(batches) == len(dataset) // 8
        runs[f"dispatches={dispatches}, {start}"] = [torch.cat([*batches]).tolist() for _ in range(2)]
    # Accelerate returns this one unchanged, so the loader must divide the samples itself.
    batches, runs["to_pytorch"] = accelerator.prepare(DataLoader(dataset, 4).to_pytorch()), []
    for epoch in range(2):
        batches.sampler.set_epoch(epoch)
        runs["to_pytorch"].append(torch.cat([*batches]).tolist())
    return runs


def with_lightning(dataset):
    from pytorch_lightning import LightningModule, Trainer
    from pytorch_lightning.callbacks import ModelCheckpoint

    class Recorder(LightningModule):
        def __init__(self):
            super().__init__()
            self.runs = defaultdict(lambda: [[], []])
            self.weight = torch.nn.Parameter(torch.zeros(()))

        def configure_optimizers(self):
            return torch.optim.SGD([self.weight])

        def training_step(self, batches):
            for name, batch in batches.items():
                self.runs[name][self.current_epoch] += map(int, batch)
            return self.weight.square()

    def fit(checkpoint: str | None, *callbacks: ModelCheckpoint) -> dict[str, list[list[int]]]:
        loaders = {
            "to_pytorch": DataLoader(dataset, 4).to_pytorch(),
            "workers": DataLoader(dataset, 4).to_pytorch(1),
            "bare": DataLoader(dataset, 4),
        }
        quiet = {"logger": False, "enable_progress_bar": False, "enable_model_summary": False}
        trainer = Trainer(accelerator="cpu", strategy="ddp", devices=2, max_epochs=2, callbacks=[*callbacks], **quiet)
        trainer.fit(recorder := Recorder(), loaders, ckpt_path=checkpoint)
        return recorder.runs

    each_step = ModelCheckpoint(".", "{step}", save_top_k=-1, every_n_train_steps=1)
    runs = fit(None, each_step, ModelCheckpoint(".", "{epoch}", save_top_k=-1))
    # After the first epoch, at its last step, and within the second.
    for checkpoint, skipped in ("epoch=0", 0), ("step=8", 0), ("step=11", 12):
        resumed = fit(f"{checkpoint}.ckpt")
        assert resumed == {name: [[], run[1][skipped:]] for name, run in runs.items()}, (checkpoint, resumed, runs)
    return runs


if __name__ == "__main__":
    trainer, directory, cid = sys.argv[1:]
    train = {"accelerate": with_accelerate, "lightning": with_lightning}[trainer]
    seen = train(Dataset(cid, "jsonl", kit=ipfs_kit(ipfs_path=directory, auto_start_daemons=False)))
    Path(os.environ["LOCAL_RANK"]).write_text(json.dumps(seen))
    torch.distributed.barrier()
    torch.distributed.destroy_process_group()
