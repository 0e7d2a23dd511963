"""Submits plans on a mount whose virtual directory cannot be written. e2e/training/train provides it, as root."""

import json
import os
import subprocess
import sys
import unittest
from pathlib import Path

import spokefs
from spokefs import _delivery

DIR = Path(os.environ["SPOKEFS_TEST_DIR"])
JOB = os.environ["SPOKEFS_TEST_JOB"]


class RestrictedMountTest(unittest.TestCase):
    def test_a_long_plan_and_a_long_result(self):
        result = spokefs.submit(JOB, [DIR / "a", DIR / "b"] * 5000 + [DIR / ("x" * 200)] * 20)
        self.assertEqual((result.files, result.bytes, len(result.examples)), (10_000, 15_000, 20))

    def test_ranges(self):
        self.assertEqual(spokefs.submit(JOB, [spokefs.Range(DIR / "b", 1, 1)]).bytes, 1)

    def test_the_caller_needs_permission(self):
        os.seteuid(1234)
        self.addCleanup(os.seteuid, 0)
        result = spokefs.submit(JOB, [DIR / "a", DIR / "private/x"])
        self.assertEqual((result.job, result.files), (JOB + "@1234", 1))
        self.assertIn("permission denied", result.examples[0])

    def test_paths_stay_below_the_directory(self):
        for document in ({"root": "..", "files": ["d/a"]}, {"root": "/", "files": ["d/a"]}, {"files": ["../d/a"]}):
            self.assertIn("error", _delivery.deliver(str(DIR), {"job": JOB, **document}))

    def test_the_report(self):
        spokefs.submit(JOB, [DIR / "a", DIR / "b"])
        command = [sys.executable, "-B", "-m", "spokefs", "jobs", "--json", DIR]
        jobs = json.loads(subprocess.check_output(command))[0]["jobs"]
        self.assertEqual({(job["path"], JOB in job["plans"]) for job in jobs}, {(".", True)})

    def test_a_refusal_is_explained(self):
        with self.assertRaisesRegex(spokefs.PlanError, "job must be"):
            spokefs.submit("no spaces", [DIR / "a"])
