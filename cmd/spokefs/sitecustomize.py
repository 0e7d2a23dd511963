"""`spokefs run` makes Python run this at start-up, so that PyTorch's DataLoaders submit their orders."""

import importlib.machinery
import importlib.util
import os
import sys


def _start() -> None:
    here = os.path.dirname(os.path.abspath(__file__))
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != here]
    try:
        import spokefs

        spokefs.install()
    except Exception as error:
        if "SPOKEFS_RUN_WARNED" not in os.environ:  # child processes stay quiet
            os.environ["SPOKEFS_RUN_WARNED"] = "1"
            print(f"spokefs: continuing without plans; install the Python package spokefs: {error}", file=sys.stderr)
    hidden = importlib.machinery.PathFinder.find_spec("sitecustomize")  # the installation's own
    if hidden is not None and hidden.loader is not None:
        hidden.loader.exec_module(importlib.util.module_from_spec(hidden))


_start()
