"""Copies PyTorch, NumPy and PyTorch's own libraries into a directory, and saves a model there.

A job imports them from there if PYTHONPATH names the directory, and LD_LIBRARY_PATH its subdirectory lib.
"""

import argparse
import shutil
from pathlib import Path

import numpy
import torch


def unneeded(directory: str, names: list[str]) -> list[str]:
    """Debian's package has links to files that it does not install."""
    return [name for name in names if name in ("include", "share", "test") or not Path(directory, name).exists()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--model-size", type=int, required=True)
    args = parser.parse_args()
    for package in numpy, torch:
        source = Path(package.__file__).parent
        shutil.copytree(source, args.directory / source.name, ignore=unneeded)
    (args.directory / "lib").mkdir()
    for path in {Path(line.split()[-1]) for line in Path("/proc/self/maps").read_text().splitlines()}:
        if path.name.startswith(("libtorch", "libc10")) and Path(torch.__file__).parent not in path.parents:
            shutil.copy2(path, args.directory / "lib")
            for alias in path.parent.glob(path.name.partition(".so")[0] + ".so*"):
                if alias != path:
                    (args.directory / "lib" / alias.name).symlink_to(path.name)
    layers = {f"layers.{i}.weight": torch.randn(args.model_size // 64) for i in range(16)}
    torch.save(layers, args.directory / "model.pt")


if __name__ == "__main__":
    main()
