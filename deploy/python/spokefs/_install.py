"""Makes every DataLoader of a process submit its order."""

import collections
import contextlib
import importlib.abc
import importlib.machinery
import importlib.util
import logging
import os
import sys
import weakref
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any, TypeVar

from . import _sampler, _sandbox
from ._notice import notify
from ._rehearsal import chain
from ._sampler import PlannedSampler
from ._scout import Epoch, NoPlan, Part, Reserve, Scout
from ._workers import Workers

T = TypeVar("T")

_log = logging.getLogger("spokefs")

_LOADER_MODULE = "torch.utils.data.dataloader"
# The packages whose samplers can be copied and run without side effects, except on PyTorch's global generator.
_KNOWN = {"torch", "torchdata", "accelerate", "transformers", "lightning", "lightning_fabric", "pytorch_lightning"}


def install() -> None:
    """Makes every DataLoader in this process tell the spokefs mount its order, also those that frameworks build.

    The loaders' own samplers run as they would have: a confined, forked copy of the process finds the order and the
    files, unless $SPOKEFS_NO_FORK is set. A loader whose order or samples cannot be found costs one warning on the
    "spokefs" logger. It does not import PyTorch.
    """
    if module := sys.modules.get(_LOADER_MODULE):
        _patch(module)
    elif not any(isinstance(finder, _AfterImport) for finder in sys.meta_path):
        sys.meta_path.insert(0, _AfterImport())


class _AfterImport(importlib.abc.MetaPathFinder):
    """Patches the DataLoader once its module has been run."""

    def find_spec(self, name: str, *_: Any, **__: Any) -> importlib.machinery.ModuleSpec | None:
        if name != _LOADER_MODULE:
            return None
        sys.meta_path.remove(self)
        spec = importlib.util.find_spec(name)
        if spec is not None and spec.loader is not None:
            loader: Any = spec.loader
            run = loader.exec_module

            def run_and_patch(module: ModuleType) -> None:
                run(module)
                if module.__name__ == _LOADER_MODULE:
                    _patch(module)

            loader.exec_module = run_and_patch
        return spec


class _IndexSampler(property):
    """Stands in for the property from which a DataLoader's iterators take their indices."""


def _patch(module: ModuleType) -> None:
    original = getattr(module.DataLoader, "_index_sampler", None)
    if isinstance(original, _IndexSampler):
        return
    if not isinstance(original, property):
        _log.warning("spokefs: continuing without plans: this version of PyTorch is not supported")
        return
    planned: weakref.WeakKeyDictionary[Any, _Foreseen[Any]] = weakref.WeakKeyDictionary()
    warned: set[str] = set()  # shared, because some jobs make a new loader for each epoch
    reserves: dict[str, Reserve] = collections.defaultdict(Reserve)  # by the class of the data set, for that reason too

    def index_sampler(loader: Any) -> Any:
        sampler = original.__get__(loader)
        if any(isinstance(part, PlannedSampler) for part in chain(sampler)):
            return sampler
        iterable = isinstance(loader.dataset, module.IterableDataset)
        if loader not in planned or planned[loader].sampler is not sampler:
            reserve = reserves[repr(type(loader.dataset))]
            planned[loader] = _Foreseen(sampler, loader.dataset, loader.batch_sampler is not None, warned, reserve)
            if iterable:
                planned[loader]._notify("iterable")
        return sampler if iterable else planned[loader]

    module.DataLoader._index_sampler = _IndexSampler(index_sampler)
    with contextlib.suppress(AttributeError):
        _watch_workers(module._MultiProcessingDataLoaderIter)


def _watch_workers(iterator_class: Any) -> None:
    """Tells the sampler how the workers were seeded, just before an epoch asks for its first indices."""
    original = iterator_class._reset

    def reset(self: Any, loader: Any, *args: Any, **kwargs: Any) -> Any:
        with contextlib.suppress(AttributeError):
            fresh = kwargs.get("first_iter") and getattr(loader, "in_order", True)
            if fresh and isinstance(self._index_sampler, _Foreseen):
                self._index_sampler._workers = Workers(loader.num_workers, self._base_seed, loader.worker_init_fn)
        return original(self, loader, *args, **kwargs)

    iterator_class._reset = reset


