"""Makes requests of the node behind a mount or an S3 endpoint. docs/internals/formats/plan.md describes them."""

import base64
import contextlib
import errno
import json
import os
import threading
import time
from collections.abc import Iterator
from typing import Any

from . import _s3

_NO_CHANNEL = "{!r} is not on a mount of spokefs 0.5 or later"
_SCATTERED = "the mount of {!r} talks to several nodes; use NFS 4.2, or leave out nconnect"
_PREFIX = ".spokefs-"
# How many bytes fit into a name.
_PART = 156
# How many lookups are in flight, and from how many parts on each further thread is worth starting.
_THREADS, _PARTS_PER_THREAD = 8, 32
# How often a call is begun if its node forgets it, as when the client moves.
_ATTEMPTS = 3
_MAX_GREETING = 1024
_POLL = 0.01
# For how many seconds a node that refuses connections is taken to be restarting, and the pause between tries.
_RESTART, _RETRY = 10.0, 0.25


class NotSpokefs(OSError):
    """A directory's file system takes no requests."""


class Mount:
    """Spells requests out in the names that it looks up in a directory. Its methods raise OSError."""

    may_spread = False

    def __init__(self, directory: str) -> None:
        self._directory = directory
        self._node = ""
        self._call = ""  # what the paths of the latest call begin with
        self._unused = False

    def node(self) -> str:
        """Returns the name of the process that answers now."""
        if self._call:
            with contextlib.suppress(FileNotFoundError):
                _is_ready(f"{self._call}.0.")
                return self._node
        self._begin()
        return self._node

    def ask(self, request: str, body: bytes = b"") -> dict[str, Any]:
        for _ in range(_ATTEMPTS):
            if not self._unused:
                self._begin()
            self._unused = False
            try:
                self._send(body)
                while not _is_ready(f"{self._call}.{request}"):
                    time.sleep(_POLL)
                return _read(f"{self._call}.{request}")
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.ESTALE):
                    raise OSError(error.errno, error.strerror, self._directory) from None  # the path has the key
        raise OSError(_SCATTERED.format(self._directory))

    def _begin(self) -> None:
        self._call = ""
        self._unused = False
        try:
            greeting = _read(os.path.join(self._directory, f"{_PREFIX}call-{os.urandom(16).hex()}"), _MAX_GREETING)
        except OSError as error:
            os.stat(self._directory)
            if error.errno == errno.ESTALE:
                raise OSError(_SCATTERED.format(self._directory)) from None
            if error.errno != errno.ENOENT:
                raise OSError(error.errno, error.strerror, self._directory) from None
            greeting = {}
        if not str(greeting.get("key", "")).isalnum() or "node" not in greeting:
            raise NotSpokefs(_NO_CHANNEL.format(self._directory))
        self._node = greeting["node"]
        self._call = os.path.join(self._directory, _PREFIX + greeting["key"])
        self._unused = True

    def _send(self, body: bytes) -> None:
        offsets = range(0, len(body), _PART)
        errors: list[OSError] = []

        def send(remaining: Iterator[int]) -> None:
            try:
                while not errors and (offset := next(remaining, None)) is not None:
                    data = base64.urlsafe_b64encode(body[offset : offset + _PART]).decode().rstrip("=")
                    _is_ready(f"{self._call}.{offset}.{data}")
            except OSError as error:
                errors.append(error)

        shared = iter(offsets)
        helpers = []
        with contextlib.suppress(RuntimeError):  # no more threads can be started
            for _ in range(min(_THREADS - 1, len(offsets) // _PARTS_PER_THREAD)):
                helper = threading.Thread(target=send, args=(shared,), daemon=True)
                helper.start()
                helpers.append(helper)
        send(shared)
        for helper in helpers:
            helper.join()
        if errors:
            raise errors[0]


Channel = Mount | _s3.Bucket


def channel_to(directory: str) -> Channel:
    """Returns the channel of a directory, or of a prefix such as s3://bucket/train."""
    return _s3.Bucket(directory) if _s3.is_url(directory) else Mount(directory)


def await_node(channel: Channel, since: float | None = None) -> None:
    """Returns once a node of spokefs answers, or raises OSError. It outwaits a restart, as the job's reads must.

    since is the monotonic time at which the caller began to wait.
    """
    deadline = (time.monotonic() if since is None else since) + _RESTART
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionError):
            channel.node()
            return
        time.sleep(_RETRY)
    channel.node()


def refusal(*directories: str) -> str | None:
    """Returns why the first directory can take no plan, or None if any of them may. They share one wait."""
    began = time.monotonic()
    reasons = []
    for directory in directories:
        try:
            await_node(channel_to(directory), began)
            return None
        except OSError as error:
            reasons.append(str(error))
    return reasons[0]


def _is_ready(path: str) -> bool:
    """Looks a name up. The node answers ENOTDIR if it has taken the name, but has no file for it."""
    try:
        os.lstat(path)
    except NotADirectoryError:
        return False
    return True


def _read(path: str, limit: int = -1) -> dict[str, Any]:
    with open(path, "rb") as file:
        text = file.read(limit)
    try:
        return dict(json.loads(text))
    except (TypeError, ValueError):
        return {}
