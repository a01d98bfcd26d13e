#!/usr/bin/env python3
"""`cairn import-s3`, from another Cairn. s3_minio.py imports from MinIO."""

import unittest

from s3_client import Key
from s3_cluster import STEADY_MS, S3Cluster
from s3_imports import LOCKED, import_through_kills, retain, run_with_key


class Import(unittest.TestCase):
    def setUp(self):
        self.source, self.target = (self.enterContext(S3Cluster(size=1, election_ms=STEADY_MS)) for _ in range(2))

    def expect(self, status, text, *words, key=None):
        done = run_with_key(self.target, "import-s3", *words, source_key=key or self.source.key)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)

    def test_it_is_equal_after_kills_and_writes(self):
        import_through_kills(self.source.client(), self.target)

    def test_bad_input_and_giving_up(self):
        url, there, here = self.source.url(), self.source.client(), self.target.client()
        for s3, bucket in ((there, "both"), (here, "both"), (there, "logs")):
            s3.put(bucket).ok()
        here.put("both/own", b"own").ok()
        there.put("trial", headers=LOCKED).ok()
        there.put("trial/k", headers=retain("COMPLIANCE")).ok()
        for line in (b"one\n", b"two\n"):  # its ETag is no MD5
            there.put("logs/k", line, headers={"x-cairn-append": "true"}).ok()

        self.expect(2, "buckets after it", f"{url}/logs")
        self.expect(2, "--skip takes", url, "--skip=locks")
        self.expect(1, "set SOURCE_AWS_ACCESS_KEY_ID", url, key=Key("", ""))
        self.expect(1, "SignatureDoesNotMatch", url, key=Key(self.source.key.id, "wrong"))
        self.expect(1, "the source has no bucket", url, "typo")
        self.expect(1, "both: it exists here", "finish", url)
        self.assertEqual(self.target.cairn("bucket", "ls").stdout.count("importing"), 2)
        self.expect(0, "logs: equal", url, "logs", "--compare-bytes")
        self.assertEqual(here.head("logs/k").headers["etag"], there.head("logs/k").headers["etag"])

        there.delete("logs/k").ok()
        there.delete("logs").ok()
        self.expect(1, "no longer has it", url, "logs")
        there.put("logs").ok()
        self.expect(1, "has made it anew", url, "logs")
        self.source.members[0].kill()
        self.expect(0, "logs: finished", "keep", url, "logs", "--yes")
        self.expect(0, "trial: removed", "rm", url, "--yes")
        here.put("logs/k", b"three\n", headers={"x-cairn-append": "true"}).ok()
        self.assertEqual((here.read("logs/k"), here.read("both/own"), here.head("trial").status),
                         (b"one\ntwo\nthree\n", b"own", 404))


if __name__ == "__main__":
    unittest.main()
