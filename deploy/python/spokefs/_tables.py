"""Finds the columns of a table that name files. It imports none of the libraries it knows."""

import os
import re
import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from . import _mounts, _s3
from ._plans import Range

Column = Callable[[Any], Any]
Paths = Callable[[Any], list[str]]

# Only so many fields of a row are tried, because each may cost a lookup at the hub.
_MAX_COLUMNS = 64
_KEY = re.compile(r"[^/\n].*\.[A-Za-z]\w{0,10}")


def paths_in(table: Any, roots: Iterable[str] = ()) -> Paths | None:
    """Returns the function from an index to the files that its row names, or None if the first row names none.

    A name may be relative to one of the roots. Local files are left out if others are on a network mount. If the row
    names no file, its S3 URLs count.
    """
    found: dict[str, tuple[str, Column]] = {}
    for column in columns(table)[:_MAX_COLUMNS]:
        if is_path(name := column(0)):
            for root in ("", *roots):
                if os.path.isfile(path := os.path.join(root, name)):
                    found.setdefault(os.path.abspath(path), (root, column))
    if not found:
        return _urls_in(table)
    mounts = _mounts.devices()
    named = [source for path, source in found.items() if os.stat(path).st_dev in mounts] or list(found.values())
    return lambda index: [os.path.join(root, name) for root, column in named if is_path(name := column(index))]


def _urls_in(table: Any) -> Paths | None:
    named = [column for column in columns(table)[:_MAX_COLUMNS] if _s3.is_url(column(0))]
    return (lambda index: [str(url) for column in named if _s3.is_url(url := column(index))]) if named else None


def keys_in(table: Any, bucket: str) -> Paths | None:
    """Is like paths_in for the keys of objects in a bucket. Only text with a suffix is taken for a key."""
    named = [column for column in columns(table)[:_MAX_COLUMNS] if _is_key(column(0))]
    return (lambda index: [_s3.url_of(bucket, column(index)) for column in named]) if named else None


def _is_key(value: Any) -> bool:
    return isinstance(value, str) and _KEY.fullmatch(value) is not None


def spread(length: int, count: int) -> list[int]:
    """Returns the first count positions of a list, and as many more at even distances up to its last.

    A list may join the files of several places, so its start does not show where all of them are.
    """
    rest = max(0, length - count)
    return sorted({*range(min(count, length)), *(length - 1 - rest * i // count for i in range(count) if rest)})


def is_path(value: Any) -> bool:
    return isinstance(value, str | os.PathLike)


def _is_a(value: Any, module: str, name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def columns(table: Any) -> list[Column]:
    """Returns none for an empty table, and for one of an unknown kind, whose rows may be costly to get."""
    if _is_a(table, "pandas", "DataFrame"):
        return [column for _, series in table.items() for column in columns(series)]
    if _is_a(table, "pandas", "Series"):
        if _is_a(table.dtype, "numpy", "dtype"):
            return columns(table.to_numpy())
        return [table.array.__getitem__] if len(table) > 0 else []  # to_numpy would make an object of each cell
    if _is_a(table, "datasets", "Dataset") and len(table) > 0:
        return _text_columns(table)
    has_text = _is_a(table, "numpy", "ndarray") and table.dtype.kind in "UO"
    if not (has_text or isinstance(table, list | tuple)) or len(table) == 0 or isinstance(table[0], Range):
        return []

    def field(key: Any, index: Any) -> Any:
        try:
            return table[index][key]
        except LookupError:  # rows may differ
            return None

    if isinstance(table[0], dict):
        return [partial(field, key) for key in table[0]]
    if isinstance(table[0], list | tuple) or has_text and table.ndim == 2:
        return [partial(field, key) for key in range(min(len(table[0]), _MAX_COLUMNS))]
    return [table.__getitem__]


def _text_columns(data: Any) -> list[Column]:
    """Those of a Hugging Face data set include the paths of its images and sounds."""
    arrow = sys.modules["pyarrow"]
    rows = None if data._indices is None else data._indices.column(0).to_numpy()

    def cell(column: Any, index: Any) -> Any:
        return column[int(index if rows is None else rows[index])].as_py()

    texts = (arrow.string(), arrow.large_string())
    return [partial(cell, column) for column in data.data.table.flatten().columns if column.type in texts]
