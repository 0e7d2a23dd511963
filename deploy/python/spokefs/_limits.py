"""Bounds the life, the memory and the CPU time of a scout."""

import contextlib
import math
import mmap
import os
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from . import _sandbox

# The memory that only the scout holds: what it has written, and the old copies of the pages that the job has written.
MAX_MEMORY, MAX_IDLE_MEMORY = 512 << 20, 128 << 20
SAMPLE_SECONDS = 5
# Above this, measuring the scout's memory takes too long to stop it in time.
_LARGE_JOB = 8 << 30
_POLL, _MEASURE_EVERY, _IDLE_AFTER = 0.02, 1.0, 1.0


def job_is_large() -> bool:
    """Reports whether this process has too much memory for a scout to run beside it."""
    _, resident, shared, *_ = map(int, Path("/proc/self/statm").read_bytes().split())
    return (resident - shared) * mmap.PAGESIZE > _LARGE_JOB


def yield_to(job: int) -> None:
    """Makes the kernel kill this process when its parent ends, and before any other when memory is short."""
    _sandbox.die_with_parent()
    if os.getppid() != job:
        os._exit(0)
    with contextlib.suppress(OSError):  # /proc may be read-only
        Path("/proc/self/oom_score_adj").write_bytes(b"1000")


@contextlib.contextmanager
def bounded_cpu() -> Iterator[None]:
    """Ends a confined process if the job's code runs for too long, as when it retries for ever."""
    signal.setitimer(signal.ITIMER_PROF, SAMPLE_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


class MemoryGuard(threading.Thread):
    """Ends this process when it holds too much. It runs in the scout, since an optimizer may keep the job's GIL."""

    def __init__(self, job: int, large: bool) -> None:
        super().__init__(daemon=True)
        self._job, self._large = job, large
        self._held = 0
        self._sending_since = math.inf
        self._faulted_at_fork = _faulted(job)

    def nearly_full(self) -> bool:
        """Reports whether the remaining room is needed to send the present plan."""
        return self._held > MAX_MEMORY * 2 // 3

    @contextlib.contextmanager
    def sending(self) -> Iterator[None]:
        self._sending_since = time.monotonic()
        yield
        self._sending_since = math.inf

    def run(self) -> None:
        try:
            self._watch()
        finally:
            os._exit(0)

    def _watch(self) -> None:
        """Each copied page costs one of the two processes a fault, and faults are much cheaper to count than pages."""
        faulted_then, measured_at = self._faulted_at_fork, time.monotonic()
        pause = threading.Event()  # a confined process cannot sleep
        while not pause.wait(_POLL):
            now, by_job = time.monotonic(), _faulted(self._job)
            limit = MAX_IDLE_MEMORY if now - self._sending_since > _IDLE_AFTER else MAX_MEMORY
            if self._large and by_job - self._faulted_at_fork > limit:  # it has gone on, perhaps in another thread
                return
            faulted = _faulted(os.getpid()) + (self._faulted_at_fork if self._large else by_job)
            overdue = now - measured_at > _MEASURE_EVERY and not self._large  # the job frees memory without a fault
            if overdue or faulted - faulted_then > (limit - self._held) // 4:
                self._held = _private_memory()
                faulted_then, measured_at = faulted, now
            if self._held > limit:
                return


def _faulted(pid: int) -> int:
    """Returns the size of one page for each of a process's minor faults."""
    return int(_status(pid)[7]) * mmap.PAGESIZE


def _private_memory() -> int:
    name = "/proc/self/smaps_rollup"
    lines = Path(name if os.path.exists(name) else "/proc/self/smaps").read_bytes().splitlines()
    return sum(int(line.split()[1]) << 10 for line in lines if line.startswith(b"Private_Dirty:"))


def _status(pid: int) -> list[bytes]:
    return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b") ")[2].split()


def wants_cpu(pid: int) -> bool:
    """Reports whether a process is running, or waiting for a core."""
    with contextlib.suppress(OSError):
        return _status(pid)[:1] == [b"R"]
    return False


def waits_for_locks(pid: int) -> bool:
    """Reports whether every thread of a process waits for another thread. It is false if the kernel does not tell."""
    futex = b"%d " % _sandbox.call_number("futex")
    with contextlib.suppress(OSError):
        return all((task / "syscall").read_bytes().startswith(futex) for task in Path(f"/proc/{pid}/task").iterdir())
    return False
