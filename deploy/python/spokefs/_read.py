"""Reads a file into the caller's memory with parallel reads."""

import ctypes
import os
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

THREADS = 8
BLOCK = 8 << 20

StrPath = str | os.PathLike[str]


def writable_bytes(buffer: Any) -> memoryview:
    """Returns the memory of a contiguous CPU tensor, or of a writable buffer such as an array, without copying it."""
    if hasattr(buffer, "data_ptr"):  # PyTorch's tensors do not have the buffer protocol
        if buffer.device.type != "cpu":
            raise ValueError(f"the tensor must be in host memory, but is on {buffer.device}")
        if not buffer.is_contiguous():
            raise ValueError("the tensor must be contiguous")
        memory = (ctypes.c_ubyte * (buffer.numel() * buffer.element_size())).from_address(buffer.data_ptr())
        memory.owner = buffer  # the tensor must outlive the view
        buffer = memory
    view = memoryview(buffer)
    if view.readonly or not view.c_contiguous:
        raise ValueError("the buffer must be writable and contiguous")
    return view.cast("B") if view.nbytes else memoryview(bytearray())


class Reader:
    """An open file that must not change while it is read."""

    def __init__(self, path: StrPath, *, threads: int = THREADS, direct: bool = False) -> None:
        if threads < 1:
            raise ValueError(f"threads must be at least 1, got {threads}")
        self.path, self._threads = os.fspath(path), threads
        self._file = os.fdopen(os.open(path, os.O_RDONLY | (os.O_DIRECT if direct else 0)), "rb", buffering=0)
        self._version = self._stat()
        self.size = self._version[0]

    def close(self) -> None:
        self._file.close()

    def _stat(self) -> tuple[int, int]:
        st = os.fstat(self._file.fileno())
        return st.st_size, st.st_mtime_ns

    def fill(self, ranges: Iterable[tuple[int, memoryview]]) -> None:
        """Fills each view with the bytes at its offset. No read is still running when it returns or raises."""
        blocks = [(at + i, view[i : i + BLOCK]) for at, view in ranges for i in range(0, len(view), BLOCK)]
        with ThreadPoolExecutor(self._threads) as pool:
            for _ in pool.map(self._fill_block, blocks):
                pass
        if self._stat() != self._version:
            raise OSError(f"{self.path} changed while it was read")

    def _fill_block(self, block: tuple[int, memoryview]) -> None:
        at, view = block
        while view:
            n = os.preadv(self._file.fileno(), [view], at)  # releases the GIL
            if n == 0:
                raise OSError(f"{self.path} changed while it was read: it ends at byte {at}")
            at, view = at + n, view[n:]


def read_into(path: StrPath, buffer: Any, *, offset: int = 0, threads: int = THREADS, direct: bool = False) -> int:
    """Reads from offset until the buffer is full or the file ends, and returns the number of bytes.

    buffer is a contiguous CPU tensor, which may be pinned, or any writable buffer. direct bypasses the page cache.
    """
    if offset < 0:
        raise ValueError(f"offset must not be negative, got {offset}")
    view = writable_bytes(buffer)
    reader = Reader(path, threads=threads, direct=direct)
    try:
        view = view[: max(0, reader.size - offset)]
        reader.fill([(offset, view)])
    finally:
        reader.close()
    return len(view)
