"""The jobs of test_harmless.py. For each name on its input, it forks a job and prints a report, so PyTorch loads once.

A name with a hyphen is a job of benchmarks/loaders.py.
"""

import contextlib
import fcntl
import json
import logging.handlers
import mmap
import multiprocessing
import os
import random
import resource
import signal
import sqlite3
import sys
import threading
import time
import zlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import loaders
import numpy as np
import torch
from torch.utils.data import DataLoader, Dataset, DistributedSampler, TensorDataset

import spokefs
from spokefs import _epoch, _limits, _loaders, _sampler, _scout

SAMPLES, SIZE, EPOCHS = 64, 20_000, 3
RESULTS: list[Any] = []  # each batch, and each call of a data set in the job's own process
Load = Callable[[int], int]


class Data(Dataset):
    def __init__(self, load: Load, **attributes: object) -> None:
        vars(self).update(attributes, load=load)

    def __len__(self) -> int:
        RESULTS.append("__len__")
        return SAMPLES

    def __getattr__(self, name: str) -> Any:
        RESULTS.append(name)
        raise AttributeError(name)

    def __getitem__(self, i: int) -> float:
        RESULTS.append(i)
        return self.load(i) + random.random() + np.random.rand() + torch.rand(()).item()


def train(data: Dataset, **options: Any) -> None:
    for _ in range(EPOCHS):
        for batch in DataLoader(data, 8, shuffle="sampler" not in options, **options):
            RESULTS.append((batch.tolist(), torch.rand(()).item()))


def path(root: Path, i: int) -> Path:
    return root / "files" / f"class{i * 8 // SAMPLES}" / f"{i:07}.jpg"


def reader(root: Path) -> Load:
    return lambda i: zlib.crc32(path(root, i).read_bytes())


def nested(root: Path) -> None:
    inner = Data(reader(root))
    train(Data(inner.__getitem__, samples=inner))


def distributed(root: Path) -> None:
    data = Data(reader(root))
    loader = DataLoader(data, 8, sampler=DistributedSampler(data, 2, 0))
    for epoch in range(EPOCHS):
        loader.sampler.set_epoch(epoch)
        RESULTS.extend(batch.tolist() for batch in loader)


def sleeping(root: Path) -> None:
    def load(i: int) -> int:
        while True:
            try:
                return reader(root)(i)
            except:  # noqa: E722
                time.sleep(3600)

    train(Data(load))


def validating(root: Path) -> None:
    """It refuses a stand-in, and then tries other samples for ever."""

    def load(i: int) -> int:
        while True:
            with contextlib.suppress(Exception):
                if os.path.samefile(path(root, i), f"/proc/self/fd/{(file := path(root, i).open()).fileno()}"):
                    return len(file.name)
            i = random.randrange(SAMPLES)

    train(Data(load))


def locking(root: Path) -> None:
    def load(i: int) -> int:
        with path(root, i).open() as file:
            fcntl.flock(file, fcntl.LOCK_SH)
        return len((root / "labels" / f"{i}.txt").read_text())

    train(Data(load))


def hdf5_files(root: Path) -> None:
    import h5py

    def load(i: int) -> int:
        with h5py.File(root / "labels" / f"{i}.h5") as file:
            return int(file["x"][0]) + len((root / "labels" / f"{i}.txt").read_text())

    train(Data(load))


def train_with_cache(root: Path, cache: Any) -> None:
    def load(i: int) -> int:
        if not cache[i, 0]:
            cache[i] = reader(root)(i)
        return int(cache[i, 0])

    train(Data(load, cache=cache), num_workers=2)


def shared_tensor(root: Path) -> None:
    train_with_cache(root, torch.zeros(SAMPLES, 8192, dtype=torch.int64).share_memory_().numpy())


def shared_map(root: Path) -> None:
    train_with_cache(root, np.frombuffer(mmap.mmap(-1, 64 << 20), np.int64).reshape(SAMPLES, -1)[:, :512])


def cache_file(root: Path) -> None:
    train_with_cache(root, np.memmap(root / f"cache{os.getpid()}", np.int64, "w+", shape=(SAMPLES, 4096)))


def manager(root: Path) -> None:
    with multiprocessing.Manager() as server:
        cache = server.dict()
        train(Data(lambda i: cache.get(i) or cache.setdefault(i, reader(root)(i))), num_workers=2)


def pool(root: Path, **attributes: object) -> None:
    with ThreadPoolExecutor(1) as threads:
        threads.submit(int).result()
        train(Data(lambda i: threads.submit(reader(root), i).result(), **attributes))


def pool_with_paths(root: Path) -> None:
    pool(root, paths=[path(root, i) for i in range(SAMPLES)])


def broadcasting(root: Path) -> None:
    """Its sampler needs another thread to begin an epoch, as torch.distributed does."""

    class Sampler:
        def __iter__(self) -> Iterator[int]:
            yield from threads.submit(random.sample, range(SAMPLES), SAMPLES).result()

    with ThreadPoolExecutor(1) as threads:
        train(Data(reader(root)), sampler=Sampler())


def database(root: Path) -> None:
    def load(i: int) -> int:
        with contextlib.closing(sqlite3.connect(root / "rows.db")) as rows:
            return int(rows.execute("select ? + count(*) from sqlite_master", [i]).fetchone()[0])

    train(Data(load))


def mapped(root: Path, **options: Any) -> None:
    with open(root / "array" / "rows.bin", "rb") as file:
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        rows = np.memmap(file, np.uint8, "r", shape=(SAMPLES, SIZE))
    train(Data(lambda i: zlib.crc32(rows[i]), rows=rows), **options)


