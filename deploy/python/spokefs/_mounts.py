"""Tells which files may be on spokefs."""

import contextlib
import os
import re
from collections.abc import Container

from . import _s3

FUSE = "fuse.spokefs"


def _table() -> list[tuple[list[str], str]]:
    """Returns the first fields and the type of spokefs's FUSE mounts and of all NFS mounts, without touching them."""
    with contextlib.suppress(OSError), open("/proc/self/mountinfo", errors="surrogateescape") as table:
        mounts = [(line.split(" "), line.partition(" - ")[2].partition(" ")[0]) for line in table]
        return [(fields, kind) for fields, kind in mounts if kind in (FUSE, "nfs", "nfs4")]
    return []


def devices() -> dict[int, str]:
    """Returns the types of those mounts by device."""
    return {os.makedev(*map(int, fields[2].split(":"))): kind for fields, kind in _table()}


def points() -> list[str]:
    """Returns where they are mounted. It does not touch them, because one that the job never uses may hang."""
    return sorted({re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), fields[4]) for fields, _ in _table()})


def directory_on(mounts: Container[int], path: str | os.PathLike[str]) -> str | None:
    """Returns the deepest directory of a path or a pattern that exists, if that is on one of those devices.

    That of an S3 URL counts too, if the job has an endpoint of its own.
    """
    name = os.fspath(path)
    if _s3.is_url(name):
        return _s3.directory_of(name) if _s3.endpoint() else None
    while name.strip("/"):
        with contextlib.suppress(OSError, ValueError):
            if os.stat(name).st_dev not in mounts:
                return None
            name = os.path.realpath(name)
            return name if os.path.isdir(name) else os.path.dirname(name)
        name = os.path.dirname(name)
    return None
