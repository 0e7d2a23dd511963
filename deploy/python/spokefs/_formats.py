"""Finds the bytes of a sample inside large files, without reading them. It imports none of the libraries it knows."""

import bisect
import contextlib
import itertools
import os
import struct
import sys
from array import array as Numbers
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ._hdf5 import warm_index
from ._maps import Maps
from ._plans import Range

Ranges = Callable[[Any], list[Range]]

# Labels and other values below this size share their pages with many samples, and so stay in the kernel's cache.
SMALL_VALUE = 256
_READERS = 16
_MAX_INDEXES = 4096


class Index:
    """The offsets and lengths of a file's values, in the order of their numeric keys, at 24 bytes each."""

    def __init__(self) -> None:
        self.keys, self.offsets, self.lengths = (Numbers("Q") for _ in range(3))

    def add(self, key: int, offset: int, length: int) -> None:
        self.keys.append(key)
        self.offsets.append(offset)
        self.lengths.append(length)

    def sort(self) -> None:
        if any(a > b for a, b in itertools.pairwise(self.keys)):
            order = sorted(range(len(self.keys)), key=self.keys.__getitem__)
            for column in (self.keys, self.offsets, self.lengths):
                column[:] = Numbers("Q", (column[i] for i in order))

    def ranges(self, path: str, positions: Iterable[int]) -> list[Range]:
        return [Range(path, self.offsets[i], self.lengths[i]) for i in positions]


# Reading an index takes many round trips, so a scout hands it to the job, from which the next scout inherits it.
indexes: dict[object, Index] = {}


def remember(fresh: dict[object, Index]) -> None:
    if len(indexes) + len(fresh) > _MAX_INDEXES:
        indexes.clear()
    indexes.update(fresh)


