#!/usr/bin/env python3
"""On Btrfs too, the log's room is reserved: deletes go on when another program has filled the disk."""

import contextlib
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import needs
from cluster import Cluster, encode_json

needs.file("btrfs-progs", "/sbin/mkfs.btrfs")

PRODUCTION = True


class FullBtrfs(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-btrfs-")))
        image, self.disk = folder / "image", folder / "disk"
        self.disk.mkdir()
        with open(image, "wb") as file:
            file.truncate(400 << 20)
        subprocess.run(["/sbin/mkfs.btrfs", "--quiet", image], capture_output=True, check=True)
        mounted = subprocess.run(["mount", "-o", "loop", image, self.disk], capture_output=True, text=True, check=False)
        if mounted.returncode != 0:
            self.skipTest(f"Btrfs cannot be mounted here: {mounted.stderr.strip()}")
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.disk], check=False)

    def post_each(self, member, path, keys, **fields):
        login = member.log_in()
        with contextlib.closing(member.connect()) as connection:
            for key in keys:
                connection.request("POST", path, encode_json(key=key, **fields), login)
                answer = connection.getresponse()
                self.assertEqual(answer.status, 200, answer.read())

    def delete_on_a_full_disk(self, cluster):
        member, keys = cluster.members[0], [f"k{number}" for number in range(200)]
        self.post_each(member, "/v3/kv/put", ["k", *keys], value="v")
        # Btrfs finds some more room after a sync.
        for number in range(3):
            subprocess.run(["cp", "--sparse=never", "/dev/zero", self.disk / f"filler{number}"],
                           capture_output=True, check=False)
            subprocess.run(["sync", "--file-system", self.disk], check=False)
        self.post_each(member, "/v3/kv/deleterange", keys)
        self.assertEqual(cluster.get_prefix("k"), {"k": "v"})
        self.assertNotIn("the log has failed", member.log_text())

    def test_a_new_directory(self):
        cluster = Cluster(size=1)
        cluster.members[0].data_dir = self.disk / "data"
        with cluster:
            self.delete_on_a_full_disk(cluster)

    def test_a_directory_that_was_copied_there(self):
        with Cluster(size=1) as cluster:
            member, = cluster.members
            cluster.etcdctl("put", "old", "value")
            member.kill()
            member.data_dir = shutil.copytree(member.data_dir, self.disk / "data")
            member.start()
            cluster.wait_healthy()
            self.delete_on_a_full_disk(cluster)

            member.kill()
            for filler in self.disk.glob("filler*"):
                filler.unlink()
            subprocess.run(["sync", "--file-system", self.disk], check=True)
            member.start()
            cluster.wait_healthy()
            self.assertEqual((cluster.get_prefix("old"), cluster.get_prefix("k")), ({"old": "value"}, {"k": "v"}))


if __name__ == "__main__":
    unittest.main(verbosity=2)
