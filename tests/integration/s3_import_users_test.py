#!/usr/bin/env python3
"""`cairn import-s3 users`, with exports that are built here. s3_minio_users.py does the same with a real MinIO."""

import json
import pathlib
import tempfile
import unittest
import zipfile

from cluster import run_cairn
from minio_users import (ACCOUNTS, BUILT_IN, DISABLED, EXPIRING, GROUPS, POLICIES, USERS, allow, fill, is_allowed,
                         key_of, policy, translate_users)
from s3_cluster import STEADY_MS, S3Cluster

# The calls of each key that MinIO allows, and some that it refuses.
EXPECTED = {
    "app": ("GetObject uploads/a, PutObject uploads/a, DeleteObjectVersion uploads/a, ListVersions uploads, "
            "ListBuckets uploads",
            "PutBucketPolicy uploads, PutBucketVersioning uploads, DeleteBucketLifecycle uploads, "
            "PutObjectTagging uploads/a, GetObjectAttributes uploads/a, GetBucket-notification uploads, "
            "GetObject private/a, ListBuckets private"),
    "owner": ("PutBucketVersioning uploads, GetBucket-policy uploads", "GetObject private/a, CreateBucket logs-new"),
    "careful": ("DeleteObject uploads/a, GetObjectAttributes uploads/a, PutBucketTagging uploads",
                "DeleteObjectVersion uploads/a, GetObjectVersion uploads/secret/a, CopyObject uploads/a"),
    "anna": ("PutObject shared/home/anna/a, ListAnna shared", "GetObject shared/home/bert/a, ListObjects shared"),
    "bert": ("GetObject shared/home/bert/a, PutObject uploads/a", "ListAnna shared, GetObject uploads/secret/a"),
    "viewer": ("GetObject private/a, GetMissing uploads/none, ListBuckets private",
               "ListObjects private, PutObject private/a"),
    "dropper": ("PutObject private/a", "GetObject private/a, DeleteObjects private/a, ListBuckets any"),
    "admin": ("CreateLockedBucket logs-new", ""),
    "auditor": ("ListObjects logs-a, GetObject uploads/a.jpg", "GetObject uploads/a, ListObjects private"),
    "local": ("GetObject uploads/a", "GetObject private/a"),
    "builder": ("CreateBucket logs-new, ListBuckets any",
                "CreateLockedBucket logs-new, DeleteBucket private, GetObject logs-a/a"),
    "root": ("GetObject uploads/a", "GetObject private/a"),
    "app-copy": ("PutObject uploads/a", "PutObjectTagging uploads/a"),
    "app-narrow": ("GetObject uploads/a", "PutObject uploads/a, PutObjectTagging uploads/a, GetObject private/a"),
    "owner-narrow": ("PutObject uploads/a", "PutBucketVersioning uploads"),
    "top-copy": ("PutBucketTagging private", ""), "top-narrow": ("GetObject uploads/a", "GetObject private/a"),
    **dict.fromkeys(("idle", "paused", "gone", "gone-copy", "app-off"), ("", "GetObject uploads/a, ListBuckets any"))}


def write_export(path):
    """As MinIO of January 2025 writes it."""
    def status(name, on="enabled", off="disabled"):
        return off if name in DISABLED else on
    files = {
        "policies": {**BUILT_IN, **POLICIES},
        "users": {name: {"secretKey": key_of(name).secret, "status": status(name)} for name in USERS},
        "groups": {name: {"version": 1, "status": status(name), "members": members.split()}
                   for name, (_, members) in GROUPS.items()},
        "svcaccts": {name: {"parent": parent, "accessKey": name, "secretKey": key_of(name).secret, "groups": None,
                            "claims": {"parent": parent, "sa-policy": f"{'embedded' if own else 'inherited'}-policy"},
                            "sessionPolicy": own, "status": status(name, "on", "off"),
                            "expiration": f"{2100 if name in EXPIRING else 1970}-01-01T00:00:00Z"}
                     for name, (parent, own) in ACCOUNTS.items()},
        "user_mappings": {name: {"version": 0, "policy": names} for name, names in USERS.items() if names},
        "group_mappings": {name: {"version": 0, "policy": names} for name, (names, _) in GROUPS.items()},
        "stsuser_mappings": {"uid=ida,dc=example": {"version": 0, "policy": "readonly"}}}
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(f"iam-assets/{name}.json", json.dumps(content))
    return path


