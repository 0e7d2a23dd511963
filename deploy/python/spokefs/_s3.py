"""Makes requests of a node's S3 endpoint, which the usual variables of the environment name."""

import hashlib
import hmac
import json
import os
import re
import time
import urllib.parse
from typing import Any

_SCHEME = "s3://"
_BUCKET = re.compile(r"[a-z0-9][a-z0-9._-]{1,62}")
# In seconds. A node resolves a plan for up to 10 minutes.
_TIMEOUTS = {"node": 5, "jobs": 60, "plan": 660}
_MAX_BODY, _MAX_ANSWER = 8 << 20, 64 << 20


def is_url(name: object) -> bool:
    return isinstance(name, str) and name.startswith(_SCHEME)


def endpoint() -> str:
    """There is no default, so that nothing is ever sent to AWS."""
    return os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL", "")


def split(url: str) -> tuple[str, str]:
    """Returns the bucket and the key."""
    bucket, _, key = url.removeprefix(_SCHEME).partition("/")
    return bucket, key


def url_of(bucket: str, key: str) -> str:
    return f"{_SCHEME}{bucket}/{key}"


def bucket_in(attributes: dict[str, Any]) -> str | None:
    """Returns the bucket that an attribute such as self.bucket names, if the job has an endpoint of its own."""
    names = (value for name, value in attributes.items() if "bucket" in name.lower() and type(value) is str)
    return next(filter(_BUCKET.fullmatch, names), None) if endpoint() else None


def directory_of(url: str) -> str:
    bucket, key = split(url)
    return f"{_SCHEME}{bucket}/{key.rpartition('/')[0]}"


class Bucket:
    """Signs requests to the bucket of a URL. Its methods raise OSError."""

    may_spread = True
    """A balancer may deal the job's reads to several nodes, which then all follow its plans."""

    def __init__(self, url: str) -> None:
        self._name = split(url)[0]

    def node(self) -> str:
        """Returns the name of the process that answers now."""
        return str(self.ask("node")["node"])

    def ask(self, request: str, body: bytes = b"") -> dict[str, Any]:
        if len(body) > _MAX_BODY:
            raise OSError(f"a plan that is sent over S3 may have {_MAX_BODY >> 20} MiB after compression")
        # Another server takes an unknown GET for a listing.
        method, query = ("POST", "") if request == "plan" else ("GET", "max-keys=0&")
        status, text = _exchange(method, self._name, f"{query}spokefs-{request}=", body, _TIMEOUTS[request])
        try:
            answer = dict(json.loads(text))
        except (TypeError, ValueError):
            answer = {}
        if status == 200 and "node" in answer:
            return answer
        if status in (200, 501):
            raise OSError(f"{endpoint()} is not an endpoint of spokefs 0.5 or later")
        code = re.search(rb"<Code>(\w+)</Code>", text)
        kind = ConnectionError if status in (502, 503, 504) else OSError  # a balancer has no node
        raise kind(f"{endpoint()} answers {code[1].decode() if code else status} for the bucket {self._name!r}")


def _exchange(method: str, bucket: str, query: str, body: bytes, timeout: int) -> tuple[int, bytes]:
    import http.client  # slow to import, and most jobs never need it
    import ssl

    connection: http.client.HTTPConnection | None = None
    try:
        url = urllib.parse.urlsplit(endpoint())
        if url.scheme not in ("http", "https") or not url.hostname or not bucket:
            raise OSError("s3://BUCKET needs AWS_ENDPOINT_URL, such as http://spoke:9000")
        path = f"{url.path.rstrip('/')}/{urllib.parse.quote(bucket, safe='')}"
        headers = _signed(method, url.netloc, path, query, body)
        if url.scheme == "https":
            context = ssl.create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE") or None)
            connection = http.client.HTTPSConnection(url.netloc, timeout=timeout, context=context)
        else:
            connection = http.client.HTTPConnection(url.netloc, timeout=timeout)
        connection.request(method, f"{path}?{query}", body or None, headers)
        response = connection.getresponse()
        return response.status, response.read(_MAX_ANSWER)
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(f"{endpoint()}: {error!r}") from error
    finally:
        if connection:
            connection.close()


def _signed(method: str, host: str, path: str, query: str, body: bytes) -> dict[str, str]:
    """Returns the headers of a request, with its signature of version 4."""
    access, secret = os.environ.get("AWS_ACCESS_KEY_ID"), os.environ.get("AWS_SECRET_ACCESS_KEY")
    if not access or not secret:
        raise OSError("s3://BUCKET needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or "us-east-1"
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    digest = hashlib.sha256(body).hexdigest()
    headers = {"host": host, "x-amz-content-sha256": digest, "x-amz-date": now}
    names = ";".join(headers)
    lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
    canonical = f"{method}\n{path}\n{query}\n{lines}\n{names}\n{digest}"
    scope = f"{now[:8]}/{region}/s3/aws4_request"
    message = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    signature = f"AWS4{secret}".encode()
    for part in (*scope.split("/"), message):
        signature = hmac.digest(signature, part.encode(), "sha256")
    fields = f"Credential={access}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
    return {**headers, "authorization": f"AWS4-HMAC-SHA256 {fields}"}
