"""Trains on the files that a manifest names, and saves a checkpoint. `make bench-copying` drives it.

It prints "ready" once PyTorch is imported, and then waits for a line on its input. It prints "saved" when the
checkpoint is durable. A step is a sleep. The job does not know about spokefs.
"""

import argparse
import os
import time
from pathlib import Path

import torch
from common import Accelerator
from loaders import Files
from torch.utils.data import DataLoader, DistributedSampler


class Listed(Files):
    def __init__(self, folder: Path, manifest: Path) -> None:
        self.samples = [(str(folder / name), int(Path(name).stem)) for name in manifest.read_text().splitlines()]


class Arriving(Listed):
    """Waits for each file, which a copy beside the job is bringing."""

    def __getitem__(self, index: int) -> int:
        while not os.path.exists(self.samples[index][0]):
            time.sleep(0.005)
        return super().__getitem__(index)


def save(model: torch.nn.Module, path: Path) -> None:
    partial = path.with_suffix(".tmp")
    with open(partial, "wb") as file:
        torch.save(model.state_dict(), file)
        file.flush()
        os.fsync(file.fileno())
    partial.rename(path)
    directory = os.open(path.parent, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("folder", "manifest", "checkpoint"):
        parser.add_argument(name, type=Path)
    for name in ("rate", "epochs", "batch", "workers", "checkpoint-size"):
        parser.add_argument(f"--{name}", type=int, required=True)
    parser.add_argument("--seed", type=int, help="of a DistributedSampler; without it, the order cannot be guessed")
    parser.add_argument("--model", type=Path, help="to load first")
    parser.add_argument("--await-files", action="store_true")
    args = parser.parse_args()
    gpu = Accelerator(args.rate)
    gpu.say("ready")
    torch.seed()  # a spoke cannot guess the order, and no two checkpoints share a chunk
    model = torch.nn.Linear(args.checkpoint_size // 4, 1)
    if args.model:
        torch.load(args.model)
    data = (Arriving if args.await_files else Listed)(args.folder, args.manifest)
    sampler = None if args.seed is None else DistributedSampler(data, num_replicas=1, rank=0, seed=args.seed)
    loader = DataLoader(
        data, args.batch, sampler is None, sampler, num_workers=args.workers, collate_fn=sum, persistent_workers=True
    )
    gpu.begin_epoch()
    for epoch in range(args.epochs):
        if sampler is not None:
            sampler.set_epoch(epoch)
        for size in loader:
            gpu.step(size)
    save(model, args.checkpoint)
    gpu.say("saved")


if __name__ == "__main__":
    main()
