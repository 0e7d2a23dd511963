"""Writes the container files of TestParseRealFiles with the libraries that users write them with.

Needs numpy, pyarrow and safetensors. members.json has each file's members as those libraries report them.
"""

import json
import zipfile
from itertools import pairwise
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from safetensors.numpy import save_file

HERE = Path(__file__).parent
ARRAYS = {"weight": np.arange(64, dtype=np.float32), "bias": np.arange(100, 110, dtype=np.int64)}


def parquet(path: Path) -> list[list[int]]:
    rows = range(60)
    table = pa.table({
        "id": list(rows),
        "label": [f"class {i % 3}" for i in rows],
        "box": [{"x": i / 2, "tags": [i, i + 1]} for i in rows],
    })
    pq.write_table(table, path, row_group_size=20, use_dictionary=["label"], write_page_index=True)
    meta = pq.read_metadata(path)
    return [
        [c.dictionary_page_offset or c.data_page_offset, c.total_compressed_size, number + 1]
        for group in range(meta.num_row_groups)
        for number, c in enumerate(map(meta.row_group(group).column, range(meta.num_columns)))
    ]


def npz(path: Path) -> list[list[int]]:
    np.savez(path, weight=ARRAYS["weight"], bias=ARRAYS["bias"])
    with zipfile.ZipFile(path) as archive:
        starts = [member.header_offset for member in archive.infolist()] + [archive.start_dir]
    return [[start, end - start, 0] for start, end in pairwise(starts)]


def safetensors(path: Path) -> list[list[int]]:
    save_file(ARRAYS, path, metadata={"format": "np"})
    data = path.read_bytes()
    return sorted([data.index(a.tobytes()), a.nbytes, 0] for a in ARRAYS.values())


writers = {"sample.parquet": parquet, "sample.npz": npz, "sample.safetensors": safetensors}
members = {name: write(HERE / name) for name, write in writers.items()}
(HERE / "members.json").write_text(json.dumps(members) + "\n")
