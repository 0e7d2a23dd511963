"""Makes plans of paths or ranges, and submits them."""

import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from . import _s3
from ._delivery import deliver_part
from ._volumes import Volume, split

StrPath = str | os.PathLike[str]

# Longer orders are submitted in parts of about so many files or ranges, which stay well within the limits of a plan.
MAX_ENTRIES = 500_000
# An S3 URL counts as so many entries, because a request has less room there.
_URL_WEIGHT = 5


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

    They are paths, URLs such as s3://bucket/key, or Ranges of either. Each mount and bucket gets a plan of its own, and
    files on local disks are left out. Raises PlanError if no plan is accepted. While the process lives, the job's last
    two plans are submitted again to any other node that answers.
    """
    if isinstance(paths, str | bytes | Range):
        raise PlanError("paths must be a list, not one path")
    places = list(paths)
    names = [_name(place) for place in places if not isinstance(place, Range)]
    parts = [*_plans_of_files(names), *_plans_of_ranges([place for place in places if isinstance(place, Range)])]
    if not parts:
        raise PlanError("the plan has no files")
    results: list[PlanResult] = []
    failures: list[tuple[Volume, PlanError]] = []
    names_taken: set[str] = set()
    for volume, document in parts:
        try:
            results.append(_submit_part(job, volume, document, names_taken))
        except PlanError as error:
            failures.append((volume, error))
    remote = [(volume, error) for volume, error in failures if not volume.is_local()]
    if not results:
        raise (remote or failures)[0][1]
    return PlanResult(
        results[0].job,
        sum(result.files for result in results),
        sum(result.bytes for result in results),
        sum(result.skipped for result in results) + sum(len(volume.files) for volume, _ in remote),
        (
            *(f"those in {volume.root}: {error}" for volume, error in remote),
            *(example for result in results for example in result.examples),
        ),
    )


def _plans_of_files(names: list[str]) -> list[tuple[Volume, dict[str, Any]]]:
    return [(volume, {"files": volume.files}) for volume in split(names)] if names else []


def _plans_of_ranges(ranges: list[Range]) -> list[tuple[Volume, dict[str, Any]]]:
    paths = list(dict.fromkeys(part.path for part in ranges))
    plans: list[tuple[Volume, dict[str, Any]]] = []
    for volume in split([_resolved(path) for path in paths]) if paths else []:
        numbers = {paths[place]: number for number, place in enumerate(volume.places)}
        flat = [n for path, offset, length in ranges if path in numbers for n in (numbers[path], offset, length)]
        plans.append((volume, {"version": 2, "files": volume.files, "ranges": list(map(int, flat))}))
    return plans


def _submit_part(job: str, volume: Volume, document: dict[str, Any], names_taken: set[str]) -> PlanResult:
    try:
        answer = deliver_part(job, (volume.key, "ranges" in document), volume.root, document, names_taken)
    except OSError as error:
        raise PlanError(str(error)) from error
    if "result" not in answer:
        raise PlanError(answer.get("error") or "the node gave no result")
    result = answer["result"]
    return PlanResult(
        result["job"], result["files"], result["bytes"], result["skipped"], tuple(result.get("examples", ()))
    )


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
