"""Finds the bytes of a sample inside large files, without reading them. It imports none of the libraries it knows."""

import bisect
import collections
import ctypes
import itertools
import os
import struct
import sys
from collections.abc import Callable, Iterator
from typing import Any

from ._maps import Maps
from ._plans import Range

Ranges = Callable[[Any], list[Range]]

_PAGE = 4096


def ranges_of(data: Any) -> Ranges | None:
    """Returns the function from an index to its ranges, or None if data is of no known kind."""
    for module, name, make in (
        ("numpy", "ndarray", _array),
        ("h5py", "Dataset", _hdf5),
        ("lmdb", "Environment", _lmdb),
        ("datasets", "Dataset", _arrow),
    ):
        if isinstance(data, getattr(sys.modules.get(module), name, ())):
            return make(data)
    if all(hasattr(data, name) for name in ("shuffle_index", "sample_index", "document_index", "dataset")):
        return _megatron_samples(data)
    if hasattr(data, "path_prefix") and hasattr(data, "index"):
        return lambda index: [_megatron_tokens(data, index, 0, None)]
    return None


def _array(array: Any) -> Ranges:
    """Sample i is array[i]."""
    if array.ndim == 0 or not array[:1].flags.c_contiguous or array.strides[0] <= 0:
        raise TypeError("the rows of the array are not contiguous")
    first = Maps().range_at(array.ctypes.data, array[:1].nbytes)
    return lambda index: [Range(first.path, first.offset + int(index) * array.strides[0], first.length)]


def _hdf5(data: Any) -> Ranges:
    """Sample i is data[i]. Of a chunked data set, it is the chunks that hold that."""
    path = os.path.realpath(data.file.filename)
    if data.chunks is None:
        start, length = data.id.get_offset(), data.nbytes // len(data)
        if start is None:
            raise TypeError("the HDF5 data set is not stored in one piece")
        return lambda index: [Range(path, start + int(index) * length, length)]
    rows = data.chunks[0]
    chunks: dict[int, list[Range]] = collections.defaultdict(list)

    def add(chunk: Any) -> None:
        chunks[chunk.chunk_offset[0] // rows].append(Range(path, chunk.byte_offset, chunk.size))

    data.id.chunk_iter(add)
    return lambda index: chunks[int(index) // rows]


def _lmdb(env: Any) -> Ranges:
    """Sample i is the value of the i-th key. Asking for a value would read it, so the leaf pages are parsed instead."""
    numpy, maps, page_size = sys.modules.get("numpy"), Maps(), env.stat()["psize"]
    if numpy is None or sys.modules["lmdb"].version()[:2] != (0, 9):
        raise TypeError("only LMDB 0.9 is supported, and only with NumPy imported")
    node_header, page_header, on_own_pages = 8, 16, 1
    values = []
    with env.begin(buffers=True) as transaction:
        for key in transaction.cursor().iternext(values=False):
            address = numpy.frombuffer(key, "u1").ctypes.data
            length, flags = struct.unpack("=IH", ctypes.string_at(address - node_header, 6))
            value = maps.range_at(address + len(key), length)
            if flags & on_own_pages:
                (page,) = struct.unpack("=Q", ctypes.string_at(address + len(key), 8))
                value = value._replace(offset=page * page_size + page_header)
            values.append(value)
    return lambda index: [values[index]]


def _arrow(data: Any) -> Ranges:
    """Sample i is row i of a Hugging Face data set, after its shuffles and selections."""
    maps, batches = Maps(), data.data.table.to_batches()
    starts = list(itertools.accumulate((len(batch) for batch in batches), initial=0))
    rows = None if data._indices is None else data._indices.column(0).to_numpy()

    def ranges(index: Any) -> list[Range]:
        row = int(index if rows is None else rows[index])
        i = bisect.bisect_right(starts, row) - 1
        row -= starts[i]
        spans = [span for column in batches[i].columns for span in _arrow_spans(column, row, row + 1)]
        # Small columns share their pages with many rows, and so stay in the kernel's cache.
        least = min(_PAGE, max((length for _, length in spans), default=0))
        return [maps.range_at(address, length) for address, length in spans if length >= max(1, least)]

    return ranges


def _arrow_spans(array: Any, first: int, end: int) -> Iterator[tuple[int, int]]:
    """Yields the addresses and lengths of the values in array[first:end]."""
    arrow, kind = sys.modules["pyarrow"], array.type
    types = arrow.types
    if isinstance(array, arrow.ExtensionArray):
        yield from _arrow_spans(array.storage, first, end)
    elif types.is_struct(kind):
        for i in range(kind.num_fields):
            yield from _arrow_spans(array.field(i), first, end)
    elif types.is_list(kind) or types.is_large_list(kind):
        offsets = array.offsets
        yield from _arrow_spans(array.values, offsets[first].as_py(), offsets[end].as_py())
    elif types.is_fixed_size_list(kind):
        size = kind.list_size
        yield from _arrow_spans(array.values, (array.offset + first) * size, (array.offset + end) * size)
    elif kind in (arrow.binary(), arrow.string(), arrow.large_binary(), arrow.large_string()):
        _, offsets, values = array.buffers()
        offsets = memoryview(offsets).cast("i" if kind in (arrow.binary(), arrow.string()) else "q")
        start = offsets[array.offset + first]
        yield values.address + start, offsets[array.offset + end] - start
    elif types.is_integer(kind) or types.is_floating(kind) or types.is_fixed_size_binary(kind):
        width = kind.bit_width // 8
        yield array.buffers()[1].address + (array.offset + first) * width, (end - first) * width


def _megatron_tokens(indexed: Any, sequence: Any, first: int, end: int | None) -> Range:
    """Returns tokens of one sequence of an IndexedDataset."""
    pointer, length, _ = indexed.index[int(sequence)]
    width = indexed.index.dtype_size
    end = int(length) if end is None else min(end, int(length))
    return Range(indexed.path_prefix + ".bin", int(pointer) + first * width, (end - first) * width)


def _megatron_samples(data: Any) -> Ranges:
    """Sample i of a GPTDataset runs from a token of one document to a token of a later one."""

    def ranges(index: Any) -> list[Range]:
        sample = int(data.shuffle_index[index])
        (first, start), (last, stop) = data.sample_index[sample], data.sample_index[sample + 1]
        parts = []
        for i in range(int(first), int(last) + 1):
            begin, end = int(start) if i == first else 0, int(stop) + 1 if i == last else None
            parts.append(_megatron_tokens(data.dataset, data.document_index[i], begin, end))
        return parts

    return ranges
