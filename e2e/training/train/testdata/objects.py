"""A job that has only S3 credentials. It trains on the objects that its arguments name."""

import os
import sys
import urllib.request

from torch.utils.data import DataLoader

from spokefs import _s3


class Objects:
    def __init__(self, urls: list[str]) -> None:
        self.samples = [(url, 0) for url in urls]

    def __len__(self) -> int:
        return len(self.samples)

    def __getitem__(self, index: int) -> int:
        endpoint, path = os.environ["AWS_ENDPOINT_URL"], self.samples[index][0].removeprefix("s3:/")
        headers = _s3._signed("GET", endpoint.removeprefix("http://"), path, "", b"")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(urllib.request.Request(endpoint + path, headers=headers), timeout=60) as response:
            return len(response.read())


print("read", sum(DataLoader(Objects(sys.argv[1:]), None, shuffle=True)), "bytes")
