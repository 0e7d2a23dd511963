"""Checks that samples are found in the files of other libraries. `make loaders` installs those and runs it."""

import re
import tempfile
import tracemalloc
import unittest
from pathlib import Path

import datasets
import h5py
import lmdb
import numpy as np
import pandas as pd

from spokefs._hdf5 import warm_index
from spokefs._locate import locator
from spokefs._tables import columns


def stored(data: object, index: int) -> bytes:
    """Returns the bytes at which a sample is said to be."""
    return b"".join(Path(path).read_bytes()[offset : offset + length] for path, offset, length in locator(data)(index))


class LibrariesTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.rows = np.random.default_rng(1).integers(0, 1 << 30, (12, 3000), dtype=np.int32)

    def test_hdf5(self) -> None:
        with h5py.File(f"{self.folder}/rows.h5", "w") as file:
            file.create_dataset("plain", data=self.rows)
            file.create_dataset("split", data=self.rows, chunks=(1, 1000))
            file.create_dataset("joined", data=self.rows, chunks=(4, 3000))
        with h5py.File(f"{self.folder}/rows.h5") as file:
            self.assertEqual(stored(file["plain"], 5), self.rows[5].tobytes())
            self.assertEqual(stored(file["split"], 5), self.rows[5].tobytes())
            self.assertEqual(stored(file["joined"], 5), self.rows[4:8].tobytes())

    def test_hdf5_index_is_read_ahead(self) -> None:
        path = Path(self.folder, "rows.h5")
        for options in ({}, {"userblock_size": 1024}, {"libver": "v108"}, {"libver": "latest"}):
            with self.subTest(options):
                with h5py.File(path, "w", **options) as file:
                    file.create_dataset("empty", (5, 5), "u1", chunks=(1, 5))
                    file.create_dataset("group/rows", data=self.rows, chunks=(1, 6), compression="gzip")  # three levels
                nodes = [found.start() for found in re.finditer(b"TREE\x01", path.read_bytes())]
                self.assertEqual(len(nodes) > 65, options.get("libver") != "latest")
                with h5py.File(path) as file:
                    self.assertEqual(warm_index(file["group/rows"]), nodes)
                    self.assertEqual(warm_index(file["empty"]), [])

    def test_lmdb(self) -> None:
        values = [row.tobytes()[: 7 + 1000 * i] for i, row in enumerate(self.rows)]  # in leaves, and on their own pages
        values += [b"%d" % i for i in range(400)]  # with these long keys, the tree has three levels
        with lmdb.open(self.folder) as env, env.begin(write=True) as transaction:
            for i, value in enumerate(values):
                transaction.put(b"%0300d" % i, value)
        with lmdb.open(self.folder, readonly=True, lock=False) as env:
            self.assertGreater(env.stat()["depth"], 2)
            self.assertEqual([stored(env, i) for i in range(len(values))], values)

    def test_lmdb_with_numbers_as_keys(self) -> None:
        with lmdb.open(self.folder) as env:
            with env.begin(write=True) as transaction:
                for i, row in enumerate(self.rows):
                    transaction.put(b"%d" % i, row.tobytes())
            self.assertEqual(stored(env, 2), self.rows[2].tobytes())

    def test_tables_of_paths(self) -> None:
        paths = [f"{self.folder}/{i}.png" for i in range(4)]
        for path in paths:
            Path(path).write_text("pixels")
        frame = pd.DataFrame({"label": "cat", "path": paths})
        table = datasets.Dataset.from_pandas(frame)
        images = table.cast_column("path", datasets.Image(decode=False))
        for data in (frame[::-1], frame.path[::-1], table.select([3, 2]), images.select([3, 2])):
            self.assertEqual(locator(data)(1), [paths[2]])

    def test_a_large_table_is_not_copied(self) -> None:
        frame = pd.DataFrame({"text": pd.array([f"row {i}" for i in range(100_000)], "string[pyarrow]")})
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        self.assertEqual([column(7) for column in columns(frame)], ["row 7"])
        self.assertLess(tracemalloc.get_traced_memory()[1], 1 << 20)

    def test_all_large_columns_of_a_tokenized_set(self) -> None:
        tokens = self.rows[:, :512]
        columns = {"input_ids": list(tokens), "id": range(12), "labels": list(tokens.astype(np.int64))}
        datasets.Dataset.from_dict(columns).save_to_disk(self.folder)
        want = tokens[5].tobytes() + columns["labels"][5].tobytes()
        self.assertEqual(stored(datasets.load_from_disk(self.folder), 5), want)

    def test_hugging_face(self) -> None:
        raw = [row.tobytes() for row in self.rows]
        fixed = datasets.Features({"x": datasets.Sequence(datasets.Value("int32"), length=3000)})
        for name, data in {
            "bytes": datasets.Dataset.from_dict({"x": raw}),
            "structs": datasets.Dataset.from_dict({"x": [{"bytes": value, "path": "p"} for value in raw]}),
            "lists": datasets.Dataset.from_dict({"x": list(self.rows)}),
            "fixed": datasets.Dataset.from_dict({"x": list(self.rows)}, features=fixed),
        }.items():
            with self.subTest(name):
                data.add_column("row", list(range(12))).save_to_disk(f"{self.folder}/{name}", num_shards=3)
                loaded = datasets.load_from_disk(f"{self.folder}/{name}")
                for view in (loaded.shuffle(seed=1), loaded.select(range(2, 9))):
                    self.assertEqual([stored(view, i) for i in range(len(view))], [raw[row] for row in view["row"]])
