#!/usr/bin/env python3
"""Ordinary requests that broke other S3 servers. The full disk is in s3_disks_test.py."""

import hashlib
import random
import socket
import unittest
import urllib.parse
import zlib

import needs
from s3_client import MIB, aws_chunked, b64, etag_of, receive
from s3_cluster import S3Case, S3Cluster

needs.modules("python3-boto3", "boto3")

from s3_boto import boto_client

DATA = random.Random(1).randbytes(6 * MIB)


def setUpModule():
    S3Case.cluster = unittest.enterModuleContext(S3Cluster(size=1))


class Situations(S3Case):
    def boto(self):
        return self.enterContext(boto_client(self.cluster.url(), self.cluster.key, attempts=1))

    def put_wrapped(self, data, checksum, signed, http_chunks):
        headers = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": len(data),
                   "x-amz-trailer": "x-amz-checksum-crc32"}
        kind = "AWS4-HMAC-SHA256" if signed else "UNSIGNED"
        request = self.s3.sign("PUT", self.path("k"), [], headers=headers, payload=f"STREAMING-{kind}-PAYLOAD-TRAILER")
        request.body = aws_chunked(data, 8192, request.signer if signed else None, f"x-amz-checksum-crc32:{checksum}")
        if http_chunks:
            request.headers["transfer-encoding"] = "chunked"
            request.body = aws_chunked(request.body, http_chunks)  # without signatures, they look the same
        else:
            request.headers["content-length"] = len(request.body)
        return self.s3.send(request)

    def test_a_newer_sdk_wraps_the_body(self):
        for size in (0, 500, 20_000):
            data = DATA[:size]
            checksum = b64(zlib.crc32(data).to_bytes(4, "big"))
            for signed, http_chunks in ((False, 0), (False, 7), (True, 0), (True, 7), (True, 8200)):
                with self.subTest(size=size, signed=signed, http_chunks=http_chunks):
                    self.put_wrapped(data, checksum, signed, http_chunks).ok()
                    self.expect("400 BadDigest", self.put_wrapped(data + b"x", checksum, signed, http_chunks))
                    answer = self.s3.get(self.path("k"), headers={"x-amz-checksum-mode": "ENABLED"}).ok()
                    self.assertTrue(answer.body == data)
                    self.assertEqual([answer.headers[name] for name in ("content-encoding", "x-amz-checksum-crc32")],
                                     [None, checksum])
                    self.s3.delete(self.path("k")).ok()

    def test_an_empty_file_and_then_another(self):
        with self.s3.connect() as connection:
            for body in (b"", b"next"):
                request = self.s3.sign("PUT", self.path("k"), body, headers={"expect": "100-continue"})
                connection.sendall(request.head())
                self.assertEqual(connection.recv(25, socket.MSG_PEEK), b"HTTP/1.1 100 Continue\r\n\r\n")
                connection.sendall(body)
                self.assertEqual(receive(connection).ok().headers["etag"], etag_of(body))

    def test_a_request_after_a_refusal_is_not_taken_for_the_body(self):
        with self.s3.connect() as connection:
            connection.sendall(self.s3.sign("PUT", "no-bucket/k", b"body", headers={"expect": "100-continue"}).head())
            self.assertEqual(connection.recv(12, socket.MSG_PEEK), b"HTTP/1.1 404")
            # Either is right: the gateway closes the connection, or it answers the next request.
            if receive(connection).headers["connection"] != "close":
                connection.sendall(self.s3.sign("GET", self.bucket).head())
                self.expect("200", receive(connection))

    def test_any_region(self):
        for region in ("eu-central-1", "auto", "US"):
            body = f"<CreateBucketConfiguration><LocationConstraint>{region}</LocationConstraint>" \
                   "</CreateBucketConfiguration>"
            client = self.cluster.client(region=region)
            client.put(f"in-{region.lower()}", body.encode()).ok()
            client.put(self.path(region), b"v").ok()
        self.assertEqual(len(self.s3.keys(self.bucket)), 3)

    def test_a_link_from_boto3(self):
        boto, key = self.boto(), "a b+c/ä%41"

        def follow(method, operation, body=b"", expires_s=600, **more):
            url = urllib.parse.urlsplit(boto.generate_presigned_url(
                operation, {"Bucket": self.bucket, "Key": key, **more}, ExpiresIn=expires_s))
            self.assertIn("AWSAccessKeyId=", url.query)
            return self.s3.send(self.s3.unsigned(method, f"{url.path}?{url.query}", body))
        follow("PUT", "put_object", b"by link").ok()
        self.assertEqual(self.s3.read(self.path(key)), b"by link")
        answer = follow("GET", "get_object", ResponseContentDisposition='attachment; filename="a b"').ok()
        self.assertEqual((answer.body, answer.headers["content-disposition"]),
                         (b"by link", 'attachment; filename="a b"'))
        self.expect("403 AccessDenied", follow("GET", "get_object", expires_s=-60))
        self.expect("403 SignatureDoesNotMatch", follow("DELETE", "get_object"))

    def test_renaming_odd_names(self):
        boto = self.boto()
        names = sorted(["Another test!.odt", "c++ notes", "file%231.pdf", " blanks at the ends ", "a?versionId=b",
                        "<a>&amp;'\"", "tab\tand\nline", "größe", "100%"])

        def listed():
            first, second = ([entry["Key"] for entry in call(Bucket=self.bucket).get("Contents", [])]
                             for call in (boto.list_objects, boto.list_objects_v2))
            self.assertEqual(first, second)
            return first
        for name in names:
            boto.put_object(Bucket=self.bucket, Key=name, Body=name.encode())
        self.assertEqual(listed(), names)
        self.assertEqual(self.s3.get(self.bucket).ok().all("Contents/Key"), names)
        for name in names:
            boto.copy_object(Bucket=self.bucket, Key=f"new/{name}", CopySource={"Bucket": self.bucket, "Key": name})
        deleted = boto.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": name} for name in names]})
        self.assertEqual([entry["Key"] for entry in deleted["Deleted"]], names)
        self.assertEqual(listed(), [f"new/{name}" for name in names])
        self.assertEqual([self.s3.read(self.path(key)).decode() for key in listed()], names)

    def test_content_that_is_already_compressed(self):
        data = DATA[:5000]
        self.s3.put(self.path("plain"), data, headers={"content-encoding": "br"}).ok()
        upload = self.s3.begin(self.path("parts"), {"content-encoding": "zstd"})
        self.s3.put_part(self.path("parts"), upload, 1, data).ok()
        self.s3.complete(self.path("parts"), upload, [(1, hashlib.md5(data).hexdigest())]).ok()
        request = self.s3.sign("PUT", self.path("wrapped"), [], payload="STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
                               headers={"content-encoding": "aws-chunked,gzip", "x-amz-decoded-content-length": 5000})
        request.body = aws_chunked(data, 8192, request.signer)
        request.headers["content-length"] = len(request.body)
        self.s3.send(request).ok()
        for key, encoding in (("plain", "br"), ("parts", "zstd"), ("wrapped", "gzip")):
            for method, body in (("GET", data), ("HEAD", b"")):
                answer = self.s3.request(method, self.path(key), headers={"accept-encoding": "identity"}).ok()
                self.assertEqual((answer.headers["content-encoding"], answer.body), (encoding, body))

    def test_folders_that_are_empty_objects(self):
        def folders():
            return self.s3.get(self.bucket, query={"delimiter": "/"}).ok().all("CommonPrefixes/Prefix")
        folder = "out/_temporary/0/"
        self.s3.put(self.path(folder)).ok()
        self.assertEqual([self.s3.head(self.path(key)).status for key in (folder, folder[:-1], "out", "out/")],
                         [200, 404, 404, 404])
        self.assertEqual((self.s3.keys(self.bucket, prefix=folder, delimiter="/"), folders()), ([folder], ["out/"]))
        self.s3.delete(self.path(folder)).ok()
        self.assertEqual((self.s3.keys(self.bucket), folders()), ([], []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