def reactive(root: Path) -> None:
    class Sampler:
        def __iter__(self) -> Iterator[int]:
            return (random.randrange(SAMPLES) for _ in range(SAMPLES))

    mapped(root, sampler=Sampler())


def in_memory(_: Path) -> None:
    for _ in range(10):
        RESULTS.extend(x.tolist() for (x,) in DataLoader(TensorDataset(torch.rand(8)), 4, shuffle=True))
        train(Data(int))


def long_epoch(root: Path) -> Iterator[Any]:
    """Returns batches whose scout has more plans than it can send."""
    _epoch.MAX_ENTRIES = SAMPLES
    data = Data(reader(root), paths=[path(root, i) for i in range(SAMPLES)])
    batches = iter(DataLoader(data, 8, sampler=(i % SAMPLES for i in range(1 << 30))))
    RESULTS.append(next(batches).tolist())
    return batches


def children() -> list[str]:
    """Returns the /proc directories of those that are alive."""
    return [name for name, status in processes().items() if int(status[1]) == os.getpid() and status[0] != "Z"]


def stateful(root: Path) -> None:
    """It rewrites its state, as an optimizer on the CPU does. The scout must end, and another must take over."""
    state = torch.ones(2 * _limits.MAX_IDLE_MEMORY, dtype=torch.uint8)
    batches = long_epoch(root)
    assert all(Path(child, "oom_score_adj").read_text() == "1000\n" for child in children())
    state += 1
    while children():
        time.sleep(0.05)
    RESULTS.extend(next(batches).tolist() for _ in range(400))


def large(root: Path) -> None:
    """It stands for a job of 200 GB, beside which no scout may run."""
    _limits._LARGE_JOB = 0
    state = torch.ones(2 * _limits.MAX_IDLE_MEMORY, dtype=torch.uint8)
    batches = long_epoch(root)
    state += 1
    RESULTS.extend((next(batches).tolist(), children()) for _ in range(23))


def unfinished(root: Path) -> object:
    return long_epoch(root)


def killed(root: Path) -> object:
    return long_epoch(root)


def benchmark(name: str, root: Path) -> None:
    kind, order = name.split("-")
    vars(loaders.JOB).update(samples=SAMPLES, size=SIZE, block=8 * SIZE, retried=False)
    check = loaders.check
    loaders.check = lambda data, index=None: check(data, index) + zlib.adler32(bytes(data))
    loaders.run(order, loaders.open_data(kind, root / kind, SAMPLES, SIZE), 2, mock.Mock(step=RESULTS.append))


def run(name: str, root: Path, report: Path) -> object:
    """Runs a job in this process, and returns what must stay alive until that ends."""
    os.setsid()
    with report.with_suffix(".log").open("w") as log:
        os.dup2(log.fileno(), 1)
        os.dup2(log.fileno(), 2)
    signal.alarm(300)
    for seed in (random.seed, np.random.seed, torch.manual_seed):
        seed(1)
    warnings, forks, planned = logging.handlers.BufferingHandler(100), [], []
    logging.getLogger("spokefs").addHandler(warnings)
    os.register_at_fork(before=lambda: forks.append(threading.get_ident()))

    def submit(job: str, places: list[Any]) -> spokefs.PlanResult:
        result = spokefs.submit(job, places)
        planned.append(result.files)
        return result

    _sampler.submit = submit
    _loaders._PROBE_AFTER = _scout._STALLED = 1000  # so that a busy machine changes nothing
    alive = benchmark(name, root) if "-" in name else globals()[name](root)
    usage = resource.getrusage(resource.RUSAGE_SELF)
    outcome = {
        "results": [*RESULTS, random.random(), np.random.rand(), torch.rand(()).item()],
        "warnings": [record.getMessage() for record in warnings.buffer],
        "forks": len(forks),
        "planned": sum(planned),
        "own_memory": usage.ru_maxrss << 10,
        "minor_faults": usage.ru_minflt,
        "major_faults": usage.ru_majflt,
    }
    report.write_text(json.dumps(outcome))
    if name == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    return alive


def processes() -> dict[str, list[str]]:
    """Returns each process's state, parent, group and session, by its directory."""
    found = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{name}/stat") as status:
            found[f"/proc/{name}"] = status.read().rpartition(") ")[2].split()[:4]
    return found


def session(job: int) -> list[str]:
    return [name for name, status in processes().items() if status[3:] == [str(job)] and status[0] != "Z"]


def memory_of(process: str) -> int:
    with contextlib.suppress(OSError), open(f"{process}/smaps_rollup") as lines:
        return sum(int(line.split()[1]) << 10 for line in lines if line.startswith("Private_Dirty:"))
    return 0


def watch(job: int) -> dict[str, Any]:
    """Returns the most memory that any one of a job's children held alone, and the processes that outlived the job."""
    peak = 0
    while not (ended := os.waitpid(job, os.WNOHANG))[0]:
        peak = max([peak, *(memory_of(process) for process in session(job) if process != f"/proc/{job}")])
        time.sleep(0.05)
    deadline = time.monotonic() + 60
    while os.WIFSIGNALED(ended[1]) and session(job) and time.monotonic() < deadline:
        time.sleep(0.05)
    if left := session(job):
        os.killpg(job, signal.SIGKILL)
    return {"child_memory": peak, "left": left}


if __name__ == "__main__":
    report = Path(sys.argv[1])
    for line in sys.stdin:
        name, folder = json.loads(line)
        report.write_text("{}")
        if (job := os.fork()) == 0:
            alive = run(name, Path(folder), report)
            break
        print(json.dumps(watch(job) | json.loads(report.read_text())), flush=True)
