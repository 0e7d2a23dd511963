"""Keeps this package's imports apart from a job's modules that have standard names, such as its own hmac.py."""

import os
import sys


class StandardImports:
    """Inside this context, standard names mean the standard library. Afterwards they mean the job's modules again.

    It changes nothing if the job has no such module.
    """

    def __enter__(self) -> None:
        library = os.path.dirname(getattr(os, "__file__", ""))
        start = sys.path.index(library) if library in sys.path else 0
        files = {file: name for entry in sys.path[:start] for file, name in _standard_names_in(entry).items()}
        self._names = {name for file, name in files.items() if name not in sys.modules or _file_of(name) == file}
        self._hidden = {name: sys.modules.pop(name) for name in self._loaded()}
        self._path = sys.path
        if self._names:
            sys.path = sys.path[start:] + sys.path[:start]

    def __exit__(self, *_: object) -> None:
        sys.path = self._path
        for name in self._loaded():
            del sys.modules[name]
        sys.modules.update(self._hidden)

    def _loaded(self) -> list[str]:
        return [name for name in list(sys.modules) if name.partition(".")[0] in self._names]


def _file_of(module: str) -> str:
    return os.path.abspath(getattr(sys.modules[module], "__file__", None) or "")


def _standard_names_in(directory: str) -> dict[str, str]:
    """Returns the standard names that the modules and packages of a directory have, by their files."""
    try:
        directory = os.path.abspath(directory)
        names = {entry.removesuffix(".py") for entry in os.listdir(directory)} & sys.stdlib_module_names
    except (OSError, TypeError):  # sys.path may hold anything
        return {}
    files = {os.path.join(directory, name + end): name for name in names for end in (".py", "/__init__.py")}
    return {file: name for file, name in files.items() if os.path.isfile(file)}
