"""Checks that a job starts under `python -m spokefs run` as it would without it."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PYTHON = [sys.executable, "-B"]
RUN = [*PYTHON, "-m", "spokefs", "run", "--"]
IMPORT_LOADER = "from torch.utils.data.dataloader import DataLoader"
PRINT_PATCH = "print(type(DataLoader._index_sampler).__name__)"


class RunTest(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = [str(Path(__file__).resolve().parents[1])]
        self.write("torch/__init__.py")
        self.write("torch/utils/data/dataloader.py", "class DataLoader:", "    _index_sampler = property()")

    def write(self, name: str, *lines: str) -> None:
        (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
        (self.dir / name).write_text("\n".join(lines))

    def output(self, *command: str) -> str:
        env = {**os.environ, "PYTHONPATH": os.pathsep.join(self.path)}
        return subprocess.check_output(command, cwd=self.dir, env=env, stderr=subprocess.STDOUT, text=True)

    def test_no_module_is_loaded_before_the_job(self) -> None:
        job = [*PYTHON, "-c", "import sys; print(sorted({*sys.modules, 'sitecustomize'}), sys.path)"]
        self.assertEqual(self.output(*RUN, *job), self.output(*job))

    def test_the_job_keeps_its_modules_and_gets_its_plans(self) -> None:
        names = ["uuid", "hmac", "random", "signal", "argparse", "dataclasses", "logging"]
        for name in names:
            self.write("logging/__init__.py" if name == "logging" else f"{name}.py", "print(__name__)")
        own = f"import {', '.join(names)}"
        for lines in ([own, IMPORT_LOADER, own], [IMPORT_LOADER, own]):
            self.write("job.py", *lines, PRINT_PATCH)
            self.assertEqual(self.output(*RUN, *PYTHON, "job.py").split(), [*names, "_IndexSampler"])

    def test_the_job_keeps_its_sitecustomize(self) -> None:
        self.write("site.d/sitecustomize.py", "OWNER = 'job'")
        self.path.append(str(self.dir / "site.d"))
        self.write("job.py", "import sitecustomize", "print(sitecustomize.OWNER)", IMPORT_LOADER, PRINT_PATCH)
        self.assertEqual(self.output(*RUN, *RUN, *PYTHON, "job.py").split(), ["job", "_IndexSampler"])

    def test_ignored_signals_stay_ignored(self) -> None:
        shell = ["sh", "-c", 'trap "" HUP INT QUIT TERM USR1 USR2; exec "$@"', "sh"]
        job = ["grep", "SigIgn", "/proc/self/status"]
        self.assertEqual(self.output(*shell, *RUN, *job), self.output(*shell, *job))
