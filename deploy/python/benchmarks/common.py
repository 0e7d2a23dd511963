"""What the jobs of all frameworks share: the samples, the accelerator and the command line."""

import argparse
import os
import sys
import time
import zlib
from pathlib import Path
from typing import Any


def sample(index: int, size: int) -> bytes:
    body = index.to_bytes(4, "little") + os.urandom(size - 8)
    return body + zlib.crc32(body).to_bytes(4, "little")


def check(data: Any, index: int | None = None) -> int:
    """Stands for decoding, and returns the sample's size."""
    data = bytes(data)
    intact = zlib.crc32(data[:-4]).to_bytes(4, "little") == data[-4:]
    if not intact or index not in (None, int.from_bytes(data[:4], "little")):
        raise RuntimeError(f"sample {index} is wrong")
    return len(data)


class Accelerator:
    """Measures the share of an epoch that is spent in steps."""

    def __init__(self, rate: float) -> None:
        self.rate = rate

    def begin_epoch(self) -> None:
        self.busy, self.began = 0.0, time.monotonic()

    def step(self, size: int) -> None:
        if self.rate == 0:
            self.say("step")
        else:
            time.sleep(size / self.rate)
            self.busy += size / self.rate

    def end_epoch(self) -> None:
        seconds = time.monotonic() - self.began
        self.say(f"epoch {100 * self.busy / seconds:.1f} {seconds:.2f}")

    def say(self, line: str) -> None:
        print(line, flush=True)
        if not sys.stdin.readline():
            raise EOFError("the input has ended")


def command_line(about: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("verb", choices=["make", "run"])
    parser.add_argument("job", help="a kind of data set, and for a run its order, as in files-shuffle")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--samples", type=int, required=True)
    parser.add_argument("--size", type=int, required=True)
    parser.add_argument("--epochs", type=int, default=2)
    parser.add_argument("--rate", type=float, default=0)
    return parser