class ImportUsers(unittest.TestCase):
    def test_keys_may_do_what_they_did(self):
        cluster = self.enterContext(S3Cluster(1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"]))
        root = cluster.client()
        fill(root)
        told, apply = translate_users(cluster, write_export(cluster.folder / "export.zip"))

        def as_root(*words):
            done = cluster.change_users(*words, "--user=root:secret")
            self.assertEqual(done.returncode, 0, done.stderr)
        # One would get MinIO's permissions, and one would give its own to MinIO's keys.
        as_root("add", "dropper", f"--new-password-file={cluster.folder / 'password'}")
        as_root("grant", "role:staff", "readwrite", "bucket:private")
        self.assertRegex(apply(status=1), 'a different role "staff" and user "dropper".*Nothing was changed')
        for name in ("dropper", "role:staff"):
            as_root("rm", name, "--yes")
        apply()
        for text in ('"gone" is left out', '"gone-copy" is left out', '"app-ending" is left out', "disabled group",
                     "DateLessThan aws:CurrentTime", "admin:*", "uid=ida"):
            self.assertIn(text, told)
        self.assertNotIn("$ecret", told + (cluster.folder / "users/users.yml").read_text())
        self.assertEqual((cluster.folder / "users/secrets/app.txt").stat().st_mode & 0o777, 0o600)
        self.assertNotRegex(apply(), "create|update|grant")
        for name, lists in EXPECTED.items():
            s3 = cluster.client(key=key_of(name))
            for wanted, calls in zip((True, False), lists):
                for call in filter(None, calls.split(", ")):
                    self.assertEqual(is_allowed(s3, root, call), wanted, f"{name} {call}")

        viewer = cluster.client(key=key_of("viewer"))
        temporary = cluster.client(key=viewer.send(viewer.sts(Policy=json.dumps(policy(allow("*", "*")))))
                                   .temporary_key())
        self.assertEqual([temporary.get(path).status for path in ("private/a", "private")], [200, 403])
        self.assertIn(b"a key with a policy may not use jobs", viewer.get("_cairn/jobs").body)
        # The user itself may list, so the key's secret must be no login.
        self.assertEqual(cluster.cairn("key", "create", "wider", f"--user=viewer:{viewer.key.secret}").returncode, 1)
        self.assertRegex(cluster.cairn("user", "ls", "--user=root:secret").stdout,
                         r"\napp +- +objects bucket:uploads *\n")
        self.assertRegex(cluster.cairn("key", "ls", "--user=root:secret").stdout,
                         r"\napp .* write,policy +uploads/\* +app\b")

    def test_a_wrong_file_writes_nothing(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        whole, out = write_export(folder / "export.zip").read_bytes(), folder / "out"
        with zipfile.ZipFile(folder / "buckets.zip", "w") as archive:
            archive.writestr("photos/quota.json", "{}")
        for content, text in ((whole[:-40], "incomplete"), (whole[:80] + b"spoilt" + whole[86:], "damaged"),
                              (b'{"a": 1}\n', "zip archive"), ((folder / "buckets.zip").read_bytes(), "no users.json")):
            (folder / "wrong").write_bytes(content)
            done = run_cairn("import-s3", "users", str(folder / "wrong"), str(out))
            self.assertIn(text, done.stderr)
            self.assertEqual((done.returncode, out.exists()), (1, False))
        with zipfile.ZipFile(folder / "export.zip") as archive:
            archive.extractall(folder / "unpacked")
        for status, text in ((0, "name it in --root-user"), (2, "exists already")):
            done = run_cairn("import-s3", "users", str(folder / "unpacked"), str(out))
            self.assertIn(text, done.stderr)
            self.assertEqual(done.returncode, status)


if __name__ == "__main__":
    unittest.main()
