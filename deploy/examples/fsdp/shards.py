"""Reads a directory of shards: files named *.bin that hold 16-bit tokens.

As a program, it creates a directory of random shards, unless that exists: python shards.py DIR COUNT
"""

import itertools
import os
import sys
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import torch
from torch import Tensor
from torch.utils.data import DistributedSampler

# isort: split
from model import VOCABULARY

BATCH = 4
CONTEXT = 128
READ_AHEAD = 8  # shards, as four workers of a DataLoader would


def list_shards(directory: Path) -> list[Path]:
    shards = [directory / name for name in sorted(os.listdir(directory)) if name.endswith(".bin")]
    if not shards:
        raise ValueError(f"{directory} has no *.bin files")
    return shards


def read_batch(shard: Path) -> Tensor:
    """Reads a whole shard. A CPU cannot train on all of it, so the batch is a few evenly spaced sequences."""
    content = bytearray(shard.read_bytes())
    stride = len(content) // 2 // BATCH
    if stride <= CONTEXT:
        raise ValueError(f"{shard} has {len(content)} bytes, and a batch needs {2 * BATCH * (CONTEXT + 1)}")
    tokens = torch.frombuffer(content, dtype=torch.int16, count=BATCH * stride)
    return tokens.view(BATCH, stride)[:, : CONTEXT + 1].long() % VOCABULARY


def shuffled(shards: list[Path]) -> Iterator[Path]:
    """Yields this rank's shards, epoch after epoch."""
    sampler = DistributedSampler(shards)
    for epoch in itertools.count():
        sampler.set_epoch(epoch)
        yield from (shards[i] for i in sampler)


def batches(shards: list[Path], first_step: int, last_step: int) -> Iterator[Tensor]:
    """Yields this rank's batches. Each depends only on its step, so a resumed job sees the same ones."""
    order = itertools.islice(shuffled(shards), first_step, last_step)
    with ThreadPoolExecutor(READ_AHEAD) as readers:
        reads = deque(readers.submit(read_batch, shard) for shard in itertools.islice(order, READ_AHEAD))
        while reads:
            yield reads.popleft().result()
            reads.extend(readers.submit(read_batch, shard) for shard in itertools.islice(order, 1))


def generate(directory: Path, count: int) -> None:
    if directory.exists():
        return
    partial = directory.with_name(directory.name + ".partial")
    partial.mkdir(parents=True, exist_ok=True)
    for i in range(count):
        (partial / f"shard-{i:05d}.bin").write_bytes(os.urandom(256 << 10))
    partial.rename(directory)


if __name__ == "__main__":
    if len(sys.argv) != 3 or not sys.argv[2].isdecimal():
        sys.exit(__doc__)
    generate(Path(sys.argv[1]), int(sys.argv[2]))
