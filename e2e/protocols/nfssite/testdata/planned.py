"""Reads a shuffled epoch of a directory with plans. Each line of its input says how many more files to read."""

import random
import sys
from pathlib import Path

import spokefs

paths = sorted(Path(sys.argv[1]).iterdir())
shuffled = random.Random(1).sample(range(len(paths)), len(paths))
if sys.argv[2] == "sampler":
    order = iter(spokefs.PlannedSampler(shuffled, paths, job="job"))
else:  # the package cannot know when the first of these is finished
    for part in shuffled[:100], shuffled[100:]:
        spokefs.submit("job", [paths[i] for i in part])
    order = iter(shuffled)
for line in sys.stdin:
    for _ in range(int(line)):
        paths[next(order)].read_bytes()
    print("done", flush=True)
