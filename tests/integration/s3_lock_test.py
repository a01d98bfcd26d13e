#!/usr/bin/env python3
"""Object lock, and all that could remove a locked version."""

import datetime
import random
import shutil
import unittest

from cluster import wait_for
from s3_cluster import STEADY_MS, S3Case, S3Cluster
from s3_imports import FAR, LOCKED, configure, lock_rule, retain, run_with_key, versioning, versions_of

PRODUCTION = True
BYPASS = {"x-amz-bypass-governance-retention": "true"}
HOLD = {"x-amz-object-lock-legal-hold": "ON"}
DENIED = "403 AccessDenied"


def version_in(answer):
    return {"versionId": answer.ok().headers["x-amz-version-id"]}


class Locks(S3Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(S3Cluster(size=1, election_ms=STEADY_MS, extra=["--s3-lifecycle-day=1s"]))

    def setUp(self):
        super().setUp()
        self.plain, self.bucket = self.bucket, f"locked-{self.bucket}"
        self.s3.put(self.bucket, headers=LOCKED).ok()
        self.key = self.path("k")

    def set_retention(self, mode, date, headers=None):
        text = f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{date}</RetainUntilDate></Retention>"
        return self.s3.put(self.key, text.encode(), query={"retention": ""}, headers=headers)

    def test_it_needs_versioning_and_never_only_seems_to_work(self):
        self.expect("409 InvalidBucketState", configure(self.s3, self.bucket, "versioning", versioning("Suspended")))
        self.expect("409 InvalidBucketState", configure(self.s3, self.plain, "object-lock", lock_rule("COMPLIANCE")))
        self.expect("400 InvalidRequest", self.s3.put(self.plain, headers=LOCKED))
        self.expect("400 InvalidRequest", self.s3.put(f"{self.plain}/k", headers=HOLD))
        for date in ("2001-01-01T00:00:00Z", "tomorrow", ""):
            self.expect("400 InvalidArgument", self.s3.put(self.key, headers=retain("COMPLIANCE", date)), date)
        self.expect("501 NotImplemented", self.s3.put(self.key, b"x", headers={"x-cairn-append": "true"}))

    def test_compliance_can_only_be_prolonged(self):
        version = version_in(self.s3.put(self.key, b"kept", headers=retain("COMPLIANCE")))
        for mode, date in (("COMPLIANCE", "2090-01-01T00:00:00Z"), ("GOVERNANCE", FAR), ("", "")):
            self.expect(DENIED, self.set_retention(mode, date, BYPASS))
        self.expect("200", self.set_retention("COMPLIANCE", "2101-01-01T01:00:00.1234567+01:00"))
        self.assertEqual(self.s3.get(self.key, query={"retention": ""}).one("RetainUntilDate"),
                         "2101-01-01T00:00:00.123Z")
        self.expect("204", self.s3.delete(self.key, query=version_in(self.s3.copy(
            self.key, self.key, {"x-amz-metadata-directive": "REPLACE"}))))
        self.expect("204", self.s3.delete(self.key))
        self.expect(DENIED, self.s3.delete(self.key, query=version, headers=BYPASS))
        named = f"<Delete><Object><Key>k</Key><VersionId>{version['versionId']}</VersionId></Object></Delete>"
        self.assertEqual(self.s3.post_delete(self.bucket, named.encode()).one("Error/Code"), "AccessDenied")
        self.assertIn("BucketNotEmpty", run_with_key(self.cluster, "bucket", "rm", self.bucket, "--yes").stderr)
        self.assertIn("has object lock", self.cluster.cairn("store", "rm", "files", "--yes").stderr)
        self.assertEqual(self.s3.get(self.key, query=version).body, b"kept")

    def test_governance_yields_to_the_header_with_its_right_but_a_hold_does_not(self):
        version = version_in(self.s3.put(self.key, headers={**retain("GOVERNANCE"), **HOLD}))
        self.expect(DENIED, self.s3.delete(self.key, query=version, headers=BYPASS))
        configure(self.s3, self.key, "legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>").ok()
        self.expect(DENIED, self.s3.delete(self.key, query=version))
        limited = self.cluster.client(key=self.cluster.add_key("limited", f"--buckets={self.bucket}", "--prefixes=k"))
        self.expect(DENIED, limited.delete(self.key, query=version, headers=BYPASS))
        self.expect("204", self.s3.delete(self.key, query=version, headers=BYPASS))

    def test_each_new_version_gets_the_default_and_keeps_it_in_a_restore(self):
        configure(self.s3, self.bucket, "object-lock", lock_rule("COMPLIANCE")).ok()
        upload = self.s3.begin(self.key)
        parts = [(1, self.s3.put_part(self.key, upload, 1, b"part").headers["etag"])]
        made = [self.s3.put(self.path("source")), self.s3.copy(self.path("source"), self.key),
                self.s3.complete(self.key, upload, parts)]
        file = self.cluster.folder / "backup"
        for words in (["backup", file], ["bucket", "create", "back", f"--from={file}", f"--from-bucket={self.bucket}"]):
            done = self.cluster.cairn(*words)
            self.assertEqual(done.returncode, 0, done.stderr)
        for bucket in (self.bucket, "back"):
            self.expect("409 InvalidBucketState", configure(self.s3, bucket, "versioning", versioning("Suspended")))
            for key, answer in zip(("source", "k", "k"), made):
                self.expect(DENIED, self.s3.delete(f"{bucket}/{key}", query=version_in(answer)))

    def test_a_rule_removes_a_version_only_after_its_lock(self):
        def put_briefly():
            soon = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)
            return self.s3.put(self.key, headers=retain("COMPLIANCE", soon.isoformat())).status == 200
        kept = [self.s3.put(self.key, headers=headers) for headers in (HOLD, retain("GOVERNANCE"))]
        wait_for(put_briefly, "a short retention is taken")
        kept.append(self.s3.put(self.key))
        configure(self.s3, self.bucket, "lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status>"
                  "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
                  "</Rule></LifecycleConfiguration>").ok()
        wait_for(lambda: len(versions_of(self.s3, self.bucket)) < 4, "the rule removes a version")
        for answer in kept:
            self.expect("200", self.s3.head(self.key, query=version_in(answer)))

    def test_a_repository_works_there_and_outlasts_its_deletion(self):
        def run(*words):
            done = run_with_key(self.cluster, *words, f"--repository=s3://{self.bucket}/r")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return done.stdout
        configure(self.s3, self.bucket, "object-lock", lock_rule("COMPLIANCE")).ok()
        with S3Cluster(size=1, election_ms=STEADY_MS) as saved:
            endpoints, body = f"--endpoints={saved.members[0].endpoint()}", random.Random(1).randbytes(100_000)
            saved.client().put("data").ok()
            for content in (body[::-1], body):
                saved.client().put("data/k", content).ok()
                run("backup", endpoints, "--full", "--plain")
            self.assertIn("frees no room", run("repository", "prune", "--keep=last=1", "--yes"))
            markers = {key: self.s3.delete(self.path(key)) for key in self.s3.keys(self.bucket)}
            for key, marker in markers.items():
                self.s3.delete(self.path(key), query=version_in(marker)).ok()
            run("repository", "check")
            run("bucket", "create", "again", "--from-bucket=data", endpoints)
            self.assertEqual(saved.client().read("again/k"), body)


class LostBytes(unittest.TestCase):
    def test_neither_drop_lost_nor_store_rm_ends_a_hold(self):
        with S3Cluster(size=1) as cluster:
            member, s3 = cluster.members[0], cluster.client()
            s3.put("held", headers=LOCKED).ok()
            s3.put("held/k", bytes(100_000), headers=HOLD).ok()
            member.kill()
            shutil.rmtree(member.disk)
            member.start()
            cluster.wait_serving()
            wait_for(lambda: "it is locked" in cluster.cairn("objects", "drop-lost", "--yes").stdout, "it is lost")
            self.assertEqual(s3.keys("held"), ["k"])
            configure(s3, "held/k", "legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>").ok()
            self.assertIn("dropped 1", cluster.cairn("objects", "drop-lost", "--yes").stdout)
            [marker] = versions_of(s3, "held")
            s3.delete("held/k", query={"versionId": marker["VersionId"]}).ok()
            s3.delete("held").ok()
            self.assertEqual(cluster.cairn("store", "rm", "files", "--yes").returncode, 0)


if __name__ == "__main__":
    unittest.main()
