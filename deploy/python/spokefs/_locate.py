"""Finds where the samples of a data set are stored."""

import bisect
import contextlib
import os
import sys
from collections.abc import Callable, Sequence
from typing import Any

from . import _mounts, _s3
from ._formats import SMALL_VALUE, ranges_of
from ._plans import Range, StrPath
from ._tables import is_path, keys_in, paths_in

Place = StrPath | Range
Locator = Callable[[Any], Sequence[Place]]


def locator(data: Any) -> Locator:
    """Returns the function from an index to the files or ranges of that sample. Raises TypeError if there is none."""
    if hasattr(data, "samples") and _may_list_files(data.samples):
        return paths_in(data.samples, _roots(data)) or (lambda index: [_place_in(data.samples[index])])
    if paths := paths_in(data):
        return paths
    if ranges := ranges_of(data):
        return lambda index: [part for part in ranges(index) if part.length > 0]
    if hasattr(data, "indices") and hasattr(data, "dataset"):
        inner = locator(data.dataset)
        return lambda index: inner(data.indices[index])
    if hasattr(data, "cumulative_sizes") and hasattr(data, "datasets"):
        return _concatenated([locator(part) for part in data.datasets], [0, *data.cumulative_sizes])
    if callable(data):
        return lambda index: found if isinstance(found := data(index), list) else [found]
    if isinstance(data, list | tuple):
        return lambda index: [_place_in(data[index])]
    # Indexing an unknown data set would load every sample.
    if parts := _attributes(data):
        return lambda index: [place for part in parts for place in part(index)]
    raise TypeError(f"cannot find the paths in a {type(data).__name__}; pass a list of paths or a function")


def is_remote(place: object) -> bool:
    """Reports whether something is a file or a range that may be on spokefs."""
    path: Any = place.path if isinstance(place, Range) else place
    return is_path(path) and _mounts.directory_on(_mounts.devices(), path) is not None


def _may_list_files(samples: object) -> bool:
    """Indexing another data set would load its samples."""
    data_set = getattr(sys.modules.get("torch.utils.data"), "Dataset", ())
    return hasattr(samples, "__getitem__") and not isinstance(samples, data_set)


def _roots(data: Any) -> list[str]:
    """Returns the attributes of a data set that name directories."""
    values = getattr(data, "__dict__", {}).values()
    return [os.fspath(value) for value in values if is_path(value) and os.path.isdir(value)]


def _place_in(sample: Any) -> Place:
    place: Place = sample[0] if isinstance(sample, tuple | list) and not isinstance(sample, Range) else sample
    return place


def _concatenated(parts: list[Locator], starts: list[int]) -> Locator:
    def locate(index: Any) -> Sequence[Place]:
        i = bisect.bisect_right(starts, index) - 1
        return parts[i](index - starts[i])

    return locate


def _attributes(data: Any) -> list[Locator]:
    """Returns the locators of those attributes of a data set that have one file or range for each of its samples."""
    files: dict[str, Locator] = {}  # by the first file, since a table and a list may name the same
    ranges: list[tuple[Range, Locator]] = []
    roots, bucket = _roots(data), _s3.bucket_in(getattr(data, "__dict__", {}))
    for value in getattr(data, "__dict__", {}).values():
        with contextlib.suppress(Exception):  # most attributes are something else
            if callable(value) or isinstance(value, str) or _length(value) != len(data):
                continue
            locate = paths_in(value, roots) or bucket and keys_in(value, bucket) or locator(value)
            first = locate(0)[0]
            if isinstance(first, Range):
                ranges.append((first, locate))
            elif _s3.is_url(first):
                files.setdefault(os.fspath(first), locate)
            elif is_path(first) and os.path.isfile(first):
                files.setdefault(os.path.abspath(first), locate)
    if any(map(is_remote, [*files, *dict(ranges)])):  # the others are caches or labels
        files = {path: locate for path, locate in files.items() if is_remote(path)}
        ranges = [(first, locate) for first, locate in ranges if is_remote(first)]
    least = min(SMALL_VALUE, max((first.length for first, _ in ranges), default=0))
    return list(files.values()) or [locate for first, locate in ranges if first.length >= least]


def _length(value: Any) -> int:
    is_lmdb = type(value).__name__ == "Environment"
    return int(value.stat()["entries"]) if is_lmdb else len(value)
