"""Finds the files of any data set's samples, by loading each as far as its last open. It needs a confined process."""

import contextlib
import errno
import os
import pickle
import sys
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import _mounts
from ._limits import bounded_cpu
from ._maps import touched_bytes
from ._sandbox import intercept_opens, keep_maps, memory_file
from ._tables import spread
from ._workers import Draws, Workers

# One sample in so many is loaded to its end, in case it has more files than the ones before.
_CHECK_EVERY = 32
# How often one sample is loaded to see whether it draws its files. It may have only a few to choose from.
_REPEATS = 8
# A larger file is planned only if a sample uses at least half of it, because a plan fetches all of it.
_SMALL_FILE = 1 << 20
# A file up to this size is planned too if it has several samples, which use the rest of it.
_SMALL_SHARD = 4 << 20
# A sample that reads fewer bytes may have seen only a header, if it then fails or cannot be loaded again.
_MIN_READ = 16 << 10
_MAX_STAND_INS, _MAX_STAND_IN = 16, 64 << 20
_CODE = (".py", ".pyc", ".so")
# Samples that open nothing may come from a cache. Others are sought among so many, for about so many seconds.
_MAX_TRIES, _SEARCH_SECONDS = 32, 0.5
# A sample that opens files this much more often than the real examples rejects the stand-ins, and keeps retrying.
_RUNAWAY = 64


class _Abandoned(BaseException):
    """Leaves a sample's retry loop, which catches only Exception."""