class _Foreseen(PlannedSampler[T]):
    """Takes the order from a scout, or else from a copy of the sampler. The sampler itself draws nothing early."""

    def __init__(self, sampler: Any, data: object, batched: bool, warned: set[str], reserve: Reserve) -> None:
        super().__init__(sampler, data)
        self._batched = batched
        self._warned = warned
        self._reserve = reserve
        self._checked = False
        self._early: list[int] = []
        self._workers: Workers | None = None
        self._too_slow = False  # to foresee the workers' draws
        # This is in warned once a scout has failed, so that the next epoch's loader does not wait for another.
        self._failed = repr([id(data), type(data), *map(type, chain(sampler))])

    def _may_draw_ahead(self) -> bool:
        return False

    def _cannot_locate(self, error: Exception) -> None:
        """The scout may still find the samples."""

    def _can_copy(self) -> bool:
        return self._locate is not None and all(map(_is_safe_to_copy, chain(self.sampler)))

    def _foresee(self, source: Iterator[T]) -> Iterator[T]:
        scout = None if self._failed in self._warned else self._start_scout(source, self._next_epoch)
        if scout is None or self._failed in self._warned:
            yield from super()._foresee(source) if self._can_copy() else _unclosed(source)
            return
        try:
            for item in source:
                if not scout.follow(item) and self._failed not in self._warned:
                    scout.cancel()
                    self._give_up(NoPlan("order", "the sampler's order depends on what the job does meanwhile"))
                yield item
                if scout.overtaken and not self._too_slow:
                    self._too_slow = True
                    scout = self._start_scout(source, list) or scout
        except BaseException:  # the job has left the epoch
            scout.cancel()
            raise

    def _start_scout(self, source: Iterator[T], upcoming: Callable[[], list[T] | None]) -> Scout | None:
        if os.environ.get("SPOKEFS_NO_FORK") or not _sandbox.available():
            if not self._can_copy():
                self._give_up(NoPlan("failed", "no confined copy of the loader may run; use spokefs.PlannedSampler"))
            return None
        if isinstance(self._pending, Scout):
            self._pending.cancel()
        self.wait(_sampler._PATIENCE)
        early, self._early = self._early, []
        workers, self._workers = None if early or self._too_slow else self._workers, None
        epoch = Epoch(source, self._batched, self._files, self._locate, self._checked, early, upcoming() or [], workers)
        try:
            scout = Scout(epoch, self._reserve, self._deliver_part, self._report_late, self._give_up)
        except OSError as error:
            self._give_up(NoPlan("failed", f"cannot fork: {error}"))
            return None
        self._pending = scout
        scout.start()
        scout.await_plan()
        return scout

    def _deliver_part(self, part: Part) -> None:
        self._checked = not part.traced
        if part.places:
            self._submit(None, part.places)
        if part.early:
            self._early = part.marks

    def _report_late(self, part: Part) -> None:
        """Logs nothing, because only the spoke knows whether the job waits for data."""
        notify(self.job, "late", part.places[0]).join()

    def _give_up(self, error: NoPlan) -> None:
        reason, text = error.args
        if self._can_copy():
            self._warn(f"planning from a copy of the sampler instead: {text}")
        else:
            self._warn(f"continuing without a plan: {text}")
            self._notify(reason)
        self._warned.add(self._failed)

    def _notify(self, reason: str) -> None:
        self._pending = notify(self.job, reason, self._files, self._pending)


def _unclosed(source: Iterator[T]) -> Iterator[T]:
    """Keeps "yield from" from closing a generator that the job may use again."""
    return (item for item in source)


def _is_safe_to_copy(sampler: Any) -> bool:
    kind = type(sampler)
    is_sequence = kind in (list, tuple, range, getattr(sys.modules.get("numpy"), "ndarray", None))
    return is_sequence or getattr(kind.__iter__, "__module__", "").split(".")[0] in _KNOWN
