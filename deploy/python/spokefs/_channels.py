"""Delivers a plan to the node behind a mount. docs/formats/plan.md describes both channels."""

import contextlib
import errno
import json
import os
import struct
import uuid
from typing import Any

from . import _mounts

_NO_CHANNEL = "{!r} is not on a mount that takes plans; over NFS, mount a whole spokefs portal without 'ro'"
_CONTROL_DIR = ".spokefs"
# The inode number that tells the virtual directory from a real one of the same name.
_CONTROL_INODE = 0xFFFF_0000_0000

# The ioctls, and how many bytes their frames carry after the offset and the length.
_WRITE_PLAN, _WRITE_BYTES = 0x7FF8_F501, 16368
_READ_RESULT, _READ_BYTES = 0xC400_F502, 1016
_HEADER = struct.Struct("<II")


def deliver(root: str, document: dict[str, Any]) -> dict[str, Any]:
    """Submits a plan whose paths are relative to root. Returns the node's result, or raises OSError."""
    mount = _mount_of(root)
    control = os.path.join(mount, _CONTROL_DIR)
    if _takes_files(control):
        return _by_file(control, {**document, "root": os.path.relpath(root, mount)})
    try:
        return _by_ioctl(root, document)
    except OSError as error:
        if error.errno not in (errno.ENOTTY, errno.ENOSYS, errno.EINVAL, errno.EOPNOTSUPP):
            raise
        raise OSError(_NO_CHANNEL.format(root)) from error


def refusal(directory: str) -> str | None:
    """Returns why the mount of a directory can take no plan, or None if it may."""
    try:
        is_fuse = _mounts.devices().get(os.stat(directory).st_dev) == _mounts.FUSE
        if is_fuse or _takes_files(os.path.join(_mount_of(directory), _CONTROL_DIR)):
            return None
    except OSError as error:
        return str(error)
    return _NO_CHANNEL.format(_mount_of(directory))


def _mount_of(path: str) -> str:
    while not os.path.ismount(path):
        path = os.path.dirname(path)
    return path


def _takes_files(control: str) -> bool:
    try:
        return os.stat(control).st_ino == _CONTROL_INODE and os.access(os.path.join(control, "plans"), os.W_OK)
    except FileNotFoundError:
        return False


def _by_file(control: str, document: dict[str, Any]) -> dict[str, Any]:
    name = uuid.uuid4().hex
    plan_path = os.path.join(control, "plans", name)
    result: dict[str, Any] = {}
    try:
        try:
            with open(plan_path, "xb") as plan:
                plan.write(_encode(document))
                plan.flush()
                os.fsync(plan.fileno())
        except OSError as error:
            result = {"error": str(error)}  # The result file, if there is one, explains it better.
        with contextlib.suppress(OSError), open(os.path.join(control, "results", name), "rb") as file:
            result = _decode(file.read()) or result
    finally:
        with contextlib.suppress(OSError):
            os.unlink(plan_path)
    return result


def _by_ioctl(root: str, document: dict[str, Any]) -> dict[str, Any]:
    import fcntl  # The package must be importable where this module does not exist.

    text = _encode(document)
    result = b""
    directory = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for offset in range(0, len(text), _WRITE_BYTES):
            part = text[offset : offset + _WRITE_BYTES]
            fcntl.ioctl(directory, _WRITE_PLAN, bytearray(_HEADER.pack(offset, len(part)) + part.ljust(_WRITE_BYTES)))
        while True:
            frame = bytearray(_HEADER.pack(len(result), _READ_BYTES) + bytes(_READ_BYTES))
            fcntl.ioctl(directory, _READ_RESULT, frame)
            _, length = _HEADER.unpack_from(frame)
            result += frame[_HEADER.size :][:length]
            if length < _READ_BYTES or not result.startswith(b"{"):  # another file system may ignore the call
                return _decode(result)
    finally:
        os.close(directory)


def _encode(document: dict[str, Any]) -> bytes:
    return json.dumps(document, separators=(",", ":")).encode()


def _decode(result: bytes) -> dict[str, Any]:
    try:
        return dict(json.loads(result))
    except ValueError:
        return {}
