"""Saves and loads distributed checkpoints, each in a directory named step-NNNNNNNN."""

import hashlib
import os
import re
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch import nn, optim
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict


class Checkpoints:
    """All ranks must make the same calls."""

    def __init__(self, directory: Path, model: nn.Module, optimizer: optim.Optimizer) -> None:
        self._directory = directory
        self._model = model
        self._optimizer = optimizer
        # A save runs beside the steps, so its collectives need a group of their own.
        self._group = dist.new_group(backend="gloo")
        self._finisher = ThreadPoolExecutor(1)
        self._saving: Future[None] | None = None
        self._state()  # creates the optimizer's state

    def _path(self, step: int) -> Path:
        return self._directory / f"step-{step:08d}"

    def _state(self) -> dict[str, Any]:
        model, optimizer = get_state_dict(self._model, self._optimizer)
        return {"model": model, "optimizer": optimizer}

    def _latest(self) -> int:
        """PyTorch writes .metadata last, so a directory without it is an interrupted checkpoint."""
        names = os.listdir(self._directory) if self._directory.exists() else []
        steps = sorted((int(name[5:]) for name in names if re.fullmatch(r"step-[0-9]{8}", name)), reverse=True)
        return next((step for step in steps if ".metadata" in os.listdir(self._path(step))), 0)

    def resume(self) -> int:
        """Loads the latest complete checkpoint and returns its step, or 0 if there is none."""
        latest = [self._latest() if dist.get_rank() == 0 else 0]
        dist.broadcast_object_list(latest)
        if latest[0] > 0:
            state = self._state()
            dcp.load(state, checkpoint_id=self._path(latest[0]))
            set_state_dict(
                self._model, self._optimizer, model_state_dict=state["model"], optim_state_dict=state["optimizer"]
            )
        return latest[0]

    def save(self, step: int, on_durable: Callable[[], None]) -> None:
        """Copies the state, and writes it in the background. Call wait() first."""
        writer = dcp.FileSystemWriter(self._path(step))
        written = dcp.async_save(self._state(), storage_writer=writer, process_group=self._group)

        def finish() -> None:
            written.result()
            if dist.get_rank() == 0:
                # This syncs the rename that completes the checkpoint.
                directory = os.open(self._path(step), os.O_RDONLY)
                try:
                    os.fsync(directory)
                finally:
                    os.close(directory)
            on_durable()

        self._saving = self._finisher.submit(finish)

    def wait(self) -> None:
        """Waits until the last save is durable, and raises its error if it failed."""
        if self._saving is not None:
            self._saving.result()

    def digest(self) -> str:
        """Returns a SHA-256 over all ranks' shards of the weights and of the optimizer's moments."""
        local = hashlib.sha256()
        for weight in self._model.parameters():
            moments = self._optimizer.state[weight]
            for tensor in (weight, moments["exp_avg"], moments["exp_avg_sq"]):
                local.update(tensor.detach().to_local().cpu().contiguous().numpy())
        digests = [""] * dist.get_world_size()
        dist.all_gather_object(digests, local.hexdigest())
        return hashlib.sha256("".join(digests).encode()).hexdigest()
