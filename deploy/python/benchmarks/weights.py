"""Trains the models of `make bench-weights`, and saves and loads them as a job would. It does not know about spokefs.

`train DIR` writes versions of a small and of a large Llama in bf16. `serve` follows orders on its input, one on each
line, and answers each with "done": `hold DIR` reads a version into memory, `save LIBRARY DIR` saves it, and
`load LIBRARY DIR` loads what was saved and compares it with the version in memory.
"""

import argparse
import copy
import itertools
import sys
import sysconfig
import warnings
from collections.abc import Iterator
from pathlib import Path

import torch
import torch.distributed.checkpoint as dcp
from transformers import LlamaConfig, LlamaForCausalLM
from transformers.utils import logging

TOKENS = 128  # in a step
LARGE_LAYERS = 10  # of 100 MB each


def llama(width: int, layers: int, seed: int) -> LlamaForCausalLM:
    torch.manual_seed(seed)
    config = LlamaConfig(
        vocab_size=256, hidden_size=width, intermediate_size=width * 43 // 16, num_hidden_layers=layers,
        num_attention_heads=width // 64,
    )
    return LlamaForCausalLM(config)


def batches() -> Iterator[torch.Tensor]:
    """Yields random passages of Python's own source code, with a token for each byte."""
    files = sorted(Path(sysconfig.get_path("stdlib")).glob("*.py"))
    text = torch.frombuffer(bytearray(b"".join(file.read_bytes() for file in files)), dtype=torch.uint8)
    while True:
        start = int(torch.randint(len(text) - TOKENS, ()))
        yield text[start:start + TOKENS].long().unsqueeze(0)


class Trainer:
    """AdamW on master weights in fp32."""

    def __init__(self, model: LlamaForCausalLM) -> None:
        self.model = model
        self.optimizer = torch.optim.AdamW(model.parameters(), fused=True)

    def train(self, rate: float, steps: int) -> None:
        self.optimizer.param_groups[0]["lr"] = rate
        for batch in itertools.islice(batches(), steps):
            self.model(input_ids=batch, labels=batch).loss.backward()
            self.optimizer.step()
            self.optimizer.zero_grad()

    def save(self, folder: Path) -> None:
        copy.deepcopy(self.model).to(torch.bfloat16).save_pretrained(folder)


def train(folder: Path, scale: float) -> None:
    small = llama(768, max(1, round(7 * scale)), seed=1)
    Trainer(small).train(3e-4, 100)
    post_train(small, 1e-6, [1], folder / "small-rl")
    post_train(small, 2e-5, [1, 101], folder / "small-tuned")
    del small

    layers = max(1, round(LARGE_LAYERS * scale))
    llama(2048, layers, seed=2).to(torch.bfloat16).save_pretrained(folder / "large-unrelated")
    post_train(llama(2048, layers, seed=3), 1e-6, [1], folder / "large-rl")


def post_train(model: LlamaForCausalLM, rate: float, saves: list[int], prefix: Path) -> None:
    """Saves prefix-0 once a new optimizer has settled, and prefix-N so many steps later."""
    trainer = Trainer(model)
    step = -10
    for saved in [0, *saves]:
        trainer.train(rate, saved - step)
        trainer.save(Path(f"{prefix}-{saved}"))
        step = saved


def save(model: LlamaForCausalLM, library: str, folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    if library == "save_pretrained":
        model.save_pretrained(folder)
    elif library == "torch.save":
        torch.save(model.state_dict(), folder / "model.pt")
    else:
        dcp.save(model.state_dict(), checkpoint_id=folder, no_dist=True)


def load(like: LlamaForCausalLM, library: str, folder: Path) -> dict[str, torch.Tensor]:
    weights: dict[str, torch.Tensor]
    if library == "save_pretrained":
        weights = LlamaForCausalLM.from_pretrained(folder, dtype=torch.bfloat16).state_dict()
    elif library == "torch.save":
        weights = torch.load(folder / "model.pt")
    else:
        weights = {name: torch.empty_like(tensor) for name, tensor in like.state_dict().items()}
        dcp.load(weights, checkpoint_id=folder, no_dist=True)
    return weights


def hold(folder: Path) -> LlamaForCausalLM:
    return copy.deepcopy(LlamaForCausalLM.from_pretrained(folder, dtype=torch.bfloat16))  # the original maps its file


def serve() -> None:
    model = None
    for line in sys.stdin:
        order, _, rest = line.rstrip("\n").partition(" ")
        library, _, folder = rest.partition(" ")
        if order == "hold":
            model = hold(Path(rest))
        elif model is None:
            sys.exit("no version is in memory")
        elif order == "save":
            save(model, library, Path(folder))
        else:
            loaded = load(model, library, Path(folder))
            if not all(torch.equal(tensor, loaded[name]) for name, tensor in model.state_dict().items()):
                sys.exit(f"{folder} has other weights than were saved")
            del loaded
        print("done", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    training = commands.add_parser("train")
    training.add_argument("folder", type=Path)
    training.add_argument("--scale", type=float, default=1, help="of the number of layers")
    commands.add_parser("serve")
    args = parser.parse_args()
    logging.disable_progress_bar()
    warnings.filterwarnings("ignore", "torch.distributed is disabled")
    if args.command == "train":
        train(args.folder, args.scale)
    else:
        serve()


if __name__ == "__main__":
    main()
