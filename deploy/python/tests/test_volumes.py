"""Checks that a job gets a plan for whatever can be planned. It needs a second mount, $SPOKEFS_TEST_SECOND_MOUNT."""

import os
import random
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
import torch
from torch.utils.data import ConcatDataset, DataLoader

import spokefs
from spokefs import _delivery, _epoch, _loaders, _mounts, _notice, _sampler, _scout
from tests.test_sampler import MOUNT

FIRST, SECOND, SAMPLES = MOUNT / "volumes", Path(os.environ["SPOKEFS_TEST_SECOND_MOUNT"]) / "second", 12
NAMES = [f"{i:02}.jpg" for i in range(SAMPLES)]


def fill(directory: Path, size: int = 100) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    for name in NAMES:
        with open(directory / name, "wb") as file:
            file.truncate(size)
    return directory


class Named:
    """Keeps the paths of its samples."""

    def __init__(self, root: Path, load: Callable[[Path], object] = Path.read_bytes) -> None:
        self.paths, self.load = [root / name for name in NAMES], load

    def __len__(self) -> int:
        return SAMPLES

    def __getitem__(self, i: int) -> int:
        self.load(self.paths[i])
        return i


class Computed:
    """Only its opens show where its samples are."""

    def __init__(self, root: Path, load: Callable[[Path], object] = Path.read_bytes) -> None:
        self.root, self.load = root, load

    def __len__(self) -> int:
        return SAMPLES

    def __getitem__(self, i: int) -> int:
        self.load(self.root / f"{i:02}.jpg")
        return i


def read_clip(path: Path) -> bytes:
    with open(path, "rb") as file:
        file.read(4096)
        file.seek(random.Random(path.name).randrange(2 << 20))
        return file.read(128 << 10)


def read_header(path: Path) -> bytes:
    with open(path, "rb", 0) as file:
        return file.read(100)


def crop(path: Path) -> object:
    return np.memmap(path, mode="r")[1 << 20 :][: 64 << 10].sum()


def map_in_c(path: Path) -> torch.Tensor:
    return torch.from_file(str(path), size=path.stat().st_size, dtype=torch.uint8)


class VolumesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.unplanned = DataLoader._index_sampler
        self.addCleanup(setattr, DataLoader, "_index_sampler", self.unplanned)
        self.enterContext(mock.patch.object(_sampler, "_PATIENCE", None))
        self.enterContext(mock.patch.object(_epoch, "_LATER_SECONDS", 1000))
        self.enterContext(mock.patch.object(_scout, "_STALLED", 1000))
        self.deliver = self.enterContext(mock.patch.object(_delivery, "deliver", wraps=_delivery.deliver))
        self.local = Path(self.enterContext(tempfile.TemporaryDirectory()))
        spokefs.install()

    def reinstall(self) -> None:
        """Forgets the earlier loaders and warnings."""
        DataLoader._index_sampler = self.unplanned
        spokefs.install()

    def run_epoch(self, data: object, order: list[int]) -> spokefs.PlanResult | None:
        loader = DataLoader(data, sampler=order, batch_size=4)
        list(loader)
        loader._index_sampler.wait()
        return loader._index_sampler.last_result

    def plans(self) -> dict[Path, tuple[str, list[str]]]:
        """Returns the job and the files of each plan that was sent to a mount."""
        calls = [call.args for call in self.deliver.call_args_list]
        self.deliver.reset_mock()
        return {Path(root): (plan["job"], plan["files"]) for root, plan in calls if Path(root) != self.local}

    def test_each_volume_gets_its_files_and_a_local_disk_none(self) -> None:
        roots = [fill(self.local), fill(FIRST / "a"), fill(SECOND / "b")]
        order = [part * SAMPLES + i for i in range(SAMPLES) for part in range(3)]
        for kind in Named, Computed:
            with self.subTest(kind.__name__), self.assertNoLogs("spokefs"):
                result = self.run_epoch(ConcatDataset(map(kind, roots)), order)
                self.assertEqual((result.files, result.skipped), (2 * SAMPLES, 0))
                self.assertEqual(self.plans(), {roots[1]: (result.job, NAMES), roots[2]: (result.job + ".2", NAMES)})

    def test_a_mount_that_the_job_does_not_use_is_not_touched(self) -> None:
        hung, stat = "/hung", os.stat

        def refusing_stat(path: Any, **options: Any) -> os.stat_result:
            self.assertNotEqual(path, hung)
            return stat(path, **options)

        table = [*_mounts._table(), (["1", "1", "0:9999", "/", hung], "nfs")]
        self.enterContext(mock.patch.object(_mounts, "_table", return_value=table))
        self.enterContext(mock.patch("os.stat", refusing_stat))
        for kind in Named, Computed:
            with self.subTest(kind.__name__), self.assertNoLogs("spokefs"):
                self.assertEqual(self.run_epoch(kind(fill(FIRST / "a")), list(range(SAMPLES))).files, SAMPLES)

    def test_paths_that_begin_on_a_local_disk_are_planned_at_once(self) -> None:
        self.enterContext(mock.patch.object(_loaders, "_PROBE_AFTER", 1000))
        local, remote = fill(self.local), fill(FIRST / "a")
        for name in range(100):
            (local / str(name)).touch()
        paths = [str(local / str(name)) for name in range(100)] + [str(remote / name) for name in NAMES]
        order = list(range(len(paths)))

        class Merged:
            def __init__(self, paths: Any) -> None:
                self.paths = paths

            def __len__(self) -> int:
                return len(self.paths)

            def __getitem__(self, i: int) -> int:
                return len(Path(self.paths[i]).read_bytes())

        for table in paths, np.array(paths), dict(enumerate(paths)):
            self.reinstall()
            with self.subTest(type(table).__name__), self.assertNoLogs("spokefs"):
                result = self.run_epoch(Merged(table), order)
                self.assertEqual(self.plans(), {remote: (result.job, NAMES)})

    def test_a_notice_withdraws_the_plans_of_all_volumes(self) -> None:
        roots = [fill(FIRST / "a"), fill(SECOND / "b")]
        spokefs.submit("withdrawn", [root / name for name in NAMES for root in roots])
        with mock.patch.object(_notice, "deliver", wraps=_notice.deliver) as deliver:
            _notice.notify("withdrawn", "order", [str(roots[0])]).join()
        told = [(Path(call.args[0]), call.args[1]["job"]) for call in deliver.call_args_list]
        self.assertEqual(told, [(roots[0], "withdrawn"), (roots[1], "withdrawn.2")])

    def test_links_are_planned_as_their_targets(self) -> None:
        blobs = fill(FIRST / "cache/blobs")
        for name, directory, target in (
            ("as in Hugging Face's cache", FIRST / "cache/snapshots/v1", Path("../../blobs")),
            ("from another volume", SECOND / "links", blobs),
            ("from a local disk", self.local / "links", blobs),
        ):
            directory.mkdir(parents=True)
            for file in NAMES:
                (directory / file).symlink_to(target / file)
            with self.subTest(name), self.assertNoLogs("spokefs"):
                result = self.run_epoch(Named(directory), list(range(SAMPLES)))
                self.assertEqual(self.plans(), {blobs: (result.job, NAMES)})

    def test_linked_class_directories_are_followed(self) -> None:
        (FIRST / "subset").mkdir(parents=True)
        for name in "cat", "dog":
            (FIRST / "subset" / name).symlink_to(fill(FIRST / "all" / name))
        paths = [FIRST / "subset" / name / file for name in ("cat", "dog") for file in NAMES]
        result = spokefs.submit("classes", paths)
        self.assertEqual((result.files, result.skipped, list(self.plans())), (2 * SAMPLES, 0, [FIRST / "all"]))

    def test_files_and_ranges_are_planned_side_by_side(self) -> None:
        files, rows = fill(FIRST / "a"), fill(FIRST / "rows")
        result = spokefs.submit("both", [files / NAMES[0], spokefs.Range(rows / NAMES[0], 10, 20)])
        self.assertEqual((result.files, result.bytes), (2, 120))
        self.assertEqual(self.plans(), {files: ("both", NAMES[:1]), rows: ("both.2", NAMES[:1])})

    def test_a_volume_that_refuses_leaves_the_others_their_plans(self) -> None:
        result = spokefs.submit("partly", [fill(FIRST / "a") / NAMES[0], fill(SECOND / "b") / "absent.jpg"])
        self.assertEqual((result.files, result.skipped), (1, 1))
        self.assertIn(str(SECOND / "b"), result.examples[0])

    def test_large_files_are_planned_only_if_they_may_be_read_whole(self) -> None:
        videos, order = fill(FIRST / "videos", 6 << 20), list(range(SAMPLES))
        with self.assertLogs("spokefs") as logs:
            self.assertIsNone(self.run_epoch(Named(videos, read_clip), order))
        self.assertEqual(["KiB of a file of 6 MiB" in line for line in logs.output], [True])
        for load in Path.read_bytes, lambda path: np.memmap(path, mode="r").sum():
            with self.assertNoLogs("spokefs"):
                self.assertEqual(self.run_epoch(Named(videos, load), order).files, SAMPLES)

    def test_a_file_of_over_1_mib_is_planned_only_if_half_of_it_is_used(self) -> None:
        root, order = fill(FIRST / "volumes", 3 << 20), list(range(SAMPLES))
        for kind in Named, Computed:
            for load in read_clip, read_header, crop, lambda path: map_in_c(path)[:1000].sum():
                self.reinstall()
                with self.subTest(kind.__name__, load=load.__name__), self.assertLogs("spokefs") as logs:
                    self.assertIsNone(self.run_epoch(kind(root, load), order))
                    self.assertEqual(["KiB of a file of 3 MiB" in line for line in logs.output], [True])
            for load in lambda path: np.memmap(path, mode="r").max(), lambda path: map_in_c(path).max():
                self.reinstall()
                with self.subTest(kind.__name__), self.assertNoLogs("spokefs"):
                    self.assertEqual(self.run_epoch(kind(root, load), order).files, SAMPLES)

    def test_small_shards_of_several_samples_are_planned_whole(self) -> None:
        root, per_shard = fill(FIRST / "volumes", 3 << 20), 10

        class Sharded(Computed):
            def __len__(self) -> int:
                return SAMPLES * per_shard

            def __getitem__(self, i: int) -> int:
                return super().__getitem__(i // per_shard)

        with self.assertNoLogs("spokefs"):
            result = self.run_epoch(Sharded(root, read_clip), list(range(0, SAMPLES * per_shard, per_shard)))
        self.assertEqual(result.files, SAMPLES)

    def test_ranges_are_not_sought_if_each_sample_has_its_own_file(self) -> None:
        data = Named(fill(FIRST / "volumes", 3 << 20), read_clip)
        with mock.patch.object(_epoch.Reads, "learn", side_effect=AssertionError), self.assertLogs("spokefs") as logs:
            self.run_epoch(data, list(range(SAMPLES)))
        self.assertEqual(["KiB of a file of 3 MiB" in line for line in logs.output], [True])

    def test_a_map_that_a_sample_returns_counts_as_used(self) -> None:
        class Lazy(Named):
            def __getitem__(self, i: int) -> np.ndarray:
                return np.memmap(self.paths[i], mode="c")

        with self.assertNoLogs("spokefs"):
            result = self.run_epoch(Lazy(fill(FIRST / "volumes", 3 << 20)), list(range(SAMPLES)))
        self.assertEqual(result.files, SAMPLES)

    def test_a_loader_that_only_a_probe_finds_gets_its_warning(self) -> None:
        self.enterContext(mock.patch.object(_loaders, "_PROBE_AFTER", 0))
        shard = bytes(fill(FIRST / "shards", 6 << 20) / NAMES[0])

        class Hidden(list):
            def __getitem__(self, i: int, path: bytes = shard) -> None:
                with open(path, "rb", 0) as file:
                    for offset in 5 << 20, 0:  # too far apart for one range
                        os.pread(file.fileno(), 100, offset + 100 * i)

        sampler = DataLoader(Hidden(range(-SAMPLES, 0)), batch_size=None)._index_sampler
        with self.assertLogs("spokefs") as logs, mock.patch.object(_loaders, "notify", return_value=None) as notify:
            indices = iter(sampler)
            next(indices)
            sampler.wait()
        self.assertEqual((len(logs.output), notify.call_args.args[1:3]), (1, ("samples", [str(FIRST / "shards")])))
