"""Runs each job with and without `spokefs run`, and compares them. e2e/training/train provides the environment."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any, NamedTuple

import loaders

from spokefs import _limits
from tests.jobs import EPOCHS, SAMPLES, SIZE

REMOTE = Path(os.environ["SPOKEFS_TEST_MOUNT"]) / "harmless"
PROGRAM = os.environ["SPOKEFS_TEST_PROGRAM"]
BENCHMARKS = os.environ["SPOKEFS_TEST_JOBS"].split()
ALL = EPOCHS * SAMPLES


class Case(NamedTuple):
    name: str
    planned: int  # at least so many files or ranges
    scouts: int  # at most
    warning: str = ""
    local: bool = False
    state: int = 0  # the bytes that the job rewrites
    kept: int = 0  # how many of those a scout may keep for a moment


STATE = 2 * _limits.MAX_IDLE_MEMORY
CASES = [
    Case("nested", ALL, EPOCHS),
    Case("distributed", ALL // 2, EPOCHS),
    Case("broadcasting", ALL, EPOCHS),
    Case("mapped", ALL, EPOCHS),
    Case("sleeping", ALL, EPOCHS),
    Case("validating", ALL, EPOCHS),
    Case("locking", 2 * ALL, EPOCHS),
    # The scout has fetched two samples itself, and later epochs read nothing.
    Case("shared_tensor", SAMPLES - 2, 2),
    Case("shared_map", SAMPLES - 2, EPOCHS),
    Case("cache_file", SAMPLES - 2, EPOCHS),
    Case("manager", SAMPLES - 2, EPOCHS),
    Case("pool_with_paths", ALL, EPOCHS + 1, "planning only"),
    Case("pool", 0, 1, "waits for a thread"),
    Case("database", 0, 1, "a sample raised OperationalError"),
    Case("reactive", 0, 1, "depends on what"),
    Case("in_memory", 0, 0),
    Case("nested", 0, 0, local=True),
    Case("pool", 0, 0, local=True),
    Case("mapped", 0, 0, local=True),
    Case("stateful", 3200, 2, state=STATE, kept=STATE),
    Case("large", 3 * SAMPLES, 3, state=STATE),
    Case("unfinished", SAMPLES, 1),
    Case("killed", SAMPLES, 1),
    *(Case(name, 0, 0) if name.endswith("-stream") else Case(name, SAMPLES // 4, 8) for name in BENCHMARKS),
]


class HarmlessTest(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.local, self.cases = self.scratch / "data", list(CASES)
        kinds = {"files", "array", *(name.split("-")[0] for name in BENCHMARKS)}
        for kind in kinds:
            loaders.make(kind, self.local / kind, SAMPLES, SIZE)
        (self.local / "labels").mkdir()
        (self.local / "rows.db").touch()
        for i in range(SAMPLES):
            (self.local / "labels" / f"{i}.txt").write_text("cat")
        if "hdf5" in kinds:
            self.cases.append(Case("hdf5_files", 2 * ALL, EPOCHS))
            for i in range(SAMPLES):
                with sys.modules["h5py"].File(self.local / "labels" / f"{i}.h5", "w") as file:
                    file["x"] = [i]
        shutil.copytree(self.local, REMOTE, copy_function=shutil.copyfile)

    def start(self, *prefix: str) -> subprocess.Popen[str]:
        command = [*prefix, sys.executable, "-B", "-m", "tests.jobs", self.scratch / "report"]
        return self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def report(self, jobs: Any, case: Case) -> dict[str, Any]:
        print(json.dumps([case.name, str(self.local if case.local else REMOTE)]), file=jobs.stdin, flush=True)
        report = json.loads(jobs.stdout.readline())
        print(case.name, {key: value for key, value in report.items() if key != "results"}, flush=True)
        output = (self.scratch / "report.log").read_text()
        self.assertIn("results", report, output)
        self.assertNotRegex(output, r'File ".*/spokefs/_\w+\.py"')
        return report

    def test_every_loader(self) -> None:
        plain, wrapped = self.start(), self.start(PROGRAM, "run", "--")
        for case in self.cases:
            with self.subTest(case.name, local=case.local):
                self.compare(case, self.report(plain, case), self.report(wrapped, case))

    def compare(self, case: Case, plain: dict[str, Any], wrapped: dict[str, Any]) -> None:
        def added(key: str) -> int:
            return wrapped[key] - plain[key]

        self.assertTrue(wrapped["results"] == plain["results"], "the results differ")
        self.assertEqual(wrapped["left"], [])
        self.assertEqual([case.warning in text for text in wrapped["warnings"]], [True] * bool(case.warning))
        self.assertGreaterEqual(wrapped["planned"], case.planned)
        self.assertLessEqual(added("forks"), case.scouts)
        self.assertLess(added("own_memory"), 32 << 20)
        self.assertLess(added("child_memory"), case.kept + (64 << 20))
        # After a fork, the first write to each page is a fault.
        self.assertLess(added("minor_faults"), 2000 + 5000 * added("forks") + case.state // 4096)
        if not case.planned:  # without read-around, each page of a mapped file would be a fault
            self.assertLess(added("major_faults"), SAMPLES * SIZE // 4096 // 3)
