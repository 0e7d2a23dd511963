"""Turns the rest of an epoch into plans. That runs the job's code, and so needs a confined process."""

import contextlib
import itertools
import operator
import os
import time
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass, field
from typing import Any

from . import _formats, _s3
from ._advice import advise_random
from ._limits import bounded_cpu
from ._locate import Locator, Place, is_remote, locator
from ._maps import Maps
from ._opens import Opens
from ._plans import MAX_ENTRIES, Range, weight
from ._reads import Reads
from ._rehearsal import keeping_generators
from ._tables import spread
from ._workers import Draws, Workers

# The job waits for the first plan, so that gets less time than later ones. But the spoke loses track of a plan that is
# not much longer than what the workers load at once.
_FIRST_SECONDS, _LATER_SECONDS, _MIN_ENTRIES = 2.0, 8.0, 4096
# Each plan gets this many times the seconds of the one before, which the job is reading meanwhile.
_GROWTH = 1.5
# How many indices or batches are drawn at a time.
_DRAWN = 1024
# A sample that the attributes name is sought among so many first ones, and as many later ones.
_EXAMPLES = 16
# The reason for samples that are not on spokefs, of which nobody is told.
ELSEWHERE = "elsewhere"
_CONFINED = (
    "in the copy of the loader that runs ahead, where get_worker_info() returns None, "
    "and writes, locks and the network are denied"
)


class NoPlan(Exception):
    """Says why a loader gets no plan. Its arguments are a reason of docs/clients/plans.md, and a text."""

    has_attributes = False
    """Set if the scout failed while it was checking attributes that name the samples."""
    directory: str | None = None
    """A directory on a network mount that a sample was seen to read from."""

    @classmethod
    def samples_of(cls, data: object) -> "NoPlan":
        kind = type(data).__name__
        return cls("samples", f"cannot find the paths in a {kind}; pass a function to spokefs.PlannedSampler")


class Checking:
    """Says that the attributes name the samples, and that the scout is about to load some."""


@dataclass
class Part:
    """One plan, and the marks of the indices or batches that it is for."""

    marks: list[int] = field(default_factory=list)
    places: list[Place] = field(default_factory=list)
    cut: bool = False  # it has reached a limit, and the epoch may go on
    early: bool = False  # it is the start of the next epoch
    traced: bool = False  # the places come from opens or reads
    drawn: bool = False  # they include the files that the workers will draw
    indexes: dict[object, _formats.Index] = field(default_factory=dict)  # newly read, for later scouts


