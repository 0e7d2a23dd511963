"""Finds the files behind this process's memory maps."""

import bisect
import ctypes
import os
from collections.abc import Container, Iterator
from typing import NamedTuple

from ._plans import Range


class _Map(NamedTuple):
    start: int
    end: int
    offset: int
    path: str
    writable: bool


class Maps:
    """The files that were mapped when it was created."""

    def __init__(self) -> None:
        self._maps = []
        with open("/proc/self/maps", "rb") as table:
            for line in table:
                fields = line.rstrip(b"\n").split(maxsplit=5)
                if len(fields) == 6 and fields[5].startswith(b"/"):
                    start, end = (int(address, 16) for address in fields[0].split(b"-"))
                    self._maps.append(_Map(start, end, int(fields[2], 16), os.fsdecode(fields[5]), b"w" in fields[1]))
        self._starts = [found.start for found in self._maps]

    def range_at(self, address: int, length: int) -> Range:
        """Returns the part of a file that is mapped at an address."""
        i = bisect.bisect_right(self._starts, address) - 1
        if i < 0 or address >= self._maps[i].end:
            raise TypeError("the samples are in memory, and not in a mapped file")
        found = self._maps[i]
        return Range(found.path, found.offset + address - found.start, length)

    def advise(self, paths: Container[str], advice: int) -> None:
        """Calls madvise on the maps of those files. Forked processes inherit its effect."""
        madvise = ctypes.CDLL(None).madvise
        for found in self._maps:
            if found.path in paths:
                madvise(ctypes.c_void_p(found.start), ctypes.c_size_t(found.end - found.start), advice)

    def paths(self) -> set[str]:
        return {found.path for found in self._maps}

    def writable_paths(self) -> set[str]:
        return {found.path for found in self._maps if found.writable}


def paths_with_advice() -> set[str]:
    """Returns the files that are mapped for random or sequential access."""
    return {path for path, flags in _details(b"VmFlags:") if b"rr" in flags or b"sr" in flags}


def touched_bytes(paths: Container[str]) -> int:
    """Returns how much of those files this process has used through its present maps, in pages."""
    return sum(int(values[0]) << 10 for path, values in _details(b"Rss:") if path in paths)


def _details(name: bytes) -> Iterator[tuple[str, list[bytes]]]:
    """Yields each map's file, and the values of one of its lines in smaps."""
    path = b""
    with open("/proc/self/smaps", "rb") as table:
        for line in table:
            if not line[:1].isupper():
                path = line.rstrip(b"\n").split(maxsplit=5)[-1]
            elif line.startswith(name):
                yield os.fsdecode(path), line.split()[1:]
