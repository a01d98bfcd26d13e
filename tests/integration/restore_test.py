#!/usr/bin/env python3
"""Backups that etcd has written become a cluster with everything that the etcd had, and can go back into an etcd."""

import gzip
import json
import pathlib
import shutil
import tempfile
import unittest

import contents
import needs
from cluster import Cluster, Member, run_cairn
from contents import encoded
from debian_etcd import Etcd

needs.program("etcd-server", "etcd")
ROOT = "--user=root:root-password"


def fill(etcd):
    """Keys with history, deletions, a compaction, transactions and leases."""
    for lease, ttl in ((7, 5000), (8, 6000)):
        etcd.post("/v3/lease/grant", {"ID": lease, "TTL": ttl})
    for turn in range(12):
        for first in range(0, 300, 100):
            puts = [{"request_put": {"key": encoded(f"k/{n:03}"), "value": encoded(f"{turn} " * (n % 40)),
                                     "lease": 7 + n % 2 if n < 20 else 0}} for n in range(first, first + 100)]
            etcd.post("/v3/kv/txn", {"success": puts})
        etcd.etcdctl("del", f"k/{turn:03}", f"k/{turn + 3:03}")
    etcd.etcdctl("put", "large", "x" * 100_000)
    revision = json.loads(etcd.etcdctl("get", "x", "-w", "json"))["header"]["revision"]
    etcd.etcdctl("compact", "--physical", str(revision // 2))


def add_users(etcd):
    """With root's password, a user without one, and all kinds of permissions."""
    etcd.etcdctl("user", "add", "root:root-password")
    etcd.etcdctl("user", "grant-role", "root", "root")
    etcd.etcdctl("user", "add", "ann:ann-password")
    etcd.etcdctl("user", "add", "bot", "--no-password")
    etcd.etcdctl("role", "add", "app")
    for permission in (("--prefix=true", "app", "readwrite", "/app/"), ("app", "read", "a", "b"),
                       ("--from-key=true", "app", "write", "z"), ("app", "read", "one")):
        etcd.etcdctl("role", "grant-permission", *permission)
    for user in ("ann", "bot"):
        etcd.etcdctl("user", "grant-role", user, "app")


def users_of(etcdctl):
    return [etcdctl(ROOT, *command) for command in
            (("user", "list"), ("role", "list"), ("user", "get", "ann", "--detail"),
             ("role", "get", "app"), ("user", "get", "bot", "--detail"))]


def comparable(member):
    """What a member says about its data, without what belongs to its cluster; the hashes of the data, which differ
    between programs; and the remaining seconds of each lease."""
    found, left = contents.read(member)
    del found["cluster"], found["members"]
    del found["hashes"][str(found["compacted revision"])]  # etcd 3.5 remembers this one from the compaction
    return found, found.pop("hashes"), left


class Restore(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-restore-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.backup = self.folder / "backup.db"

    def start(self, etcd):
        etcd.start()
        self.addCleanup(lambda: etcd.running() and etcd.kill())
        return etcd

    def restore(self, member, *flags, backup=None):
        return run_cairn("restore", str(backup or self.backup), f"--name={member.name}",
                         f"--data-dir={member.data_dir}", f"--initial-cluster={member.initial_cluster}",
                         f"--initial-advertise-peer-urls={member.peer_url()}", *flags)

    def test_from_etcd_into_a_cluster(self):
        etcd = self.start(Etcd("old", self.folder))
        fill(etcd)
        before, hashes, left = comparable(etcd)
        add_users(etcd)
        etcd.etcdctl("auth", "enable")
        users = users_of(etcd.etcdctl)
        etcd.etcdctl(ROOT, "snapshot", "save", str(self.backup))
        cluster = Cluster()
        for member in cluster.members:
            done = self.restore(member, "--bump-revision=0")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(f"revision {before['revision']}", done.stdout)
            self.assertIn("from the same file", done.stdout)
        cluster.etcdctl_flags = [ROOT]
        with cluster:
            self.assertEqual(users_of(lambda *arguments: cluster.etcdctl(*arguments[1:])), users)
            cluster.wait_shown("The cluster is closed", "user", "ls", ROOT)
            cluster.etcdctl_flags = []
            refused = cluster.etcdctl_until_it_passes("get", "k/100")
            self.assertNotEqual(refused.returncode, 0, "authentication is on")
            cluster.etcdctl(ROOT, "auth", "disable")
            cluster.wait_level()
            for member in cluster.members:
                after, _, still_left = comparable(member)
                self.assertEqual(after, before)
                for lease, seconds in still_left.items():
                    self.assertGreater(seconds, left[lease] - 600)
            self.assertEqual(len({contents.hash_at(m, 0) for m in cluster.members}), 1)
            self.check_back_in_etcd(cluster, (before, hashes), users)
            cluster.put("after", "1")
            # The members start again like any others.
            cluster.check_works_without(cluster.members[0], "2")

    def check_back_in_etcd(self, cluster, before, users):
        """An etcd that begins with a backup of the cluster equals the first one, down to its hashes."""
        etcd = Etcd("new", self.folder)
        back = self.folder / "back.db"
        cluster.etcdctl("snapshot", "save", str(back), on=cluster.members[1])
        etcd.restore(back)
        self.start(etcd)
        self.assertEqual(comparable(etcd)[:2], before)
        self.assertEqual(users_of(lambda *arguments: etcd.etcdctl(*arguments[1:])), users)

    def test_a_copy_of_etcds_own_file(self):
        etcd = self.start(Etcd("old", self.folder))
        etcd.etcdctl("put", "k", "v")
        etcd.terminate()
        database = etcd.data_dir / "member/snap/db"
        cluster = Cluster(size=1, production=True)
        member = cluster.members[0]
        told = self.restore(member, backup=etcd.data_dir)
        self.assertIn(str(database), told.stderr)
        self.assertIn("--skip-hash-check", self.restore(member, backup=database).stderr)
        done = self.restore(member, "--skip-hash-check", "--bump-revision=1000", "--mark-compacted", backup=database)
        self.assertEqual(done.returncode, 0, done.stderr)
        with cluster:
            answer = json.loads(cluster.etcdctl("get", "k", "-w", "json"))
            self.assertEqual(answer["header"]["revision"], 1002)
            self.assertEqual(answer["kvs"][0]["mod_revision"], 2)

    def test_what_is_no_backup_changes_nothing(self):
        etcd = self.start(Etcd("old", self.folder))
        etcd.etcdctl("put", "k", "v")
        etcd.etcdctl("snapshot", "save", str(self.backup))
        whole = self.backup.read_bytes()
        member = Member("m1", 1, 2, self.folder)
        member.initial_cluster = "m1=http://127.0.0.1:2"
        for bytes_, says in ((gzip.compress(whole), "gunzip"), (whole[:9000], "its end is missing"), (b"", "is empty"),
                             (whole[:-40] + b"?" + whole[-39:], "does not match the hash")):
            self.backup.write_bytes(bytes_)
            told = self.restore(member)
            self.assertEqual((told.returncode, told.stdout), (1, ""))
            self.assertIn(says, told.stderr)
            self.assertEqual(len(told.stderr.splitlines()), 1, told.stderr)
            self.assertFalse(member.data_dir.exists())


if __name__ == "__main__":
    unittest.main()
