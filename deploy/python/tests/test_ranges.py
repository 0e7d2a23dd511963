"""Checks that samples are found inside large files. e2e/training/train provides a mount as $SPOKEFS_TEST_MOUNT."""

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


class Custom(SimpleNamespace):
    def __len__(self) -> int:
        return 3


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

    def test_files_that_attributes_name(self) -> None:
        names = ["a.png", "b.png", "c.png"]
        images, masks = ([str(FOLDER / kind / name) for name in names] for kind in ("images", "masks"))
        for path in map(Path, images + masks):
            path.parent.mkdir(exist_ok=True)
            path.write_text("pixels")
        one, both = [images[2]], [images[2], masks[2]]
        for data, want in (
            (Custom(root=FOLDER / "images", names=names, labels=["cat"] * 3), one),
            (Custom(root=FOLDER / "images", samples=[(name, 0) for name in names]), one),
            (Custom(rows=[{"label": "cat", "image": path} for path in images]), one),
            (Custom(paths=np.array(images), again=images), one),
            (Custom(rows=[(path, __file__) for path in images]), one),  # that file is on another mount
            (Custom(rows=[(images[0], masks[0]), (images[1], None), (images[2],)]), one),
            (Custom(rows=list(zip(images, masks, strict=True))), both),
            (Custom(images=FOLDER / "images", masks=str(FOLDER / "masks"), names=names), both),
        ):
            self.assertEqual(locator(data)(2), want, data)
        self.assertRaises(TypeError, locator, Custom(root=FOLDER, texts=["no\0file" * 999] * 3))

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
        np.save(FOLDER / "corpus.npy", [0, 1])
        blend = SimpleNamespace(datasets=[indexed, samples], dataset_index=None, dataset_sample_index=[1, 0])
        blend.path_to_dataset_index = FOLDER / "corpus.npy"
        self.assertEqual([stored(blend, 0), stored(blend, 1)], [stored(indexed, 1), stored(samples, 0)])

    def test_ranges_are_submitted(self) -> None:
        sampler = spokefs.PlannedSampler([3, 1, 2], self.rows)
        with self.assertNoLogs("spokefs"):
            self.assertEqual(list(sampler), [3, 1, 2])
            sampler.wait()
        self.assertEqual((sampler.last_result.files, sampler.last_result.bytes), (3, 3 * self.rows[0].nbytes))

    def test_bad_ranges_are_refused(self) -> None:
        path = FOLDER / "rows.npy"
        self.assertRaisesRegex(spokefs.PlanError, "not a part", spokefs.submit, "job", [spokefs.Range(path, -1, 1)])
