"""Stops the kernel from reading around page faults in planned files. Without a plan, that would slow the job down."""

import array
import contextlib
import functools
import mmap
import os
import sys
import weakref
import zlib
from collections.abc import Iterable
from typing import Any

from ._locate import Place
from ._maps import Maps, paths_with_advice
from ._plans import Range

_MAX_GROUPS = 1024
_NO_GROUPS = bytes(4 * _MAX_GROUPS)
_by_data_set: "weakref.WeakValueDictionary[int, Advice]" = weakref.WeakValueDictionary()


def advise_random(places: Iterable[Place]) -> None:
    """Advises this process's maps of the files that have those ranges, and of the other shards beside them."""
    _advise(_groups(places))


class Advice:
    """Passes a loader's planned files to its workers, which are forked before the plan is made."""

    def __init__(self) -> None:
        self._shared = mmap.mmap(-1, len(_NO_GROUPS))
        self._groups: set[int] = set()
        self._applied = _NO_GROUPS  # in this process
        self._changed: set[str] = set()

    def attach(self, data: object) -> None:
        """Makes this process, and the workers that it forks next, follow the advice when they load from data."""
        _by_data_set[id(data)] = self
        _watch_fetches()

    def add(self, places: Iterable[Place]) -> None:
        self._groups |= _groups(places)
        encoded = array.array("I", sorted(self._groups)[:_MAX_GROUPS]).tobytes()
        self._shared[: len(encoded)] = encoded

    def withdraw(self) -> None:
        self._shared[:] = _NO_GROUPS

    def apply(self) -> None:
        if (wanted := self._shared[:]) != self._applied:
            self.restore()
            self._applied = wanted
            self._changed = _advise(set(array.array("I", wanted)) - {0})

    def restore(self) -> None:
        """Undoes apply in this process."""
        if self._changed:
            with contextlib.suppress(OSError):
                Maps().advise(self._changed, mmap.MADV_NORMAL)
        self._applied, self._changed = _NO_GROUPS, set()


@functools.cache
def _watch_fetches() -> None:
    with contextlib.suppress(KeyError, AttributeError):  # plans work without advice
        fetcher = sys.modules["torch.utils.data._utils.fetch"]._MapDatasetFetcher
        original = fetcher.fetch

        def fetch(self: Any, *args: Any, **kwargs: Any) -> Any:
            if advice := _by_data_set.get(id(self.dataset)):
                advice.apply()
            return original(self, *args, **kwargs)

        fetcher.fetch = fetch


def _advise(groups: set[int]) -> set[str]:
    """Returns the files whose maps it has changed. Those that the job has advised itself stay as they are."""
    if not groups:
        return set()
    with contextlib.suppress(OSError):
        maps = Maps()
        if paths := {path for path in maps.paths() if _group(path) in groups}:
            paths -= paths_with_advice()
            maps.advise(paths, mmap.MADV_RANDOM)
        return paths
    return set()


def _groups(places: Iterable[Place]) -> set[int]:
    return {_group(os.path.realpath(path)) for path in {place.path for place in places if isinstance(place, Range)}}


def _group(path: str) -> int:
    """Returns a number that the files with one directory and suffix share."""
    return zlib.crc32(os.fsencode(f"{os.path.dirname(path)}/{os.path.splitext(path)[1]}"))
