"""A sampler wrapper that submits each epoch's order as a plan."""

import contextlib
import copy
import itertools
import logging
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sized
from typing import Any, Generic, TypeVar, cast

from ._advice import advise_random
from ._channels import refusal
from ._delivery import count_unfinished
from ._locate import Locator, Place, locator
from ._plans import MAX_ENTRIES, PlanResult, Range, directory_of, submit, weight
from ._rehearsal import Resumable, chain, has_state, is_distributed_sampler, rehearse, undoing_draws

T = TypeVar("T")

_log = logging.getLogger("spokefs")

# How many samples show which files have the ranges, and how many entries a sample takes in a plan.
_EXAMPLES = 64
# How long an epoch waits for its plan, in seconds. After that it starts, and the plan follows.
_PATIENCE = 10.0


class PlannedSampler(Generic[T]):
    """Yields exactly what sampler yields, and tells the spokefs mount that order in advance.

    A plan that cannot be submitted is logged as a warning on the "spokefs" logger; training goes on.

    Args:
        sampler: Any sampler or batch sampler.
        files: Where the samples are: a data set with a `samples` list such as torchvision's
            ImageFolder, a list of paths, a NumPy memory map, an HDF5, Hugging Face or Megatron data set,
            an LMDB environment, a data set that has one of these as an attribute, a Subset or ConcatDataset
            of those, or a function from index to a path, a Range or a list of either.
        job: The name that `spokefs jobs` shows. It must differ between ranks. The default is unique.
        lookahead: Whether to submit the next epoch of a DistributedSampler one epoch early.
        advise: Whether to stop the kernel from reading around page faults in the files that have the ranges.
    """

    def __init__(
        self,
        sampler: Iterable[T],
        files: object,
        *,
        job: str | None = None,
        lookahead: bool = True,
        advise: bool = True,
    ) -> None:
        self.sampler = sampler
        self.job = job or f"torch-rank{os.environ.get('RANK', 0)}-{os.urandom(4).hex()}"
        self.last_result: PlanResult | None = None
        """The node's answer to the latest plan that it accepted."""
        self._files = files
        self._lookahead = lookahead
        self._advise = advise
        self._locate: Locator | None = None
        self._entries_each = 1
        self._epoch_was_set = False
        self._previous_epoch: int | None = None
        self._announced: list[T] | None = None  # submitted early, and not yet begun
        self._reading = False  # an epoch has begun, and has not ended
        self._pending: threading.Thread | None = None
        self._warned: set[str] = set()
        if has_state(sampler):  # a check for a protocol does not ask __getattr__
            vars(self).update({name: getattr(sampler, name) for name in ("state_dict", "load_state_dict")})

    def __len__(self) -> int:
        return len(cast(Sized, self.sampler))

    def __getattr__(self, name: str) -> Any:
        if name == "sampler" or name.startswith("__"):  # copy and pickle probe an empty object
            raise AttributeError(name)
        return getattr(self.sampler, name)

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_pending": None, "_locate": None}

    def set_epoch(self, epoch: int) -> None:
        """Passes the epoch on to the sampler, if it takes one."""
        self._epoch_was_set = True
        if hasattr(self.sampler, "set_epoch"):
            self.sampler.set_epoch(epoch)

    def __iter__(self) -> Iterator[T]:
        self._prepare()
        # DataLoader draws its own seed between iter() and the first next(). Calling each when it would
        # have been called without the wrapper keeps the random stream, and so the order, the same.
        source = iter(self.sampler)
        if has_state(source):
            return Resumable(source, self._foresee)
        return self._iterate(source, self._take) if self._may_draw_ahead() else self._foresee(source)

    def wait(self, timeout: float | None = None) -> None:
        """Waits until every plan so far has been submitted or has failed."""
        if self._pending is not None:
            self._pending.join(timeout)

    def _prepare(self) -> None:
        """Finds the samples, and advises the kernel before the loader forks its workers."""
        try:
            self._locate = self._locate or self._locator()
        except Exception as error:
            self._cannot_locate(error)
            return
        examples = []
        with contextlib.suppress(Exception):  # announcing the order reports it
            for index in range(_EXAMPLES):
                examples.append(self._locate(index))
        places = [place for example in examples for place in example]
        self._entries_each = max(1, weight(places) // max(1, len(examples)))
        with contextlib.suppress(Exception):
            first = places[0]
            if self._wants_advice() and isinstance(first, Range) and not refusal(directory_of(first)):
                advise_random(places)

    def _wants_advice(self) -> bool:
        return self._advise and type(_unbatched(self.sampler)).__name__ != "SequentialSampler"

    def _locator(self) -> Locator:
        return locator(self._files)

    def _cannot_locate(self, error: Exception) -> None:
        self._warn(f"continuing without a plan: {error}")

    def _take(self, source: Iterator[T]) -> list[T]:
        """Returns the next indices or batches of source, about one plan's worth."""
        window = list(itertools.islice(source, 1))
        if window:
            entries = self._entries_each * max(1, len(_indices(window[0])))
            window += itertools.islice(source, max(0, MAX_ENTRIES // entries - 1))
        return window

    def _may_draw_ahead(self) -> bool:
        """A sampler with state would save a position that the job has not reached."""
        return not any(map(has_state, chain(self.sampler)))

    def _foresee(self, source: Iterator[T]) -> Iterator[T]:
        """Yields from source, and takes the order from a copy of the sampler."""

        def take(twin: Iterator[T]) -> list[T]:
            with undoing_draws(self.sampler, source):
                return self._take(twin)

        foreseen = self._iterate(rehearse(self.sampler, source, self._files), take) if self._locate else iter(())
        while True:
            try:
                next(foreseen, None)
            except Exception as error:
                self._warn(f"continuing without a plan: {error}")
            try:
                yield next(source)
            except StopIteration:
                return

    def _iterate(self, source: Iterator[T], take: Callable[[Iterator[T]], list[T]]) -> Iterator[T]:
        draw_upcoming = self._next_epoch()
        upcoming, taken = draw_upcoming(), 0
        while window := take(source):
            taken += len(window)
            self._reading = True
            announced, self._announced = self._announced, None
            if announced is None or window != announced:
                self._announce(window)
                self.wait(_PATIENCE)
            if upcoming and taken == len(self):  # the last part of this epoch
                self._announced = upcoming
                self._announce(upcoming)
                upcoming = []
            yield from window
        self._reading = False

    def _unfinished_plans(self) -> int:
        return self._reading + (self._announced is not None)

    def _next_epoch(self) -> Callable[[], list[T]]:
        """Returns a function that draws the start of the next epoch, if that can be known without side effects."""
        inner = _unbatched(self.sampler)
        if not self._lookahead or not is_distributed_sampler(inner):
            return list
        epoch = getattr(inner, "epoch", 0)
        previous, self._previous_epoch = self._previous_epoch, epoch
        if previous is None and not self._epoch_was_set:
            return list
        return lambda: self._start_of(epoch + (epoch != previous))  # Some jobs never advance the epoch.

    def _start_of(self, epoch: int) -> list[T]:
        try:
            outer: Any = copy.copy(self.sampler)
            twin = outer
            if _unbatched(outer) is not outer:
                twin = outer.sampler = copy.copy(outer.sampler)
            twin.set_epoch(epoch)
            return self._take(iter(outer))
        except Exception as error:
            self._warn(f"cannot compute the next epoch's order: {error}")
            return []

    def _announce(self, order: list[T]) -> None:
        """Submits order in the background, after the plans before it."""
        if self._locate is None:
            return
        try:
            # On this thread, because the data set's code need not be thread-safe.
            paths = [place for item in order for index in _indices(item) for place in self._locate(index)]
            thread = threading.Thread(target=self._submit, args=(self._pending, paths), daemon=True)
            thread.start()
            self._pending = thread
        except Exception as error:
            self._warn(f"continuing without a plan: {error}")

    def _submit(self, before: threading.Thread | None, paths: list[Place]) -> bool:
        """Reports whether the node has accepted the plan."""
        if before is not None:
            before.join()
        try:
            count_unfinished(self.job, self._unfinished_plans)
            result = self.last_result = submit(self.job, paths)
        except Exception as error:
            self._warn(f"continuing without a plan: {error}")
            return False
        if result.skipped:
            self._warn(f"{result.skipped} files will not be prefetched, such as {result.examples[0]}", kind="skipped")
        return True

    def _warn(self, message: str, kind: str = "") -> None:
        """Logs a message, unless it or another of its kind has been logged."""
        if (kind or message) not in self._warned:
            self._warned.add(kind or message)
            _log.warning("spokefs: %s", message)


def _indices(item: object) -> list[Any]:
    """Returns the indices in a batch, or in a single index."""
    return item if isinstance(item, list) else [item]


def _unbatched(sampler: Any) -> Any:
    """Returns the sampler inside one of PyTorch's own BatchSamplers, and any other as it is."""
    batched = type(sampler) is getattr(sys.modules.get("torch.utils.data"), "BatchSampler", None)
    return sampler.sampler if batched else sampler
