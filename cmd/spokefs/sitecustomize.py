"""`spokefs run` makes Python run this at start-up, so that PyTorch's DataLoaders submit their orders.

It imports only what Python has loaded already. Any other module would hide the job's own module of that name.
"""

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

_LOADER_MODULE = "torch.utils.data.dataloader"


class _InstallAfterImport:
    """Imports the package once the DataLoader's module has been run."""

    def find_spec(self, name: str, path: "Any" = None, target: object = None) -> "Any":
        if name != _LOADER_MODULE:
            return None
        sys.meta_path.remove(self)
        spec = _find_spec(name, path)
        if spec is not None and spec.loader is not None:
            run = spec.loader.exec_module

            def run_and_install(module: "Any") -> None:
                run(module)
                if module.__name__ == _LOADER_MODULE:
                    _install()

            spec.loader.exec_module = run_and_install
        return spec


def _find_spec(name: str, path: "Any" = None) -> "Any":
    finders = [finder for finder in sys.meta_path if hasattr(finder, "find_spec")]
    return next(filter(None, (finder.find_spec(name, path, None) for finder in finders)), None)


def _install() -> None:
    try:
        import spokefs

        spokefs.install()
    except Exception as error:
        if "SPOKEFS_RUN_WARNED" not in os.environ:  # child processes stay quiet
            os.environ["SPOKEFS_RUN_WARNED"] = "1"
            print(f"spokefs: continuing without plans; install the Python package spokefs: {error}", file=sys.stderr)


def _run_hidden() -> None:
    """Imports the installation's own sitecustomize in place of this one."""
    if _find_spec("sitecustomize") is not None:
        del sys.modules["sitecustomize"]
        __import__("sitecustomize")


def _start() -> None:
    here = os.path.dirname(os.path.abspath(__file__))
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != here]
    if _LOADER_MODULE in sys.modules or _find_spec("spokefs") is None:  # a missing package is reported at once
        _install()
    else:
        sys.meta_path.insert(0, _InstallAfterImport())
    _run_hidden()


_start()
