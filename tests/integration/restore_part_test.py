#!/usr/bin/env python3
"""One bucket or store comes back from a backup into a running cluster, under a new name."""

import contextlib
import json
import random
import select
import socket
import unittest
import uuid

import needs
from cluster import BINARY, PATIENCE_S, Lines
from contents import EVERYTHING, encoded, text
from s3_cluster import STEADY_MS, S3Cluster

needs.modules("python3-boto3", "boto3")

import saved_buckets
from s3_boto import boto_client


def pass_on(source, target):
    """Returns how many bytes. 0: the connection has ended."""
    try:
        target.sendall(data := source.recv(1 << 16))
    except ConnectionError:
        return 0
    return len(data)


def kill_after(size, member, *arguments):
    """Runs a command through a proxy, and kills it when it has sent so many bytes."""
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        command = stack.enter_context(Lines(
            [BINARY, *arguments, f"--endpoints=127.0.0.1:{listener.getsockname()[1]}", "--command-timeout=60s"], {}))
        other_end, clients = {}, set()
        while size > 0:
            ready = select.select([listener, *other_end], [], [], PATIENCE_S)[0]
            assert ready, command.lines
            if ready[0] is listener:
                client = stack.enter_context(listener.accept()[0])
                server = stack.enter_context(socket.create_connection(member.client.split(":")))
                other_end.update({client: server, server: client})
                clients.add(client)
            elif count := pass_on(ready[0], other_end[ready[0]]):
                size -= count if ready[0] in clients else 0
            else:  # the command connects again after a passing error
                for end in (ready[0], other_end[ready[0]]):
                    other_end.pop(end).close()


