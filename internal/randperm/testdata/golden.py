"""Prints golden.json from PyTorch itself: /usr/bin/python3 golden.py > golden.json"""

import hashlib
import json
import struct

import torch
from torch.utils.data import DistributedSampler


def perm(seed, n):
    p = torch.randperm(n, generator=torch.Generator().manual_seed(seed)).tolist()
    digest = hashlib.sha256(struct.pack(f"<{n}i", *p)).hexdigest()
    return {"seed": seed, "n": n, "head": p[:10], "sha256": digest}


def shard(seed, epoch, n, replicas, rank):
    sampler = DistributedSampler(range(n), num_replicas=replicas, rank=rank, seed=seed)
    sampler.set_epoch(epoch)
    return {"seed": seed, "epoch": epoch, "n": n, "replicas": replicas, "rank": rank, "indices": list(sampler)}


def rows(items):
    return ",\n".join("  " + json.dumps(item) for item in items)


perms = [perm(seed, n) for n in (10, 1000, 1281167) for seed in (0, 1, 42, 2**20 - 1, 2**32 - 1, 2**32 + 42)]
shards = [shard(7, 3, n, replicas, rank) for n, replicas in ((10, 1), (10, 4), (2, 5)) for rank in range(replicas)]
print(f'{{"torch": "{torch.__version__}",\n "perms": [\n{rows(perms)}],\n "shards": [\n{rows(shards)}]}}')
