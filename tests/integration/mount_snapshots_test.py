#!/usr/bin/env python3
"""Snapshots through real mounts, as docs/operating/file-systems.md#snapshots describes them."""

import errno
import json
import os
import re
import shutil
import unittest

import mounts
from cluster import run_cairn, wait_for
from mounts import MountCluster, shell
from secure import switch_users_on

HINDRANCE = mounts.isolate()
AS_ANNA = "setpriv --reuid=1000 --regid=1000 --clear-groups"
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

    def test_a_cached_name_goes_with_its_snapshot_also_on_a_silent_mount(self):
        for text in ("one", "two", "three"):
            (self.a / "f").write_text(text)
            self.assertFalse((self.b / ".snapshots/s").exists())
            self.fs("snapshot", "s")
            self.assertEqual((self.b / ".snapshots/s/f").read_text(), text)
            self.assertEqual(*((side / ".snapshots/s/f").stat().st_ino for side in (self.a, self.b)))
            if text != "three":
                self.fs("rm-snapshot", "s", "--yes")
        with self.b.paused():
            # The lease outlasts the time of one call.
            self.assertEqual(self.attempt("rm-snapshot", "s", "--yes").returncode, 0)
        self.assertFalse((self.b / ".snapshots/s").exists())

    def test_a_mounted_snapshot_has_true_inode_numbers(self):
        def saved(source):
            mount = self.cluster.mount(source)
            listing = shell(f"tar -cvf /dev/null --no-check-device -g {self.cluster.folder}/state .", mount.path)
            self.assertEqual(mount.unmount(), 0, mount.log_text())
            return [name for name in listing.split() if not name.endswith("/")]

        shell("mkdir -p d/e; echo old >d/e/f; echo old >g; sleep 0.1", self.a.path)
        self.fs("snapshot", "monday")
        self.assertCountEqual(saved(f"{self.name}@monday"), ["./d/e/f", "./g"])
        shell("echo new >g", self.a.path)
        self.fs("snapshot", "tuesday")
        self.assertEqual(saved(f"{self.name}@tuesday"), ["./g"])

        shell("mv d moved; echo new >moved/e/f", self.a.path)
        old = self.cluster.mount(f"cairn:{self.name}@monday:/d", 0, "-o", "rw")
        self.assertEqual(shell("cat e/f; ! touch x 2>/dev/null; test ! -e .snapshots", old.path), "old\n")
        self.assertEqual((old / "e/f").stat().st_ino, (self.a / "moved/e/f").stat().st_ino)
        for source, hint in (("@sunday", "cairn fs snapshots"), ("@monday:/moved", "not a folder of that snapshot")):
            done = run_cairn("mount", self.name + source, self.cluster.folder,
                             f"--endpoints={self.cluster.endpoints()}")
            self.assertEqual(done.returncode, 1)
            self.assertIn(hint, done.stderr)
        self.fs("rm-snapshot", "monday", "--yes")
        wait_for(lambda: "the mounted snapshot, was removed" in old.log_text(), "the mount hears of it")
        self.assertIn("Input/output error", shell(f"! cat {old / 'e/f'} 2>&1", "/"))
        self.assertEqual(old.unmount(), 1)

    def test_a_folder_becomes_a_subtree_that_only_root_removes(self):
        shell(f"{AS_ANNA} sh -ec 'mkdir -p anna/d; cd anna; seq 600 | xargs touch; echo mine >d/f'", self.a.path)
        with open(self.b / "anna/d/f", "a", buffering=1) as held:
            self.cluster.fs("subtree", f"{self.name}:/anna", "--quota=1MiB")
            held.write("more\n")
        own = self.cluster.mount(f"{self.name}:/anna")
        self.assertEqual([shutil.disk_usage(own.path).total, (own / "d/f").read_text()], [1 << 20, "mine\nmore\n"])
        self.assertEqual(own.unmount(), 0)
        self.assertRegex(self.fs("subtrees"), r"/anna +603 .* ready")
        self.fs("fsck")
        self.assertIn("not permitted", shell(f"! {AS_ANNA} rm -r anna 2>&1", self.a.path))
        shell("rmdir anna; sync .", self.a.path)
        self.assertNotIn("anna", self.fs("subtrees"))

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

    def test_a_silent_mount_holds_up_only_the_removals_of_the_schedule(self):
        def takes_a_third():
            cached = os.listdir(reader / ".snapshots")
            with reader.paused():
                wait_for(lambda: len(names := self.names()) > 2 or not set(cached) & set(names), "it goes on")
                return len(self.names()) > 2

        reader = self.cluster.mount(self.name, 0, "--read-only")
        self.fs("schedule", "--keep", "last=1", "--every=1s")
        # On a slow machine, the mount may lose its lock first.
        wait_for(takes_a_third, "a snapshot is taken while a removal waits")
        self.fs("schedule", "--keep=none")


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Subtrees(unittest.TestCase):
    def test_a_user_keeps_her_subtree_in_a_clone_and_gets_no_other_by_a_rename(self):
        def as_root(*words):
            done = run_cairn(*words, "--user=root:root", endpoints)
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout

        def refusal(source):
            return run_cairn("mount", source, cluster.folder, "--user=ann:ann", endpoints).stderr

        cluster = self.enterContext(MountCluster(size=1))
        endpoints = f"--endpoints={cluster.endpoints()}"
        cluster.fs("create", "home")
        switch_users_on(cluster.etcdctl, "ann", "nothing")
        for right in ("home/teams/x", "home/archive/x", "copy/teams/x"):
            as_root("user", "grant", "ann", "readwrite", f"fs:{right}")
        whole = cluster.mount("home", 0, "--user=root:root")
        (whole / "teams").mkdir()
        as_root("fs", "subtree", "home:/teams/x", "--quota=1MiB")
        (whole / "teams/x/f").write_text("hers")
        as_root("fs", "snapshot", "home@monday")
        old = cluster.mount("home@monday:/teams/x", 0, "--user=ann:ann")
        self.assertEqual((old / "f").read_text(), "hers")
        self.assertIn("needs a role", refusal("home@monday"))

        shell("mv teams archive; mkdir -p teams/x; sync .", whole.path)
        self.assertIn("is not a subtree", refusal("home:/teams/x"))
        self.assertIn("was moved here", refusal("home:/archive/x"))
        self.assertRegex(as_root("fs", "subtrees", "home"), "/archive/x .* moved")
        as_root("fs", "subtree", "home:/archive/x")
        self.assertEqual(os.listdir(cluster.mount("home:/archive/x", 0, "--user=ann:ann").path), ["f"])

        shell("rm -r archive; sync .", whole.path)
        as_root("fs", "clone", "home@monday", "copy")
        copy = cluster.mount("copy:/teams/x", 0, "--user=ann:ann")
        self.assertEqual([shutil.disk_usage(copy.path).total, (copy / "f").read_text()], [1 << 20, "hers"])
        for name in ("home", "copy"):
            as_root("fs", "fsck", name)


if __name__ == "__main__":
    unittest.main()