class Parts(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(S3Cluster(size=1, election_ms=STEADY_MS))
        cls.member = cls.cluster.members[0]
        cls.s3 = cls.enterClassContext(boto_client(cls.cluster.url(), cls.cluster.key))
        saved_buckets.fill(cls.s3, "old")

    def cairn(self, *arguments, status=0, cluster=None):
        done = (cluster or self.cluster).cairn(*arguments)
        self.assertEqual(done.returncode, status, done)
        return done.stdout + done.stderr

    def backup(self, *flags):
        file = self.cluster.folder / self.id()
        self.cairn("backup", file, *flags)
        return f"--from={file}"

    def status(self, bucket):
        return {**json.loads(self.cairn("bucket", "status", bucket, "--json")), "bucket": "", "created": ""}

    def call(self, store, path, request_id=None, **request):
        once = {"cairn-request-id": request_id} if request_id else {}
        return self.member.post(f"/v3/{path}", request, {"cairn-store": store, **once})

    def test_a_killed_restore_goes_on_and_ends_equal(self):
        self.cairn("bucket", "quota", "old", "1MiB")
        create = "bucket", "create", "new", self.backup(), "--from-bucket=old"
        kill_after(3 << 20, self.member, *create)
        self.assertEqual(self.status("new")["state"], "restoring")
        for path in ("new", "new/a"):
            self.assertEqual(self.cluster.client().get(path).status, 409)
        self.assertIn("another restore", self.cairn(*create, "--prefix=a", status=1))
        self.member.kill()
        self.member.start()
        self.cluster.wait_whole()
        self.cairn(*create)
        self.assertEqual(saved_buckets.contents(self.s3, "new"), saved_buckets.contents(self.s3, "old"))
        self.assertEqual(self.status("new"), self.status("old"))
        self.assertIn("exists already", self.cairn(*create, status=1))
        self.cairn("objects", "check")

    def test_a_restore_is_given_up(self):
        kill_after(3 << 20, self.member, "bucket", "create", "half", self.backup(), "--from-bucket=old")
        self.assertIn('at the key "b/parts"', self.cairn("bucket", "unlock", "half", "--yes"))
        self.assertEqual(self.cluster.client().keys("half"), self.cluster.client().keys("old")[:-1])
        self.cairn("bucket", "unlock", "old", "--yes", status=1)

    def test_a_deny_comes_back_under_the_new_name_and_an_allow_does_not(self):
        def statement(effect, *resources):
            return {"Effect": effect, "Principal": "*", "Action": "s3:GetObject",
                    "Resource": [f"arn:aws:s3:::{each}" for each in resources]}
        client, keys = self.cluster.client(), ("open", "secret", "a/deep")
        policies = {"guarded": [statement("Allow", "guarded/*"), statement("Deny", "guarded/secret", "gu*/deep")],
                    "odd": statement("Deny", "*dd/secret")}
        for bucket, statements in policies.items():
            client.put(bucket).ok()
            self.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
        for key in keys:
            client.put(f"guarded/{key}", b"1").ok()
        backup = self.backup()
        self.cairn("bucket", "create", "renamed", backup, "--from-bucket=guarded")
        self.assertEqual([client.get(f"renamed/{key}").status for key in keys], [200, 403, 403])
        self.assertEqual(json.loads(self.s3.get_bucket_policy(Bucket="renamed")["Policy"]),
                         {"Statement": [statement("Deny", "renamed/secret", "renamed*/deep")]})
        self.assertIn("stays locked", self.cairn("bucket", "create", "even", backup, "--from-bucket=odd", status=1))
        self.assertEqual(client.get("even").status, 409)
        self.cairn("bucket", "unlock", "even", "--yes")

    def test_a_prefix_and_wrong_flags(self):
        create = "bucket", "create", "some", self.backup()
        self.assertRegex(self.cairn(*create, status=1), "it has .*old.*--from-bucket")
        self.assertIn("no key", self.cairn(*create, "--from-bucket=old", "--prefix=/a", status=1))
        self.assertIn("needs --from", self.cairn(*create[:3], "--prefix=a/", status=2))
        self.assertIn("bucket create", self.cairn("store", *create[1:], "--from-store=files", status=1))
        self.cairn(*create, "--from-bucket=old", "--prefix=a/")
        self.assertEqual(saved_buckets.contents(self.s3, "some"), saved_buckets.contents(self.s3, "old", "a/"))

    def test_many_objects_a_long_log_and_a_lifecycle_rule(self):
        client, bodies = self.cluster.client(), {f"{i:03}": random.randbytes(i * 9) for i in range(300)}
        client.put("logs").ok()
        for key, body in bodies.items():
            client.put(f"logs/{key}", body).ok()
        for body in list(bodies.values())[1:140]:
            client.put("logs/001", body, headers={"x-amz-write-offset-bytes": str(len(bodies["001"]))}).ok()
            bodies["001"] += body
        rule = {"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "0"}, "Expiration": {"Days": 9}}
        self.s3.put_bucket_lifecycle_configuration(Bucket="logs", LifecycleConfiguration={"Rules": [rule]})
        backup = self.backup()
        client.delete_keys("logs", list(bodies)).ok()
        client.delete("logs").ok()
        self.assertIn("rules are disabled", self.cairn("bucket", "create", "logs", backup))
        self.assertTrue({key: client.read(f"logs/{key}") for key in client.keys("logs")} == bodies)
        self.assertEqual(self.s3.get_bucket_lifecycle_configuration(Bucket="logs")["Rules"],
                         [{**rule, "Status": "Disabled"}])

    def test_another_cluster_gets_only_the_bytes_that_a_file_has(self):
        with S3Cluster(size=1, election_ms=STEADY_MS, production=True) as other:
            # A young cluster refuses it until its stores have the format version.
            other.wait_shown('(?s)left out "b/parts".*without 10 objects',
                             "bucket", "create", "old", self.backup("--without-bytes"), "--account=web", status=1)
            client = other.client(key=other.add_key("web", "--account=web"))
            self.assertEqual(client.get("old").status, 409)
            self.cairn("bucket", "unlock", "old", "--yes", cluster=other)
            self.assertEqual(client.keys("old"), ["a", "a/null-first", "b/größe +%"])
            self.cairn("bucket", "create", "whole", self.backup(), "--from-bucket=old", "--account=web", cluster=other)
            self.assertTrue(client.read("whole/b/parts") == self.cluster.client().read("old/b/parts"))

    def test_a_prefix_of_a_store_has_its_history_and_leases(self):
        def keys(store, **at):
            return self.call(store, "kv/range", **EVERYTHING, **at).get("kvs", [])

        self.cluster.ensure_created("store", "shop")
        self.call("shop", "lease/grant", ID=7, TTL=3600)
        names = [f"{first}/{rest}" for first in "abc" for rest in ("short", "long" * 50)]
        for lease in (0, 7):
            self.call("shop", "kv/txn", success=[{"request_put": {"key": encoded(n), "lease": lease}} for n in names])
        flags = self.backup(), "--from-store=shop"
        self.assertIn("no key", self.cairn("store", "create", "part", *flags, "--prefix=/b", status=1))
        # A split reads the history by revision.
        for store, *more in (["part"], ["split", "--sharded", "--split-at=b/m"]):
            self.cairn("store", "create", store, *flags, "--prefix=b/", *more)
            for at in (2, 3):
                self.assertEqual(keys(store, revision=at), keys("shop", revision=at)[2:4])
            self.assertCountEqual(map(text, self.call(store, "lease/timetolive", ID=7, keys=True)["keys"]), names[2:4])
            self.call(store, "lease/revoke", ID=7)
            self.assertEqual(keys(store), [])

    def test_a_sharded_store_keeps_its_request_ids(self):
        def write(store):
            for keys in ("a", "z", "by"):
                self.call(store, "kv/txn", ids[keys], success=[{"request_put": {"key": encoded(k)}} for k in keys])
            lease = self.call(store, "lease/grant", ids[""], TTL=3600)["ID"]
            return lease, self.call(store, "kv/range", **EVERYTHING)["kvs"]

        ids = {keys: str(uuid.uuid4()) for keys in ("", "a", "z", "by")}
        self.cluster.ensure_created("store", "wide", "--sharded", "--split-at=m")
        first, backup = write("wide"), self.backup()
        for store, *more in (["plain"], ["wider", "--sharded"]):
            self.cairn("store", "create", store, backup, "--from-store=wide", *more)
            self.assertEqual(write(store), first)


if __name__ == "__main__":
    unittest.main(verbosity=2)
