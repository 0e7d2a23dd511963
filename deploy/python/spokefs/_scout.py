"""Makes an epoch's plans in a forked copy of the job, which runs ahead of it."""

import collections
import contextlib
import itertools
import math
import multiprocessing
import operator
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, NoReturn

from ._formats import SMALL_VALUE
from ._locate import Locator, Place
from ._opens import Opens
from ._plans import MAX_ENTRIES, Range
from ._reads import Reads
from ._rehearsal import keeping_generators
from ._sandbox import confine
from ._workers import Draws, Workers

# A job does not wait for a scout that has been blocked for this many seconds in all. Its workers, which wait for the
# network side by side, are faster.
_STALLED = 10.0
# The seconds that a job may spend waiting for scouts that do run, and how many of them each new scout gives back.
_RESERVE, _REFILL = 120.0, 10.0
# The scout is given up if it locates no batch in this many seconds.
_TIMEOUT = 120
# It ends itself after this many, in case the job is gone.
_ORPHAN_TIMEOUT = 300
_POLL = 0.05
# The job waits for the first plan, so that gets less time than later ones. But the spoke loses track of a plan that is
# not much longer than what the workers load at once.
_FIRST_SECONDS, _LATER_SECONDS, _MIN_ENTRIES = 2.0, 8.0, 4096
# Each plan gets this many times the seconds of the one before, which the job is reading meanwhile.
_GROWTH = 1.5
# How many indices or batches are drawn at a time.
_DRAWN = 1024


class NoPlan(Exception):
    """Says why a loader gets no plan. Its arguments are a reason of docs/formats/plan.md, and a text."""


@dataclass
class Part:
    """One plan, and the marks of the indices or batches that it is for."""

    marks: list[int] = field(default_factory=list)
    places: list[Place] = field(default_factory=list)
    early: bool = False  # it is the start of the next epoch
    traced: bool = False  # the places come from opens or reads
    drawn: bool = False  # they include the files that the workers will draw


@dataclass
class Epoch:
    """What a scout needs to know of an epoch that is about to begin."""

    source: Iterator[Any]
    batched: bool
    data: Any
    locate: Locator | None  # from the data set's attributes
    checked: bool  # an earlier scout has found no more files than locate does
    announced: list[int]  # the marks of a part that was submitted early
    upcoming: list[Any]  # the start of the next epoch
    workers: Workers | None  # None unless their generators are freshly seeded
    draws: Draws | None = None

    def indices(self, item: Any) -> list[Any]:
        return list(item) if self.batched or isinstance(item, list) else [item]

    def mark(self, item: Any) -> int:
        """Returns a number that is the same for equal indices or batches, and uses no iterator up."""
        try:
            return operator.index(next(iter(item)) if self.batched and hasattr(item, "__len__") else item)
        except Exception:
            return -1

    def parts(self) -> Iterator[Part]:
        items = self._draw()
        head = list(itertools.islice(items, max(len(self.announced), _DRAWN)))
        if not head:
            return
        locate = self._locator([index for item in head for index in self.indices(item)])
        if self.announced and self.announced == [self.mark(item) for item in head[: len(self.announced)]]:
            yield Part(self.announced, traced=locate is not self.locate)
            del head[: len(self.announced)]
        items, seconds = itertools.chain(head, items), _FIRST_SECONDS
        while (part := self._part(items, locate, seconds)).marks:
            yield part
            seconds = min(seconds * _GROWTH, _LATER_SECONDS)
        if self.upcoming and not self.draws:  # the next workers have no seeds yet
            part = self._part(iter(self.upcoming), locate, _LATER_SECONDS)
            part.early = True
            yield part

    def _draw(self) -> Iterator[Any]:
        """Yields the order. Samples are loaded in between, whose random draws must not change it."""
        copies = (self.indices(item) if self.batched else item for item in self.source)  # some samplers reuse a list
        while drawn := list(itertools.islice(copies, _DRAWN)):
            with keeping_generators():
                yield from drawn

    def _locator(self, indices: list[Any]) -> Locator:
        """Prefers the attributes, which are much faster, unless a sample opens files that they do not name."""
        first = indices[0]
        second = next((index for index in indices[min(len(indices) - 1, 7) :] if repr(index) != repr(first)), first)
        named: list[Place] = []
        with contextlib.suppress(Exception):
            named += self.locate(second) if self.locate else []
        inside = sum(place.length for place in named if isinstance(place, Range))
        if not self.checked and inside < SMALL_VALUE:
            opens = Opens(self.data)
            files = {os.path.realpath(place) for place in named if isinstance(place, str | os.PathLike)}
            if not files.issuperset(map(os.path.realpath, opens.learn(first, second, self.workers))):
                self.draws = opens.draws
                return opens
        if self.locate is None:
            if (reads := Reads(self.data)).learn(indices):
                return reads
            kind = type(self.data).__name__
            raise NoPlan("samples", f"cannot find the paths in a {kind}; pass a function to spokefs.PlannedSampler")
        return self.locate

    def _part(self, items: Iterator[Any], locate: Locator, seconds: float) -> Part:
        part, began = Part(traced=locate is not self.locate, drawn=bool(self.draws)), time.monotonic()
        for item in items:
            part.marks.append(self.mark(item))
            with self.draws.next_batch() if self.draws else contextlib.nullcontext():
                part.places += (place for index in self.indices(item) for place in locate(index))
            allowed = seconds if len(part.places) >= _MIN_ENTRIES else _LATER_SECONDS
            if len(part.places) >= MAX_ENTRIES or time.monotonic() - began > allowed:
                break
        return part


