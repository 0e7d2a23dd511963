"""Checks which plans a node gets when it takes over a job."""

import gc
import json
import os
import unittest
import zlib
from typing import Any
from unittest import mock

from torch.utils.data import DataLoader, DistributedSampler

import spokefs
from spokefs import _channels, _delivery, _sampler, _scout

URLS = [f"s3://bucket/set/{i}" for i in range(8)]


class Site:
    """Stands in for every channel."""

    may_spread = False

    def __init__(self) -> None:
        self.current = "a"
        self.got: list[list[str]] = []

    def node(self) -> str:
        if not self.current:
            raise ConnectionRefusedError
        return self.current

    def ask(self, _: str, body: bytes) -> dict[str, Any]:
        document = json.loads(zlib.decompress(body))
        self.got.append(document.get("files", []))
        if document.get("files") == ["refused"]:
            return {"node": self.current, "error": "refused"}
        return {"node": self.current, "result": {"job": document["job"], "files": 1, "bytes": 1, "skipped": 0}}


class Objects:
    def __init__(self) -> None:
        self.urls = URLS

    def __len__(self) -> int:
        return len(self.urls)

    def __getitem__(self, index: int) -> int:
        return index


class Keys:
    def __init__(self) -> None:
        self.keys, self.labels = ["set/0.jpg", "set/1.jpg"], ["cat", "dog"]

    def __len__(self) -> int:
        return len(self.keys)

    def __getitem__(self, index: int) -> int:
        return index


