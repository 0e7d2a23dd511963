"""Tells the spoke why a loader has no plan, so that `spokefs jobs` can give the right advice."""

import contextlib
import itertools
import os
import sys
import threading
from collections.abc import Iterator
from typing import Any

from ._channels import deliver, remote_devices
from ._tables import is_path

_DEPTH, _WIDTH, _MAX_NAMES, _MAX_DIRECTORIES = 4, 32, 256, 4


def notify(job: str, reason: str, data: Any, after: threading.Thread | None = None) -> threading.Thread:
    """Gives the reason in the background. Any but "late" withdraws the job's plans.

    The notice goes to the directories that the data set's attributes name, or else the command line.
    """

    def send() -> None:
        if after is not None:
            after.join()
        with contextlib.suppress(Exception):  # it only improves a report
            arguments = (argument.split("=")[-1] for argument in sys.argv[1:])
            for directory in _directories(_names(data, _DEPTH)) or _directories(arguments):
                with contextlib.suppress(OSError):
                    deliver(directory, {"version": 3, "job": job, "unplanned": reason})

    thread = threading.Thread(target=send, daemon=True)
    thread.start()
    return thread


def _names(value: Any, depth: int) -> Iterator[str]:
    if is_path(value):
        yield os.fspath(value)
    elif depth > 0:
        fields = value if isinstance(value, dict) else getattr(value, "__dict__", {})
        for part in value[:2] if isinstance(value, list | tuple) else list(itertools.islice(fields.values(), _WIDTH)):
            yield from _names(part, depth - 1)


def _directories(names: Iterator[str]) -> list[str]:
    named = {name if os.path.isdir(name) else os.path.dirname(name) for name in itertools.islice(names, _MAX_NAMES)}
    devices = remote_devices()
    found = {os.path.realpath(name) for name in named if os.path.isdir(name) and os.stat(name).st_dev in devices}
    return sorted(found)[:_MAX_DIRECTORIES]
