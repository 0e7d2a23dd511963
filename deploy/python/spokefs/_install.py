"""Makes every DataLoader of a process submit its order."""

import contextlib
import importlib.abc
import importlib.machinery
import importlib.util
import logging
import sys
from types import ModuleType
from typing import Any

from ._inspect import Attachment
from ._loaders import History, LoaderSampler
from ._rehearsal import chain
from ._sampler import PlannedSampler
from ._workers import Workers

_log = logging.getLogger("spokefs")

_LOADER_MODULE = "torch.utils.data.dataloader"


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
    warned: set[str] = set()  # shared, because some jobs make a new loader for each epoch
    histories: dict[object, History] = {}

    def index_sampler(loader: Any) -> Any:
        sampler = original.__get__(loader)
        if any(isinstance(part, PlannedSampler) for part in chain(sampler)):
            return sampler
        iterable = issubclass(type(loader.dataset), module.IterableDataset)
        # A table of all loaders, even a weak one, would keep those alive that their own data set refers to.
        planned = getattr(vars(loader).get("_spokefs"), "value", None)
        if planned is None or planned.sampler is not sampler:
            planned = LoaderSampler(sampler, loader, warned, histories)
            vars(loader)["_spokefs"] = Attachment(planned)
            if iterable:
                planned.report_iterable()
        return sampler if iterable else planned

    module.DataLoader._index_sampler = _IndexSampler(index_sampler)
    with contextlib.suppress(AttributeError):
        _watch_workers(module._MultiProcessingDataLoaderIter)


def _watch_workers(iterator_class: Any) -> None:
    """Tells the sampler how the workers were seeded, just before an epoch asks for its first indices."""
    original = iterator_class._reset

    def reset(self: Any, loader: Any, *args: Any, **kwargs: Any) -> Any:
        with contextlib.suppress(AttributeError):
            fresh = kwargs.get("first_iter") and getattr(loader, "in_order", True)
            if fresh and isinstance(self._index_sampler, LoaderSampler):
                self._index_sampler._workers = Workers(loader.num_workers, self._base_seed, loader.worker_init_fn)
        return original(self, loader, *args, **kwargs)

    iterator_class._reset = reset
