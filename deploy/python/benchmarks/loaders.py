"""Runs real PyTorch loaders on a directory, and checks every sample. `make loaders` drives it.

    loaders.py make KIND DIR --samples N --size BYTES
    loaders.py run JOB DIR --samples N --size BYTES --epochs N --rate BYTES_PER_SECOND

A run prints "epoch AU SECONDS" after each epoch, and then waits for a line on its input. A step is a sleep.
With --rate 0 it prints "step" and waits for a line instead. Samples leave the kernel's cache once they are read, as
they would in a data set that is far larger than memory.
"""

import argparse
import ctypes
import io
import itertools
import mmap
import os
import random
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from common import Accelerator, check, command_line, sample
from torch.utils.data import DataLoader, Dataset, DistributedSampler, RandomSampler, random_split

import spokefs

# The command line may change these. The ranks share the batch and the workers, but each has at least two workers.
JOB = argparse.Namespace(batch=16, workers=2, ranks=2, seed=42, shards=8, nodes=4, block=8 << 20)
TARS = 32
# The file of each kind of model. Those in Hugging Face's cache have no suffix.
MODELS = {"safetensors": "weights", "named": "model.safetensors", "torch": "weights"}


def make(kind: str, folder: Path, count: int, size: int) -> None:
    samples = (sample(i, size) for i in range(count))
    folder.mkdir(parents=True)
    if kind in ("files", "objects"):
        for i, data in enumerate(samples):
            path = folder / f"class{i * 8 // count}" / f"{i:07}.jpg"
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(data)
    elif kind in ("array", "pread"):
        with open(folder / "rows.bin", "wb") as file:
            file.writelines(samples)
    elif kind == "hdf5":
        import h5py

        with h5py.File(folder / "rows.h5", "w") as store:
            rows = store.create_dataset("rows", (count, size), "u1", chunks=(1, size))
            for i, data in enumerate(samples):
                rows[i] = np.frombuffer(data, "u1")
    elif kind == "lmdb":
        import lmdb

        with lmdb.open(str(folder), map_size=4 * count * size, lock=False) as env, env.begin(write=True) as transaction:
            for i, data in enumerate(samples):
                transaction.put(b"%08d" % i, data)
    elif kind == "arrow":
        import datasets

        datasets.Dataset.from_dict({"label": list(range(count)), "data": list(samples)}).save_to_disk(str(folder))
    elif kind == "parquet":
        import datasets

        table = datasets.Dataset.from_dict({"data": list(samples)})
        for i in range(JOB.shards):
            table.shard(JOB.shards, i).to_parquet(folder / f"{i:03}.parquet", batch_size=100)
    elif kind == "webdataset":
        for shard in range(TARS):
            with tarfile.open(folder / f"{shard:02}.tar", "w") as archive:
                for i in range(shard * count // TARS, (shard + 1) * count // TARS):
                    member = tarfile.TarInfo(f"{i:07}.bin")
                    member.size = size
                    archive.addfile(member, io.BytesIO(next(samples)))
    elif kind in MODELS:
        from safetensors.torch import save_file

        rows = torch.frombuffer(bytearray().join(samples), dtype=torch.uint8).view(count, size)
        layers = {f"layer{i}": layer.clone() for i, layer in enumerate(rows.chunk(64))}
        save = torch.save if kind == "torch" else save_file
        save(layers, folder / MODELS[kind])
    elif kind == "sharded":
        make_sharded_model(folder, count * size)
    else:
        raise ValueError(f"unknown kind of data set: {kind}")


def make_sharded_model(folder: Path, size: int) -> None:
    """Saves a Llama of about that many bytes in four files. Each parameter is one sample."""
    from transformers import LlamaConfig, LlamaForCausalLM

    width, hidden = 768, 2048
    layer = 2 * width * (4 * width + 3 * hidden)
    layers = size * 4 // 5 // layer
    words = (size - layers * layer) // (4 * width)
    config = LlamaConfig(
        hidden_size=width, intermediate_size=hidden, num_hidden_layers=layers, num_attention_heads=12, vocab_size=words
    )
    model = LlamaForCausalLM(config).bfloat16()
    for i, weight in enumerate(model.parameters()):
        weight.data = torch.frombuffer(bytearray(sample(i, weight.nbytes)), dtype=weight.dtype).view(weight.shape)
    model.save_pretrained(folder, max_shard_size=size * 2 // 7)


class Files(Dataset):
    """Numbers its files as torchvision's ImageFolder does."""

    def __init__(self, folder: Path) -> None:
        self.samples = [(str(path), i) for i, path in enumerate(sorted(folder.glob("*/*.jpg")))]

    def __len__(self) -> int:
        return len(self.samples)

    def __getitem__(self, index: int) -> int:
        path, number = self.samples[index]
        with open(path, "rb") as file:
            data = file.read()
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return check(data, number)


class Hidden(Dataset):
    """Shows nobody where its files are."""

    def __init__(self, data: Any) -> None:
        self.load, self.count = data.__getitem__, len(data)

    def __len__(self) -> int:
        return self.count

    def __getitem__(self, index: int) -> int:
        return self.load(index)


class OwnSampler:
    def __iter__(self) -> Iterator[int]:
        return iter(random.sample(range(JOB.samples), JOB.samples))


class Objects(Dataset):
    """The same files through boto3. The environment names the endpoint, the bucket and the key."""

    def __init__(self, prefix: str) -> None:
        import boto3

        session = boto3.Session(os.environ["S3_ACCESS"], os.environ["S3_SECRET"], region_name="us-east-1")
        self.client = session.client("s3", endpoint_url=os.environ["S3_URL"])
        self.bucket = os.environ["S3_BUCKET"]
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket, Prefix=prefix)
        self.keys = [entry["Key"] for page in pages for entry in page["Contents"] if entry["Key"].endswith(".jpg")]
        self.client.close()  # each worker must open a connection of its own

    def __len__(self) -> int:
        return len(self.keys)

    def __getitem__(self, index: int) -> int:
        return check(self.client.get_object(Bucket=self.bucket, Key=self.keys[index])["Body"].read(), index)


class Rows(Dataset):
    """Takes its samples from one large file, which it keeps out of the kernel's cache."""

    def __init__(self, path: Path, count: int, store: Any, read: Callable[[Any, int], int]) -> None:
        self.path, self.count, self.store, self.read = str(path), count, store, read
        self.descriptor = os.open(path, os.O_RDONLY)
        self.reads = 0

    def __len__(self) -> int:
        return self.count

    def __getitem__(self, index: int) -> int:
        if self.reads % JOB.batch == 0:
            self.forget()
        self.reads += 1
        return self.read(self.store, index)

    def forget(self) -> None:
        for line in Path("/proc/self/maps").read_text().splitlines():
            if line.endswith(self.path):
                start, end = (int(address, 16) for address in line.split()[0].split("-"))
                ctypes.CDLL(None).madvise(ctypes.c_void_p(start), ctypes.c_size_t(end - start), mmap.MADV_DONTNEED)
        os.posix_fadvise(self.descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def lmdb_value(env: Any, index: int) -> int:
    with env.begin(buffers=True) as transaction:
        return check(transaction.get(b"%08d" % index), index)


def open_data(kind: str, folder: Path, count: int, size: int) -> Dataset:
    if kind == "files":
        return Files(folder)
    if kind == "objects":
        return Objects(folder.name + "/")
    if kind == "array":
        rows = np.memmap(folder / "rows.bin", np.uint8, "r", shape=(count, size))
        return Rows(folder / "rows.bin", count, rows, lambda rows, i: check(rows[i].data, i))
    if kind == "pread":
        file = os.open(folder / "rows.bin", os.O_RDONLY)
        return Rows(folder / "rows.bin", count, file, lambda file, i: check(os.pread(file, size, i * size), i))
    if kind == "hdf5":
        import h5py

        rows = h5py.File(folder / "rows.h5")["rows"]
        return Rows(folder / "rows.h5", count, rows, lambda rows, i: check(rows[i].data, i))
    if kind == "lmdb":
        import lmdb

        env = lmdb.open(str(folder), readonly=True, lock=False, readahead=False)
        return Rows(folder / "data.mdb", count, env, lmdb_value)
    if kind == "webdataset":
        import webdataset

        tars = webdataset.WebDataset(sorted(map(str, folder.glob("*.tar"))), shardshuffle=TARS)
        return tars.map(lambda row: {"data": check(row["bin"], int(row["__key__"]))})
    import datasets

    if kind == "parquet":
        shards = datasets.load_dataset("parquet", data_files=str(folder / "*.parquet"), split="train", streaming=True)
        return shards.map(lambda row: {"data": check(row["data"])})
    table = datasets.load_from_disk(str(folder)).shuffle(seed=JOB.seed, keep_in_memory=True)
    return Rows(next(folder.glob("data-*.arrow")), count, table, lambda table, i: check(table[i]["data"]))


def loader(data: Dataset, ranks: int = 1, collate_fn: Callable[[Any], int] = sum, **options: Any) -> DataLoader:
    workers = max(2, JOB.workers // ranks)
    return DataLoader(data, JOB.batch // ranks, num_workers=workers, collate_fn=collate_fn, **options)


def try_out(gpu: Accelerator, loaders: Sequence[Iterable[int]]) -> None:
    """Runs a quarter of the first epoch, as before a restart of the job. It is reported as an epoch."""
    gpu.begin_epoch()
    with torch.random.fork_rng():
        for sizes in itertools.islice(zip(*loaders, strict=True), JOB.samples // JOB.batch // 4):
            gpu.step(sum(sizes))
    gpu.end_epoch()
    time.sleep(2)  # Python would start again


def train(gpu: Accelerator, epochs: int, *passes: Sequence[Iterable[int]]) -> None:
    """Each pass has one loader for each rank, and the ranks take their steps together."""
    if JOB.retried:
        try_out(gpu, passes[0])
        epochs -= 1
    for epoch in range(epochs):
        gpu.begin_epoch()
        for loaders in passes:
            for each in loaders:
                if hasattr(getattr(each, "sampler", None), "set_epoch"):
                    each.sampler.set_epoch(epoch)
            for sizes in zip(*loaders, strict=True):
                gpu.step(sum(sizes))
        gpu.end_epoch()


def ranks(data: Dataset, shuffle: bool = True, planned: bool = False, nodes: int = 1) -> list[DataLoader]:
    world = JOB.ranks * nodes
    samplers: list[Any] = [DistributedSampler(data, world, rank, shuffle, JOB.seed) for rank in range(JOB.ranks)]
    if planned:
        samplers = [spokefs.PlannedSampler(sampler, data) for sampler in samplers]
    return [loader(data, JOB.ranks, sampler=sampler) for sampler in samplers]


def split(data: Dataset, order: str) -> Sequence[Dataset]:
    """A seed that cannot be guessed stands for a manifest. Without a seed, the split follows the model's weights."""
    seed = {"seededsplit": JOB.seed, "shuffledsplit": JOB.seed, "manifest": 0xC0FFEE11}.get(order)
    generator = torch.default_generator if seed is None else torch.Generator().manual_seed(seed)
    held_out = len(data) // 10
    return random_split(data, [len(data) - held_out, held_out], generator)


def fit_with_lightning(gpu: Accelerator, epochs: int, data: DataLoader) -> None:
    import lightning

    class Model(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.layer = torch.nn.Linear(1, 1)

        def configure_optimizers(self) -> torch.optim.Optimizer:
            return torch.optim.SGD(self.parameters(), 0.1)

        def training_step(self, size: int) -> None:
            gpu.step(size)

        def on_fit_start(self) -> None:
            gpu.begin_epoch()

        def on_train_epoch_end(self) -> None:
            gpu.end_epoch()
            gpu.begin_epoch()

    quiet = dict.fromkeys(["logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"], False)
    lightning.Trainer(accelerator="cpu", max_epochs=epochs, **quiet).fit(Model(), data)


def fit_with_trainer(gpu: Accelerator, epochs: int, data: Dataset) -> None:
    import transformers

    class Model(torch.nn.Linear):
        def forward(self, size: torch.Tensor) -> dict[str, torch.Tensor]:
            gpu.step(int(size))
            return {"loss": self.weight.sum()}

    class Epochs(transformers.TrainerCallback):
        def on_epoch_begin(self, *_: Any, **__: Any) -> None:
            gpu.begin_epoch()

        def on_epoch_end(self, *_: Any, **__: Any) -> None:
            gpu.end_epoch()

    def collate(sizes: list[int]) -> dict[str, torch.Tensor]:
        return {"size": torch.tensor(sum(sizes))}

    with tempfile.TemporaryDirectory() as output:
        options = transformers.TrainingArguments(
            output,
            num_train_epochs=epochs,
            per_device_train_batch_size=JOB.batch,
            dataloader_num_workers=JOB.workers,
            seed=JOB.seed,
            use_cpu=True,
            save_strategy="no",
            report_to="none",
            disable_tqdm=True,
        )
        transformers.Trainer(Model(1, 1), options, collate, data, callbacks=[Epochs()]).train()


def load_model(kind: str, mapped: bool, path: Path, gpu: Accelerator) -> None:
    """Takes the tensors in the order of the layers, as load_state_dict does."""
    from safetensors.torch import load_file

    gpu.begin_epoch()
    layers = torch.load(path, mmap=mapped) if kind == "torch" else load_file(path)
    rows = (row for i in range(len(layers)) for row in layers[f"layer{i}"].numpy())
    for index, row in enumerate(rows):
        check(row.data, index)
    gpu.end_epoch()


def load_sharded_model(folder: Path, gpu: Accelerator) -> None:
    from transformers import LlamaForCausalLM

    gpu.begin_epoch()
    for index, weight in enumerate(LlamaForCausalLM.from_pretrained(folder).parameters()):
        check(weight.detach().view(torch.uint8).numpy().data, index)
    gpu.end_epoch()


def run(order: str, data: Dataset, epochs: int, gpu: Accelerator) -> None:
    if order == "shuffle":
        train(gpu, epochs, [loader(data, shuffle=True)])
    elif order == "own":
        random.seed(JOB.seed)
        train(gpu, epochs, [loader(Hidden(data), sampler=OwnSampler())])
    elif order == "sequential":
        train(gpu, epochs, [loader(data)])
    elif order == "interleaved":
        train(gpu, epochs, ranks(data, shuffle=False))
    elif order == "strided":  # this node is one of several
        train(gpu, epochs, ranks(data, shuffle=False, nodes=JOB.nodes))
    elif order == "blocks":
        blocks = torch.arange(len(data)).split(JOB.block // JOB.size)
        train(gpu, epochs, [loader(data, sampler=torch.cat([blocks[i] for i in torch.randperm(len(blocks))]).tolist())])
    elif order == "distributed":
        train(gpu, epochs, ranks(data))
    elif order == "resumed":  # from a checkpoint in the middle of the eighth epoch
        sampler = DistributedSampler(data, 1, 0, seed=JOB.seed)
        sampler.set_epoch(7)
        train(gpu, epochs, [loader(data, sampler=list(sampler)[len(data) // 3 :])])
    elif order == "stream":
        train(gpu, epochs, [loader(data, collate_fn=lambda rows: sum(row["data"] for row in rows))])
    elif order == "planned":
        train(gpu, epochs, [loader(data, sampler=spokefs.PlannedSampler(RandomSampler(data), data))])
    elif order == "once":
        train(gpu, epochs, [loader(data, sampler=torch.randperm(len(data)).tolist())])
    elif order in ("split", "plannedsplit", "seededsplit", "manifest"):
        training, validation = split(data, order)
        train(gpu, epochs, ranks(training, planned=order == "plannedsplit"), ranks(validation, shuffle=False))
    elif order == "shuffledsplit":
        training, validation = split(data, order)
        train(gpu, epochs, [loader(training, shuffle=True)], [loader(validation)])
    elif order == "lightning":
        fit_with_lightning(gpu, epochs, loader(data, shuffle=True))
    elif order == "trainer":
        fit_with_trainer(gpu, epochs, data)
    elif order == "accelerate":
        import accelerate

        train(gpu, epochs, [accelerate.Accelerator(cpu=True).prepare(loader(data, shuffle=True))])
    else:
        raise ValueError(f"unknown order: {order}")


def main() -> None:
    parser = command_line(__doc__)
    for name in vars(JOB):
        parser.add_argument(f"--{name}", type=int)
    args = parser.parse_args(namespace=JOB)
    if args.verb == "make":
        make(args.job, args.folder, args.samples, args.size)
        return
    JOB.retried = args.job.endswith("-retried")
    kind, order = args.job.removesuffix("-retried").split("-")
    if kind in MODELS:
        load_model(kind, order == "mmap", args.folder / MODELS[kind], Accelerator(args.rate))
        return
    if kind == "sharded":
        load_sharded_model(args.folder, Accelerator(args.rate))
        return
    torch.manual_seed(JOB.seed)
    torch.nn.Linear(100, 100)  # a model's weights come from the same generator as the loader's seeds
    run(order, open_data(kind, args.folder, args.samples, args.size), args.epochs, Accelerator(args.rate))


if __name__ == "__main__":
    main()
