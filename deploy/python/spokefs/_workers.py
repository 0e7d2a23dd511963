"""Repeats the random draws of a DataLoader's workers. It needs a confined process."""

import collections
import contextlib
import random
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from ._rehearsal import keeping_generators, save_generators


@dataclass(frozen=True)
class Workers:
    """How a loader has just started its workers."""

    count: int
    base_seed: int
    init: Callable[[int], object] | None


class Draws:
    """The global generators of each worker. PyTorch seeds them from one number, and deals out the batches in turn."""

    def __init__(self, workers: Workers, data: Any) -> None:
        module: Any = sys.modules["torch.utils.data._utils.worker"]
        self._states: collections.deque[Callable[[], object]] = collections.deque()
        for i in range(workers.count):
            with keeping_generators():
                seed = workers.base_seed + i
                random.seed(seed)
                sys.modules["torch"].default_generator.manual_seed(seed)
                if numpy := sys.modules.get("numpy"):
                    numpy.random.seed(module._generate_state(workers.base_seed, i))
                module._worker_info = module.WorkerInfo(id=i, num_workers=workers.count, seed=seed, dataset=data)
                if workers.init:
                    workers.init(i)
                self._states.append(save_generators())

    @contextlib.contextmanager
    def next_batch(self) -> Iterator[None]:
        """Lends this process the generators of the worker whose turn it is."""
        with keeping_generators():
            self._states.popleft()()
            yield
            self._states.append(save_generators())
