"""Looks into a data set without running its code: no method, property or __getattr__."""

import collections
import contextlib
import functools
import gc
import io
import itertools
import os
import pathlib
import sys
import types
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from . import _mounts, _s3
from ._maps import Maps
from ._tables import columns, spread

_MAX_DEPTH, _MAX_VALUES, _MAX_NAMES, _MAX_DIRECTORIES = 12, 4000, 256, 4
_MAX_FIELDS, _MAX_ITEMS, _MAX_PATH, _MAX_DESCRIPTOR = 64, 8, 1024, 1023
# The packages whose containers can be read without side effects.
_CONTAINERS = {"builtins", "pathlib", "numpy", "pandas", "datasets", "h5py", "lmdb"}
_S3_CLIENTS = {"boto3", "botocore", "aiobotocore", "s3fs"}
# The packages whose code names none of the job's files.
_LIBRARIES = {*sys.stdlib_module_names, *_CONTAINERS, "torch", "torchvision", "pyarrow", "PIL"}


@dataclass
class Attachment:
    """A value that this package stores in an object of the job. Surveys, pickles and deep copies leave it out."""

    value: object

    def __reduce__(self) -> tuple[Any, ...]:
        return tuple, ()


@dataclass
class Survey:
    """What a data set's attributes and code refer to."""

    directories: list[str] = field(default_factory=list)  # on the given mounts
    code: set[types.CodeType] = field(default_factory=set)
    options: set[tuple[str, object]] = field(default_factory=set)  # such as split="train" or cache=True
    uses_s3: bool = False  # it has a client


def survey(data: object, mounts: Container[int]) -> Survey:
    """Searches breadth first, and stops at the first depth at which something names a file on those devices."""
    result = Survey()
    seen: dict[int, object] = {}  # keeps the values, so that their IDs stay unique
    level, names_left = [data], _MAX_NAMES
    buckets: list[str] = []
    for _ in range(_MAX_DEPTH):
        fresh = {id(value): value for value in level[: _MAX_VALUES - len(seen)] if id(value) not in seen}
        seen.update(fresh)
        result.code.update(value.__code__ for value in fresh.values() if type(value) is types.FunctionType)
        result.uses_s3 |= any(_package(type(value)) in _S3_CLIENTS for value in fresh.values())
        for part in map(attributes, filter(_is_data_set, fresh.values())):
            result.options.update(item for item in part.items() if type(item[1]) in (str, bool))
            buckets += [_s3.url_of(bucket, "")] if (bucket := _s3.bucket_in(part)) else []
        names = [value for value in fresh.values() if type(value) is str and len(value) <= _MAX_PATH][:names_left]
        names_left -= len(names)
        result.directories = sorted(set(itertools.islice(_directories(names, mounts), _MAX_DIRECTORIES)))
        if result.directories:
            break
        level = []
        for value in fresh.values():
            with contextlib.suppress(Exception):  # such as a closed file, or a dictionary that another thread changes
                level += _referents(value)
    result.directories = result.directories or buckets[:_MAX_DIRECTORIES]  # a data set on a mount may name one too
    return result


def _directories(names: list[str], mounts: Container[int]) -> Iterator[str]:
    """Looks up only one of the files that seem to be samples of one set, because each may cost several round trips."""
    found = set()
    for name in names:
        stem, suffix = os.path.splitext(name)
        kind = (os.path.dirname(os.path.dirname(stem)), suffix) if suffix else name
        if kind not in found and (directory := _mounts.directory_on(mounts, name)):
            found.add(kind)
            yield directory


def _referents(value: Any) -> Iterable[object]:
    kind = type(value)
    package = _package(kind)
    if kind in (types.ModuleType, Attachment) or package == "logging":
        return []
    if kind is types.FunctionType:
        return [] if _package(value) in _LIBRARIES else _used_by(value)
    if issubclass(kind, type):
        own = [base for base in value.__mro__ if _package(base) not in _LIBRARIES]
        return [member for base in own for name, member in vars(base).items() if name not in ("__doc__", "__module__")]
    if kind in (int, io.FileIO):
        return _file_being_read(value if kind is int else value.fileno())
    if package in _CONTAINERS and (names := _names_in(value)):
        return names
    extras = [] if package == "builtins" else [kind, attributes(value)]  # of a container's subclass
    if issubclass(kind, dict):
        return [*extras, *_examples(dict.values(value), dict.__len__(value), _MAX_FIELDS)]
    containers: tuple[Any, ...] = (list, tuple, set, frozenset, collections.deque)
    for container in containers:
        if issubclass(kind, container):
            return [*extras, *_examples(container.__iter__(value), container.__len__(value), _MAX_ITEMS)]
    return gc.get_referents(value)[:_MAX_FIELDS]


