"""Runs jobs that keep only their newest checkpoint, as a test tells it: jobs.py HOST PORT.

Each line from the test is "KIND DIRECTORY", "check" or "stop". Each job is a fork, because the imports take long.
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
from pathlib import Path

import torch
import torch.distributed.checkpoint as dcp
from transformers import Trainer, TrainerCallback, TrainingArguments

WIDTH = 768
STEP_SECONDS = 0.2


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
    found = {int(path.name.removeprefix("checkpoint-")): path for path in directory.glob("checkpoint-*")}
    newest = max((step for step, path in found.items() if finished(path)), default=0)
    for step, path in found.items():
        if step != newest:
            shutil.rmtree(path)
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


def run(kind, directory):
    try:
        torch.seed()
        os.makedirs(directory, exist_ok=True)
        {"rename": rename, "distributed": distributed, "trainer": trainer}[kind](Path(directory), Model())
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
