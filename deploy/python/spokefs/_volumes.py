"""Finds where files really are. A node takes a plan for one mount or bucket, and follows no symbolic links."""

import contextlib
import functools
import os
import re
import threading
from collections.abc import Callable, Sequence
from typing import NamedTuple

from . import _mounts, _s3

# How many files show whether all are where their names say. Each lookup may cost a round trip.
_EXAMPLES = 8
_THREADS = 32
# Finds ".", ".." or an empty name in a path.
_DETOUR = re.compile(r"(^|/)\.{1,2}/|//")

# The device of a mount, or the name of a bucket. It is None for what does not exist.
Key = int | str | None


class Volume(NamedTuple):
    """Those of some files that are on one mount, or in one bucket."""

    key: Key
    root: str
    files: list[str]  # relative to root
    places: Sequence[int]  # of those files among all

    def is_local(self) -> bool:
        return isinstance(self.key, int) and self.key not in _mounts.devices()


def split(names: list[str]) -> list[Volume]:
    """Divides paths and URLs by volume, in the order of their first files."""
    if not any(map(_s3.is_url, names)):
        root, files = _below_one_root(names)
        if _are_below(root, files):
            return [Volume(key_of(root), root, files, range(len(names)))]
        names = _follow_links(names)
    places: dict[Key, list[int]] = {}
    key_of_directory = functools.cache(key_of)
    for place, name in enumerate(names):
        places.setdefault(key_of_directory(name if _s3.is_url(name) else os.path.dirname(name)), []).append(place)
    return [Volume(key, *_below_one_root([names[i] for i in own]), own) for key, own in places.items()]


def key_of(directory: str) -> Key:
    if _s3.is_url(directory):
        return _s3.split(directory)[0]
    try:
        return os.stat(directory or ".").st_dev
    except (OSError, ValueError):
        return None


def _below_one_root(names: list[str]) -> tuple[str, list[str]]:
    """Returns the directory that all names begin with, and the rest of each."""
    prefix = os.path.dirname(os.path.commonprefix(names))
    files = [name[len(prefix) :].lstrip("/") for name in names]
    if _s3.is_url(prefix):
        return prefix, files
    root = os.path.realpath(prefix)
    if any(map(_DETOUR.search, files)):
        return _below_one_root([os.path.normpath(os.path.join(root, file)) for file in files])
    return root, files


def _are_below(root: str, files: list[str]) -> bool:
    """Reports whether no mount and, as far as some examples show, no link lies between a directory and its files."""
    if any(point != root and point.startswith(os.path.join(root, "")) for point in _mounts.points()):
        return False
    paths = [os.path.join(root, file) for file in _examples(files)]
    return _map(os.path.realpath, paths) == paths


def _follow_links(names: list[str]) -> list[str]:
    """Returns the real paths. It looks at each file only if one of some examples is a link."""
    directories = list({os.path.dirname(name) for name in names})
    real = dict(zip(directories, _map(os.path.realpath, directories), strict=True))
    paths = [os.path.join(real[directory], file) for directory, file in map(os.path.split, names)]
    if not any(map(os.path.islink, _examples(paths))):
        return paths
    real_directory = functools.cache(os.path.realpath)

    def follow(path: str) -> str:
        with contextlib.suppress(OSError, ValueError):  # it is no link
            directory, file = os.path.split(os.path.join(os.path.dirname(path), os.readlink(path)))
            return os.path.join(real_directory(directory), file)
        return path

    return _map(follow, paths)


def _examples(names: list[str]) -> list[str]:
    return names[:: -(-len(names) // _EXAMPLES)]


def _map(function: Callable[[str], str], names: list[str]) -> list[str]:
    """Calls function for all names, side by side. A pool's threads would hold up the job's exit."""
    results, work = list(names), enumerate(names)

    def run() -> None:
        for i, name in work:
            with contextlib.suppress(OSError, ValueError):  # the node reports such a name
                results[i] = function(name)

    helpers = []
    with contextlib.suppress(RuntimeError):  # no more threads can be started
        for _ in range(min(_THREADS, len(names)) - 1):
            helper = threading.Thread(target=run, daemon=True)
            helper.start()
            helpers.append(helper)
    run()
    for helper in helpers:
        helper.join()
    return results
