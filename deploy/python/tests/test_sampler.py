"""Drives real DataLoaders on a real mount. e2e/training/train provides it as $SPOKEFS_TEST_MOUNT."""

import itertools
import os
import pickle
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import torch
from torch.utils.data import BatchSampler, DataLoader, Dataset, DistributedSampler, RandomSampler, Subset

import spokefs
from spokefs import _sampler

MOUNT = Path(os.environ["SPOKEFS_TEST_MOUNT"])


class Folder(Dataset):
    """Like torchvision's ImageFolder. Each file holds its own path."""

    def __init__(self, root):
        self.samples = []
        for i in range(30):
            path = root / f"class é {i // 10}" / f"{i:02}.jpg"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(str(path))
            self.samples.append((str(path), i // 10))

    def __len__(self):
        return len(self.samples)

    def __getitem__(self, index):
        return Path(self.samples[index][0]).read_text()


def train(loader, epochs=3, set_epoch=None):
    """Returns the files of each epoch, in the order in which the loader delivered them."""
    torch.manual_seed(1)
    orders = []
    for epoch in range(epochs):
        if set_epoch:
            set_epoch(epoch)
        orders.append([])
        for batch in loader:
            orders[-1] += [batch] if isinstance(batch, str) else batch
            torch.rand(1)  # as dropout would
    return orders


class PlannedSamplerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.data = Folder(MOUNT / "datasets" / "train")

    def setUp(self):
        patch = mock.patch.object(_sampler, "submit", wraps=spokefs.submit)
        self.submit = patch.start()
        self.addCleanup(patch.stop)

    def plans(self, sampler):
        sampler.wait()
        plans = [call.args[1] for call in self.submit.call_args_list]
        self.submit.reset_mock()
        return plans

    def test_a_random_order_is_unchanged_and_announced(self):
        for options in ({"batch_size": 4, "num_workers": 2}, {"batch_size": None}):
            with self.subTest(options), self.assertNoLogs("spokefs"):
                want = train(DataLoader(self.data, sampler=RandomSampler(self.data), **options))
                sampler = spokefs.PlannedSampler(RandomSampler(self.data), self.data, job="random")
                self.assertEqual(train(DataLoader(self.data, sampler=sampler, **options)), want)
                self.assertEqual(self.plans(sampler), want)
                size = sum(os.path.getsize(path) for path in want[0])
                self.assertEqual((sampler.last_result.files, sampler.last_result.bytes), (30, size))
        self.assertEqual(os.listdir(MOUNT / ".spokefs" / "plans"), [])

    def test_a_distributed_sampler_is_announced_one_epoch_early(self):
        plain = DistributedSampler(self.data, num_replicas=4, rank=3, seed=5)
        want = train(DataLoader(self.data, sampler=plain, batch_size=4), 4, plain.set_epoch)
        sampler = spokefs.PlannedSampler(plain, self.data)
        loader = DataLoader(self.data, sampler=sampler, batch_size=4)
        with self.assertNoLogs("spokefs"):
            self.assertEqual(train(loader, 3, sampler.set_epoch), want[:3])
            self.assertEqual(self.plans(sampler), want)
        self.assertEqual((len(sampler), sampler.epoch), (8, 2))
        self.assertEqual(list(pickle.loads(pickle.dumps(sampler)).sampler), list(plain))

    def test_an_epoch_that_never_advances(self):
        sampler = spokefs.PlannedSampler(DistributedSampler(self.data, num_replicas=1, rank=0), self.data)
        orders = train(DataLoader(self.data, sampler=sampler))
        self.assertEqual(self.plans(sampler), [orders[0]] * 4)

    def test_a_wrong_guess_is_corrected(self):
        sampler = spokefs.PlannedSampler(DistributedSampler(self.data, num_replicas=1, rank=0), self.data)
        orders = train(DataLoader(self.data, sampler=sampler), 2, lambda epoch: sampler.set_epoch(10 * epoch))
        self.assertEqual(self.plans(sampler)[::2], orders)

    def test_batches_of_a_subset(self):
        subset = Subset(self.data, range(5, 25))
        sampler = spokefs.PlannedSampler(BatchSampler(RandomSampler(subset), 3, drop_last=False), subset)
        orders = train(DataLoader(subset, batch_sampler=sampler))
        self.assertEqual(self.plans(sampler), orders)

    def test_an_endless_sampler_is_announced_in_parts(self):
        paths = [Path(path) for path, _ in self.data.samples]
        sampler = spokefs.PlannedSampler(itertools.cycle(range(30)), paths.__getitem__)
        with mock.patch.object(_sampler, "MAX_ENTRIES", 20), self.assertNoLogs("spokefs"):
            self.assertEqual(list(itertools.islice(sampler, 35)), [*range(30), *range(5)])
        self.assertEqual(self.plans(sampler), [paths[:20], paths[20:] + paths[:10]])

    def test_a_part_is_bounded_by_its_entries(self):
        sampler = spokefs.PlannedSampler(range(10), lambda i: [self.data.samples[i][0]] * 5)
        with mock.patch.object(_sampler, "MAX_ENTRIES", 20):
            self.assertEqual(list(sampler), list(range(10)))
        self.assertEqual(list(map(len, self.plans(sampler))), [20, 20, 10])

    def test_failures_warn_once_and_training_goes_on(self):
        paths = [path for path, _ in self.data.samples]
        with tempfile.TemporaryDirectory() as elsewhere:
            for files, job, warning in (
                (Folder(Path(elsewhere)), None, "not on a mount"),
                (self.data, "no spaces", "job must be"),
                (object(), None, "cannot find the paths"),
                (paths[:3], None, "out of range"),
                ([*paths[:29], paths[29] + "x"], None, "29.jpgx\": no such file"),
            ):
                with self.subTest(warning), self.assertLogs("spokefs") as logs:
                    sampler = spokefs.PlannedSampler(range(30), files, job=job)
                    self.assertEqual(train(DataLoader(self.data, sampler=sampler)), [paths] * 3)
                    sampler.wait()
                    self.assertEqual(len(logs.output), 1)
                    self.assertIn(warning, logs.output[0])
