"""Checks that install() plans a job's own samplers and data sets, without side effects. It needs a mount."""

import contextlib
import ctypes
import functools
import gc
import itertools
import json
import mmap
import multiprocessing
import os
import pickle
import random
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest
import weakref
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
import torch
from torch.utils.data import ConcatDataset, DataLoader, IterableDataset, Subset, SubsetRandomSampler, get_worker_info

import spokefs
from spokefs import _epoch, _limits, _loaders, _notice, _sampler, _scout
from spokefs._maps import paths_with_advice
from spokefs._workers import Workers
from tests.test_sampler import MOUNT

ROOT, SAMPLES, JOB = MOUNT / "scouted", 40, os.getpid()


def image(i: int) -> str:
    return f"{ROOT}/images/{i}.npy"


def label(i: int) -> str:
    return f"{ROOT}/labels/{i}.json"


def drawn(i: int) -> str:
    return label(random.Random(7).sample(range(SAMPLES), SAMPLES)[i])


def load_pair(i: int) -> object:
    return np.load(image(i)).reshape(4, 4) * random.random(), json.loads(Path(label(i)).read_text())["class"]


def load_in_c(i: int) -> None:
    os.close(ctypes.CDLL(None).open(image(i).encode(), os.O_RDONLY))


def load_or_retry(i: int) -> object:
    try:
        return np.load(image(i))
    except OSError:
        return load_or_retry((i + 1) % SAMPLES)


def load_or_exit(i: int) -> object:
    with contextlib.suppress(OSError):
        return np.load(image(i))
    raise SystemExit(1)


class Data:
    """Its attributes do not show where its samples are."""

    def __init__(self, load: Callable[[int], object], **attributes: object) -> None:
        self.load, self.root = load, ROOT
        vars(self).update(attributes)

    def __len__(self) -> int:
        return SAMPLES

    def __getitem__(self, i: int) -> int:
        self.load(int(i))
        return int(i)


class Buckets:
    """Draws from all global generators, counts its epochs, and yields arrays."""

    epochs = 0

    def __iter__(self) -> Iterator[Any]:
        self.epochs += 1
        order = np.random.permutation(random.sample(range(SAMPLES), SAMPLES))[torch.randperm(SAMPLES)]
        yield from np.roll(order, self.epochs).reshape(-1, 4)


def train(data: Data) -> list[list[int]]:
    for seed in (random.seed, np.random.seed, torch.manual_seed):
        seed(1)
    loader = DataLoader(data, batch_sampler=Buckets(), collate_fn=list)
    orders = [[i for batch in loader for i in batch] for _ in range(2)]
    getattr(loader._index_sampler, "wait", list)()
    return orders


class Drawing(Data):
    """Opens an image and the label that load draws, and returns their paths."""

    def __getitem__(self, i: int) -> Any:
        paths = [image(i), label(self.load(i) % SAMPLES)]
        for path in paths:
            open(path).close()
        random.random()  # as an augmentation does
        return paths


def draw_from_all(i: int) -> int:
    """Different samples among the first eight never draw the same label, which would count as a file that all read."""
    return i % 8 + 8 * (random.randrange(5) + np.random.randint(5) + int(torch.randint(5, ())))


def in_scout(effect: Callable[[], object]) -> Data:
    return Data(lambda i: (os.getpid() == JOB or effect(), np.load(image(i))))


class ScoutTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        for kind in ("images", "labels"):
            (ROOT / kind).mkdir(parents=True)
        for i in range(SAMPLES + 1):
            np.save(image(i), np.full(16, i))
            Path(label(i)).write_text('{"class": 1}')

    def setUp(self) -> None:
        for thread in threading.enumerate():
            if thread.name == "spokefs-notice":  # of an earlier test
                thread.join()
        self.unplanned = DataLoader._index_sampler
        self.addCleanup(setattr, DataLoader, "_index_sampler", self.unplanned)
        self.enterContext(mock.patch.object(_sampler, "_PATIENCE", None))
        self.enterContext(mock.patch.object(_epoch, "_LATER_SECONDS", 1000))
        self.enterContext(mock.patch.object(_scout, "_STALLED", 1000))
        self.submit = self.enterContext(mock.patch.object(_sampler, "submit", wraps=spokefs.submit))
        self.notices = self.enterContext(mock.patch.object(_notice, "deliver", wraps=_notice.deliver))
        self.enterContext(mock.patch.object(os, "memfd_create", None, create=True))  # conda's Python lacks it
        spokefs.install()

    def reinstall(self) -> None:
        """Forgets the earlier loaders and warnings."""
        DataLoader._index_sampler = self.unplanned
        spokefs.install()

    def plans(self) -> list[list[str]]:
        plans = [call.args[1] for call in self.submit.call_args_list]
        self.submit.reset_mock()
        return plans

    def test_own_samplers_and_data_sets(self) -> None:
        extra = itertools.count()
        for name, data, files in (
            ("paths from IDs", Data(load_pair), (image, label)),
            ("labels beside a list", Data(load_pair, paths=list(map(image, range(SAMPLES)))), (image, label)),
            ("a list in another order", Data(load_in_c, paths=list(map(image, range(SAMPLES)))[::-1]), (image,)),
            ("opens in C", Data(load_in_c), (image,)),
            ("retries", Data(load_or_retry), (image,)),
            ("exits", Data(load_or_exit), (image,)),
            ("a file that all read", Data(lambda i: (np.load(image(SAMPLES)), load_in_c(i))), (image,)),
            ("seeded draws", Data(lambda i: (load_in_c(i), open(drawn(i)).close())), (image, drawn)),
            ("further files", Data(lambda i: (load_in_c(i), open(label(next(extra) % 9)).close())), (image,)),
        ):
            with self.subTest(name), self.assertNoLogs("spokefs"):
                with mock.patch.object(DataLoader, "_index_sampler", self.unplanned):
                    want = train(data)
                self.assertEqual(train(data), want)
                self.assertEqual(self.plans(), [[file(i) for i in order for file in files] for order in want])

    def test_files_that_the_workers_draw(self) -> None:
        own = random.Random(1)
        for name, draw, options, foreseen in (
            ("global generators", draw_from_all, {}, (True, True)),
            ("worker_init_fn", draw_from_all, {"worker_init_fn": np.random.seed}, (True, True)),
            ("persistent workers", draw_from_all, {"persistent_workers": True}, (True, False)),
            ("a generator of its own", lambda i: i % 8 + 8 * own.randrange(5), {}, (False,)),
        ):
            with self.subTest(name), self.assertNoLogs("spokefs"):
                for seed in (random.seed, np.random.seed, torch.manual_seed):
                    seed(1)
                loader = DataLoader(Drawing(draw), 3, num_workers=2, collate_fn=list, **options)
                for whole in foreseen:
                    opened = [path for batch in loader for paths in batch for path in paths]
                    loader._index_sampler.wait()
                    self.assertEqual(self.plans(), [opened if whole else opened[::2]])

    def overtake(self, sampler: Any, entries: int) -> None:
        """Runs an epoch whose second plan comes only after 24 samples, since the job has spent its reserve."""
        overtaken, receive = threading.Event(), _scout.Scout._receive

        def slowly(scout: _scout.Scout, planned: int) -> _scout.Part | None:
            if planned:
                overtaken.wait()
            return receive(scout, planned)

        with mock.patch.object(_epoch, "MAX_ENTRIES", entries), mock.patch.object(_scout.Scout, "_receive", slowly):
            indices = iter(sampler)
            order = [next(indices)]
            sampler._history.reserve.seconds = 0.01
            order += itertools.islice(indices, 23)
            self.assertEqual(sampler._history.reserve.seconds, 0)
            overtaken.set()
            sampler.wait()
            self.assertEqual([*order, *indices], list(range(SAMPLES)))
            sampler.wait()

    def test_a_scout_that_is_overtaken_leaves_the_draws_out(self) -> None:
        sampler = DataLoader(Drawing(draw_from_all), batch_size=None)._index_sampler
        sampler._workers = Workers(1, 1, None)
        self.overtake(sampler, 16)
        self.assertEqual(self.plans()[1:], [list(map(image, range(24, SAMPLES)))])

    def test_a_late_plan_is_submitted_and_reported(self) -> None:
        self.overtake(DataLoader(Data(load_in_c), batch_size=None)._index_sampler, 20)
        self.assertEqual(self.plans(), [list(map(image, range(i, i + 20))) for i in (0, 20)])
        self.notices.assert_called_once_with(f"{ROOT}/images", {"version": 3, "job": mock.ANY, "unplanned": "late"})

    def test_the_job_does_not_pass_a_scout_that_runs(self) -> None:
        with mock.patch.object(_epoch, "_LATER_SECONDS", -1):  # each batch uses up the time of a plan
            for i, batch in enumerate(DataLoader(Data(load_in_c), 4)._index_sampler):
                self.assertEqual(self.submit.call_args_list[i].args[1], list(map(image, batch)))
        self.assertEqual(len(self.plans()), SAMPLES // 4)
        self.notices.assert_not_called()

    def test_the_job_passes_a_scout_that_stalls(self) -> None:
        sampler = DataLoader(in_scout(threading.Event().wait), batch_size=None)._index_sampler
        with mock.patch.multiple(_scout, _STALLED=0.1, _DEADLOCKED=1e9), self.assertLogs("spokefs") as logs:
            self.assertEqual(list(sampler), list(range(SAMPLES)))
            sampler.wait()
        self.assertEqual(["slower than the job" in line for line in logs.output], [True])
        self.assertGreater(sampler._history.reserve.seconds, 0)
        self.assertIs(type(iter(sampler)), type(iter(sampler.sampler)))

    def test_a_loader_without_a_sign_of_spokefs_is_probed(self) -> None:
        local = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for i in range(SAMPLES):
            (local / f"{i}.npy").touch()
        self.enterContext(mock.patch.object(_loaders, "_PROBE_AFTER", 0))
        for folder, want in (ROOT / "images", [list(map(image, range(1, SAMPLES)))]), (local, []):

            class Hidden(list):
                def __getitem__(self, i: int, pattern: bytes = bytes(folder / "%d.npy")) -> None:
                    open(pattern % i).close()

            sampler = DataLoader(Hidden(range(-SAMPLES, 0)), batch_size=None)._index_sampler
            with self.assertNoLogs("spokefs"):
                indices = iter(sampler)
                next(indices)
                sampler.wait()
                self.assertEqual(list(indices), list(range(1, SAMPLES)))
            self.assertEqual(self.plans(), want)

    def test_workers_follow_the_advice_only_while_there_is_a_plan(self) -> None:
        path = f"{ROOT}/rows.npy"
        np.save(path, np.zeros((SAMPLES, 1000)))
        data, order = np.load(path, mmap_mode="r"), list(range(SAMPLES))
        options = {"num_workers": 1, "persistent_workers": True, "collate_fn": lambda _: path in paths_with_advice()}
        loader = DataLoader(data, 4, sampler=order, **options)
        self.assertEqual(set(loader), {True})
        with self.assertLogs("spokefs"):
            batches = iter(loader)
            order.reverse()
            list(batches)
        self.assertEqual({*loader, path in paths_with_advice()}, {False})

    def test_a_mount_that_takes_no_plans_costs_no_scout(self) -> None:
        with (
            mock.patch("spokefs._mounts.devices", return_value={ROOT.stat().st_dev: "nfs4"}),
            mock.patch("spokefs._channels._PREFIX", ".unknown-"),
            mock.patch.object(_loaders, "Scout") as scout,
            self.assertLogs("spokefs") as logs,
        ):
            train(Data(load_in_c))
        self.assertEqual(["not on a mount" in line for line in logs.output], [True])
        scout.assert_not_called()

    def test_no_sample_is_loaded_without_a_fork(self) -> None:
        loads: list[int] = []
        inner = Data(loads.append, paths=list(map(image, range(SAMPLES))))
        data = ConcatDataset([Subset(Data(inner.__getitem__, samples=inner), range(10))])
        with mock.patch.dict(os.environ, SPOKEFS_NO_FORK="1"):
            order = list(DataLoader(data, None, shuffle=True))
        self.assertEqual((loads, self.plans()), (order, [list(map(image, order))]))

    def test_samples_inside_a_file_of_any_format(self) -> None:
        path, size = f"{ROOT}/all.zip", 5000
        with zipfile.ZipFile(path, "w") as archive:
            for i in range(SAMPLES):
                archive.writestr(f"{i:02}", bytes(size))
        starts = [member.header_offset for member in archive.infolist()]
        file = self.enterContext(open(path, "rb", buffering=0))  # noqa: SIM115
        lazy = functools.cache(lambda _pid: zipfile.ZipFile(file))

        def pread(i: int) -> bytes:
            return os.pread(file.fileno(), starts[1], starts[i])

        def retry(i: int) -> bytes:
            with contextlib.suppress(OSError):
                return pread(i)
            return os.pread(file.fileno(), 1, starts[i] + 1)

        for name, load in (
            ("pread", pread),
            ("opened by each worker", lambda i: lazy(os.getpid()).read(f"{i:02}")),
            ("opened for each sample", lambda i: zipfile.ZipFile(file).read(f"{i:02}")),
        ):
            with self.subTest(name), self.assertNoLogs("spokefs"):
                want = [[spokefs.Range(path, starts[i], starts[1]) for i in order[1:]] for order in train(Data(load))]
                self.assertEqual(self.plans(), want)  # the scout has fetched the first sample itself
        with self.assertLogs("spokefs"):
            for data in (Data(retry), Data(lambda i: (pread(i), os.pread(file.fileno(), 1, starts[i - 20] + 1)))):
                train(data)
                self.assertEqual(self.plans(), [])

    def test_the_scout_has_no_effects(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "kept").write_text("0123")
        kept = self.enterContext((folder / "kept").open("r+b", buffering=0))
        near, far = map(self.enterContext, socket.socketpair())
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address, counter = server.getsockname(), multiprocessing.Value("i", 0)
        shared = [mmap.mmap(-1, 4 << 20), mmap.mmap(-1, 64 << 20), torch.zeros(1 << 20).share_memory_()]
        mapped = self.enterContext(mmap.mmap(kept.fileno(), 0))
        os.mkfifo(pipe := Path(self.enterContext(tempfile.TemporaryDirectory()), "pipe"))
        piped = self.enterContext(pipe.open("r+b", buffering=0))
        piped.write(bytes(range(250)))

        def effects() -> None:
            for memory in (*shared, mapped):
                memory[0] = 1
            counter.value += 1
            for effect in (
                lambda: (folder / "cache").write_text("stand-in"),
                lambda: (folder / "kept").write_text(""),
                (folder / "kept").unlink,
                (folder / "new").mkdir,
                lambda: kept.read(1),
                lambda: os.read(os.open(pipe, os.O_RDONLY), 1),
                lambda: kept.write(b"x"),
                lambda: os.write(near.fileno(), b"x"),
                lambda: socket.socket().connect(address),
                lambda: subprocess.run(["touch", folder / "touched"]),
            ):
                with contextlib.suppress(OSError):
                    effect()

        orders = train(in_scout(effects))
        self.assertEqual(self.plans(), [list(map(image, order)) for order in orders])
        self.assertEqual((os.listdir(folder), kept.read(), counter.value), (["kept"], b"0123", 0))
        self.assertEqual([memory[0] for memory in shared], [0, 0, 0])
        self.assertEqual(piped.read(1), b"\0")
        server.setblocking(False)
        self.assertRaises(BlockingIOError, server.accept)
        self.assertRaises(BlockingIOError, far.recv, 1, socket.MSG_DONTWAIT)

    def test_a_scout_that_fails_costs_one_warning(self) -> None:
        want = train(Data(int, paths=list(map(image, range(SAMPLES)))))
        self.enterContext(mock.patch.multiple(_limits, MAX_MEMORY=64 << 20, SAMPLE_SECONDS=1))
        self.enterContext(mock.patch.object(_scout, "_DEADLOCKED", 1e9))
        for data, timeout, warning, reason in (
            (in_scout(lambda: ctypes.string_at(0)), 1000, "died", "failed"),
            (in_scout(lambda: all(itertools.repeat(1))), 1000, "1 s for a sample", "failed"),
            (in_scout(lambda: (b"x" * (80 << 20), threading.Event().wait())), 1000, "64 MiB", "failed"),
            (in_scout(threading.Event().wait), 0.2, "hung", "failed"),
            (Data(lambda _: np.load(image(0))), 1000, "cannot find the paths", "samples"),
        ):
            self.reinstall()
            with self.assertLogs("spokefs") as logs, mock.patch.object(_scout, "_TIMEOUT", timeout):
                self.assertEqual([train(data), train(data)], [want, want])
            self.assertEqual([warning in line for line in logs.output], [True])
            self.notices.assert_called_once_with(str(ROOT), {"version": 3, "job": mock.ANY, "unplanned": reason})
            self.notices.reset_mock()

    def test_a_sample_that_fails_only_in_the_scout_is_the_reason(self) -> None:
        for data, error in (
            (Data(lambda i: (get_worker_info().id, load_in_c(i))), "AttributeError at test_scout.py"),
            (in_scout(lambda: socket.socket().close()), "PermissionError at socket.py"),
        ):
            self.reinstall()
            with self.subTest(error), self.assertLogs("spokefs") as logs:
                loader = DataLoader(data, None, num_workers=1)
                self.assertEqual(list(loader), list(range(SAMPLES)))
                loader._index_sampler.wait()
                self.assertEqual([error in line and "get_worker_info()" in line for line in logs.output], [True])
                self.assertEqual(self.notices.call_args.args[1]["unplanned"], "failed")

    def test_an_endless_sampler_is_planned_one_part_ahead(self) -> None:
        submitted = threading.Semaphore(0)
        self.submit.side_effect = lambda *_: submitted.release() or mock.Mock(skipped=0)
        loader = DataLoader(Data(load_in_c), batch_size=None, sampler=itertools.cycle(range(SAMPLES)))
        with mock.patch.object(_epoch, "MAX_ENTRIES", 10):
            indices = iter(loader._index_sampler)
            self.assertEqual(list(itertools.islice(indices, 15)), list(range(15)))
        for _ in range(3):
            self.assertTrue(submitted.acquire(timeout=300))
        indices.close()
        loader._index_sampler.wait()
        self.assertEqual(self.plans(), [list(map(image, range(i, i + 10))) for i in (0, 10, 20)])
        self.assertRaises(ChildProcessError, os.waitpid, loader._index_sampler._pending._child, 0)

    def test_a_data_set_is_freed_with_its_loader(self) -> None:
        gc.disable()
        self.addCleanup(gc.enable)
        for has_cycle in (False, True):
            with self.subTest(has_cycle=has_cycle):
                loader = DataLoader(Data(load_in_c), 4)
                loader.dataset.owner = loader if has_cycle else None
                list(loader)
                loader._index_sampler.wait()
                self.assertEqual(len(self.plans()), 1)
                self.assertNotIn(b"spokefs._", pickle.dumps(loader))
                data = weakref.ref(loader.dataset)
                del loader
                if has_cycle:
                    gc.collect()
                self.assertIsNone(data())

    def test_a_loader_need_not_be_hashable(self) -> None:
        class Loader(DataLoader):
            __hash__ = None

        self.assertEqual([list(map(image, Loader(Data(load_in_c), None)))], self.plans())

    def test_looking_at_a_loader_does_not_change_the_job(self) -> None:
        class Strict(type):
            __getattr__ = {}.__getitem__

        class Proxy(list):
            __getattr__ = {}.__getitem__
            __dict__ = property(lambda self: self.target)

        def run(data: Data, batches: list[Any]) -> list[list[int]]:
            torch.manual_seed(1)
            return list(DataLoader(data, batch_sampler=batches, collate_fn=list))

        batches = [range(i, i + 8) for i in range(0, SAMPLES, 8)]
        for name, *job in (
            ("batches that shuffle themselves", Data(load_in_c), list(map(SubsetRandomSampler, batches))),
            ("a sampler that raises KeyError", Data(load_in_c), Proxy(batches)),
            ("attributes that do", Data(load_in_c, proxy=Proxy(), config=Strict("Config", (), {})()), batches),
        ):
            with self.subTest(name), self.assertNoLogs("spokefs"):
                with mock.patch.object(DataLoader, "_index_sampler", self.unplanned):
                    want = run(*job)
                self.assertEqual(run(*job), want)

    def test_a_job_that_takes_one_batch_of_each_epoch_stops_waiting_for_plans(self) -> None:
        for workers in (0, 1):
            loader = DataLoader(Data(load_in_c), None, num_workers=workers)
            for _ in range(5):
                next(iter(loader))
            self.assertEqual(len(self.plans()), 3)
            for unplanned in (1 + 2 * workers, 0):
                self.assertEqual([list(map(image, loader))[unplanned:]], self.plans())

    def test_a_cache_in_a_managers_list(self) -> None:
        manager = self.enterContext(multiprocessing.Manager())
        cache, lock = manager.list([None] * SAMPLES), manager.Lock()

        def load(i: int) -> None:
            with lock:
                if cache[i] is None:
                    cache[i] = np.load(image(i))

        list(DataLoader(Data(load)))
        self.assertEqual(list(map(len, self.plans())), [SAMPLES - 2])  # the scout has fetched two samples itself

    def test_a_cache_on_the_local_disk(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def load(i: int) -> None:
            (folder / str(i)).mkdir(exist_ok=True)
            np.load(shutil.copyfile(image(i), folder / str(i) / "copy.npy"))

        list(DataLoader(Data(load)))
        self.assertEqual(self.plans(), [list(map(image, range(SAMPLES)))])

    def test_an_epoch_goes_on_after_its_sampler_has_raised(self) -> None:
        class Failing:
            def __iter__(self) -> Iterator[int]:
                return map(int, ["1", "2", "bad", "4"])

        epoch, got = iter(DataLoader(Data(load_in_c), None, sampler=Failing())), []
        with self.assertLogs("spokefs"):
            for _ in range(4):
                with contextlib.suppress(ValueError):
                    got.append(next(epoch))
        self.assertEqual(got, [1, 2, 4])

    def test_a_trial_on_one_sample_leaves_later_loaders_their_plans(self) -> None:
        for count in (1, SAMPLES):
            list(DataLoader(Subset(Data(load_in_c), range(count))))
        self.assertEqual(self.plans(), [list(map(image, range(SAMPLES)))])

    def test_an_iterable_data_set_is_reported(self) -> None:
        class Stream(IterableDataset):
            def __iter__(self) -> Iterator[int]:
                yield 1

        data, sent = Stream(), threading.Event()
        data.shards = [image(0)]
        self.notices.side_effect = lambda *_: sent.set()
        with self.assertLogs("spokefs") as logs:
            self.assertEqual(list(DataLoader(data, batch_size=None)), [1])
        self.assertEqual(["is iterable" in line for line in logs.output], [True])
        self.assertTrue(sent.wait(300))
        self.notices.assert_called_once_with(f"{ROOT}/images", {"version": 3, "job": mock.ANY, "unplanned": "iterable"})
