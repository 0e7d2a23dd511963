"""Decides when a DataLoader gets a scout, and what follows if that fails."""

import itertools
import math
import os
import sys
import time
import weakref
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, TypeVar

from . import _formats, _limits, _mounts, _s3, _sampler, _sandbox
from ._advice import Advice
from ._channels import refusal
from ._epoch import ELSEWHERE, Epoch, NoPlan, Part
from ._inspect import survey, without_code
from ._locate import Locator, is_remote, locator
from ._notice import notify
from ._plans import directory_of
from ._rehearsal import Followed, Resumable, chain, has_state
from ._sampler import PlannedSampler
from ._scout import Reserve, Scout
from ._tables import spread
from ._workers import Workers

T = TypeVar("T")

# The packages whose samplers can be copied and run without side effects, except on PyTorch's global generator.
_KNOWN = {"torch", "torchdata", "accelerate", "transformers", "lightning", "lightning_fabric", "pytorch_lightning"}
# A loader that shows no sign of spokefs is probed once, after it has run for so many seconds, on so many batches.
_PROBE_AFTER, _PROBED = 5.0, 16
# After so many calls of next(iter(loader)) in a row, an epoch gets its scout only when the job takes a second batch.
_MAX_PEEKS = 3
# A plan's directory is sought among so many of its first entries, and as many later ones.
_EXAMPLES = 8


@dataclass
class History:
    """What is known of loaders with the same code, options and directories. Some jobs make one for each epoch."""

    directories: list[str] = field(default_factory=list)  # on spokefs; without any, the loader is only probed
    until_probe: float = math.inf  # in seconds of running
    left_alone: bool = False
    planned: bool = False  # the node has accepted a plan
    waited_in_vain: bool = False  # the job has left an epoch before its first plan
    peeks: int = 0  # how many epochs in a row the job has left after one batch
    attributes_only: bool = False  # samples cannot be loaded in a scout
    reserve: Reserve = field(default_factory=Reserve)


