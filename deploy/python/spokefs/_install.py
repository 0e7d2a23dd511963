"""Makes every DataLoader of a process submit its order."""

import importlib.abc
import importlib.machinery
import importlib.util
import logging
import sys
import weakref
from types import ModuleType
from typing import Any, TypeVar

from ._rehearsal import chain
from ._sampler import PlannedSampler

T = TypeVar("T")

_log = logging.getLogger("spokefs")

_LOADER_MODULE = "torch.utils.data.dataloader"
# The packages whose samplers can be copied and run without side effects, except on PyTorch's global generator.
_KNOWN = {"torch", "torchdata", "accelerate", "transformers", "lightning", "lightning_fabric", "pytorch_lightning"}


def install() -> None:
    """Makes every DataLoader in this process tell the spokefs mount its order, also those that frameworks build.

    The loaders' own samplers run as they would have: the order comes from a copy. A loader whose order or samples
    cannot be found costs one warning on the "spokefs" logger. It does not import PyTorch.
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

    def index_sampler(loader: Any) -> Any:
        sampler = original.__get__(loader)
        if isinstance(loader.dataset, module.IterableDataset) or any(
            isinstance(part, PlannedSampler) for part in chain(sampler)
        ):
            return sampler
        if loader not in planned or planned[loader].sampler is not sampler:
            planned[loader] = _Foreseen(sampler, loader.dataset)
            planned[loader]._warned = warned
        return planned[loader]

    module.DataLoader._index_sampler = _IndexSampler(index_sampler)


class _Foreseen(PlannedSampler[T]):
    """Takes the order from a copy of the sampler, so that the sampler itself draws nothing early."""

    def _may_draw_ahead(self) -> bool:
        return False

    def _check_copy(self) -> None:
        for part in chain(self.sampler):
            if not _is_safe_to_copy(part):
                raise TypeError(f"a {type(part).__name__} may not be safe to copy; wrap it in spokefs.PlannedSampler")


def _is_safe_to_copy(sampler: Any) -> bool:
    kind = type(sampler)
    is_sequence = kind in (list, tuple, range, getattr(sys.modules.get("numpy"), "ndarray", None))
    return is_sequence or getattr(kind.__iter__, "__module__", "").split(".")[0] in _KNOWN
