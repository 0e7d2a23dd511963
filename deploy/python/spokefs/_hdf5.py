"""Reads the chunk index of an HDF5 data set ahead of the library.

By default the index is a B-tree whose nodes lie all over the file. The library reads them one by one, which takes a
round trip each. Only the library's results are used, so a layout that is not known here just takes longer.
"""

import os
import re
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

_READERS = 32
_NODE_HEADER = struct.Struct("<5sBH16x")  # the signature with the tree's type, the level, and the number of children
_MAX_CHILDREN = 64
_HEADER_SEARCH = 4096


def warm_index(data: Any) -> list[int]:
    """Reads the nodes of a chunked h5py.Dataset's index, each level in parallel, and returns their offsets."""
    base = data.file.userblock_size
    key_size = 8 + 8 * (data.ndim + 1)
    child = struct.Struct(f"<{key_size}xQ")
    node_size = _NODE_HEADER.size + _MAX_CHILDREN * child.size + key_size

    def children(offset: int) -> list[int]:
        node = os.pread(file.fileno(), node_size, offset).ljust(node_size, b"\0")
        signature, height, count = _NODE_HEADER.unpack_from(node)
        if signature != b"TREE\x01" or height == 0:
            return []
        return [base + address for (address,) in child.iter_unpack(node[_NODE_HEADER.size : -key_size])][:count]

    read: set[int] = set()
    with open(data.file.filename, "rb") as file, ThreadPoolExecutor(_READERS) as pool:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        size = os.fstat(file.fileno()).st_size
        header = sys.modules["h5py"].h5g.get_objinfo(data.id).objno[0]
        found = [base + root for root in _roots(os.pread(file.fileno(), _HEADER_SEARCH, base + header), data.chunks)]
        while level := {offset for offset in found if offset < size} - read:
            read |= level
            found = [offset for offsets in pool.map(children, level) for offset in offsets]
    return sorted(read)


def _roots(header: bytes, chunk_shape: tuple[int, ...]) -> list[int]:
    """Returns the B-tree's address if the object header has a layout message of version 3 for such chunks."""
    before = bytes([3, 2, len(chunk_shape) + 1])
    after = struct.pack(f"<{len(chunk_shape)}I", *chunk_shape)
    message = re.search(re.escape(before) + b"(.{8})" + re.escape(after), header, re.DOTALL)
    return [int.from_bytes(message[1], "little")] if message else []
