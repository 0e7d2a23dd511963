"""Compares spokefs.Safetensors with safetensors' load_file on a file that it writes into a directory.

    PYTHONPATH=deploy/python python deploy/python/benchmarks/load_safetensors.py DIR [MIB]

It needs NumPy and safetensors. The page cache is dropped before each load, so on a mount the bytes come from the
spoke's cache. Every tensor is checked.
"""

import os
import statistics
import sys
import tempfile
import time

import numpy
from safetensors.numpy import load_file, save_file

import spokefs

ROUNDS = 5
TENSOR_MIB = 16


def load(path, buffers=None, **options):
    with spokefs.Safetensors(path, **options) as f:
        buffers = buffers or {name: numpy.empty(t.shape, t.dtype) for name, t in f.tensors.items()}
        f.read_into(buffers)
    return buffers


def drop_page_cache(path):
    with open(path, "rb") as f:
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main(directory, mib="512"):
    rng = numpy.random.default_rng(1)
    count = max(1, int(mib) // TENSOR_MIB)
    model = {f"layer.{i}": rng.random((TENSOR_MIB * 256, 1024), numpy.float32) for i in range(count)}
    reused = {name: numpy.empty_like(t) for name, t in model.items()}
    methods = {
        "safetensors load_file": load_file,
        "read_into, new buffers": load,
        "read_into, reused buffers": lambda path: load(path, reused),
    }
    seconds = {name: [] for name in methods}
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        path = os.path.join(scratch, "model.safetensors")
        save_file(model, path)
        load_file(path)  # fills the spoke's cache
        for _ in range(ROUNDS):  # the methods take turns, so that they meet the same load
            for name, method in methods.items():
                for buffer in reused.values():
                    buffer.fill(0)
                drop_page_cache(path)
                start = time.perf_counter()
                loaded = method(path)
                seconds[name].append(time.perf_counter() - start)
                if not all(numpy.array_equal(loaded[key], tensor) for key, tensor in model.items()):
                    sys.exit(f"{name} returned wrong bytes")
    baseline = statistics.median(seconds["safetensors load_file"])
    for name, times in seconds.items():
        median = statistics.median(times)
        print(f"{name:28}{count * TENSOR_MIB / median:7.0f} MiB/s{baseline / median:7.2f} x")


if __name__ == "__main__":
    main(*sys.argv[1:])
