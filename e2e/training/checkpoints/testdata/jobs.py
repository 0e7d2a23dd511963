"""Runs jobs that keep only their newest checkpoint, as a test tells it: jobs.py HOST PORT.

Each line from the test is "KIND DIRECTORY", "check" or "stop". A job on two nodes has "DIRECTORY,DIRECTORY".
Each job is a fork, because the imports take long.
A job sends lines of the form "EVENT STEP WEIGHTS".
"""

import contextlib
import hashlib
import itertools
import json
import os
import shutil
import signal
import socket
import sys
import time
import traceback
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lightning
import torch
import torch.distributed.checkpoint as dcp
from transformers import Trainer, TrainerCallback, TrainingArguments

WIDTH = 768
STEP_SECONDS = 0.2
SHARD_BYTES = 24 << 20


class Model(torch.nn.Module):
    _keys_to_ignore_on_save = None

    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(WIDTH, WIDTH)

    def forward(self, x):
        time.sleep(STEP_SECONDS)
        return {"loss": self.layer(x).sin().sum()}


def report(event, step, model):
    weights = hashlib.sha256(model.layer.weight.detach().numpy().tobytes()).hexdigest()[:16]
    test.sendall(f"{event} {step} {weights}\n".encode())


def steps(model, resumed):
    """Trains for ever, and yields each step that is to be saved."""
    report("resumed", resumed, model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    for step in itertools.count(resumed + 1):
        optimizer.zero_grad()
        model(torch.randn(WIDTH))["loss"].backward()
        optimizer.step()
        report("saving", step, model)
        yield step
        report("saved", step, model)


def keep_newest(directory, finished):
    """Removes all but the newest finished checkpoint, and returns its step or 0."""
    found = {int(path.stem.removeprefix("checkpoint-")): path for path in directory.glob("checkpoint-*")}
    newest = max((step for step, path in found.items() if finished(path)), default=0)
    for step, path in found.items():
        if step != newest:
            (shutil.rmtree if path.is_dir() else os.remove)(path)
    return newest


def rename(directory, model):
    resumed = 0
    if "last.pt" in os.listdir(directory):
        resumed, state = torch.load(directory / "last.pt")
        model.load_state_dict(state)
    for step in steps(model, resumed):
        torch.save((step, model.state_dict()), directory / "next.pt")
        os.replace(directory / "next.pt", directory / "last.pt")


def distributed(directory, model):
    def finished(path):
        return ".metadata" in os.listdir(path)

    resumed = keep_newest(directory, finished)
    if resumed:
        dcp.load(model.state_dict(), checkpoint_id=directory / f"checkpoint-{resumed}")
    for step in steps(model, resumed):
        dcp.save(model.state_dict(), checkpoint_id=directory / f"checkpoint-{step}")
        keep_newest(directory, finished)


def trainer(directory, model):
    def finished(path):
        try:
            return json.loads((path / "trainer_state.json").read_text())
        except (FileNotFoundError, json.JSONDecodeError):
            return False

    class Reporter(TrainerCallback):
        def on_train_begin(self, args, state, control, **_):
            report("resumed", state.global_step, model)

        def on_step_end(self, args, state, control, **_):
            report("saving", state.global_step, model)

        def on_save(self, args, state, control, **_):
            report("saved", state.global_step, model)

    resumed = keep_newest(directory, finished)
    arguments = TrainingArguments(
        str(directory), max_steps=10_000, save_steps=1, save_total_limit=1, optim="sgd", use_cpu=True, disable_tqdm=True
    )
    data = [{"x": torch.randn(WIDTH)} for _ in range(64)]
    Trainer(model, arguments, train_dataset=data, callbacks=[Reporter()]).train(resume_from_checkpoint=resumed > 0)


def ranks(directory, model, *others):
    """Each rank writes a shard through its own node, and nobody syncs. Rank 0 writes the marker, and removes."""

    def shard(step, rank):
        seeded = torch.Generator().manual_seed(2 * step + rank)
        return torch.randint(256, (SHARD_BYTES,), dtype=torch.uint8, generator=seeded)

    def finished(path):
        return "_SUCCESS" in os.listdir(path)

    def save(step, rank):
        torch.save((model.state_dict(), shard(step, rank)), mounts[rank] / f"checkpoint-{step}/{rank}.pt")

    mounts = [directory, *others]
    resumed = keep_newest(directory, finished)
    for rank in range(len(mounts) if resumed else 0):
        state, saved = torch.load(directory / f"checkpoint-{resumed}/{rank}.pt")
        assert torch.equal(saved, shard(resumed, rank))
        model.load_state_dict(state)
    for step in steps(model, resumed):
        (directory / f"checkpoint-{step}").mkdir()
        with ThreadPoolExecutor(len(mounts)) as pool:
            list(pool.map(save, itertools.repeat(step), range(len(mounts))))
        (directory / f"checkpoint-{step}/_SUCCESS").touch()
        keep_newest(directory, finished)


def fit(directory, model):
    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), lr=0.01)

        def training_step(self, batch, _):
            return self.model(batch)["loss"]

        def on_train_start(self):
            report("resumed", self.global_step, model)

    class Checkpoints(lightning.pytorch.callbacks.ModelCheckpoint):
        def on_train_batch_end(self, trainer, *args):
            report("saving", trainer.global_step, model)
            super().on_train_batch_end(trainer, *args)
            report("saved", trainer.global_step, model)

    resumed = keep_newest(directory, zipfile.is_zipfile)
    checkpoints = Checkpoints(directory, "checkpoint-{step}", auto_insert_metric_name=False, every_n_train_steps=1)
    job = lightning.Trainer(max_epochs=-1, callbacks=[checkpoints], logger=False, enable_progress_bar=False)
    data = torch.utils.data.DataLoader([torch.randn(WIDTH) for _ in range(1024)])
    job.fit(Module(), data, ckpt_path=directory / f"checkpoint-{resumed}.ckpt" if resumed else None)


JOBS = {"rename": rename, "distributed": distributed, "trainer": trainer, "ranks": ranks, "lightning": fit}


def run(kind, directories):
    try:
        torch.seed()
        directory, *others = map(Path, directories.split(","))
        os.makedirs(directory, exist_ok=True)
        JOBS[kind](directory, Model(), *others)
    finally:
        test.sendall(f"failed 0 {traceback.format_exc()!r}\n".encode())
        os._exit(1)


torch.set_num_threads(1)
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
test = socket.create_connection((sys.argv[1], int(sys.argv[2])))
job = 0
for line in test.makefile():
    words = line.split()
    if len(words) == 2:
        job = os.fork() or run(*words)
        continue
    if words == ["stop"]:
        with contextlib.suppress(ProcessLookupError):
            os.kill(job, signal.SIGKILL)
    test.sendall(f"{words[0]} 0 -\n".encode())
