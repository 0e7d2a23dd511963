"""Makes plans of paths or ranges, and submits them."""

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from . import _s3
from ._delivery import deliver

StrPath = str | os.PathLike[str]

# Longer orders are submitted in parts of about so many files or ranges, which stay well within the limits of a plan.
MAX_ENTRIES = 500_000
# An S3 URL counts as so many entries, because a request has less room there.
_URL_WEIGHT = 5
# Finds ".", ".." or an empty name in a path.
_DETOUR = re.compile(r"(^|/)\.{1,2}/|//")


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

    They are either all paths or all Ranges. They must be on one spokefs mount, or be URLs such as s3://bucket/key in
    one bucket. Raises PlanError on any failure. While the process lives, the job's last two plans are submitted again
    to any other node that answers.
    """
    if isinstance(paths, str | bytes | Range):
        raise PlanError("paths must be a list, not one path")
    places = list(paths)
    names = [_name(place) for place in places if not isinstance(place, Range)]
    document: dict[str, Any] = {"job": job}
    if ranges := [place for place in places if isinstance(place, Range)]:
        if names:
            raise PlanError("a plan cannot have both whole files and ranges")
        numbers: dict[StrPath, int] = {}
        document.update(version=2, ranges=[])
        for path, offset, length in ranges:
            document["ranges"] += numbers.setdefault(path, len(numbers)), int(offset), int(length)
        names = [_resolved(path) for path in numbers]
    if not names:
        raise PlanError("the plan has no files")
    root, files = _below_one_root(names)
    if not _s3.is_url(root) and any(map(_DETOUR.search, files)):
        root, files = _below_one_root([os.path.normpath(os.path.join(root, file)) for file in files])
    document["files"] = files
    try:
        answer = deliver(root, document)
    except OSError as error:
        raise PlanError(str(error)) from error
    if "result" not in answer:
        raise PlanError(answer.get("error") or "the node gave no result")
    result = answer["result"]
    return PlanResult(
        result["job"], result["files"], result["bytes"], result["skipped"], tuple(result.get("examples", ()))
    )


def _below_one_root(names: list[str]) -> tuple[str, list[str]]:
    """Returns the directory that all names begin with, and the rest of each."""
    prefix = os.path.dirname(os.path.commonprefix(names))
    if any(map(_s3.is_url, names[:1] + names[-1:])) and not (_s3.is_url(prefix) and _s3.split(prefix)[0]):
        raise PlanError("the objects of a plan must be in one bucket")
    return _resolved(prefix), [name[len(prefix) :].lstrip("/") for name in names]


def weight(places: Sequence[StrPath | Range]) -> int:
    """Returns as how many entries some places of one kind count."""
    first = places[0] if places else ""
    return len(places) * (_URL_WEIGHT if _s3.is_url(first.path if isinstance(first, Range) else first) else 1)


def directory_of(place: StrPath | Range) -> str:
    name = _resolved(place.path if isinstance(place, Range) else place)
    return _s3.directory_of(name) if _s3.is_url(name) else os.path.dirname(name)


def _name(path: StrPath) -> str:
    try:
        return os.fsdecode(path)
    except TypeError:
        raise PlanError(f"{path!r:.80} is not a path") from None


def _resolved(path: StrPath) -> str:
    name = _name(path)
    return name if _s3.is_url(name) else os.path.realpath(name)