class DeliveryTest(unittest.TestCase):
    def setUp(self) -> None:
        self.site = Site()
        self.enterContext(mock.patch.object(_delivery, "channel_to", return_value=self.site))
        self.enterContext(mock.patch.object(_delivery, "_jobs", {}))
        self.enterContext(mock.patch.object(_delivery._Job, "watch"))
        self.enterContext(mock.patch.object(_sampler, "_PATIENCE", None))

    def move(self, node: str) -> list[list[str]]:
        """Does what the watchers do, and returns the plans that the node gets."""
        self.site.current, self.site.got = node, []
        for job in _delivery._jobs.values():
            _delivery._restore(job.unfinished())
        return self.site.got

    def fake_time(self, sleep, monotonic) -> None:
        """Replaces the clock of the channels alone, because the threads of other tests' scouts may still sleep."""
        self.enterContext(mock.patch.object(_channels, "time", mock.Mock(sleep=sleep, monotonic=monotonic)))

    def submit(self, *names: str, job: str = "job") -> None:
        for name in names:
            spokefs.submit(job, [f"s3://bucket/{name}"])

    def test_a_new_node_gets_the_last_two_plans_once(self) -> None:
        self.submit("1", "2", "3")
        self.assertRaises(spokefs.PlanError, self.submit, "refused")
        both = [["2"], ["3"]]
        self.assertEqual([self.move(node) for node in ("a", "", "b", "b", "a")], [[], [], both, [], both])

    def test_nodes_that_share_the_reads_get_a_plan_once(self) -> None:
        self.site.may_spread = True
        self.submit("1")
        self.assertEqual([self.move(node) for node in "babb"], [[["1"]], [], [], []])

    def test_plans_stay_in_order(self) -> None:
        self.submit("1", "2")
        self.site.current, self.site.got = "b", []
        self.submit("3")
        self.assertEqual(self.site.got, [["2"], ["3"]])

    def test_a_first_plan_waits_for_a_node_that_restarts(self) -> None:
        self.site.current = ""
        self.fake_time(lambda _: setattr(self.site, "current", "b"), lambda: 0)
        self.submit("1")
        self.assertEqual(self.site.got, [["1"]])

    def test_a_loaders_directories_share_one_wait(self) -> None:
        self.site.current = ""
        slept = []
        self.enterContext(mock.patch.object(_channels, "channel_to", return_value=self.site))
        self.fake_time(slept.append, lambda: sum(slept))
        self.assertIsNotNone(_channels.refusal("s3://data/a", "s3://data/b", "s3://data/c"))
        self.assertEqual(sum(slept), 10)

    def test_a_samplers_plan_outlasts_a_longer_outage(self) -> None:
        self.enterContext(mock.patch.object(_channels, "_RESTART", 0))
        sampler = spokefs.PlannedSampler([0, 1], URLS)
        list(sampler)
        self.site.current, sampler.sampler = "", [3, 2]
        with self.assertLogs("spokefs"):
            epoch = iter(sampler)
            next(epoch)
        self.assertEqual(self.move("b"), [["3", "2"]])

    def test_withdrawn_plans_are_not_sent_again(self) -> None:
        self.submit("1")
        _delivery.deliver("s3://bucket", {"version": 3, "job": "job", "unplanned": "late"})
        self.assertEqual(self.move("b"), [["1"]])
        _delivery.deliver("s3://bucket", {"version": 3, "job": "job", "unplanned": "order"})
        self.assertEqual(self.move("c"), [])

    def test_only_the_latest_jobs_are_kept(self) -> None:
        for i in range(20):
            self.submit(str(i), job=str(i))
        self.assertEqual(self.move("b"), [[str(i)] for i in range(4, 20)])

    def test_each_bucket_gets_a_plan(self) -> None:
        spokefs.submit("job", ["s3://bucket/1", "s3://bucket2/2", "s3://bucket/3"])
        self.assertEqual(self.site.got, [["1", "3"], ["2"]])

    def test_paths_may_take_detours(self) -> None:
        spokefs.submit("job", ["/absent/set/../images/1", "/absent/set/./2", b"/absent/set/a//3"])
        self.assertEqual(self.site.got, [["images/1", "set/2", "set/a/3"]])

    def test_only_a_list_of_paths_is_a_plan(self) -> None:
        self.assertRaisesRegex(spokefs.PlanError, "not one path", spokefs.submit, "job", URLS[0])
        self.assertRaisesRegex(spokefs.PlanError, "7 is not a path", spokefs.submit, "job", [7])

    def test_plans_of_objects_are_shorter(self) -> None:
        with mock.patch.object(_sampler, "MAX_ENTRIES", 20):
            list(spokefs.PlannedSampler(range(len(URLS)), URLS))
        self.assertEqual(list(map(len, self.site.got)), [4, 4])

    def test_a_sampler_leaves_out_what_it_has_read(self) -> None:
        sampler = spokefs.PlannedSampler(DistributedSampler(Objects(), 1, 0), URLS)
        sampler.set_epoch(0)
        list(sampler)
        sampler.wait()
        _, second = self.site.got
        self.assertEqual(self.move("b"), [second])
        sampler.set_epoch(1)
        epoch = iter(sampler)
        next(epoch)
        sampler.wait()
        _, third = self.site.got
        self.assertEqual(self.move("c"), [second, third])
        del sampler, epoch
        gc.collect()
        self.assertEqual(self.move("d"), [])

    def test_a_loader_leaves_out_what_it_has_read(self) -> None:
        self.install()
        loader = DataLoader(Objects(), None, shuffle=True)
        for node in "bc":
            epoch = iter(loader)
            order = [next(epoch)]
            got = self.move(node)
            order += epoch
            self.assertEqual(got, [list(map(str, order))])
        self.assertEqual(self.move("d"), [])

    def install(self) -> None:
        self.addCleanup(setattr, DataLoader, "_index_sampler", DataLoader._index_sampler)
        self.enterContext(mock.patch.dict(os.environ, AWS_ENDPOINT_URL="http://127.0.0.1:1"))
        self.enterContext(mock.patch("spokefs._loaders.refusal", return_value=None))
        self.enterContext(mock.patch.object(_scout, "_STALLED", 1000))
        spokefs.install()

    def test_keys_beside_a_bucket_are_planned(self) -> None:
        self.install()
        data = Keys()
        data.bucket = "bucket"
        with self.assertNoLogs("spokefs"):
            list(DataLoader(data))
        self.assertEqual(self.site.got, [["0.jpg", "1.jpg"]])

    def test_a_client_without_a_bucket_gets_one_warning(self) -> None:
        self.install()
        data = Keys()
        data.client = type("S3", (), {"__module__": "botocore.client"})()
        with self.assertLogs("spokefs") as logs:
            for _ in range(2):
                list(DataLoader(data))
        self.assertEqual(["has an S3 client" in line for line in logs.output], [True])
