"""Trains on the files that a manifest names, and saves a checkpoint. `make bench-copying` drives it.

It prints "ready" once PyTorch is imported, and then waits for a line on its input. It prints "saved" when the
checkpoint is durable. A step is a sleep. The job does not know about spokefs.
"""

import argparse
import os
from pathlib import Path

import torch
from common import Accelerator
from loaders import Files
from torch.utils.data import DataLoader


class Listed(Files):
    def __init__(self, folder: Path, manifest: Path) -> None:
        self.samples = [(str(folder / name), int(Path(name).stem)) for name in manifest.read_text().splitlines()]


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
    args = parser.parse_args()
    gpu = Accelerator(args.rate)
    gpu.say("ready")
    torch.seed()  # a spoke cannot guess the order, and no two checkpoints share a chunk
    model = torch.nn.Linear(args.checkpoint_size // 4, 1)
    data = Listed(args.folder, args.manifest)
    loader = DataLoader(
        data, args.batch, shuffle=True, num_workers=args.workers, collate_fn=sum, persistent_workers=True
    )
    gpu.begin_epoch()
    for _ in range(args.epochs):
        for size in loader:
            gpu.step(size)
    save(model, args.checkpoint)
    gpu.say("saved")


if __name__ == "__main__":
    main()
