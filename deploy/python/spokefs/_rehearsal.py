"""Learns a sampler's order from a copy, and leaves the sampler and its saved state as they would have been."""

import contextlib
import copy
import random
import sys
from collections.abc import Callable, Generator, Iterator
from typing import Any, Generic, TypeVar

from ._inspect import attributes

T = TypeVar("T")


def chain(sampler: Any) -> Iterator[Any]:
    """Yields a sampler and those that it wraps."""
    for _ in range(8):
        if sampler is None:
            return
        yield sampler
        own = attributes(sampler)
        # Lightning keeps the sampler that it distributes in a data set.
        sampler = own.get("batch_sampler", own.get("sampler", attributes(own.get("dataset")).get("_sampler")))


def has_state(part: object) -> bool:
    """Reports whether a sampler or an iterator can be saved in a checkpoint."""
    with contextlib.suppress(Exception):  # its __getattr__ may raise anything
        return hasattr(part, "state_dict") and hasattr(part, "load_state_dict")
    return False


def is_distributed_sampler(sampler: object) -> bool:
    """Reports whether the order depends only on seed and epoch. Subclasses that override it may not."""
    module = sys.modules.get("torch.utils.data.distributed")
    return module is not None and getattr(type(sampler), "__iter__", None) is module.DistributedSampler.__iter__


def rehearse(sampler: Any, source: Any, data: object) -> Iterator[Any]:
    """Yields what source is about to yield. It is an iterator of sampler, and may have been restored."""
    keep: dict[int, Any] = {id(data): data}
    torch = sys.modules.get("torch")
    for part in chain(sampler):
        for name, value in getattr(part, "__dict__", {}).items():
            if torch is not None and isinstance(value, torch.Generator):  # older versions cannot copy one
                keep[id(value)] = torch.Generator(value.device).set_state(value.get_state())
            elif name in ("data_source", "dataset") and "_sampler" not in attributes(value):
                keep[id(value)] = value
    twin = iter(copy.deepcopy(sampler, keep))
    # A sampler with state has passed its position on to the copy, and reports an old one until it is running.
    if has_state(source) and not any(map(has_state, chain(sampler))):
        twin.load_state_dict(copy.deepcopy(source.state_dict()))
    yield from twin


def save_generators(only_torch: bool = False) -> Callable[[], object]:
    """Returns a function that puts the global generators back into their present states."""
    saved: list[tuple[Callable[[Any], object], Any]] = []
    if torch := sys.modules.get("torch"):
        saved.append((torch.set_rng_state, torch.get_rng_state()))
    if not only_torch:
        saved.append((random.setstate, random.getstate()))
        if numpy := sys.modules.get("numpy"):
            saved.append((numpy.random.set_state, numpy.random.get_state()))
    return lambda: [restore(state) for restore, state in saved]


@contextlib.contextmanager
def keeping_generators(only_torch: bool = False) -> Iterator[None]:
    """Puts back the global generators afterwards. That also undoes other threads' draws."""
    restore = save_generators(only_torch)
    try:
        yield
    finally:
        restore()


def undoing_draws(sampler: Any, source: object) -> contextlib.AbstractContextManager[None]:
    """Keeps the global generators that the sampler may use. One with state may be the user's own, and use any."""
    *_, inner = chain(sampler)
    if getattr(inner, "generator", None) is not None or is_distributed_sampler(inner):
        return contextlib.nullcontext()
    return keeping_generators(only_torch=not any(map(has_state, [source, *chain(sampler)])))


class Followed(Generic[T]):
    """Yields what the generator follow makes of an iterator. An error ends a generator, but not every iterator."""

    def __init__(self, source: Any, follow: Callable[[Any], Iterator[T]]) -> None:
        self._source = source
        self._follow = follow
        self._items = follow(source)

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        try:
            return next(self._items)
        except BaseException:
            self._items = self._source
            raise

    def close(self) -> None:
        for items in (self._items, self._source):
            if isinstance(items, Generator):
                items.close()


class Resumable(Followed[T]):
    """Also lets a loader save and restore the iterator's state."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return getattr(self._source, name)

    def state_dict(self) -> Any:
        return self._source.state_dict()

    def load_state_dict(self, state: Any) -> None:
        self._source.load_state_dict(state)
        self._items = self._follow(self._source)
