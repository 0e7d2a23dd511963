"""pyarrow, s3fs and dask. clients_test.go runs it with a key that is limited to lab/team/."""

import os
import sys
import unittest

import dask.dataframe as dd
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.fs
import pyarrow.parquet as pq
import s3fs

HUB, SPOKE, CERT = os.environ["HUB"], os.environ["SPOKE"], os.environ["SSL_CERT_FILE"]
TEAM, TEAM_SECRET = sys.argv[1].split(":")
ROWS = 800_000
noise = [os.urandom(16) for _ in range(ROWS)]
table = pa.table({"n": range(ROWS), "part": [n % 3 for n in range(ROWS)], "noise": noise})


def arrow(endpoint, **more):
    return pyarrow.fs.S3FileSystem(endpoint_override=endpoint, region="us-east-1", tls_ca_file_path=CERT, **more)


def options(endpoint, **more):
    return {"client_kwargs": {"endpoint_url": endpoint, "verify": CERT}, **more}


class Data(unittest.TestCase):
    def test_pyarrow_dataset(self):
        layout = {"format": "parquet", "partitioning": ["part"], "partitioning_flavor": "hive"}
        ds.write_dataset(table, "main/arrow", filesystem=arrow(SPOKE), **layout)
        back = ds.dataset("main/arrow", filesystem=arrow(HUB), partitioning="hive")
        self.assertEqual(back.to_table(columns=["n"], filter=ds.field("part") == 1).num_rows, len(range(1, ROWS, 3)))

    def test_pyarrow_files(self):
        fs = arrow(SPOKE)
        pq.write_table(table, "main/files/one.parquet", filesystem=fs)  # more than one part
        fs.move("main/files/one.parquet", "main/files/two.parquet")
        self.assertTrue(pq.read_table("main/files/two.parquet", filesystem=arrow(HUB)).equals(table))
        fs.delete_dir("main/files")
        self.assertEqual(fs.get_file_info("main/files").type, pyarrow.fs.FileType.NotFound)

    def test_dask(self):
        frame = dd.from_pandas(table.select(["n", "part"]).to_pandas(), npartitions=4)
        frame.to_parquet("s3://main/dask", partition_on=["part"], storage_options=options(SPOKE))
        frame.head(100, compute=False).to_csv("s3://main/csv/*.csv", storage_options=options(SPOKE))
        back = dd.read_parquet("s3://main/dask", storage_options=options(HUB))
        self.assertEqual(back.n.sum().compute(), sum(range(ROWS)))
        self.assertEqual(dd.read_csv("s3://main/csv/*.csv", storage_options=options(HUB)).n.sum().compute(), 4950)

    def test_s3fs(self):
        fs = s3fs.S3FileSystem(**options(SPOKE))
        data = os.urandom(6 << 20)
        fs.pipe("main/s3fs/d/log", data)
        with fs.open("main/s3fs/d/log", "ab") as f:  # copies the object as the first part
            f.write(b"more")
        fs.mv("main/s3fs/d/log", "main/s3fs/e/log")
        self.assertEqual(fs.find("main/s3fs"), ["main/s3fs/e/log"])
        self.assertTrue(fs.cat("main/s3fs/e/log") == data + b"more")
        fs.rm("main/s3fs", recursive=True)
        self.assertFalse(fs.exists("main/s3fs"))

    def test_a_key_with_a_prefix(self):
        fs = arrow(HUB, access_key=TEAM, secret_key=TEAM_SECRET)
        ds.write_dataset(table.slice(0, 10), "main/lab/team/set", filesystem=fs, format="parquet")
        team = options(HUB, key=TEAM, secret=TEAM_SECRET)
        self.assertEqual(len(dd.read_parquet("s3://main/lab/team/set", storage_options=team)), 10)
        with self.assertRaises(PermissionError):
            s3fs.S3FileSystem(**team).pipe("main/lab/other", b"x")


unittest.main(argv=sys.argv[:1])
