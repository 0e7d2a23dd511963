"""Runs real TensorFlow and JAX jobs on a directory, with the commands and the output of loaders.py."""

import random
from pathlib import Path

import numpy as np
from common import Accelerator, check, command_line, sample

import spokefs

SHARDS, NODES, BATCH, LAYERS = 48, 4, 16, 64


def make_records(folder: Path, count: int, size: int) -> None:
    import tensorflow as tf

    folder.mkdir(parents=True)
    for shard in range(SHARDS):
        with tf.io.TFRecordWriter(str(folder / f"train-{shard:05}.tfrecord")) as writer:
            for i in range(shard, count, SHARDS):
                writer.write(sample(i, size))


def stream_records(folder: Path, planned: bool, workers: int, gpu: Accelerator) -> None:
    """Reads the shards of one of several nodes. With a plan, the spoke fetches while TensorFlow loads."""
    if planned:
        paths = sorted(map(str, folder.glob("*.tfrecord")))[1::NODES]
        random.Random(42).shuffle(paths)
        spokefs.submit("node1", paths)

    import tensorflow as tf

    gpu.begin_epoch()
    if planned:
        files = tf.data.Dataset.from_tensor_slices(paths)
    else:
        files = tf.data.Dataset.list_files(str(folder / "*.tfrecord"), shuffle=False).shard(NODES, 1)
        files = files.shuffle(SHARDS, seed=42)
    records = files.interleave(tf.data.TFRecordDataset, cycle_length=workers, num_parallel_calls=workers)
    for batch in records.batch(BATCH).prefetch(2).as_numpy_iterator():
        gpu.step(sum(map(check, batch)))
    gpu.end_epoch()


def make_checkpoint(folder: Path, size: int) -> None:
    """Saves that many bytes. Each layer is one sample."""
    import jax
    import orbax.checkpoint as ocp

    layers = [jax.device_put(np.frombuffer(sample(i, size // LAYERS), np.uint8)) for i in range(LAYERS)]
    with ocp.StandardCheckpointer() as checkpointer:
        checkpointer.save(folder, layers)


def restore_checkpoint(folder: Path, size: int, gpu: Accelerator) -> None:
    import jax
    import orbax.checkpoint as ocp

    device = jax.sharding.SingleDeviceSharding(jax.devices()[0])
    target = [jax.ShapeDtypeStruct((size // LAYERS,), np.uint8, sharding=device)] * LAYERS
    gpu.begin_epoch()
    with ocp.StandardCheckpointer() as checkpointer:
        layers = checkpointer.restore(folder, target)
    for i in range(LAYERS):
        check(np.asarray(layers[i]).data, i)
    gpu.end_epoch()


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--workers", type=int, default=2)
    args = parser.parse_args()
    match args.verb, args.job:
        case "make", "tfrecord":
            make_records(args.folder, args.samples, args.size)
        case "make", "orbax":
            make_checkpoint(args.folder, args.samples * args.size)
        case "run", "tfrecord-stream" | "tfrecord-submitted":
            stream_records(args.folder, args.job.endswith("submitted"), args.workers, Accelerator(args.rate))
        case "run", "orbax-read":
            restore_checkpoint(args.folder, args.samples * args.size, Accelerator(args.rate))
        case _:
            parser.error(f"unknown job: {args.job}")


if __name__ == "__main__":
    main()
