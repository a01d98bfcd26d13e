#!/usr/bin/env python3
"""Bucket events, to webhooks and as streams. `./x engines` compares their records with MinIO's."""

import json
import ssl
import unittest

import needs
from certificates import Authority
from cluster import wait_for
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS, S3Case
from s3_events import Receiver, Stream, change_in_every_way, put_document, subscribe

needs.program("openssl", "openssl")

PRODUCTION = True
PUT, DELETE = "s3:ObjectCreated:Put", "s3:ObjectRemoved:Delete"


class Events(S3Case):
    @classmethod
    def setUpClass(cls):
        cluster = JobsCluster(size=1, workers=1, election_ms=STEADY_MS, extra=["--s3-lifecycle-day=1s"])
        cluster.members[0].extra.append(f"--audit-log={cluster.folder}/audit")
        cls.cluster = cls.enterClassContext(cluster)
        cluster.wait_shown("no webhook", "webhook", "rm", "none", "--yes", status=1)  # the format is agreed on

    def webhook(self, *arguments, status=0):
        done = self.cluster.cairn("webhook", *arguments)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def subscribed(self, *flags, **options):
        """The webhook has the name of the bucket."""
        receiver = self.enterContext(Receiver(**options))
        self.webhook("create", self.bucket, receiver.url, *flags)
        self.addCleanup(self.webhook, "rm", self.bucket, "--yes")
        subscribe(self.s3, self.bucket, self.bucket).ok()
        return receiver

    def test_each_kind_of_change_has_its_event(self):
        receiver = self.subscribed()
        self.s3.put("locked", headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
        subscribe(self.s3, "locked", self.bucket).ok()
        expected = list(change_in_every_way(self.s3, self.bucket, "locked"))
        for headers in ({"x-cairn-append": "true"}, {"x-amz-write-offset-bytes": 2}):
            self.s3.put(self.path("log"), b"a\n", headers=headers).ok()
        ran = self.cluster.job("run", "-input", f"s3://{self.path('log')}", "-output", f"s3://{self.path('out')}",
                               "-mapper", "cat", "-numReduceTasks", 0)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        put_document(self.s3, self.bucket, "lifecycle",
                     "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>empty</Prefix></Filter>"
                     "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>").ok()
        expected += [(PUT, self.path(key)) for key in ("log", "log", "out/part-00000", "out/_SUCCESS")]
        expected.append((DELETE, self.path("empty")))
        self.assertEqual(receiver.wait(len(expected)), expected)
        first = next(body for body in receiver.bodies if body["Key"] == expected[0][1])["Records"][0]["s3"]["object"]
        self.assertEqual((first["key"], first["size"], first["userMetadata"]["X-Amz-Meta-Two-Words"]),
                         ("a%2Fb+c%2B%C3%BC%26~.txt", 5, 'a "b"'))

    def test_rules_filter_and_end_with_their_bucket(self):
        def rules():
            return self.s3.get(self.bucket, query={"notification": ""}).ok()
        receiver = self.subscribed()
        for wrong in ({"webhook": "unknown"}, {"events": ["s3:Odd"]}, {"events": []}, {"infix": "x"},
                      {"prefix": "a*/b"}, {"suffix": ".c?v"}, {"suffix": "z*"}):
            self.assertEqual(subscribe(self.s3, self.bucket, **{"webhook": self.bucket, **wrong}).status, 400, wrong)
        subscribe(self.s3, self.bucket, self.bucket, [DELETE, "s3:ObjectAccessed:*"], Prefix="a*", suffix="*z").ok()
        self.assertEqual(rules().all("QueueConfiguration/Filter/S3Key/FilterRule/Value"), ["a", "z"])
        receiver.status = 500
        for key in ("a", "z", "a-z"):
            self.s3.put(self.path(key)).ok()
        self.s3.delete_keys(self.bucket, ["a", "z", "a-z"]).ok()
        self.s3.delete(self.bucket).ok()
        receiver.status = 200
        self.assertEqual(receiver.wait(1), [(DELETE, self.path("a-z"))])
        self.s3.put(self.bucket).ok()
        self.assertEqual(rules().all("QueueConfiguration/Queue"), [])

    def test_a_failing_receiver_shows_and_then_refuses_changes(self):
        receiver = self.subscribed("--queue-limit=2", status=400)
        self.assertEqual([self.s3.put(self.path(key)).status for key in "abc"], [200, 200, 503])
        self.cluster.wait_status(r"does\s+not\s+get\s+its\s+events.*get\s+503.*status\s+400")
        self.webhook("skip", self.bucket, "--yes")
        self.s3.put(self.path("d")).ok()
        shown = json.loads(self.webhook("status", self.bucket, "--json"))
        self.assertEqual((shown["waiting"], shown["dropped"]), (2, 1))
        receiver = self.enterContext(Receiver())
        self.webhook("create", self.bucket, receiver.url)
        self.assertEqual(receiver.wait(2), [(PUT, self.path("b")), (PUT, self.path("d"))])

    def test_https_needs_a_known_ca_and_secrets_stay_hidden(self):
        authority = Authority(self.cluster.folder / "receiver")
        authority.sign("hook")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.path("hook.pem"), authority.path("hook.key"))
        receiver = self.subscribed(tls=context)
        self.s3.put(self.path("k")).ok()
        self.cluster.wait_status(rf"webhook\s+{self.bucket}\s.*certificate")
        (self.cluster.folder / "token").write_text("hidden-token\n")
        self.webhook("create", self.bucket, f"{receiver.url}?code=hidden-code",
                     f"--token-file={self.cluster.folder}/token", f"--receiver-ca={authority.path('ca.pem')}")
        receiver.wait(1)
        self.assertEqual(receiver.last_head, ("/hook?code=hidden-code", "application/json", "Bearer hidden-token"))

        def audit():
            return "".join(path.read_text() for path in (self.cluster.folder / "audit").iterdir())
        line = f'"set_webhook":{{"name":"{self.bucket}"'
        wait_for(lambda: audit().count(line) == 2, "both changes are audited", explain=audit)
        refusal = self.webhook("create", "other", receiver.url.replace("//", "//me:hidden-password@"), status=2)
        self.assertNotIn("hidden-", self.webhook("ls") + audit() + self.cluster.logs(1000) + refusal)

    def test_a_stream_shows_what_its_key_may_list_and_ends_with_it(self):
        key = self.cluster.add_key("watcher", "--read-only", f"--buckets={self.bucket}", "--prefixes=own/")
        watcher = self.cluster.client(key=key)
        for bucket in (self.bucket, ""):
            with Stream(watcher, bucket) as whole:
                self.assertEqual(whole.response.status, 403)
        tenant = self.cluster.client(key=self.cluster.add_key("tenant", "--account=tenant"))
        own = self.enterContext(Stream(watcher, self.bucket, prefix="own/*"))
        with Stream(watcher, self.bucket, prefix="own/*/a") as pattern:
            self.assertEqual(pattern.response.status, 400)
        of_tenant = self.enterContext(Stream(tenant, "", [DELETE, PUT]))
        for name in ("foreign", "own/a b"):
            self.s3.put(self.path(name)).ok()
        for path in ("tenant", "tenant/k"):
            tenant.put(path).ok()
        self.assertEqual((own.next_key(), of_tenant.next_key()), ("own/a b", "k"))
        self.assertEqual(self.cluster.cairn("key", "rm", "watcher").returncode, 0)
        self.s3.put(self.path("own/later")).ok()
        self.assertIsNone(own.next())

    def test_a_policy_binds_an_open_stream(self):
        def deny_and_put(action, resource):
            statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{resource}"}
            policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
            put_document(self.s3, self.bucket, "policy", policy).ok()
            self.s3.put(self.path("k")).ok()
        with Stream(self.s3, self.bucket) as stream:
            deny_and_put("s3:GetObject", self.path("other"))
            self.assertIn("userMetadata", stream.next()["s3"]["object"])
            deny_and_put("s3:GetObject", self.path("k"))
            self.assertNotIn("userMetadata", stream.next()["s3"]["object"])
            deny_and_put("s3:ListBucket", self.bucket)
            self.assertIsNone(stream.next())


if __name__ == "__main__":
    unittest.main()
