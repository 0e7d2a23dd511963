"""Makes an epoch's plans in a forked copy of the job, which runs ahead of it."""

import collections
import contextlib
import math
import multiprocessing
import os
import pickle
import random
import signal
import sys
import threading
import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NoReturn

from . import _limits
from ._epoch import Checking, Epoch, NoPlan, Part, mark
from ._sandbox import confine

# A job does not wait for a scout that has been blocked for this many seconds in all. Its workers, which wait for the
# network side by side, are faster.
_STALLED = 10.0
# The seconds that a job may spend waiting for scouts that do run, and how many of them each new scout gives back.
_RESERVE, _REFILL = 120.0, 10.0
# The scout is given up if it locates no batch in this many seconds.
_TIMEOUT = 120
# Or if all its threads are found waiting for each other at this many polls.
_DEADLOCKED = 20
_POLL = 0.05
# A scout that ends early is replaced only if it has planned this many indices or batches, since forks are costly.
_MIN_PROGRESS = 8
# How many seconds a killed scout may take to end. One that waits for an unreachable hub must not hold up the job.
_EXIT_TIMEOUT = 10
_SCOUT = "the copy of the loader that runs ahead"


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
        self.passed_without_plan = False
        """Set while the job has gone on without this scout's first plan."""
        self._batched, self._deliver, self._late, self._fail = epoch.batched, deliver, late, fail
        self._reserve = reserve
        reserve.seconds = min(reserve.seconds + _REFILL, _RESERVE)
        self._changed = threading.Condition()
        self._allowed: float = 0  # the position up to which the job need not wait
        self._blocked = 0.0  # seconds, of the child
        self._position = 0  # of the job
        self._foreseen: collections.deque[tuple[int, list[int]]] = collections.deque(maxlen=2)
        self._cancelled = False
        self._checking = False
        self._stopped_at = math.inf  # where its plans end, once it has stopped before the end of the epoch
        self._large = _limits.job_is_large()  # then it makes one plan, and ends before the job goes on
        self._channel, writer = multiprocessing.Pipe(duplex=False)
        job, state = os.getpid(), random.getstate()
        with writer:
            self._child = os.fork()
            if self._child == 0:
                _run_child(epoch, writer, job, self._large, state)
        self._end_child = weakref.finalize(self, _kill, self._child)  # at the latest when the job exits

    def await_plan(self) -> bool:
        """Waits until the job's next index or batch is planned, the scout stalls or ends, or the reserve is spent.

        It reports false if that needs another scout.
        """
        if self._position >= self._allowed and not self._cancelled and self._reserve.seconds:
            began = time.monotonic()
            with self._changed:
                self._changed.wait_for(lambda: self._position < self._allowed, self._reserve.seconds)
            self._reserve.seconds = max(0, self._reserve.seconds - (time.monotonic() - began))
        return self._position < self._stopped_at

    def _allow(self, position: float) -> None:
        with self._changed:
            self._allowed = position
            self._changed.notify()

    def follow(self, item: Any) -> bool:
        """Takes the job's next index or batch, and reports false if another was foreseen."""
        self.passed_without_plan = not self._foreseen and not self._cancelled
        at, self._position = self._position, self._position + 1
        for start, marks in self._foreseen.copy():
            if 0 <= at - start < len(marks):
                return mark(item, self._batched) in (marks[at - start], -1)
        return True

    def unfinished_parts(self) -> int:
        """Returns how many of the latest parts the job has yet to read."""
        ends = [start + len(marks) for start, marks in self._foreseen.copy()]
        return 0 if self._cancelled else sum(end > self._position for end in ends)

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
                    self._stopped_at = start
                    break
                self._foreseen.append((start, part.marks))
                self._deliver(part)
                if self._large:
                    self._stop_early(end if part.cut else math.inf)
                    break
                late = self._position > start
                self._allow(end)
                if late and part.places:
                    self._late(part)
        except NoPlan as error:
            error.has_attributes = self._checking
            self._fail(error)
            self._stopped_at = 0
        finally:
            del self._deliver, self._late, self._fail  # a cycle would keep the data set until the next collection
            self._channel.close()
            self._end_child()
            self._allow(math.inf)

    def _stop_early(self, planned: float) -> None:
        if planned < _MIN_PROGRESS:
            limits = f"{_limits.MAX_MEMORY >> 20} MiB, or {_limits.SAMPLE_SECONDS} s for a sample"
            raise NoPlan("failed", f"{_SCOUT} died, or needed more than {limits}")
        self._stopped_at = planned

    def _receive(self, planned: int) -> Part | None:
        """Returns the next part, or None if this scout makes no more."""
        while self._await_message(planned):
            try:
                message: Part | Checking | NoPlan | None = self._channel.recv()
            except (EOFError, OSError):
                self._stop_early(planned)
                return None
            if isinstance(message, NoPlan):
                raise message
            self._checking = isinstance(message, Checking)
            if not isinstance(message, Checking):
                return message
        return None

    def _await_message(self, planned: int) -> bool:
        """Reports false if cancelled. It lets the job go beyond what is planned once the child has stalled."""
        began = now = time.monotonic()
        locked = 0
        while not self._channel.poll(_POLL):
            if self._cancelled:
                return False
            now, before = time.monotonic(), now
            if _limits.wants_cpu(self._child):
                locked = 0
            else:
                self._blocked += now - before
                locked += _limits.waits_for_locks(self._child)
            if locked >= _DEADLOCKED:
                raise NoPlan("failed", f"{_SCOUT} waits for a thread or a lock of the job; use spokefs.PlannedSampler")
            if now - began > _TIMEOUT:
                raise NoPlan("failed", f"{_SCOUT} hung for {_TIMEOUT} s")
            self._allow(math.inf if self._blocked > _STALLED else planned)
        return True


def _kill(child: int) -> None:
    deadline = time.monotonic() + _EXIT_TIMEOUT
    with contextlib.suppress(ChildProcessError, ProcessLookupError):  # the job may reap all its children
        while os.waitpid(child, os.WNOHANG)[0] == 0 and time.monotonic() < deadline:
            os.kill(child, signal.SIGKILL)
            time.sleep(_POLL / 10)


def _run_child(epoch: Epoch, channel: Any, job: int, large: bool, random_state: Any) -> NoReturn:
    try:
        _limits.yield_to(job)
        guard = _limits.MemoryGuard(job, large)
        confine(channel.fileno())
        guard.start()
        random.setstate(random_state)  # Python seeds it again after a fork
        if torch := sys.modules.get("torch"):
            torch.set_num_threads(1)  # its pool of threads has not been forked
        for message in epoch.parts(guard.nearly_full):
            encoded = pickle.dumps(message)
            with guard.sending():
                channel.send_bytes(encoded)
            if isinstance(message, Part) and message.cut and guard.nearly_full():
                break
        else:
            channel.send(None)
    except NoPlan as error:
        channel.send(error)
    except BaseException as error:
        channel.send(NoPlan("failed", f"{_SCOUT} failed: {error!r}"))
    finally:
        os._exit(0)
