#!/usr/bin/env python3
"""Snapshots through real mounts, as docs/operating/file-systems.md#snapshots describes them."""

import errno
import json
import os
import re
import unittest

import mounts
from cluster import run_cairn, wait_for
from mounts import MountCluster, shell

HINDRANCE = mounts.isolate()
LISTING = r"find . -printf '%p %y %m %U %n %T@ %l\n' | sort; find . -type f | sort | xargs cksum"


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Snapshots(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(MountCluster())

    def setUp(self):
        self.name = f"home{len(self.cluster.mounts)}"
        self.fs("create")
        self.a, self.b = (self.cluster.mount(self.name, at) for at in (1, 2))

    def fs(self, verb, *arguments):
        return self.cluster.fs(verb, self.name, *arguments)

    def attempt(self, verb, *arguments):
        return run_cairn("fs", verb, self.name, *arguments, f"--endpoints={self.cluster.endpoints()}")

    def names(self):
        return [snapshot["name"] for snapshot in json.loads(self.fs("snapshots", "--json"))["snapshots"]]

    def held(self):
        return re.search(r"held by them +(.*)", self.fs("status"))[1]

    def test_a_removed_tree_comes_back_and_then_its_space(self):
        shell("mkdir -p t/many; cd t; head -c 3M /dev/urandom >big; echo old >f; ln f hard; ln -s f soft; "
              "chmod 600 f; touch many/{1..200}", self.a.path)
        os.setxattr(self.a / "t/f", "user.colour", b"red")
        before = shell(LISTING, self.a / "t")
        self.assertEqual(os.listdir(self.b / ".snapshots"), [])
        self.fs("snapshot", "monday")
        shell("diff -r t .snapshots/monday/t; echo new >t/f; touch t/many/1_{1..1100}; "
              "test $(cat .snapshots/monday/t/hard) = old; test ! t/big -ef .snapshots/monday/t/big", self.b.path)
        self.assertEqual(shell(LISTING, self.a / ".snapshots/monday/t"), before)
        self.assertEqual(shell("rm -r t; sync .; ls -A", self.b.path), "")
        self.assertEqual([self.a.unmount(), self.b.unmount()], [0, 0])
        self.cluster.restart(*self.cluster.members)
        self.a.start()
        wait_for(lambda: "MiB" in self.held(), "only the snapshot has the bytes")
        self.fs("fsck")
        shell("cp -a .snapshots/monday/t .", self.a.path)
        self.assertEqual(shell(LISTING, self.a / "t"), before)
        self.assertEqual(os.getxattr(self.a / "t/hard", "user.colour"), b"red")
        self.fs("rm-snapshot", "monday", "--yes")
        self.assertFalse((self.a / ".snapshots/monday").exists())
        wait_for(lambda: self.held().startswith("0 "), "the bytes are free")
        self.fs("fsck")

    def test_nothing_in_it_changes_and_its_removal_fails_readers(self):
        shell("mkdir d; echo one >f; chmod 600 f; touch d/x", self.a.path)
        self.fs("snapshot", "s")
        old = self.b / ".snapshots/s"
        for change in ("echo >>f", "touch new", "rm f", "chmod 777 f", "mv f g", "ln f ../../g", "mv ../../f g",
                       "mkdir ../t", "rmdir ../s", "rmdir ../../.snapshots", "mv -T ../../d ../../.snapshots"):
            self.assertIn("Read-only file system", shell(f"! ({change}) 2>&1", old), change)
        self.assertIn("denied", shell("flock -s f true; ! setpriv --reuid=65534 cat f 2>&1", old))
        file, folder = (os.open(old / name, os.O_RDONLY) for name in ("f", "d"))
        self.fs("rm-snapshot", "s", "--yes")
        for handle, use in ((file, lambda: os.read(file, 9)), (folder, lambda: os.listdir(folder))):
            with self.assertRaises(OSError) as caught:
                use()
            os.close(handle)
            self.assertIn(caught.exception.errno, (errno.EIO, errno.ESTALE))
        (self.a / "f").write_text("two")
        self.cluster.fs("snapshot", f"{self.name}@s")
        self.assertEqual((old / "f").read_text(), "two")

    def test_the_schedule_replaces_only_its_own(self):
        self.fs("snapshot", "by händ")
        for words, hint in ((["snapshot", "by händ"], "exists already"), (["snapshot", "a/b"], "slash"),
                            (["rm-snapshot", "by händ"], "--yes"), (["rm-snapshot", "x", "--yes"], "fs snapshots"),
                            (["schedule", "--keep=often"], "hourly=24"), (["schedule", "--keep=daily=901"], "900")):
            self.assertIn(hint, self.attempt(*words).stderr)
        self.fs("schedule", "--keep", "last=1", "--every=1s")
        self.assertIn("last=1, every 1s", self.fs("status"))
        wait_for(lambda: len(self.names()) > 1, "the schedule takes one")
        first = self.names()[1]
        wait_for(lambda: first not in self.names(), "the schedule replaces it")
        self.fs("schedule", "--keep=none")
        self.assertEqual(self.names()[0], "by händ")
        self.assertCountEqual(os.listdir(self.a / ".snapshots"), self.names())


if __name__ == "__main__":
    unittest.main()
