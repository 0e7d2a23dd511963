"""Loads a model of `loaders.py make sharded` in several processes at once. `make bench-start` drives it.

It prints "ready" once the libraries are imported, and then waits for a line on its input. It prints "loaded" when each
process has read every page of the weights.
"""

import argparse
import mmap
import multiprocessing
import sys
from pathlib import Path

import torch
from common import Accelerator
from transformers import LlamaForCausalLM, logging


def load(folder: Path) -> None:
    for weight in LlamaForCausalLM.from_pretrained(folder).parameters():  # they may still be mapped
        weight.detach().view(torch.uint8).flatten()[:: mmap.PAGESIZE].sum()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("processes", type=int)
    args = parser.parse_args()
    logging.disable_progress_bar()
    forking = multiprocessing.get_context("fork")
    processes = [forking.Process(target=load, args=[args.folder]) for _ in range(args.processes)]
    gpu = Accelerator(0)
    gpu.say("ready")
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    if any(process.exitcode != 0 for process in processes):
        sys.exit("a process has failed")
    gpu.say("loaded")


if __name__ == "__main__":
    main()
