#!/usr/bin/env python3
"""Records whose bytes are gone (docs/operating/disks.md, "Lost bytes")."""

import os
import random
import shutil
import subprocess
import unittest

import mounts
import needs
from cluster import PATIENCE_S, wait_for
from mounts import MountCluster
from s3_cluster import S3Cluster, aws_environment

needs.program("rclone", "/usr/bin/rclone")

PRODUCTION = True
HINDRANCE = mounts.isolate()
QUICK_TRASH = ["--objects-trash-time=100ms"]
BODY = random.Random(1).randbytes(300_000)
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def sync(cluster, source, target):
    remote = {"RCLONE_CONFIG_C_TYPE": "s3", "RCLONE_CONFIG_C_PROVIDER": "Other", "RCLONE_CONFIG_C_ENV_AUTH": "true",
              "RCLONE_CONFIG_C_ENDPOINT": cluster.url(), "SSL_CERT_FILE": cluster.authority.path("ca.pem")}
    return subprocess.run(["/usr/bin/rclone", "sync", "--retries=1", "--low-level-retries=1", source, target],
                          env={**aws_environment(cluster.key, cluster.folder), **remote}, capture_output=True,
                          timeout=PATIENCE_S, check=False).returncode


def put_huge(s3, path):
    """250 MB, whose parts share their bytes."""
    s3.put(path, bytes(10_000_000)).ok()
    upload = s3.begin(path)
    copies = {n: s3.copy(path, path, query={"uploadId": upload, "partNumber": str(n)}).ok() for n in range(1, 26)}
    s3.complete(path, upload, [(n, answer.one("ETag")) for n, answer in copies.items()]).ok()


class LostBytes(unittest.TestCase):
    def drop(self, cluster, *flags, status=0):
        """Returns the lines that name something, without their numbers of bytes."""
        told = cluster.cairn("objects", "drop-lost", *flags)
        self.assertEqual(told.returncode, status, told.stdout + told.stderr)
        rows = [line.split("\t") for line in told.stdout.splitlines() if "\t" in line]
        return sorted(f"{row[0]} {row[2]}" for row in rows)

    def test_objects_are_away_then_lost_then_sent_again_or_dropped(self):
        with S3Cluster(size=1, extra=QUICK_TRASH) as cluster:
            member, s3, mirror = cluster.members[0], cluster.client(), cluster.folder / "mirror"
            for bucket in ("mirrored", "plain", "versions", "huge"):
                s3.put(bucket).ok()
            s3.put("versions", VERSIONING, query={"versioning": ""}).ok()
            for path, body in (("mirrored/a", BODY), ("plain/large", BODY), ("plain/small", b"small"),
                               ("versions/new", b"old"), ("versions/new", BODY),
                               ("versions/old", BODY), ("versions/old", b"new")):
                s3.put(path, body).ok()
            s3.put_part("plain/open", s3.begin("plain/open"), 1, BODY)
            put_huge(s3, "huge/a")
            self.assertEqual(sync(cluster, "c:mirrored", mirror), 0)
            wait_for(lambda: cluster.cairn("objects", "drop-lost", "--yes").stdout.startswith("dropped 0"),
                     "the new store has format version 5")
            listed = s3.get("mirrored").body

            member.kill()
            member.extra.append(f"--disk={cluster.folder}/new")
            member.start()
            cluster.wait_serving()
            cluster.wait_objects(lambda o: o["extents_without_good_copy"] and not o["counting"], "the disk is away")
            self.assertEqual((s3.head("mirrored/a").status, s3.get("mirrored").body), (503, listed))
            self.assertEqual((s3.head("huge/a").status, s3.get("huge").status), (200, 200))
            self.assertEqual({line.split()[0] for line in self.drop(cluster, "--yes", status=1)}, {"unreachable"})
            cluster.wait_status("repository.*cairn objects drop-lost")
            self.assertIn("--force", cluster.cairn("disk", "rm", member.name, member.disk).stderr)
            self.assertEqual(cluster.cairn("disk", "rm", member.name, member.disk, "--force").returncode, 0)

            wait_for(lambda: s3.head("mirrored/a").status == 500, "HEAD shows the loss")
            self.assertIn(b"are lost", s3.copy("mirrored/a", "plain/copy").body)
            self.assertRegex(s3.get("mirrored").body.decode(), "1970-01-01.*0{32}")
            self.assertEqual((s3.head("huge/a").status, s3.get("huge").status), (500, 500))
            s3.delete("huge/a").ok()
            self.assertNotEqual(sync(cluster, "c:mirrored", mirror), 0)
            self.assertEqual(sync(cluster, mirror, "c:mirrored"), 0)
            self.assertEqual(s3.read("mirrored/a"), BODY)

            self.assertEqual(self.drop(cluster, "--dry-run", "--yes"), self.drop(cluster, status=1))
            self.assertEqual(self.drop(cluster, "--yes"), [
                f"dropped s3://{path}" for path in ("plain/large", "plain/open", "versions/new", "versions/old")])
            self.assertEqual((s3.keys("plain"), s3.keys("versions")), (["small"], ["old"]))
            self.assertEqual(s3.get("versions", query={"versions": ""}).body.count(b"<Version>"), 2)

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_lost_files_are_dropped_under_a_mount(self):
        with MountCluster(size=1, extra=QUICK_TRASH) as cluster:
            member = cluster.members[0]
            cluster.fs("create", "home")
            mount = cluster.mount("home")
            (mount / "a/b").mkdir(parents=True)
            for name in ("a/b/lost", "again"):
                (mount / name).write_bytes(BODY)
            os.link(mount / "a/b/lost", mount / "link")
            self.assertEqual(mount.unmount(), 0)
            member.kill()
            shutil.rmtree(member.disk)
            member.start()
            mount = cluster.mount("home")
            wait_for(lambda: "no good copy" in cluster.cairn("status").stdout, "the status shows the loss")
            self.assertEqual(self.drop(cluster, "--dry-run"),
                             ["lost home:/a/b/lost", "lost home:/again", "lost home:/link"])
            self.assertEqual(os.listdir(mount / "a/b"), ["lost"])
            (mount / "again").write_bytes(BODY)
            wait_for(lambda: cluster.cairn("objects", "drop-lost", "--yes").returncode == 0, "the mount lets go")
            self.assertEqual((sorted(os.listdir(mount.path)), os.listdir(mount / "a/b")), (["a", "again"], []))
            self.assertEqual((mount / "again").read_bytes(), BODY)
            self.assertEqual(mount.unmount(), 0)
            wait_for(lambda: cluster.cairn("fs", "fsck", "home").returncode == 0, "the file system is sound")


if __name__ == "__main__":
    unittest.main(verbosity=2)
