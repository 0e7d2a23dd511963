"""Submits plans through the virtual .spokefs directory of a mount."""

import contextlib
import json
import os
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

StrPath = str | os.PathLike[str]

_CONTROL_DIR = ".spokefs"
# The inode number that tells the virtual directory from a real one of the same name.
_CONTROL_INODE = 0xFFFF_0000_0000


class Range(NamedTuple):
    """A part of a file."""

    path: StrPath
    offset: int
    length: int


class PlanError(Exception):
    """A plan could not be delivered, or the node refused it."""


@dataclass(frozen=True)
class PlanResult:
    """What the node made of a plan."""

    job: str
    files: int
    bytes: int
    skipped: int
    """The number of entries that are missing, unreadable or not regular files."""
    examples: tuple[str, ...]
    """The first skipped entries, each with its reason."""


def submit(job: str, paths: Iterable[StrPath | Range]) -> PlanResult:
    """Announces that job will read paths in this order, after those of its earlier plans.

    They are either all paths or all Ranges, and must be on one spokefs mount. Raises PlanError on any failure.
    """
    places = list(paths)
    names = [os.fspath(place) for place in places if not isinstance(place, Range)]
    document: dict[str, Any] = {"job": job}
    if ranges := [place for place in places if isinstance(place, Range)]:
        if names:
            raise PlanError("a plan cannot have both whole files and ranges")
        numbers: dict[StrPath, int] = {}
        document.update(version=2, ranges=[])
        for path, offset, length in ranges:
            document["ranges"] += numbers.setdefault(path, len(numbers)), int(offset), int(length)
        names = [os.path.realpath(path) for path in numbers]
    if not names:
        raise PlanError("the plan has no files")
    prefix = os.path.dirname(os.path.commonprefix(names))
    try:
        root = os.path.realpath(prefix)
        mount = _mount_of(root)
        files = [name[len(prefix) :].lstrip("/") for name in names]
        result = _deliver(mount, {**document, "root": os.path.relpath(root, mount), "files": files})
    except OSError as error:
        raise PlanError(str(error)) from error
    return PlanResult(
        result["job"], result["files"], result["bytes"], result["skipped"], tuple(result.get("examples", ()))
    )


def _mount_of(directory: str) -> str:
    mount = directory
    while not os.path.ismount(mount):
        mount = os.path.dirname(mount)
    control = os.path.join(mount, _CONTROL_DIR)
    try:
        inode = os.stat(control).st_ino
    except FileNotFoundError:
        raise PlanError(f"{directory!r} is not on a mount of a whole spokefs portal") from None
    if inode != _CONTROL_INODE:
        raise PlanError(f"{control!r} is an ordinary file or directory, so this mount takes no plans")
    return mount


def _deliver(mount: str, document: dict[str, Any]) -> dict[str, Any]:
    name = uuid.uuid4().hex
    plan_path = os.path.join(mount, _CONTROL_DIR, "plans", name)
    failure = None
    try:
        try:
            with open(plan_path, "xb") as plan:
                plan.write(json.dumps(document, separators=(",", ":")).encode())
                plan.flush()
                os.fsync(plan.fileno())
        except OSError as error:
            failure = error  # The result file explains it better than the errno does.
        result = _read_result(os.path.join(mount, _CONTROL_DIR, "results", name))
    finally:
        with contextlib.suppress(OSError):
            os.unlink(plan_path)
    if "job" not in result:
        raise PlanError(result.get("error") or failure or "the node gave no result") from failure
    return result


def _read_result(path: str) -> dict[str, Any]:
    try:
        with open(path, "rb") as file:
            return dict(json.load(file))
    except (OSError, ValueError):
        return {}
