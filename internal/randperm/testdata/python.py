"""Prints python.json from the libraries themselves: python3 python.py > python.json"""

import json
import random

import pandas
from sklearn.model_selection import train_test_split


def shuffles(seed, n):
    python = list(range(n))
    random.Random(seed).shuffle(python)
    training, test = train_test_split(range(n), random_state=seed)
    assert test + training == pandas.Series(range(n)).sample(frac=1, random_state=seed).tolist()
    return {"seed": seed, "n": n, "numpy": (test + training)[:8], "python": python[:8]}


print("[" + ",\n ".join(json.dumps(shuffles(seed, n)) for n in (8, 1025, 100_000) for seed in (0, 42, 12345)) + "]")
