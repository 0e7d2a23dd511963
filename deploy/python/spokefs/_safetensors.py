"""Reads the tensors of a safetensors file into the caller's memory."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ._read import THREADS, Reader, StrPath, writable_bytes

MAX_HEADER = 100_000_000  # the format's own limit

# The format's names of element types, and those of PyTorch and NumPy.
DTYPES = {
    "BOOL": "bool", "U8": "uint8", "I8": "int8", "U16": "uint16", "I16": "int16", "U32": "uint32", "I32": "int32",
    "U64": "uint64", "I64": "int64", "F16": "float16", "BF16": "bfloat16", "F32": "float32", "F64": "float64",
    "F8_E4M3": "float8_e4m3fn", "F8_E5M2": "float8_e5m2", "C64": "complex64",
}  # fmt: skip


@dataclass(frozen=True)
class TensorInfo:
    """One tensor of a file. dtype is a name such as "bfloat16", or the file's own name for a type that has none."""

    dtype: str
    shape: tuple[int, ...]
    offset: int  # in the file
    nbytes: int


class Safetensors:
    """An open safetensors file. tensors describes what it has, by name."""

    def __init__(self, path: StrPath, *, threads: int = THREADS, direct: bool = False) -> None:
        self._reader = Reader(path, threads=threads, direct=direct)
        try:
            self.tensors = self._read_header()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> "Safetensors":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._reader.close()

    def _read(self, offset: int, n: int) -> bytearray:
        if n > MAX_HEADER or offset + n > self._reader.size:
            raise ValueError("its header is cut off or too long")
        data = bytearray(n)
        self._reader.fill([(offset, memoryview(data))])
        return data

    def _read_header(self) -> dict[str, TensorInfo]:
        tensors = {}
        try:
            start = 8 + int.from_bytes(self._read(0, 8), "little")
            for name, entry in json.loads(self._read(8, start - 8)).items():
                if name == "__metadata__":
                    continue
                (begin, end), shape = entry["data_offsets"], tuple(entry["shape"])
                if not all(type(n) is int and n >= 0 for n in (begin, end - begin, *shape)):
                    raise ValueError(f"the tensor {name!r} has invalid offsets or an invalid shape")
                if start + end > self._reader.size:
                    raise ValueError(f"it ends before the tensor {name!r} does")
                dtype = DTYPES.get(entry["dtype"], entry["dtype"])
                tensors[name] = TensorInfo(dtype, shape, start + begin, end - begin)
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as e:
            raise ValueError(f"{self._reader.path} is not a valid safetensors file: {e}") from e
        return tensors

    def read_into(self, buffers: Mapping[str, Any]) -> None:
        """Reads each named tensor into its buffer, all in parallel. Nothing is read unless every buffer fits.

        A tensor or array must have the stored type and shape. One of uint8, or a plain buffer, needs only the size.
        """
        ranges = []
        for name, buffer in buffers.items():
            info, view = self.tensors[name], writable_bytes(buffer)
            dtype = str(getattr(buffer, "dtype", "uint8")).removeprefix("torch.")
            if dtype != "uint8" and (dtype, tuple(buffer.shape)) != (info.dtype, info.shape):
                raise ValueError(f"{name!r} is {info.dtype} {info.shape}, but its buffer is {dtype} {buffer.shape}")
            if len(view) != info.nbytes:
                raise ValueError(f"{name!r} has {info.nbytes} bytes, but its buffer has {len(view)}")
            ranges.append((info.offset, view))
        self._reader.fill(sorted(ranges, key=lambda r: r[0]))  # in the file's order, which the spoke reads ahead of
