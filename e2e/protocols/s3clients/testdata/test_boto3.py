"""boto3 with its default settings. clients_test.go runs it as 'first KEY...', and as 'restarted' after a restart."""

import io
import json
import os
import socket
import sys
import time
import unittest
from urllib.parse import urlsplit

import boto3
import urllib3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

HUB, SPOKE, CERT = os.environ["HUB"], os.environ["SPOKE"], os.environ["SSL_CERT_FILE"]
ORIGIN = "https://app.test"
ABORT = {"ID": "r", "Status": "Enabled", "Filter": {}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}

resolve = socket.getaddrinfo
socket.getaddrinfo = lambda host, *args, **kwargs: resolve("127.0.0.1", *args, **kwargs)
http = urllib3.PoolManager(ca_certs=CERT, retries=False)


def client(endpoint=SPOKE, key=":", **config):
    access, secret = key.split(":")
    credentials = {"aws_access_key_id": access, "aws_secret_access_key": secret} if access else {}
    return boto3.client("s3", endpoint_url=endpoint, verify=CERT, config=Config(**config), **credentials)


s3, hub = client(), client(HUB)


def read(c, key, **more):
    return c.get_object(Bucket="main", Key=key, **more)["Body"].read()


def code(call, *args, **kwargs):
    try:
        call(*args, **kwargs)
    except ClientError as e:
        return e.response["Error"]["Code"]
    return "OK"


def eventually(check):
    deadline = time.monotonic() + 120
    while not check():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.05)


def check_settings():
    """What First.test_settings has stored at the hub holds at the spoke."""
    anonymous = client(signature_version=UNSIGNED)
    assert read(anonymous, "public/page.html") == b"page"
    assert code(read, anonymous, "labels.csv") == "AccessDenied"
    assert [o["Key"] for o in anonymous.list_objects_v2(Bucket="main", Prefix="public/")["Contents"]] == [
        "public/page.html"
    ]
    assert code(anonymous.list_objects_v2, Bucket="main") == "AccessDenied"
    assert code(anonymous.put_object, Bucket="main", Key="public/x", Body=b"") == "AccessDenied"
    for call in anonymous.get_bucket_policy, anonymous.get_bucket_cors, anonymous.delete_bucket_policy:
        assert code(call, Bucket="main") == "AccessDenied"
    assert http.request("GET", HUB + "/main/public/page.html").status == 403  # the policy wants TLS

    url = SPOKE + "/main/public/page.html"
    assert http.request("GET", url, headers={"Origin": ORIGIN}).headers["Access-Control-Allow-Origin"] == ORIGIN
    for origin, method, status in (ORIGIN, "PUT", 200), (ORIGIN, "DELETE", 403), ("https://other.test", "PUT", 403):
        headers = {"Origin": origin, "Access-Control-Request-Method": method}
        assert http.request("OPTIONS", url, headers=headers).status == status
    assert s3.get_bucket_lifecycle_configuration(Bucket="main")["Rules"] == [ABORT]


