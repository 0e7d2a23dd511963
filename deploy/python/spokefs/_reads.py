"""Finds samples inside large files of any format, by loading each up to its first read. It needs a confined process."""

import contextlib
import errno
import os
from typing import Any

from . import _mounts
from ._limits import bounded_cpu
from ._plans import Range
from ._sandbox import intercept_reads

# How many samples are really loaded to see how long they are, and among how many they are sought.
_EXAMPLES, _MAX_TRIES = 3, 16


class Reads:
    """Locates samples that are one range each. All are taken to be as long as the longest example.

    The first sample of each file is really loaded. Its reads may be repeated later, so a header or an index can be read
    again. Any other read of that file begins a sample, and fails.
    """

    def __init__(self, data: Any) -> None:
        self._data = data
        self._devices = _mounts.devices()
        self._known: dict[str, set[int]] = {}  # by file, the offsets that its first sample has read
        self._fresh: set[str] = set()  # the files whose first sample is being loaded
        self._reads: list[Range] | None = None  # while a sample is being loaded
        self._length = 0  # until it is known, no read fails
        intercept_reads(self._check)

    def learn(self, indices: list[Any]) -> bool:
        """Really loads a few samples, and reports whether each is one range."""
        lengths: list[int] = []
        for reads in filter(None, map(self._load, indices[:_MAX_TRIES])):
            if self._length:
                return len(reads) == 1  # or else the data set answers a failure by loading another sample
            path, start, _ = reads[0]
            length = max(read.offset + read.length for read in reads) - start
            apart = any(read.path != path or read.offset < start for read in reads)
            if apart or length > 2 * sum(read.length for read in reads):
                return False
            lengths.append(length)
            if len(lengths) == _EXAMPLES:
                self._length = max(lengths)
        return False

    def touched_files(self) -> list[str]:
        """Returns the files on network mounts that samples have read."""
        return list(self._known)

    def __call__(self, index: Any) -> list[Range]:
        return [read._replace(length=max(read.length, self._length)) for read in self._load(index)[:1]]

    def _load(self, index: Any) -> list[Range]:
        reads: list[Range] = []
        self._reads, self._fresh = reads, set()
        with contextlib.suppress(BaseException), bounded_cpu():
            self._data[index]
        self._reads = None
        return reads

    def _check(self, descriptor: int, offset: int | None, length: int) -> None:
        if self._reads is None or os.fstat(descriptor).st_dev not in self._devices:
            return
        path = os.readlink(f"/proc/self/fd/{descriptor}")
        offset = os.lseek(descriptor, 0, os.SEEK_CUR) if offset is None else offset
        if path not in self._known or path in self._fresh:
            self._fresh.add(path)
            self._known.setdefault(path, set()).add(offset)
        elif offset not in self._known[path]:
            self._reads.append(Range(path, offset, length))
            if self._length and len(self._reads) == 1:
                raise OSError(errno.ECANCELED, "the sample has been located")