class LoaderSampler(PlannedSampler[T]):
    """Takes the order from a scout, or else from a copy of the sampler. The sampler itself draws nothing early."""

    def __init__(self, sampler: Any, loader: Any, warned: set[str], histories: dict[object, History]) -> None:
        super().__init__(sampler, loader.dataset)
        self._batched = loader.batch_sampler is not None
        self._drawn_for_peek = 1 + loader.num_workers * (loader.prefetch_factor or 0)
        self._warned = warned
        self._histories = histories
        self._history = History()
        self._surveyed = False
        self._advice: Advice | None = None
        self._scout: Scout | None = None  # the latest
        self._checked = False
        self._early: list[int] = []
        self._workers: Workers | None = None
        self._too_slow = False  # to foresee the workers' draws

    def __iter__(self) -> Iterator[T]:
        if not self._surveyed:
            self._surveyed = True
            self._survey()
        if self._history.left_alone:
            return iter(self.sampler)
        if not _may_fork():
            return super().__iter__()
        if self._advice is None:
            self._advice = Advice()
        self._advice.attach(self._files)
        source = iter(self.sampler)
        return Resumable(source, self._follow) if has_state(source) else Followed(source, self._follow)

    def report_iterable(self) -> None:
        if (mounts := _mounts.devices()) or _s3.endpoint():
            directories = survey(self._files, mounts).directories
            if directories:
                self._warn("continuing without a plan: the data set is iterable; give its order to spokefs.submit")
            self._pending = notify(self.job, "iterable", directories)

    def _survey(self) -> None:
        """Finds the loader's history, and rules out what can have no plan, without a fork."""
        if not (mounts := _mounts.devices()) and not _s3.endpoint():
            self._history.left_alone = True
            return
        found = survey(self._files, mounts)
        classes = [weakref.ref(type(part)) for part in (self._files, *chain(self.sampler))]
        key = (*classes, *found.directories, frozenset(found.code | found.options))
        self._history = history = self._histories.setdefault(key, History(found.directories, _PROBE_AFTER))
        if history.left_alone:
            return
        if not history.directories and found.uses_s3 and _s3.endpoint():
            self._give_up(NoPlan("samples", "the data set has an S3 client, but names no s3:// URLs and no bucket"))
        elif not history.directories:
            history.left_alone = not mounts or not found.code or not _may_fork()
        elif (reason := refusal(*history.directories)) is not None:
            self._give_up(NoPlan("failed", reason))
        elif not _may_fork() and not all(map(_is_safe_to_copy, chain(self.sampler))):
            self._give_up(NoPlan("failed", "no confined copy of the loader may run; use spokefs.PlannedSampler"))

    def _may_draw_ahead(self) -> bool:
        return False

    def _unfinished_plans(self) -> int:
        return self._scout.unfinished_parts() if self._scout else super()._unfinished_plans()

    def _locator(self) -> Locator:
        return locator(without_code(self._files))

    def _cannot_locate(self, error: Exception) -> None:
        self._give_up(NoPlan.samples_of(self._files))

    def _follow(self, source: Iterator[T]) -> Iterator[T]:
        """A scout starts after the job has drawn an item, and so shares the order that the sampler has computed."""
        history, upcoming, began = self._history, self._next_epoch(), time.monotonic()
        peeks = history.peeks
        scout: Scout | None = None
        finished, is_finalizing = False, sys.is_finalizing  # at exit, a generator may outlive the module's variables
        try:
            for drawn, item in enumerate(source, 1):
                history.peeks = peeks + 1 if drawn <= self._drawn_for_peek else 0
                if history.left_alone or history.peeks > _MAX_PEEKS:
                    pass
                elif history.directories:
                    scout = self._await_plan(scout, item, source, upcoming)
                elif time.monotonic() - began >= history.until_probe:
                    self._probe(itertools.chain([item], source))
                self._workers = None  # their generators move on
                yield item
            finished, history.peeks = True, 0
        finally:
            if not is_finalizing():
                self._end_epoch(scout, finished, time.monotonic() - began)

    def _end_epoch(self, scout: Scout | None, finished: bool, seconds: float) -> None:
        self._history.until_probe -= seconds
        if self._advice:
            self._advice.restore()
        if scout is None or finished and not scout.passed_without_plan:
            return
        scout.cancel()
        if scout.passed_without_plan:
            if finished or self._history.waited_in_vain:  # one look at the first batches does not settle it
                self._give_up(NoPlan("failed", "the copy of the loader that runs ahead is slower than the job"))
            self._history.waited_in_vain = True

    def _await_plan(
        self, scout: Scout | None, item: T, source: Iterator[T], upcoming: Callable[[], list[T]]
    ) -> Scout | None:
        """Returns the scout that is responsible for item. It replaces one that has ended before it got there."""
        while scout is None or not scout.await_plan():
            if self._history.left_alone:
                return None
            self._too_slow |= scout is not None and scout.overtaken
            early, self._early = self._early, []
            workers = None if early or self._too_slow else self._workers
            checked = self._checked or self._history.attributes_only
            items = itertools.chain([item], source)
            epoch = Epoch(items, self._batched, self._files, checked, early, upcoming, workers)
            scout = self._start_scout(epoch, self._deliver_part, self._scout_failed)
        if not scout.follow(item):
            scout.cancel()
            self._give_up(NoPlan("order", "the sampler's order depends on what the job does meanwhile"))
        return scout

    def _probe(self, items: Iterator[T]) -> None:
        """Finds out in the background whether the samples are on spokefs after all."""

        def found(part: Part) -> None:
            self._history.directories = self._history.directories or _directories(part)

        def failed(error: NoPlan) -> None:
            if error.directory:  # or else nothing shows that the loader reads from spokefs
                self._history.directories = [error.directory]
                self._give_up(error)
            self._history.left_alone = True

        self._history.until_probe = math.inf
        if not _limits.job_is_large():
            self._start_scout(Epoch(itertools.islice(items, _PROBED), self._batched, self._files), found, failed)

    def _start_scout(
        self, epoch: Epoch, deliver: Callable[[Part], None], fail: Callable[[NoPlan], None]
    ) -> Scout | None:
        if isinstance(self._pending, Scout):
            self._pending.cancel()
        self.wait(_sampler._PATIENCE)
        try:
            scout = Scout(epoch, self._history.reserve, deliver, self._report_late, fail)
            self._pending = self._scout = scout
            scout.start()
        except (OSError, RuntimeError) as error:
            self._pending = None
            fail(NoPlan("failed", f"cannot fork: {error}"))
            return None
        return scout

    def _deliver_part(self, part: Part) -> None:
        self._checked = not part.traced
        _formats.remember(part.indexes)
        if part.places and self._submit(None, part.places):
            self._history.planned = True
            if self._advice and self._wants_advice():
                self._advice.add(part.places)
        elif part.places and not self._history.planned:  # a later failure may be just a restart of the node
            self._history.left_alone = True
            raise NoPlan("failed", "the first plan was refused")
        if part.early:
            self._early = part.marks

    def _report_late(self, part: Part) -> None:
        """Logs nothing, because only the spoke knows whether the job waits for data."""
        notify(self.job, "late", _directories(part)).join()

    def _scout_failed(self, error: NoPlan) -> None:
        reason, text = error.args
        if reason == ELSEWHERE or reason == "samples" and self._history.planned:  # its own cache has them all by now
            self._history.left_alone = True
        elif reason == "failed" and error.has_attributes and not self._history.attributes_only:
            self._history.attributes_only = True
            self._warn(f"planning only the files that the data set's attributes name: {text}")
        else:
            self._give_up(error)

    def _give_up(self, error: NoPlan) -> None:
        if self._history.left_alone:
            return
        reason, text = error.args
        self._warn(f"continuing without a plan: {text}")
        self._history.left_alone = True
        if self._advice:
            self._advice.withdraw()
        self._pending = notify(self.job, reason, self._history.directories, self._pending)


def _directories(part: Part) -> list[str]:
    examples = [part.places[i] for i in spread(len(part.places), _EXAMPLES)]
    return [directory_of(next(filter(is_remote, examples), examples[0]))] if examples else []


def _may_fork() -> bool:
    return not os.environ.get("SPOKEFS_NO_FORK") and _sandbox.available()


def _is_safe_to_copy(sampler: Any) -> bool:
    kind = type(sampler)
    is_sequence = kind in (list, tuple, range, getattr(sys.modules.get("numpy"), "ndarray", None))
    return is_sequence or getattr(kind.__iter__, "__module__", "").split(".")[0] in _KNOWN
