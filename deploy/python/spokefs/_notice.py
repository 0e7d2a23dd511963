"""Tells the spoke why a loader has no plan, so that `spokefs jobs` can give the right advice."""

import contextlib
import sys
import threading

from . import _mounts
from ._delivery import deliver, parts_of
from ._inspect import survey


def notify(job: str, reason: str, directories: list[str], after: threading.Thread | None = None) -> threading.Thread:
    """Gives the reason in the background. Any but "late" withdraws the job's plans.

    Without directories, the notice goes to those that the command line names.
    """

    def send() -> None:
        if after is not None:
            after.join()
        arguments = {argument: argument.split("=")[-1] for argument in sys.argv[1:]}
        known = directories or survey(arguments, _mounts.devices()).directories
        for name, directory in parts_of(job) or [(job, directory) for directory in known]:
            with contextlib.suppress(OSError):  # it only improves a report
                deliver(directory, {"version": 3, "job": name, "unplanned": reason})

    thread = threading.Thread(target=send, daemon=True, name="spokefs-notice")
    thread.start()
    return thread