@dataclass
class Epoch:
    """What a scout needs to know of an epoch."""

    source: Iterator[Any]
    batched: bool
    data: Any
    checked: bool = False  # the data set's attributes are trusted to name all files
    announced: list[int] = field(default_factory=list)  # the marks of a part that was submitted early
    upcoming: Callable[[], list[Any]] = list  # the start of the next epoch
    workers: Workers | None = None  # None unless their generators are freshly seeded
    locate: Locator | None = None  # from the attributes
    draws: Draws | None = None

    def indices(self, item: Any) -> list[Any]:
        return list(item) if self.batched or isinstance(item, list) else [item]

    def parts(self, full: Callable[[], bool]) -> Iterator[Part | Checking]:
        """Yields the plans. Each ends early if full reports that memory is short."""
        items = self._draw()
        head = list(itertools.islice(items, max(len(self.announced), _DRAWN)))
        indices = [index for item in head[:_DRAWN] for index in self.indices(item)]
        known = set(_formats.indexes)
        with contextlib.suppress(Exception):
            self.locate = locator(self.data)
        fresh = {key: index for key, index in _formats.indexes.items() if key not in known}
        locate = yield from self._locator(indices)
        if self.announced and self.announced == [mark(item, self.batched) for item in head[: len(self.announced)]]:
            yield Part(self.announced, cut=True, traced=locate is not self.locate)
            del head[: len(self.announced)]
        items, seconds = itertools.chain(head, items), _FIRST_SECONDS
        while (part := self._part(items, locate, seconds, full)).marks:
            part.indexes, fresh = fresh, {}
            yield part
            seconds = min(seconds * _GROWTH, _LATER_SECONDS)
        if not self.draws and (upcoming := self.upcoming()):  # the next workers have no seeds yet
            part = self._part(iter(upcoming), locate, _LATER_SECONDS, full)
            part.early = True
            yield part

    def _draw(self) -> Iterator[Any]:
        """Yields the order. Samples are loaded in between, whose random draws must not change it."""
        copies = (self.indices(item) if self.batched else item for item in self.source)  # some samplers reuse a list
        while True:
            with bounded_cpu():
                drawn = list(itertools.islice(copies, _DRAWN))
            if not drawn:
                return
            with keeping_generators():
                yield from drawn

    def _named(self, index: Any) -> list[Place]:
        with contextlib.suppress(Exception), bounded_cpu():
            return list(self.locate(index)) if self.locate else []
        return []

    def _locator(self, indices: list[Any]) -> Generator[Checking, None, Locator]:
        """Prefers the attributes, which are much faster, unless a sample opens files that they do not name."""
        examples = list(filter(None, (self._named(indices[i]) for i in spread(len(indices), _EXAMPLES))))
        named = next((places for places in examples if any(map(is_remote, places))), [])
        if not named:
            self.locate = None
        if self.locate:
            advise_random(named)
            if self.checked or _is_stored_sample(named) or _s3.is_url(named[0]):  # a scout has no network
                return self.locate
            yield Checking()
        opens = Opens(self.data)
        index, opened = opens.learn(indices, self.workers)
        files = {os.path.realpath(place) for place in self._named(index) if isinstance(place, str | os.PathLike)}
        if not files.issuperset(map(os.path.realpath, opened)):
            self.draws = opens.draws
            return opens
        if self.locate and not (files and opens.partly_read):
            return self.locate
        if len(indices) == 1:  # too few to learn from, which must not cost longer loaders their plans
            return lambda _: []
        reads = Reads(self.data)  # it needs several samples in one file, and the job waits while it looks for them
        if (not self.locate or _share_files(examples)) and reads.learn(indices):
            return reads
        if (examples or opens.local) and not opens.partly_read and not reads.touched_files():
            raise NoPlan(ELSEWHERE, "the samples are not on spokefs")
        error = NoPlan.samples_of(self.data)
        if opens.partly_read:  # whole files would cost the link more time than they save
            error = NoPlan("samples", f"{opens.partly_read}; give spokefs.PlannedSampler a function for its Ranges")
        elif opens.error:
            error = NoPlan("failed", f"a sample raised {opens.error} {_CONFINED}; use spokefs.PlannedSampler")
        error.directory = next(map(os.path.dirname, reads.touched_files()), opens.directory)
        raise error

    def _part(self, items: Iterator[Any], locate: Locator, seconds: float, full: Callable[[], bool]) -> Part:
        part, began = Part(traced=locate is not self.locate, drawn=bool(self.draws)), time.monotonic()
        for item in items:
            part.marks.append(mark(item, self.batched))
            with self.draws.next_batch() if self.draws else contextlib.nullcontext():
                part.places += (place for index in self.indices(item) for place in locate(index))
            allowed = seconds if len(part.places) >= _MIN_ENTRIES else _LATER_SECONDS
            if weight(part.places) >= MAX_ENTRIES or time.monotonic() - began > allowed or full():
                part.cut = True
                break
        return part


def mark(item: Any, batched: bool) -> int:
    """Returns a number that is the same for equal indices or batches. Iterating over a batch could change it."""
    try:
        return operator.index(item[0] if batched else item)
    except Exception:
        return -1


def _share_files(samples: list[list[Place]]) -> bool:
    places = [place for sample in samples for place in sample]
    return len(set(places)) < len(places)


def _is_stored_sample(places: list[Place]) -> bool:
    """Reports whether ranges are more than labels. Those of a writable map may be just a cache."""
    writable = Maps().writable_paths()
    stored = sum(place.length for place in places if isinstance(place, Range) and place.path not in writable)
    return stored >= _formats.SMALL_VALUE
