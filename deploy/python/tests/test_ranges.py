"""Checks that samples are found inside large files. `go test ./e2e/train` provides a mount as $SPOKEFS_TEST_MOUNT."""

import os
import unittest
from pathlib import Path
from types import SimpleNamespace

import numpy as np
from torch.utils.data import ConcatDataset, Subset

import spokefs
from spokefs._locate import locator

FOLDER = Path(os.environ["SPOKEFS_TEST_MOUNT"]) / "ranges"


def stored(data: object, index: int) -> bytes:
    """Returns the bytes at which a sample is said to be."""
    return b"".join(Path(path).read_bytes()[offset : offset + length] for path, offset, length in locator(data)(index))


class Images:
    """A data set as users write them."""

    def __init__(self, images: np.ndarray) -> None:
        self.name = "x" * len(images)
        self.labels = np.arange(len(images))
        self.images = images

    def __len__(self) -> int:
        return len(self.images)


class Index(list):
    dtype_size = 2


class RangesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        FOLDER.mkdir(exist_ok=True)
        np.save(FOLDER / "rows.npy", np.random.default_rng(1).integers(0, 1 << 30, (20, 30, 50), dtype=np.int32))
        cls.rows = np.load(FOLDER / "rows.npy", mmap_mode="r")

    def test_rows_of_maps_and_of_data_sets_around_them(self) -> None:
        for data, index, row in (
            (self.rows, 7, 7),
            (self.rows[3::2], 4, 11),
            (Images(self.rows), 19, 19),
            (Subset(Images(self.rows), [5, 2]), 1, 2),
            (ConcatDataset([Images(self.rows[:4]), Images(self.rows[10:])]), 4, 10),
        ):
            self.assertEqual(stored(data, index), self.rows[row].tobytes())

    def test_arrays_that_have_no_ranges_are_refused(self) -> None:
        for array in (np.zeros((4, 4)), self.rows.T):
            self.assertRaises(TypeError, locator, array)

    def test_a_megatron_sample_spans_documents(self) -> None:
        np.arange(30, dtype=np.uint16).tofile(FOLDER / "tokens.bin")
        index = Index([(0, 10, 0), (20, 5, 0), (30, 15, 0)])
        indexed = SimpleNamespace(path_prefix=str(FOLDER / "tokens"), index=index)
        samples = SimpleNamespace(
            dataset=indexed, document_index=[2, 1, 0], sample_index=[(0, 0), (0, 12), (2, 4)], shuffle_index=[1, 0]
        )
        self.assertEqual(list(np.frombuffer(stored(indexed, 1), np.uint16)), [*range(10, 15)])
        self.assertEqual(list(np.frombuffer(stored(samples, 0), np.uint16)), [27, 28, 29, *range(10, 15), *range(5)])

    def test_ranges_are_submitted(self) -> None:
        sampler = spokefs.PlannedSampler([3, 1, 2], self.rows)
        with self.assertNoLogs("spokefs"):
            self.assertEqual(list(sampler), [3, 1, 2])
            sampler.wait()
        self.assertEqual((sampler.last_result.files, sampler.last_result.bytes), (3, 3 * self.rows[0].nbytes))

    def test_bad_ranges_are_refused(self) -> None:
        path = FOLDER / "rows.npy"
        self.assertRaisesRegex(spokefs.PlanError, "both", spokefs.submit, "job", [path, spokefs.Range(path, 0, 1)])
        self.assertRaisesRegex(spokefs.PlanError, "not a part", spokefs.submit, "job", [spokefs.Range(path, -1, 1)])