def _examples(items: Iterable[object], length: int, count: int) -> list[object]:
    rest = iter(items)
    steps = (at - before for before, at in itertools.pairwise([-1, *spread(length, count)]))
    return [item for step in steps for item in itertools.islice(rest, step - 1, step)]


def _used_by(function: types.FunctionType) -> list[object]:
    """Returns the paths in a function's text, and the variables that it uses, such as ROOT or sys.argv."""
    code = function.__code__
    texts = [value for value in code.co_consts if type(value) is str]
    used = [function.__globals__.get(name) for name in code.co_names]
    used += [vars(module).get(name) for module in used if type(module) is types.ModuleType for name in code.co_names]
    used = [value for value in used if value is not None and value is not os.environ]
    used += [text if "/" in text else os.environ.get(text) for text in texts]
    return [*used, function.__closure__, function.__defaults__]


def _file_being_read(descriptor: int) -> list[str]:
    link = f"/proc/self/fd/{descriptor}"
    is_read_only = 2 < descriptor <= _MAX_DESCRIPTOR and not os.lstat(link).st_mode & 0o200
    return [os.readlink(link)] if is_read_only else []


def _names_in(value: Any) -> list[object]:
    """Returns the files behind a library's container, and the values of some of its rows."""
    package, name = _package(type(value)), type(value).__name__
    if isinstance(value, pathlib.PurePath):
        return [str(value)]
    if package == "h5py":
        return [value.file.filename]
    if name == "Environment":  # of LMDB
        return [value.path()]
    if package == "builtins":
        return []
    table = columns(value)[:_MAX_FIELDS]
    cells = [column(i) for i in spread(len(value) if table else 0, _MAX_ITEMS) for column in table]
    cells = [str(cell) if type(cell).__name__ == "str_" else cell for cell in cells]
    if package == "datasets" and name == "Dataset":
        return [value.cache_files, *cells]
    if package == "numpy" and not cells:
        return [value.base if hasattr(value.base, "base") else _mapped_file(value)]
    return cells


def _mapped_file(array: Any) -> object:
    return None if array.base is None else Maps().range_at(array.ctypes.data, 0).path


def _is_data_set(value: object) -> bool:
    bases = type(value).__mro__
    return any("__getitem__" in vars(base) for base in bases) and dict not in bases and bool(attributes(value))


def _package(definition: Any) -> str:
    return str(definition.__module__).partition(".")[0]


def attributes(value: object) -> dict[str, Any]:
    """Returns the attributes that an object itself stores."""
    try:
        return dict(object.__getattribute__(value, "__dict__"))
    except Exception:  # a proxy may raise anything
        return {}


def without_code(value: Any, depth: int = 6) -> Any:
    """Returns a stand-in with the same length and stored attributes, which can be searched without loading a sample."""
    if type(value) in (list, tuple) and value and _is_data_set(value[0]):
        return [without_code(part, depth - 1) for part in value] if depth > 0 else None  # as in a ConcatDataset
    is_tensor = type(value) is getattr(sys.modules.get("torch"), "Tensor", None)
    if is_tensor or _package(type(value)) in _CONTAINERS:
        return None if callable(value) else value
    return _Stored(value, depth) if depth > 0 and _is_data_set(value) else None


class _Stored:
    def __init__(self, data: Any, depth: int) -> None:
        for name, value in {**vars(type(data)), **attributes(data)}.items():
            if not name.startswith("__") and not hasattr(type(value), "__get__"):
                vars(self)[name] = without_code(value, depth - 1)
        self.__length = functools.partial(len, data)

    def __len__(self) -> int:
        return self.__length()
