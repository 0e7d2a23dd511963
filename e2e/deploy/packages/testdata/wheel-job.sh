#!/usr/bin/env bash
# wheel-job.sh DIR: runs a PyTorch job on a mount, with the program in DIR/bin and the Python package in DIR/site.
# It needs namespaces of its own, whose end stops the nodes.
set -euo pipefail
cd "$1"
export HOME=$PWD PATH=$PWD/bin:$PATH:/usr/sbin PYTHONPATH=$PWD/site
ip link set lo up
setpriv --bounding-set -linux_immutable spokefs up --data state --mount mnt >log 2>&1 & # it is killed, and DIR must be removable
until mountpoint -q mnt; do
	kill -0 $! || { cat log; exit 1; }
	sleep 0.2
done
for i in {0..63}; do echo "$i" >"mnt/$i"; done

cat >job.py <<'END'
import os
import subprocess

import spokefs
from torch.utils.data import DataLoader, Dataset


class Numbers(Dataset):
    samples = [os.path.abspath(f"mnt/{i}") for i in range(64)]

    def __len__(self):
        return len(self.samples)

    def __getitem__(self, i):
        with open(self.samples[i]) as f:
            return int(f.read())


assert spokefs.__file__.startswith(os.path.abspath("site")), spokefs.__file__
batches = iter(DataLoader(Numbers(), batch_size=8, shuffle=True))
total = next(batches).sum()
subprocess.run("spokefs jobs --socket state/spoke >jobs", shell=True, check=True)
total += sum(batch.sum() for batch in batches)
assert total == sum(range(64)), total
END
spokefs run -- /usr/bin/python3 job.py
cat jobs
grep -qw plan jobs