class Opens:
    """Locates samples without reading their files: an open gets a copy of an earlier file, and the last one fails."""

    def __init__(self, data: Any) -> None:
        self.draws: Draws | None = None
        """Set if samples draw files, and must be located with these generators."""
        self.local = False
        """Set if samples have files of their own, but none on a network mount."""
        self.partly_read = ""
        """Says how little a sample reads of a large file, if it is known to."""
        self.directory: str | None = None
        """That of the file which is partly read."""
        self.error = ""
        """Says what the latest sample raised, and where."""
        self._data = data
        self._thread = threading.get_ident()
        self._opens_left = self._max_opens = sys.maxsize  # before a sample is abandoned
        self._completed = False  # the latest sample was loaded without an error
        self._opened: list[str] | None = None  # while a sample is being loaded
        self._stop_at: int | None = None
        self._tops: tuple[str, ...] = ("/",)  # the directories in which opens count
        self._shared: set[str] = set()  # files that all samples open
        self._stand_ins: dict[str, str] = {}  # by suffix
        self._count = 0  # of a sample's files
        self._random = False  # further files are drawn at random, as for a mosaic
        self._retries = False  # the data set tries again if an open fails
        self._loaded = 0
        self._previous: list[str] = []
        intercept_opens(self._redirect)
        sys.addaudithook(self._audit)

    def learn(self, indices: list[Any], workers: Workers | None) -> tuple[Any, list[str]]:
        """Really loads two samples. Returns the second, and the files that only it has on a network mount."""
        later = indices[min(len(indices) - 1, 7) :]
        others = (later[i] for i in spread(len(later), _MAX_TRIES // 2))
        earlier, seconds = self._load(indices[0]), 0.0
        for index in (other for other in others if repr(other) != repr(indices[0])):
            before, began = _bytes_read(), time.monotonic()
            opened = self._load(index)
            if earlier and opened:
                own = self._compare(index, opened, set(earlier), _bytes_read() - before, workers)
                if not self.local:  # or else only a part of the data set may be
                    return index, own
            earlier = earlier or opened
            seconds += 0 if opened and not self.local else time.monotonic() - began
            if seconds > _SEARCH_SECONDS:
                break
        return indices[0], []

    def _compare(
        self, second: Any, opened: list[str], earlier: set[str], read: int, workers: Workers | None
    ) -> list[str]:
        self._max_opens = _RUNAWAY * len(opened)
        devices = _mounts.devices()
        anywhere = {path: os.stat(path) for path in opened if path not in earlier and os.path.isfile(path)}
        files = {path: found for path, found in anywhere.items() if found.st_dev in devices}
        self.local = bool(anywhere) and not files
        own = list(files)
        if not own or not self._uses_enough(second, own, max(found.st_size for found in files.values()), read):
            return []
        mounts = (os.path.join(point, "") for point in _mounts.points())  # other samples may be on those
        self._tops = tuple({*mounts, *(_top(path, found.st_dev) for path, found in files.items())})
        self._shared = earlier.intersection(opened)
        self._keep_stand_ins(own)
        repeats = self._repeat(second, len(own))
        differs = [i for again in repeats for i, path in enumerate(again[: len(own)]) if path != own[i]]
        self._random, self._count = bool(differs), min(differs, default=len(own))
        if self._random and workers:
            with contextlib.suppress(Exception):  # the job's worker_init_fn may fail here
                self.draws = self._foresee_draws(second, len(own), workers)
        return [path for paths in (own, *repeats) for path in paths] if self.draws else own[: self._count]

    def _uses_enough(self, index: Any, paths: list[str], size: int, read: int) -> bool:
        """Reports whether a sample is worth fetching its files whole. The largest of them has that size."""
        if size <= max(_SMALL_FILE, 2 * read):
            return True
        measured = None if self.error else self._measure(index, paths, size)
        used = max(read, measured or 0)
        if size <= 2 * used or (size <= _SMALL_SHARD and self._has_neighbour(index, paths)):
            return True
        if measured is not None or read >= _MIN_READ:
            self.partly_read = f"a sample reads only {used >> 10} KiB of a file of {size / (1 << 20):.3g} MiB"
            self.directory = os.path.dirname(paths[0])
        return False

    def _has_neighbour(self, index: Any, paths: list[str]) -> bool:
        """Reports whether the sample before or after an index is in the same files."""
        error, neighbours = self.error, (index - 1, index + 1) if isinstance(index, int) else ()
        found = any(set(paths).issubset(self._load(other)) for other in neighbours if other >= 0)
        self.error = error
        return found

    def _measure(self, index: Any, paths: list[str], size: int) -> int | None:
        """Loads a sample again, and returns how many bytes it reads or touches in maps. It is None if unknown."""
        used: list[int] = []

        def load() -> None:
            keep_maps(size // 2)  # a shorter map cannot show that half of the file is used
            before, opened = _bytes_read(), self._load(index, use=_copy)
            read = _bytes_read() - before
            touched = touched_bytes(set(map(os.path.realpath, [*paths, *opened])))
            if not self.error and (touched or opened):  # or else it came from the data set's cache
                used.append(read + touched)

        thread = threading.Thread(target=load)  # keep_maps cannot be undone, but ends with its thread
        thread.start()
        thread.join()
        return max(used, default=None)

    def _repeat(self, index: Any, files: int) -> list[list[str]]:
        return [self._load(index, files) for _ in range(_REPEATS)]

    def _foresee_draws(self, index: Any, files: int, workers: Workers) -> Draws | None:
        """Returns None unless the workers' seeds alone decide which files a sample draws."""
        outcomes = []
        for draws in Draws(workers, self._data), Draws(workers, self._data):
            with draws.next_batch():
                outcomes.append(self._repeat(index, files))
        return Draws(workers, self._data) if outcomes[0] == outcomes[1] else None

    def __call__(self, index: Any) -> list[str]:
        if self.draws:  # what it draws after its last open decides the next sample's files
            paths = self._load(index)
            self._keep_stand_ins(paths)
            return paths
        self._loaded += 1
        whole = self._loaded % _CHECK_EVERY == 0 and not self._random
        paths = self._load(index, None if whole else self._count)
        if whole and (self._completed or not self._retries):
            self._count = max(self._count, len(paths))
        previous, self._previous = self._previous, paths[: self._count]
        self._keep_stand_ins(self._previous)
        return [path for path in self._previous if path not in previous]

    def _load(self, index: Any, stop_at: int | None = None, use: Callable[[object], object] = id) -> list[str]:
        opened: list[str] = []
        self._opened, self._stop_at = opened, stop_at
        self._opens_left, self._thread = self._max_opens, threading.get_ident()
        self._completed, self.error = False, ""
        try:
            with bounded_cpu():
                use(sample := self._data[index])
            self._completed = sample is not None
        except BaseException as error:  # some data sets exit if a file fails
            self.error = _describe(error)
        self._opened = None
        return opened

    def _audit(self, event: str, _: object) -> None:
        """Abandons a sample at an open in Python, once. A signal handler such as _redirect can only fail the call."""
        if event != "open" or self._opened is None or threading.get_ident() != self._thread:
            return
        self._opens_left -= 1
        if self._opens_left == -1:
            self._retries = True
            raise _Abandoned

    def _redirect(self, name: str) -> str:
        path = os.path.abspath(name)
        if self._opened is None or not path.startswith(self._tops) or path in self._shared or path.endswith(_CODE):
            return name
        if path not in self._opened:
            self._retries |= len(self._opened) == self._stop_at
            self._opened.append(path)
            if len(self._opened) == self._stop_at:
                self._opens_left = 0
                raise OSError(errno.ECANCELED, "the sample has been located")
        return self._stand_ins.get(os.path.splitext(path)[1]) or next(iter(self._stand_ins.values()), name)

    def _keep_stand_ins(self, paths: list[str]) -> None:
        for path in paths:
            suffix = os.path.splitext(path)[1]
            if suffix in self._stand_ins or len(self._stand_ins) >= _MAX_STAND_INS:
                continue
            copy = memory_file()
            self._stand_ins[suffix] = f"/proc/self/fd/{copy}"
            with contextlib.suppress(OSError), open(path, "rb") as file:
                os.write(copy, file.read(_MAX_STAND_IN))


def _copy(sample: object) -> None:
    """Reads all of a sample, as a loader does. It may be a memory map, or an image that is decoded on first use."""
    with contextlib.suppress(Exception), open(memory_file(), "wb") as sink:
        pickle.dump(sample, sink)


def _describe(error: BaseException) -> str:
    """Names an error and the line that raised it."""
    *_, (frame, line) = traceback.walk_tb(error.__traceback__)
    place = f"{os.path.basename(frame.f_code.co_filename)}:{line}"
    with contextlib.suppress(Exception):  # its __str__ is the job's code
        return f"{type(error).__name__} at {place} ({error!s:.200})"
    return f"{type(error).__name__} at {place}"


def _top(path: str, device: int) -> str:
    """Returns the highest directory above a file that is on its device, or else its own directory."""
    parents = Path(path).parents
    return os.path.join(next((above for above in parents[::-1] if above.stat().st_dev == device), parents[0]), "")


def _bytes_read() -> int:
    with contextlib.suppress(OSError), open("/proc/self/io") as counters:
        return int(counters.readline().split()[1])
    return 0
