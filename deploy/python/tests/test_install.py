"""Checks that install() announces each loader's order and changes none. It needs $SPOKEFS_TEST_MOUNT."""

import os
import random
import unittest
from collections.abc import Iterator
from unittest import mock

import numpy as np
import torch
from torch.utils.data import DataLoader, DistributedSampler, SubsetRandomSampler, WeightedRandomSampler

import spokefs
from spokefs import _inspect, _loaders, _mounts, _sampler
from tests.test_sampler import MOUNT, Folder, train


class Reactive:
    """Draws from a global generator for each index."""

    def __iter__(self) -> Iterator[int]:
        return (int(torch.randint(30, ())) for _ in range(30))


class Counter:
    """An iterator that can be saved and restored."""

    def __init__(self) -> None:
        self.position = 0

    def __iter__(self) -> "Counter":
        return self

    def __next__(self) -> int:
        if self.position == 30:
            raise StopIteration
        self.position += 1
        return self.position - 1

    def state_dict(self) -> int:
        return self.position

    def load_state_dict(self, position: int) -> None:
        self.position = position


class Counting:
    def __iter__(self) -> Counter:
        return Counter()


class Shuffling(Counter):
    def __iter__(self) -> Iterator[int]:
        yield from np.random.permutation(random.sample(range(30), 30)).tolist()


class InstallTest(unittest.TestCase):
    def setUp(self) -> None:
        self.data = Folder(MOUNT / "installed")
        self.addCleanup(setattr, DataLoader, "_index_sampler", DataLoader._index_sampler)
        self.enterContext(mock.patch.object(_sampler, "_PATIENCE", None))
        self.enterContext(mock.patch("spokefs._scout._STALLED", 1000))

    def loaders(self) -> list[DataLoader]:
        return [
            DataLoader(self.data, batch_size=4, shuffle=True, num_workers=2),
            DataLoader(self.data, batch_size=None, shuffle=True, generator=torch.Generator().manual_seed(3)),
            DataLoader(self.data, batch_size=4, sampler=WeightedRandomSampler([1.0] * 30, 20)),
            DataLoader(self.data, batch_size=4, sampler=SubsetRandomSampler(range(10))),
            DataLoader(self.data, batch_size=4, sampler=DistributedSampler(self.data, 2, 1)),
            DataLoader(self.data, batch_size=4, sampler=np.arange(30)[::-1]),
        ]

    def test_orders_are_announced_and_unchanged(self) -> None:
        wanted = [(train(loader), torch.rand(1)) for loader in self.loaders()]
        spokefs.install()
        spokefs.install()
        state = random.getstate()
        for loader, want in zip(self.loaders(), wanted, strict=True):
            with mock.patch.object(_sampler, "submit", wraps=spokefs.submit) as submit, self.assertNoLogs("spokefs"):
                self.assertEqual((train(loader), torch.rand(1)), want)
                loader._index_sampler.wait()
            self.assertEqual([call.args[1] for call in submit.call_args_list][:3], want[0])
        self.assertEqual(random.getstate(), state)

    def test_the_same_without_a_fork(self) -> None:
        with mock.patch.dict(os.environ, SPOKEFS_NO_FORK="1"), mock.patch.object(_loaders, "Scout") as scout:
            self.test_orders_are_announced_and_unchanged()
        scout.assert_not_called()

    def test_a_loader_that_cannot_be_planned_costs_one_warning(self) -> None:
        cases = [(self.data, Reactive(), "depends on what"), ([str(MOUNT / "missing")] * 30, None, "no such file")]
        wanted = [train(DataLoader(data, batch_size=4, sampler=sampler)) for data, sampler, _ in cases]
        spokefs.install()
        for (data, sampler, warning), want in zip(cases, wanted, strict=True):
            with self.assertLogs("spokefs") as logs:
                for _ in range(2):
                    loader = DataLoader(data, batch_size=4, sampler=sampler)
                    self.assertEqual(train(loader), want)
                    loader._index_sampler.wait()
            self.assertEqual(len(logs.output), 1)
            self.assertIn(warning, logs.output[0])

    def test_draws_made_meanwhile_are_not_undone(self) -> None:
        draws = []

        def draw_meanwhile(_) -> int:  # as another thread would, while the sampler is running
            draws.extend([random.random(), np.random.rand(), torch.rand((), dtype=torch.float64).item()])
            return 30

        spokefs.install()
        loader = DataLoader(self.data, batch_size=4, shuffle=True, generator=torch.Generator())
        with mock.patch.object(Folder, "__len__", draw_meanwhile):
            list(loader)
        self.assertGreater(len(draws), 3)
        self.assertEqual(len(set(draws)), len(draws))

    def test_a_saved_position_is_that_of_the_job(self) -> None:
        for sampler in (Counter(), Counting()):
            with mock.patch.object(_sampler, "submit", wraps=spokefs.submit) as submit:
                indices = iter(spokefs.PlannedSampler(sampler, self.data))
                indices.load_state_dict(20)
                self.assertEqual((next(indices), indices.state_dict()), (20, 21))
            self.assertEqual(len(submit.call_args.args[1]), 10)

    def test_a_loader_without_a_plan_keeps_its_position_too(self) -> None:
        spokefs.install()
        with self.assertLogs("spokefs"), mock.patch.dict(os.environ, SPOKEFS_NO_FORK="1"):
            sampler = DataLoader(self.data, batch_size=None, sampler=Counting())._index_sampler
            indices = iter(sampler)
            indices.load_state_dict(20)
            self.assertEqual((next(indices), indices.state_dict()), (20, 21))
            sampler.wait()

    def test_the_copy_of_a_sampler_with_state_leaves_no_draws(self) -> None:
        orders = []
        for sampler in (Shuffling(), spokefs.PlannedSampler(Shuffling(), self.data)):
            random.seed(1)
            np.random.seed(1)
            orders.append(list(iter(sampler)))
        self.assertEqual(*orders)

    def test_only_one_sample_is_looked_up_before_the_first_plan(self) -> None:
        names = [f"/data/train/class{i}/{i}.jpg" for i in range(4)] + ["/other/labels.json"]
        with mock.patch.object(_mounts, "directory_on", side_effect=lambda _, name: os.path.dirname(name)) as look_up:
            self.assertEqual(_inspect.survey(names, {}).directories, ["/data/train/class0", "/other"])
        self.assertEqual(look_up.call_count, 2)
