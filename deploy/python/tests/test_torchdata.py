"""Checks that torchdata's loader resumes as it does without plans. `make loaders` installs it and runs this."""

import itertools
import unittest
from unittest import mock

import torch
from torch.utils.data import DataLoader, DistributedSampler
from torchdata.stateful_dataloader import StatefulDataLoader
from torchdata.stateful_dataloader.sampler import BatchSampler, RandomSampler, StatefulDistributedSampler

import spokefs
from spokefs import _sampler

FILES = [f"/data/{i}.jpg" for i in range(60)]
SAMPLERS = {
    "random": lambda: RandomSampler(FILES),
    "stateful": lambda: StatefulDistributedSampler(FILES, 2, 1),
    "plain": lambda: DistributedSampler(FILES, 2, 1),
}


def plain(sampler, workers):
    return StatefulDataLoader(FILES, 4, sampler=sampler, num_workers=workers)


def wrapped(sampler, workers):
    return plain(spokefs.PlannedSampler(sampler, FILES, lookahead=False), workers)


def wrapped_batches(sampler, workers):
    batches = spokefs.PlannedSampler(BatchSampler(sampler, 4, False), FILES)
    return StatefulDataLoader(FILES, batch_sampler=batches, num_workers=workers)


def installed(sampler, workers):
    spokefs.install()
    return plain(sampler, workers)


def resume(saving, loading, sampler, workers):
    """Saves in the second epoch. It returns the rest of that and the third, and the plans for them."""
    original = DataLoader._index_sampler
    with mock.patch.object(_sampler, "submit", return_value=mock.Mock(skipped=0)) as submit:
        with mock.patch.object(DataLoader, "_index_sampler", original):
            torch.manual_seed(1)
            loader = saving(sampler(), workers)
            list(loader)
            list(itertools.islice(loader, 3))
            state = loader.state_dict()
        submit.reset_mock()
        with mock.patch.object(DataLoader, "_index_sampler", original):
            loader = loading(sampler(), workers)
            loader.load_state_dict(state)
            epochs = [[path for batch in loader for path in batch] for _ in range(2)]
    return epochs, [call.args[1] for call in submit.call_args_list]


class TorchdataTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch("spokefs._mounts.devices", return_value={0: "fuse.spokefs"}))
        self.enterContext(mock.patch("spokefs._mounts.directory_on", return_value="/data"))
        self.enterContext(mock.patch("spokefs._loaders.refusal", return_value=None))

    def test_resumed_orders_are_announced_and_unchanged(self):
        for name, planned, workers in itertools.product(SAMPLERS, [installed, wrapped, wrapped_batches], [0, 2]):
            with self.subTest(sampler=name, loader=planned.__name__, workers=workers), self.assertNoLogs("spokefs"):
                want, _ = resume(plain, plain, SAMPLERS[name], workers)
                self.assertEqual(resume(planned, plain, SAMPLERS[name], workers)[0], want)
                epochs, plans = resume(plain, planned, SAMPLERS[name], workers)
                self.assertEqual(epochs, want)
                if (name, planned) == ("plain", wrapped):  # the loader skips indices after the wrapper has seen them
                    plans[0] = plans[0][12:]
                self.assertEqual(plans, want)
