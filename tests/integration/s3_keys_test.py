#!/usr/bin/env python3
"""The rights of access keys, and the flags for TLS, region and domain."""

import random
import unittest

import needs
from s3_client import MIB, UNSIGNED, receive
from s3_cluster import STEADY_MS, S3Case, S3Cluster

needs.program("openssl", "openssl")

DENIED = "403 AccessDenied"
DATA = random.Random(1).randbytes(20 * MIB)


def setUpModule():
    S3Case.cluster = unittest.enterModuleContext(
        S3Cluster(tls=True, extra=["--s3-domain=s3.test"], election_ms=STEADY_MS))


class Rights(S3Case):
    def setUp(self):
        super().setUp()
        self.upload = self.s3.begin(self.path("secret"))
        self.etag = self.s3.put_part(self.path("secret"), self.upload, 1, b"part").ok().headers["etag"]
        for key in ("secret", "shared/a"):
            self.s3.put(self.path(key), b"old").ok()

    def tearDown(self):
        self.assertEqual(self.s3.read(self.path("secret")), b"old")

    def client(self, *flags):
        return self.cluster.client(self.cluster.members[1], self.cluster.add_key(self.bucket, *flags))

    def check_cannot_read(self, client):
        path = self.path("secret")
        for answer in (client.get(path), client.get(self.path("none")), client.get(path, query={"acl": ""}),
                       client.get(path, query={"uploadId": self.upload}), client.send(client.presign("GET", path))):
            self.expect(DENIED, answer)
        self.expect("403", client.head(path))
        for query in ({}, {"list-type": 2}, {"versions": ""}, {"uploads": ""}):
            self.assertNotIn(b"secret", client.get(self.bucket, query=query).body, query)

    def check_cannot_write(self, client):
        path = self.path("secret")
        for answer in (client.put(path, b"new"), client.put(path, DATA[:MIB]), client.delete(path),
                       client.put(path, b"new", headers={"x-amz-write-offset-bytes": 3}),
                       client.copy(self.path("shared/a"), path), client.request("POST", path, query={"uploads": ""}),
                       client.put_part(path, self.upload, 1, b"new"),
                       client.complete(path, self.upload, [(1, self.etag)]),
                       client.delete(path, query={"uploadId": self.upload}), client.delete(self.bucket)):
            self.expect(DENIED, answer)
        self.assertIn(b"<Code>AccessDenied<", client.delete_keys(self.bucket, ["secret"]).body)

    def check_cannot_copy(self, client, target):
        """A key must not get at an object by way of one that it may read."""
        self.expect(DENIED, client.copy(self.path("secret"), target))
        self.expect(DENIED, client.copy(self.path("secret"), target,
                                        query={"uploadId": client.begin(target), "partNumber": 1}))

    def test_a_key_that_only_reads(self):
        client = self.client("--read-only")
        self.assertEqual((client.read(self.path("secret")), client.keys(self.bucket)), (b"old", ["secret", "shared/a"]))
        self.check_cannot_write(client)
        self.expect(DENIED, client.put("new-bucket"))

    def test_a_key_for_another_bucket(self):
        own = self.bucket + "-own"
        self.s3.put(own).ok()
        client = self.client(f"--buckets={own}")
        client.put(f"{own}/k", b"v").ok()
        self.check_cannot_read(client)
        self.check_cannot_write(client)
        self.check_cannot_copy(client, f"{own}/copy")

    def test_a_key_for_a_prefix(self):
        client = self.client(f"--buckets={self.bucket}", "--prefixes=shared/")
        client.copy(self.path("shared/a"), self.path("shared/b")).ok()
        self.assertEqual(client.keys(self.bucket, prefix="shared/"), ["shared/a", "shared/b"])
        self.expect("404 NoSuchKey", client.get(self.path("shared/../secret")))
        self.check_cannot_read(client)
        self.check_cannot_write(client)
        self.check_cannot_copy(client, self.path("shared/copy"))

    def test_a_key_of_another_account(self):
        client = self.client("--account=others")
        self.expect("409 BucketAlreadyExists", client.put(self.bucket))
        client.put("of-others").ok()
        self.assertEqual(client.get("").ok().all("Buckets/Bucket/Name"), ["of-others"])
        self.check_cannot_read(client)
        self.check_cannot_write(client)
        self.check_cannot_copy(client, "of-others/copy")

    def test_a_removed_key_fails_at_once_even_within_an_upload(self):
        key = self.cluster.add_key("removed")
        clients = [self.cluster.client(member, key) for member in self.cluster.members]
        for client in clients:
            client.get(self.path("secret")).ok()
        with clients[0].connect() as connection:
            request = clients[0].sign("PUT", self.path("secret"), DATA[:MIB], headers={"expect": "100-continue"})
            connection.sendall(request.head())
            self.assertIn(b"100 Continue", connection.recv(4096))
            self.assertEqual(self.cluster.cairn("key", "rm", "removed").returncode, 0)
            for client in clients:
                self.expect("403 InvalidAccessKeyId", client.get(self.path("secret")))
            connection.sendall(request.body)
            self.expect("403 InvalidAccessKeyId", receive(connection))


class Flags(S3Case):
    def test_a_large_object_streams_over_tls(self):
        self.s3.put(self.path("k"), DATA, payload=UNSIGNED).ok()
        self.assertTrue(self.other.read(self.path("k")) == DATA)

    def test_the_host_may_name_the_bucket(self):
        self.s3.put("a/k", b"v", headers={"host": f"{self.bucket}.s3.test:9000"}).ok()
        self.assertEqual(self.s3.get(self.path("a/k"), headers={"host": "s3.test"}).ok().body, b"v")
        self.assertEqual(self.s3.get("", headers={"host": f"{self.bucket}.s3.test"}).ok().all("Contents/Key"), ["a/k"])

    def test_a_quota_refuses_writes_until_there_is_room(self):
        self.assertEqual(self.cluster.cairn("bucket", "quota", self.bucket, "1MiB").returncode, 0)
        self.s3.put(self.path("a"), DATA[:MIB - 5]).ok()
        self.expect("403 QuotaExceeded", self.other.put(self.path("b"), b"123456"))
        self.expect("403 QuotaExceeded", self.other.copy(self.path("a"), self.path("b")))
        self.s3.delete(self.path("a")).ok()
        self.expect("200", self.other.put(self.path("b"), b"123456"))

    def test_one_member_with_a_region(self):
        with S3Cluster(size=1, extra=["--s3-region=moon"], production=True) as cluster:
            answer = cluster.client().put("photos")
            self.expect("400 AuthorizationHeaderMalformed", answer)
            self.assertEqual(answer.one("Region"), "moon")
            client = cluster.client(region="moon")
            client.put("photos").ok()
            client.put("photos/k", DATA[:MIB]).ok()
            self.assertTrue(client.read("photos/k") == DATA[:MIB])


if __name__ == "__main__":
    unittest.main(verbosity=2)
