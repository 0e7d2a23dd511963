"""Reads into tensors and arrays from a real mount. e2e/training/train provides it as $SPOKEFS_TEST_MOUNT."""

import json
import os
import random
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import numpy
import torch

import spokefs
from spokefs import _read

MOUNT = Path(os.environ["SPOKEFS_TEST_MOUNT"])


def encode(header, data=b""):
    text = json.dumps(header).encode()
    return len(text).to_bytes(8, "little") + text + data


class ReadTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(dir=MOUNT)
        self.addCleanup(directory.cleanup)
        self.path = Path(directory.name, "file")
        small_blocks = mock.patch.object(_read, "BLOCK", 1000)
        small_blocks.start()
        self.addCleanup(small_blocks.stop)

    def test_file(self):
        content = random.Random(1).randbytes(100_003)
        self.path.write_bytes(content)
        for direct in (False, True):
            tensor = torch.zeros(len(content) + 10, dtype=torch.uint8)
            self.assertEqual(spokefs.read_into(self.path, tensor[5:], direct=direct), len(content))
            self.assertEqual(tensor.numpy().tobytes(), bytes(5) + content + bytes(5))
        part = bytearray(2500)
        self.assertEqual(spokefs.read_into(self.path, part, offset=777), 2500)
        self.assertEqual(part, content[777:3277])
        self.assertEqual(spokefs.read_into(self.path, part, offset=10**9), 0)

    def test_unsuitable_buffers(self):
        self.path.write_bytes(bytes(100))
        for buffer in (b"read-only", torch.zeros(4, 4).T, numpy.zeros(8)[::2], torch.zeros(4, device="meta")):
            with self.assertRaises(ValueError):
                spokefs.read_into(self.path, buffer)

    def write_model(self):
        self.weight = torch.arange(6000, dtype=torch.float32).reshape(60, 100)
        header = {
            "__metadata__": {"format": "pt"},
            "bias": {"dtype": "BF16", "shape": [2], "data_offsets": [24000, 24004]},
            "weight": {"dtype": "F32", "shape": [60, 100], "data_offsets": [0, 24000]},
            "empty": {"dtype": "I64", "shape": [0, 3], "data_offsets": [24004, 24004]},
        }
        self.path.write_bytes(encode(header, self.weight.numpy().tobytes() + bytes.fromhex("803f00c0")))

    def test_safetensors(self):
        self.write_model()
        with spokefs.Safetensors(self.path) as f:
            state = {name: torch.empty(t.shape, dtype=getattr(torch, t.dtype)) for name, t in f.tensors.items()}
            f.read_into(state)
            self.assertTrue(torch.equal(state["weight"], self.weight))
            self.assertEqual(state["bias"].tolist(), [1, -2])
            array = numpy.empty((60, 100), numpy.float32)
            f.read_into({"weight": array})
            self.assertEqual(array[59, 99], 5999)

            for wrong in (torch.empty(100, 60), torch.empty(60, 100, dtype=torch.int32), bytearray(5)):
                with self.assertRaisesRegex(ValueError, "'weight'"):
                    f.read_into({"weight": wrong})
            for size in (30000, 100):
                os.truncate(self.path, size)
                with self.assertRaisesRegex(OSError, "changed while it was read"):
                    f.read_into(state)

    def test_invalid_safetensors(self):
        def tensor(*offsets):
            return encode({"t": {"dtype": "U8", "shape": [4], "data_offsets": offsets}}, bytes(4))

        for content in (b"", b"\xff" * 64, encode([]), encode({"t": {}}), tensor(0, 5), tensor(-4, 0), tensor(3, 1)):
            self.path.write_bytes(content)
            with self.assertRaisesRegex(ValueError, "not a valid safetensors file"):
                spokefs.Safetensors(self.path)