@dataclass
class Reserve:
    """How much longer a job may wait for its scouts. One that is slower than the job must not set its pace for good."""

    seconds: float = _RESERVE


class Scout(threading.Thread):
    """Forks, and then passes each part to deliver once the job has begun the part before.

    If the job has begun the part itself by then, that goes to late as well.
    """

    def __init__(
        self,
        epoch: Epoch,
        reserve: Reserve,
        deliver: Callable[[Part], None],
        late: Callable[[Part], None],
        fail: Callable[[NoPlan], None],
    ) -> None:
        super().__init__(daemon=True, name="spokefs")
        self.overtaken = False
        """Set if it has stopped because the workers load whole samples faster than it does."""
        self._epoch, self._deliver, self._late, self._fail = epoch, deliver, late, fail
        self._reserve = reserve
        reserve.seconds = min(reserve.seconds + _REFILL, _RESERVE)
        self._changed = threading.Condition()
        self._allowed: float = 0  # the position up to which the job need not wait
        self._blocked = 0.0  # seconds, of the child
        self._position = 0  # of the job
        self._foreseen: collections.deque[tuple[int, list[int]]] = collections.deque(maxlen=2)
        self._cancelled = False
        self._channel, writer = multiprocessing.Pipe(duplex=False)
        state = random.getstate()
        with writer:
            self._child = os.fork()
            if self._child == 0:
                _run_child(epoch, writer, state)

    def await_plan(self) -> None:
        """Waits until the job's next index or batch is planned, the scout stalls or ends, or the reserve is spent."""
        if self._position < self._allowed or self._cancelled or not self._reserve.seconds:
            return
        began = time.monotonic()
        with self._changed:
            self._changed.wait_for(lambda: self._position < self._allowed, self._reserve.seconds)
        self._reserve.seconds = max(0, self._reserve.seconds - (time.monotonic() - began))

    def _allow(self, position: float) -> None:
        with self._changed:
            self._allowed = position
            self._changed.notify()

    def follow(self, item: Any) -> bool:
        """Takes the job's next index or batch, and reports false if another was foreseen."""
        self.await_plan()
        at, self._position = self._position, self._position + 1
        for start, marks in self._foreseen.copy():
            if 0 <= at - start < len(marks):
                return self._epoch.mark(item) in (marks[at - start], -1)
        return True

    def cancel(self) -> None:
        self._cancelled = True

    def run(self) -> None:
        try:
            start = end = 0
            while part := self._receive(end):
                while self._position < start and not self._cancelled:
                    time.sleep(_POLL)
                if self._cancelled:
                    break
                start, end = end, end + len(part.marks)
                if part.drawn and start > 0 and self._position > end:
                    self.overtaken = True
                    break
                self._foreseen.append((start, part.marks))
                self._deliver(part)
                late = self._position > start
                self._allow(end)
                if late and part.places:
                    self._late(part)
        except NoPlan as error:
            self._fail(error)
        finally:
            self._allow(math.inf)
            self._channel.close()
            with contextlib.suppress(ChildProcessError, ProcessLookupError):  # the job may reap all its children
                if os.waitpid(self._child, os.WNOHANG)[0] == 0:
                    os.kill(self._child, signal.SIGKILL)
                    os.waitpid(self._child, 0)

    def _receive(self, planned: int) -> Part | None:
        """Returns the next part. Meanwhile, it lets the job go beyond what is planned once the child has stalled."""
        began = now = time.monotonic()
        while not self._channel.poll(_POLL):
            if self._cancelled:
                return None
            now, before = time.monotonic(), now
            if not _wants_cpu(self._child):
                self._blocked += now - before
            self._allow(math.inf if self._blocked > _STALLED else planned)
            if now - began > _TIMEOUT:
                raise NoPlan("failed", f"the copy of the loader that runs ahead hung for {_TIMEOUT} s")
        try:
            message: Part | NoPlan | None = self._channel.recv()
        except (EOFError, OSError) as error:
            raise NoPlan("failed", "the copy of the loader that runs ahead died") from error
        if isinstance(message, NoPlan):
            raise message
        return message


def _wants_cpu(pid: int) -> bool:
    """Reports whether a process is running, or waiting for a core."""
    with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as status:
        return status.read().rpartition(b") ")[2].startswith(b"R")
    return False


def _run_child(epoch: Epoch, channel: Any, random_state: Any) -> NoReturn:
    try:
        confine(channel.fileno())
        signal.alarm(_ORPHAN_TIMEOUT)
        random.setstate(random_state)  # Python seeds it again after a fork
        if torch := sys.modules.get("torch"):
            torch.set_num_threads(1)  # its pool of threads has not been forked
        for part in epoch.parts():
            signal.alarm(0)
            channel.send(part)
            signal.alarm(_ORPHAN_TIMEOUT)
        channel.send(None)
    except NoPlan as error:
        channel.send(error)
    except BaseException as error:
        channel.send(NoPlan("failed", f"the copy of the loader that runs ahead failed: {error!r}"))
    finally:
        os._exit(0)
