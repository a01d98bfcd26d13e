#!/usr/bin/env python3
"""`cairn ls`, `cairn cat` and `cairn cp`, and the console's earlier versions in a real browser."""

import datetime
import json
import os
import sqlite3
import time
import unittest

import mounts
import needs
import volumes
from browser import Browser
from cluster import Cluster, free_ports, run_cairn, wait_for
from s3_cluster import STEADY_MS, S3Cluster

HINDRANCE = mounts.isolate()
needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")
needs.modules("python3-kazoo", "kazoo")

from kazoo.security import make_digest_acl
from znodes import session

VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
MARKUP = "<img src=x onerror=alert(1)>'"
LARGE = os.urandom(2_500_000)
TAB, ENTER = "\ue004", "\ue007"


def now():
    """A flag for a time after all earlier writes, and before all later ones."""
    time.sleep(0.002)
    flag = "--at=" + datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
    time.sleep(0.002)
    return flag


def await_next_second():
    """Snapshots and backups have their times in whole seconds."""
    second = int(time.time())
    wait_for(lambda: time.time() >= second + 1, "the next second")


class Past(unittest.TestCase):
    """One member with encrypted bytes. All was "old" in its backup, and has changed since."""

    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = S3Cluster(1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        [cls.member], [mount_port, zookeeper_port], folder = cluster.members, free_ports(2), cluster.folder
        for name in ("master.key", "backup.key"):
            (folder / name).write_text(os.urandom(32).hex() + "\n")
            (folder / name).chmod(0o600)
        cls.repository = [f"--repository={folder}/backups", f"--encryption-key-file={folder}/backup.key"]
        cls.member.extra += [f"--listen-mount-urls=http://127.0.0.1:{mount_port}",
                             f"--listen-zookeeper-urls=127.0.0.1:{zookeeper_port}",
                             f"--master-key-file={folder}/master.key"]
        cls.enterClassContext(cluster)
        for kind, name in (("store", "shop"), ("volume", "ledger"), ("fs", "home")):
            cluster.ensure_created(kind, name)
        cls.succeed("fs", "subtree", "home:/bob")
        s3 = cluster.client()
        for bucket in ("plain", "photos"):
            s3.put(bucket).ok()
        s3.put("photos", VERSIONING, query={"versioning": ""}).ok()
        database = volumes.connect(volumes.write_link(folder / "ledger.db", "ledger", cluster.members))
        with session(f"127.0.0.1:{zookeeper_port}") as tree:
            for key in ("/app/a", "/app/gone", "/bob/a", f"/page/{MARKUP}"):
                cluster.put(key, "old")
            for path in ("/app/a", "/app/closed"):
                tree.create(path, b"old", makepath=True)
            for path in ("plain/dir/large", "plain/dir/gone", "plain/denied", "photos/dir/a", "photos/dir/gone",
                         "photos/page/gone"):
                s3.put(path, LARGE if path.endswith("large") else b"old").ok()
            database.executescript("CREATE TABLE t(v); INSERT INTO t VALUES ('old')")
            mount = None if HINDRANCE else cls.write_files()
            cls.succeed("backup", *cls.repository)
            cls.saved = now()

            tree.delete("/app/a")
            tree.set_acls("/app/closed", [make_digest_acl("super", "secret", all=True)])
        cluster.etcdctl("del", "/app/gone")
        for key in ("/app/a", f"/page/{MARKUP}"):
            cluster.put(key, "new")
        revision = json.loads(cluster.etcdctl("get", "x", "-w", "json"))["header"]["revision"]
        cluster.etcdctl("compact", str(revision))
        for path in ("plain/dir/large", "plain/dir/later", "photos/dir/a"):
            s3.put(path, b"new").ok()
        for path in ("plain/dir/gone", "photos/dir/gone", "photos/page/gone"):
            s3.delete(path).ok()
        database.execute("UPDATE t SET v = 'new'")
        cls.changed = now()
        s3.put("photos/dir/a", b"newest").ok()
        database.execute("UPDATE t SET v = 'newest'")
        database.close()
        if mount:
            cls.change_files(mount)

        s3.put("plain", json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::plain/denied"}
        ]}).encode(), query={"policy": ""}).ok()
        await_next_second()  # the schedule may make a backup at once
        cls.succeed("settings", "set", f"backup-repository={folder}/backups", "backup-keep=all",
                    f"backup-encryption-key-file={folder}/backup.key")
        wait_for(lambda: "the backup 1" in cluster.cairn("cat", "store:default//app/gone", cls.saved).stderr,
                 "the member reads the repository", explain=cluster.logs)
        (folder / "password").write_text("secret")
        password = f"--new-password-file={folder}/password"
        for command in (*(["add", name, password] for name in ("anna", "bob", "app")),
                        ["grant", "anna", "read", "fs:home,root_squash", "bucket:plain", "volume:ledger",
                         "zookeeper:/app", "store:shop"],
                        ["grant", "bob", "read", "fs:home/bob", "fs:home/docs", "store:default//bob/",
                         "bucket:plain/dir/"],
                        ["close", "--yes", password],
                        ["grant", "app", "objects", "bucket:photos/dir/", "bucket:photos/page/",
                         "--user=root:secret"]):
            done = cluster.change_users(*command)
            assert done.returncode == 0, done

    @classmethod
    def succeed(cls, *arguments):
        return wait_for(lambda: (done := cls.cluster.cairn(*arguments)).returncode == 0 and done,
                        f"{arguments} succeeds", explain=lambda: cls.cluster.cairn(*arguments))

    @classmethod
    def write_files(cls):
        mount = mounts.Mount("home", cls.cluster.folder / "mount", [f"--endpoints={cls.member.endpoint()}"])
        mount.start()
        (mount / "docs").mkdir()
        for name, mode in (("docs/report", 0o644), ("docs/private", 0o600), ("docs/closed", 0o644),
                           ("docs/replaced", 0o644), ("bob/a", 0o600)):
            (mount / name).write_text("old")
            (mount / name).chmod(mode)
        with open(mount / "docs/sparse", "wb") as file:
            file.seek(5_000_000)
            file.write(LARGE)
            file.truncate(20_000_000)
        (mount / "docs/link").symlink_to("/etc")
        os.utime(mount / "docs/report", ns=(0, 10**18))
        cls.succeed("fs", "snapshot", "home", "flush")
        for snapshot in json.loads(cls.succeed("fs", "snapshots", "home", "--json").stdout)["snapshots"]:
            cls.succeed("fs", "rm-snapshot", "home", snapshot["name"], "--yes")
        return mount

    @classmethod
    def change_files(cls, mount):
        await_next_second()
        (mount / "docs/report").write_text("new")
        cls.succeed("fs", "snapshot", "home", "later")
        cls.snapshot = now()
        (mount / "docs/report").unlink()
        (mount / "docs/closed").chmod(0o600)
        (mount / "docs/replaced").unlink()
        (mount / "docs/replaced").touch(0o600)
        mount.unmount()

    def cairn(self, *arguments, user="root"):
        return self.cluster.cairn(*arguments, f"--user={user}:secret")

    def expect(self, output, told, *arguments, user="root"):
        """The stores get the users a moment after the default one."""
        def matches():
            done = self.cairn(*arguments, user=user)
            return done.returncode == (output is None) and done.stdout == (output or "") and told in done.stderr
        wait_for(matches, f"{arguments} gives {output!r} and {told!r}",
                 explain=lambda: self.cairn(*arguments, user=user))

    def names(self, name, *flags, user="root"):
        done = self.cairn("ls", name, "--json", *flags, user=user)
        self.assertEqual(done.returncode, 0, done)
        return [item["name"] for item in json.loads(done.stdout)["items"]]

    def copy(self, name, *flags):
        path = self.cluster.folder / f"copy-{os.urandom(4).hex()}"
        done = self.cairn("cp", name, str(path), *flags)
        self.assertEqual(done.returncode, 0, done)
        return path

    def test_keys(self):
        self.expect("old", "from the backup 1", "cat", "store:default//app/a", self.saved)
        self.expect("new", "", "cat", "store:default//app/a")
        self.assertEqual(self.names("store:default//app", self.saved), ["a", "gone"])
        self.expect(None, "the nearest with it: ", "cat", "store:default//app/gone")
        self.expect(None, "as old as 2001-01-01T00:00:00Z; the nearest with it: ", "cat", "store:default//app/a",
                    "--at=2001-01-01T00:00Z")
        self.expect(None, "has no history, snapshot or backup as old", "ls", "store:shop", "--at=1d")
        self.expect(None, 'the cluster has no "store:shpo" today', "cat", "store:shpo/a", self.saved)
        for wrong in (["cat", "app"], ["cat", "store:shop/a", "--at=soon"], ["cat", "store:shop/a", "--at=2200-01-01"],
                      ["cp", "store:shop/a", "store:shop/b"]):
            self.assertEqual(self.cairn(*wrong).returncode, 2, wrong)

    def test_nodes(self):
        self.expect("old", "from the ", "cat", "zookeeper:/app/a", self.saved, *self.repository)
        self.assertEqual(self.names("zookeeper:/app"), ["closed"])
        self.expect("old", "", "cat", "zookeeper:/app/closed")
        self.expect(None, "its ACL lacks", "cat", "zookeeper:/app/closed", self.saved, user="anna")
        self.expect(None, "may not read", "ls", "zookeeper:/", user="anna")

    def test_objects(self):
        for at, text in ((self.saved, "old"), (self.changed, "new")):
            self.expect(text, "from the bucket's versions,", "cat", "bucket:photos/dir/a", at)
        self.assertEqual([self.names("bucket:photos/dir", at) for at in (self.saved, self.changed)],
                         [["a", "gone"], ["a"]])
        self.expect("old", "from the backup 1", "cat", "bucket:plain/dir/gone", self.saved)
        copy = self.copy("bucket:plain/dir/", self.saved)
        self.assertEqual({path.name: path.read_bytes() for path in copy.iterdir()}, {"gone": b"old", "large": LARGE})
        self.expect(None, "--overwrite", "cp", "bucket:plain/dir/large", str(copy))
        self.assertEqual((copy / "large").read_bytes(), LARGE)
        self.assertEqual(self.cairn("cp", "bucket:plain/dir/large", str(copy), "--overwrite").returncode, 0)
        self.assertEqual((copy / "large").read_bytes(), b"new")

    def test_volumes(self):
        for flags, text in (([self.saved], "old"), ([self.changed], "new"), ([], "newest"),
                            ([self.saved, *self.repository], "old")):
            copy = sqlite3.connect(self.copy("volume:ledger", *flags))
            self.assertEqual([volumes.one(copy, sql) for sql in ("SELECT v FROM t", "PRAGMA integrity_check")],
                             [text, "ok"])
            copy.close()

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_files(self):
        self.expect("old", "from the backup 1", "cat", "fs:home/docs/report", self.saved)
        self.expect("new", 'from the snapshot "later"', "cat", "fs:home/docs/report", self.snapshot)
        for at in (self.saved, self.snapshot):
            copy = self.copy("fs:home/docs", at)
            self.assertTrue((copy / "sparse").read_bytes() == (bytes(5_000_000) + LARGE).ljust(20_000_000, b"\0"))
            self.assertEqual((os.readlink(copy / "link"), (copy / "private").stat().st_mode), ("/etc", 0o100600))
        self.assertEqual(self.copy("fs:home/docs/report", self.saved).stat().st_mtime_ns, 10**18)
        versions = json.loads(self.cairn("ls", "fs:home/docs/report", "--versions", "--json").stdout)["versions"]
        self.assertEqual([each["from"] for each in versions], ['the snapshot "later"', "the backup 1"])
        self.expect("old", "", "cat", "fs:home/docs/report", f"--at={versions[1]['at']}")

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_modes_and_subtrees(self):
        self.expect("old", "", "cat", "fs:home/docs/report", self.saved, user="anna")
        for name in ("private", "closed", "replaced"):
            self.expect(None, "keeps out the uid 65534", "cat", f"fs:home/docs/{name}", self.saved, user="anna")
        self.expect("old", "", "cat", "fs:home/bob/a", self.saved, user="bob")
        for name in ("fs:home", "fs:home/docs/report"):  # that folder is no subtree
            self.expect(None, "may not read", "ls", name, self.saved, user="bob")

    def test_users_get_what_they_may_read_today(self):
        for user, name in (("bob", "store:default//bob/a"), ("bob", "bucket:plain/dir/gone"),
                           ("app", "bucket:photos/dir/gone")):
            self.expect("old", "", "cat", name, self.saved, user=user)
        self.assertEqual(self.names("store:default//bob", self.saved, user="bob"), ["a"])
        self.assertEqual(self.names("bucket:photos/dir", self.saved, user="app"), ["a", "gone"])
        wait_for(lambda: self.cairn("ls", "volume:ledger", user="anna").returncode == 0, "anna reads her volume")
        for user, name in (("bob", "store:default//app/a"), ("bob", "store:default"), ("bob", "store:shop"),
                           ("bob", "bucket:plain/denied"), ("bob", "volume:ledger"), ("bob", "zookeeper:/app/a"),
                           ("anna", "bucket:photos/dir/a"), ("anna", "store:files"), ("anna", "fs:absent"),
                           ("anna", "bucket:plain/denied"), ("app", "bucket:photos/other")):
            self.expect(None, "may not read", "cat", name, self.saved, user=user)
        self.expect(None, "the cluster has no", "ls", "store:files", self.saved)

    def test_a_repository_needs_no_cluster(self):
        flags = [*self.repository, self.saved, f"--endpoints=127.0.0.1:{free_ports(1)[0]}"]
        self.assertEqual(run_cairn("cat", "store:default//app/gone", *flags).stdout, "old")
        path = self.cluster.folder / "without-cluster"
        refused = run_cairn("cp", "bucket:plain/dir/large", str(path), *flags)
        self.assertEqual((refused.returncode, path.exists()), (1, False))
        self.assertIn("master-key-file", refused.stderr)
        run_cairn("cp", "bucket:plain/dir/large", str(path), *flags,
                  f"--master-key-file={self.cluster.folder}/master.key")
        self.assertTrue(path.read_bytes() == LARGE)

    def test_page(self):
        browser = self.enterContext(Browser())
        browser.open(f"{self.member.client_url()}/#/stores/default/keys//page/")
        browser.wait_for_text("#login", "Log in")
        browser.press(f"root{TAB}secret{ENTER}")
        browser.choose(MARKUP)
        browser.wait_for_text("#page", "Changed at revision")
        browser.wait_for_text("h1", MARKUP)
        browser.choose("Earlier versions", within="#page")
        browser.wait_for_text("#past", "backup 1")
        browser.check_layouts("past")
        browser.choose("Restore", within="#past tr:last-child")
        browser.choose("Restore", within="dialog")
        self.expect("old", "", "cat", f"store:default//page/{MARKUP}")

    def test_an_application_restores_its_object_in_the_page(self):
        browser = self.enterContext(Browser())
        browser.open(f"{self.member.client_url()}/#/past/all/bucket:photos/page/gone")
        browser.wait_for_text("#login", "Log in")
        browser.press(f"app{TAB}secret{ENTER}")
        browser.choose("Restore", within="#past tr:last-child")
        browser.wait_for_text("dialog", "uploaded again")
        browser.choose("Restore", within="dialog")
        self.expect("old", "", "cat", "bucket:photos/page/gone")


class History(unittest.TestCase):
    def test_of_a_store_on_another_member_and_after_a_restart(self):
        with Cluster(2, election_ms=STEADY_MS) as cluster:
            holder, other = cluster.members
            cluster.ensure_created("store", "shop", f"--members={holder.name}")

            def cairn(*arguments):
                return run_cairn(*arguments, f"--endpoints={other.endpoint()}")

            def put(value):
                holder.post("/v3/kv/put", {"key": "YQ==", "value": value}, {"cairn-store": "shop"})
                return True
            wait_for(lambda: cairn("ls", "store:shop").returncode == 0 and put("b2xk"), "the key is old")
            wait_for(lambda: cairn("ls", "store:shop/a", "--versions").returncode == 0, "the member notes the time")
            then = now()
            put("bmV3")
            holder.terminate()
            holder.start()
            done = wait_for(lambda: (done := cairn("cat", "store:shop/a", then)).returncode == 0 and done,
                            "the history is read", explain=lambda: cairn("cat", "store:shop/a", then))
            self.assertEqual(done.stdout, "old")
            self.assertIn("from the history at revision 2", done.stderr)


if __name__ == "__main__":
    unittest.main()