class First(unittest.TestCase):
    def test_transfers(self):
        data = os.urandom(9 << 20)
        s3.upload_fileobj(io.BytesIO(data), "main", "large")
        back = io.BytesIO()
        hub.download_fileobj("main", "large", back)
        self.assertTrue(back.getvalue() == data)

    def test_files_have_types_and_versions(self):
        self.assertEqual(s3.head_object(Bucket="main", Key="labels.csv")["ContentType"], "text/csv")
        pages = s3.get_paginator("list_object_versions").paginate(Bucket="main", Prefix="labels", MaxKeys=1)
        ids = [v["VersionId"] for page in pages for v in page["Versions"]]
        self.assertEqual([read(s3, "labels.csv", VersionId=v) for v in ids], [b"new", b"old"])

    def test_presigned_urls(self):
        named = f"https://s3.test:{urlsplit(SPOKE).port}"
        virtual = {"s3": {"addressing_style": "virtual"}}
        v4 = {"signature_version": "s3v4"}
        for c, mark in [
            (s3, "AWSAccessKeyId="),
            (client(**v4), "X-Amz-Signature="),
            (client(named, **virtual), "//main.s3.test"),
            (client(named, **virtual, **v4), "//main.s3.test"),
        ]:
            where = {"Bucket": "main", "Key": "signed/a b+ü.txt"}
            put = c.generate_presigned_url("put_object", {**where, "ContentType": "text/x-test"})
            self.assertIn(mark, put)
            sent = http.request("PUT", put, body=b"presigned", headers={"Content-Type": "text/x-test"})
            self.assertEqual(sent.status, 200, sent.data)
            get = c.generate_presigned_url("get_object", {**where, "ResponseContentDisposition": "attachment; a=b"})
            got = http.request("GET", get)
            self.assertEqual((got.data, got.headers["Content-Type"]), (b"presigned", "text/x-test"))
            expired = c.generate_presigned_url("get_object", where, ExpiresIn=-60)
            for method, url in [("DELETE", put), ("GET", get + "&tagging"), ("GET", get.replace(".txt", ".csv"))]:
                self.assertEqual(http.request(method, url).status, 403, url)
            self.assertIn(http.request("GET", expired).status, (400, 403))
            self.assertEqual(http.request("PUT", put + "&x-amz-meta-a=b", body=b"other").status, 403)

    def test_presigned_parts(self):
        where = {"Bucket": "main", "Key": "signed/parts"}
        where["UploadId"] = s3.create_multipart_upload(**where)["UploadId"]
        url = s3.generate_presigned_url("upload_part", {**where, "PartNumber": 1})
        etag = http.request("PUT", url, body=b"part").headers["ETag"]
        s3.complete_multipart_upload(**where, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        self.assertEqual(read(s3, "signed/parts"), b"part")

    def test_presigned_forms(self):
        for c in s3, client(signature_version="s3v4"):
            form = c.generate_presigned_post("main", "form/${filename}", Conditions=[["content-length-range", 2, 9]])
            for change, data, status in [
                ({}, b"form", 204),
                ({}, b"x", 400),
                ({}, b"x" * 10, 400),
                ({"key": "elsewhere"}, b"other", 403),
                ({"acl": "public-read"}, b"other", 403),
            ]:
                sent = http.request("POST", form["url"], fields={**form["fields"], **change, "file": ("f.txt", data)})
                self.assertEqual(sent.status, status, sent.data)
            self.assertEqual(read(s3, "form/f.txt"), b"form")
        unsigned = http.request("POST", SPOKE + "/main", fields={"key": "form/g", "file": ("g", b"g")})
        self.assertEqual(unsigned.status, 403)

    def test_virtual_hosts(self):
        c = client(f"https://s3.test:{urlsplit(SPOKE).port}", s3={"addressing_style": "virtual"})
        c.put_object(Bucket="main", Key="virtual/a %2F b", Body=b"v")
        self.assertEqual(read(hub, "virtual/a %2F b"), b"v")
        self.assertEqual(c.list_objects_v2(Bucket="main", Prefix="virtual/")["KeyCount"], 1)
        self.assertEqual(len(c.get_object_acl(Bucket="main", Key="virtual/a %2F b")["Grants"]), 1)
        self.assertEqual(len(c.get_bucket_acl(Bucket="main")["Grants"]), 1)
        self.assertEqual([b["Name"] for b in c.list_buckets()["Buckets"]], ["main"])

    def test_narrowed_keys(self):
        temporary, reader, team = (client(key=key) for key in sys.argv[2:])
        eventually(lambda: code(team.put_object, Bucket="main", Key="a/team/x", Body=b"x") == "OK")
        self.assertEqual(read(reader, "a/team/x"), b"x")
        self.assertEqual(code(reader.delete_object, Bucket="main", Key="a/team/x"), "AccessDenied")
        url = reader.generate_presigned_url("put_object", {"Bucket": "main", "Key": "a/team/x"})
        self.assertEqual(http.request("PUT", url, body=b"y").status, 403)
        self.assertEqual(code(read, team, "labels.csv"), "AccessDenied")
        self.assertEqual([o["Key"] for o in team.list_objects_v2(Bucket="main")["Contents"]], ["a/team/x"])
        self.assertEqual(code(team.delete_bucket_policy, Bucket="main"), "AccessDenied")
        eventually(lambda: code(read, temporary, "labels.csv") == "InvalidAccessKeyId")

    def test_settings(self):
        hub.put_object(Bucket="main", Key="public/page.html", Body=b"page")
        everyone = {"Effect": "Allow", "Principal": "*"}
        get = {**everyone, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::main/public/*"}
        listing = {**everyone, "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::main"}

        def put_policy(*statements):
            policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
            hub.put_bucket_policy(Bucket="main", Policy=policy)

        put_policy(
            {**get, "Condition": {"Bool": {"aws:SecureTransport": "true"}}},
            {**listing, "Condition": {"StringLike": {"s3:prefix": "public/*"}}},
        )
        dated = {**get, "Condition": {"DateLessThan": {"aws:CurrentTime": "2030-01-01T00:00:00Z"}}}
        self.assertEqual(code(put_policy, dated), "NotImplemented")
        cors = {"AllowedOrigins": [ORIGIN], "AllowedMethods": ["GET", "PUT"]}
        hub.put_bucket_cors(Bucket="main", CORSConfiguration={"CORSRules": [cors]})
        hub.put_bucket_lifecycle_configuration(Bucket="main", LifecycleConfiguration={"Rules": [ABORT]})
        check_settings()


if sys.argv[1] == "first":
    unittest.main(argv=sys.argv[:1])
else:
    check_settings()