def _index_of(path: str, name: str, read: Callable[[], Index]) -> Index:
    status = os.stat(path)
    key = (path, name, status.st_size, status.st_mtime_ns)
    index = indexes.get(key) or read()
    remember({key: index})
    return index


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
    if all(hasattr(data, name) for name in ("dataset_index", "dataset_sample_index", "datasets")):
        return _megatron_blend(data)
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

    def read() -> Index:
        found = Index()
        warm_index(data)
        data.id.chunk_iter(lambda chunk: found.add(chunk.chunk_offset[0] // rows, chunk.byte_offset, chunk.size))
        found.sort()
        return found

    def ranges(index: Any) -> list[Range]:
        key = int(index) // rows
        return chunks.ranges(path, range(bisect.bisect_left(chunks.keys, key), bisect.bisect_right(chunks.keys, key)))

    chunks = _index_of(path, data.name, read)
    return ranges


def _lmdb(env: Any) -> Ranges:
    """Sample i is the value of the i-th key, in numeric order if all keys are numbers."""
    path = os.path.realpath(os.path.join(env.path(), "data.mdb") if env.flags()["subdir"] else env.path())
    if sys.modules["lmdb"].version()[:2] != (0, 9) or struct.calcsize("P") != 8:
        raise TypeError("only LMDB 0.9 on 64 bits is supported")
    values = _index_of(path, "", lambda: _read_lmdb(env, path))
    return lambda index: values.ranges(path, [index])


def _read_lmdb(env: Any, path: str) -> Index:
    """A cursor may touch every value, so the tree is parsed instead."""
    page_size = env.stat()["psize"]
    node_header, page_header, main_tree, on_own_pages = 8, 16, 88, 1

    def read(number: int) -> bytes:
        return os.pread(file.fileno(), page_size, number * page_size)

    def nodes(page: bytes) -> Iterator[tuple[int, int, slice]]:
        """Yields each node's length and flags, which in a branch make up a page number, and where its key lies."""
        (end,) = struct.unpack_from("=H", page, 12)
        for (start,) in struct.iter_unpack("=H", page[page_header:end]):
            length, flags, key_length = struct.unpack_from("=IHH", page, start)
            yield length, flags, slice(start + node_header, start + node_header + key_length)

    values, numeric = Index(), True
    with contextlib.ExitStack() as stack, open(path, "rb") as file, ThreadPoolExecutor(_READERS) as pool:
        with contextlib.suppress(sys.modules["lmdb"].Error):  # a scout can take no lock
            stack.enter_context(env.begin())  # keeps a writer from reusing the pages
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        headers = [struct.unpack_from("=6xH32xQ8xQ", read(number), main_tree) for number in (0, 1)]
        depth, root, _ = max(headers, key=lambda header: header[2])  # that of the later transaction
        level = [root] if depth else []
        for _ in range(depth - 1):
            level = [low | high << 32 for page in pool.map(read, level) for low, high, _ in nodes(page)]
        for number, page in zip(level, pool.map(read, level), strict=True):
            for length, flags, key in nodes(page):
                offset = number * page_size + key.stop
                if flags & on_own_pages:
                    offset = struct.unpack_from("=Q", page, key.stop)[0] * page_size + page_header
                numeric = numeric and page[key].isdigit() and int(page[key]) < 1 << 64
                values.add(int(page[key]) if numeric else 0, offset, length)
    if numeric:
        values.sort()
    return values


def _arrow(data: Any) -> Ranges:
    """Sample i is row i of a Hugging Face data set, after its shuffles and selections."""
    maps, batches = Maps(), data.data.table.to_batches()
    starts = list(itertools.accumulate((len(batch) for batch in batches), initial=0))
    rows = None if data._indices is None else data._indices.column(0).to_numpy()
    _warm_small_buffers(maps, batches)

    def ranges(index: Any) -> list[Range]:
        row = int(index if rows is None else rows[index])
        i = bisect.bisect_right(starts, row) - 1
        row -= starts[i]
        spans = [span for column in batches[i].columns for span in _arrow_spans(column, row, row + 1)]
        least = min(SMALL_VALUE, max((length for _, length in spans), default=0))
        return [maps.range_at(address, length) for address, length in spans if length >= max(1, least)]

    return ranges


def _warm_small_buffers(maps: Maps, batches: list[Any]) -> None:
    """Reads the offsets and labels of all batches in parallel. Touching them in turn would take a round trip each."""

    def read(buffer: Any) -> None:
        with contextlib.suppress(TypeError):  # it is in memory
            path, offset, length = maps.range_at(buffer.address, buffer.size)
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
                os.pread(file.fileno(), length, offset)

    def small_buffers(batch: Any) -> list[Any]:
        buffers = (buffer for column in batch.columns for buffer in column.buffers())
        return [buffer for buffer in buffers if buffer is not None and 0 < buffer.size <= 8 * (len(batch) + 1)]

    with ThreadPoolExecutor(_READERS) as pool:
        list(pool.map(read, (buffer for batch in batches for buffer in small_buffers(batch))))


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


def _megatron_index(data: Any, name: str) -> Any:
    """Returns an index of a data set. Megatron can put off mapping it until the first sample is loaded."""
    index = getattr(data, name)
    return sys.modules["numpy"].load(getattr(data, "path_to_" + name), mmap_mode="r") if index is None else index


def _megatron_blend(data: Any) -> Ranges:
    """Sample i of a BlendedDataset is a sample of one of its corpora."""
    corpora = [ranges for corpus in data.datasets if (ranges := ranges_of(corpus))]
    if len(corpora) < len(data.datasets):
        raise TypeError("a corpus of the blend is not a GPTDataset")
    corpus_of, sample_of = _megatron_index(data, "dataset_index"), _megatron_index(data, "dataset_sample_index")
    return lambda index: corpora[corpus_of[index]](sample_of[index])


def _megatron_samples(data: Any) -> Ranges:
    """Sample i of a GPTDataset runs from a token of one document to a token of a later one."""
    shuffle, starts, documents = (_megatron_index(data, name + "_index") for name in ("shuffle", "sample", "document"))

    def ranges(index: Any) -> list[Range]:
        sample = int(shuffle[index])
        (first, start), (last, stop) = starts[sample], starts[sample + 1]
        parts = []
        for i in range(int(first), int(last) + 1):
            begin, end = int(start) if i == first else 0, int(stop) + 1 if i == last else None
            parts.append(_megatron_tokens(data.dataset, documents[i], begin, end))
        return parts

    return ranges
