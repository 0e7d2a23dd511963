"""Tells which files may be on spokefs."""

import contextlib
import os
from collections.abc import Container

FUSE = "fuse.spokefs"


def devices() -> dict[int, str]:
    """Returns the types of spokefs's FUSE mounts and of all NFS mounts by device, without touching them."""
    found = {}
    with contextlib.suppress(OSError), open("/proc/self/mountinfo", errors="replace") as table:
        for line in table:
            kind = line.partition(" - ")[2].partition(" ")[0]
            if kind in (FUSE, "nfs", "nfs4"):
                found[os.makedev(*map(int, line.split()[2].split(":")))] = kind
    return found


def directory_on(mounts: Container[int], path: str | os.PathLike[str]) -> str | None:
    """Returns the deepest directory of a path or a pattern that exists, if that is on one of those devices."""
    name = os.fspath(path)
    while name.strip("/"):
        with contextlib.suppress(OSError, ValueError):
            if os.stat(name).st_dev not in mounts:
                return None
            name = os.path.realpath(name)
            return name if os.path.isdir(name) else os.path.dirname(name)
        name = os.path.dirname(name)
    return None
