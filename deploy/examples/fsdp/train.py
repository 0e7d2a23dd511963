"""Trains a small Llama-shaped model with FSDP on CPUs, and resumes from the latest checkpoint if there is one.

    torchrun --nproc-per-node=2 train.py --data DIR --checkpoints DIR --steps 600

Rank 0 prints one JSON object per event. Nothing here is specific to spokefs.
"""

import argparse
import json
import sys
import time
from functools import partial
from pathlib import Path

import torch
import torch.distributed as dist
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

# isort: split
from checkpoints import Checkpoints
from model import Decoder
from shards import batches, list_shards


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError(f"must be at least 1, got {text}")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="a directory of *.bin files with 16-bit tokens")
    parser.add_argument("--checkpoints", type=Path, required=True, help="where checkpoints are saved and found")
    parser.add_argument("--steps", type=positive, required=True, help="the step at which training ends")
    parser.add_argument("--checkpoint-every", type=positive, default=60, metavar="STEPS")
    return parser.parse_args()


def sharded_model() -> Decoder:
    torch.manual_seed(0)
    model = Decoder()
    mesh = init_device_mesh("cpu", (dist.get_world_size(),))
    for module in (*model.blocks, model):
        fully_shard(module, mesh=mesh)
    return model


def train(arguments: argparse.Namespace) -> None:
    model = sharded_model()
    optimizer = torch.optim.AdamW(model.parameters(), lr=3e-4)
    checkpoints = Checkpoints(arguments.checkpoints, model, optimizer)
    dist.barrier()
    began = time.monotonic()

    def report(event: str, step: int, **fields: object) -> None:
        if dist.get_rank() == 0:
            line = json.dumps({"event": event, "step": step, "time": time.monotonic() - began, **fields})
            sys.stdout.write(line + "\n")  # in one call, because two threads report
            sys.stdout.flush()

    shards = list_shards(arguments.data)
    first = checkpoints.resume()
    report("start", first, shards=len(shards), weights=checkpoints.digest())
    for step, batch in enumerate(batches(shards, first, arguments.steps), first + 1):
        dist.barrier()  # otherwise, waiting for another rank's batch would count as part of the step
        step_began = time.monotonic()
        loss = model(batch)
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        report("step", step, seconds=time.monotonic() - step_began, loss=loss.item())
        if step % arguments.checkpoint_every == 0 or step == arguments.steps:
            checkpoints.wait()
            report("saving", step, weights=checkpoints.digest())
            checkpoints.save(step, on_durable=partial(report, "saved", step))
    checkpoints.wait()


def main() -> None:
    arguments = parse_arguments()
    dist.init_process_group("gloo")
    train(arguments)
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
