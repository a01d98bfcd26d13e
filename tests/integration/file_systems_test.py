#!/usr/bin/env python3
"""The members' side of file systems, as docs/operating/file-systems.md describes it."""

import errno
import json
import os
import pty
import random
import re
import shutil
import subprocess
import unittest

import mounts
from cluster import BINARY, PATIENCE_S, run_cairn, wait_for
from mounts import MountCluster

PRODUCTION = True
HINDRANCE = mounts.isolate()
needs_mounts = unittest.skipIf(HINDRANCE, HINDRANCE)
QUICK_TRASH = ["--objects-trash-time=100ms"]
MIB = 1 << 20


def body(name, size=300_000):
    """By default it is too large to go inline."""
    return random.Random(name).randbytes(size)


def save(path, data):
    with open(path, "wb", buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())


def fill_up(path, most):
    """Returns the number of MiB that were accepted before ENOSPC. All of them must be durable."""
    with open(path, "wb", buffering=0) as file:
        for count in range(most):
            try:
                file.write(body(count, MIB))
            except OSError as error:
                assert error.errno == errno.ENOSPC, error
                file.truncate(count * MIB)
                os.fsync(file.fileno())
                return count
    raise AssertionError(f"{most} MiB were accepted")


def gauge(cluster, name):
    return cluster.running()[0].metric(f'cairn_fs_{name}{{store="home"}}')


def objects(cluster):
    return json.loads(cluster.running()[0].get("/status/report")[1]).get("objects") or {}


def wait_kept(cluster, least, most):
    """Waits until the object store keeps so many bytes, and its trash is empty."""
    wait_for(lambda: (now := objects(cluster)) and not now["trash_bytes"] and least <= now["bytes"] <= most,
             f"the disks keep {least} to {most} bytes", explain=lambda: f"{objects(cluster)}\n{cluster.logs()}")


class Case(unittest.TestCase):
    def refused(self, result, status=1):
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        return result.stderr

    def done(self, result):
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout


class Commands(Case):
    def test_mistakes_are_named_without_a_cluster(self):
        for arguments, text in [([], "needs a verb"), (["create"], "needs NAME"), (["create", "No_Name"], "No_Name"),
                                (["create", "a", "--quota=big"], "500MB"), (["quota", "a"], "NAME SIZE"),
                                (["create", "a", "--keep=often"], "hourly=24"),
                                (["evict", "a", "me"], "session"), (["ls", "--force"], "no flag")]:
            self.assertIn(text, self.refused(run_cairn("fs", *arguments, "--endpoints=127.0.0.1:1"), 2))
        for flag, text in [("--listen-mount-urls=https://127.0.0.1:1", "--cert-file"),
                           ("--listen-mount-urls=http://127.0.0.1:0", "give a port"),
                           ("--advertise-mount-urls=http://127.0.0.1:1", "needs --listen-mount-urls")]:
            self.assertIn(text, self.refused(run_cairn("server", "--data-dir=/proc/none", flag), 2))

    def test_a_file_system_is_made_listed_and_removed(self):
        with MountCluster(size=1) as cluster:
            self.assertEqual(cluster.fs("create", "home", "--quota", "1GiB"), "made the file system home\n")
            self.assertIn("exists", self.refused(cluster.cairn("fs", "create", "home")))
            self.assertRegex(cluster.fs("ls"), r"\nhome +open +1 +0 B +1 GiB +0\n")
            home = {"name": "home", "state": "open", "inodes": 1, "data": 0, "quota": 1 << 30, "mounts": 0}
            self.assertEqual(json.loads(cluster.fs("ls", "--json")), {"file_systems": [home]})
            self.assertEqual(json.loads(cluster.fs("status", "home", "--json")), home)
            cluster.fs("quota", "home", "none")
            self.assertRegex(cluster.fs("status", "home"),
                             rf"(?s)quota +none\n.*gateway m1 +https://127.0.0.1:{cluster.members[0].mount_port}\n")
            self.assertIn("checked 1 inode", cluster.fs("fsck", "home"))
            self.assertIn("no alarm", cluster.fs("disarm", "home"))
            self.assertIn("no such session", self.refused(cluster.cairn("fs", "evict", "home", "7")))
            self.assertIn("no file system", self.refused(cluster.cairn("fs", "rm", "files", "--force")))
            keyboard, terminal = pty.openpty()
            with open(keyboard, "wb", buffering=0) as keys, open(terminal, "wb") as screen:
                keys.write(b"no\n")
                rm = [BINARY, "fs", "rm", "home", f"--endpoints={cluster.endpoints()}", *cluster.etcdctl_flags]
                self.assertEqual(subprocess.call(rm, stdin=screen, stderr=screen, timeout=PATIENCE_S, process_group=0),
                                 1)
            cluster.fs("rm", "home")
            self.assertNotIn("home", cluster.fs("ls"))


@needs_mounts
class Space(Case):
    def evict_with_deleted_file(self, cluster):
        """Its bytes stay until the lease ends, so the rest of the test runs meanwhile."""
        cluster.fs("create", "other")
        mount = cluster.mount("other", 2)
        save(mount / "open", body("open"))
        with open(mount / "open", "rb") as file:
            (mount / "open").unlink()
            os.fsync(file.fileno())
            status = cluster.fs("status", "other")
            self.assertRegex(status, r"deleted but open +1\n")
            cluster.fs("evict", "other", re.search(r"\n(\d+) .* live ", status)[1])

    def test_it_comes_back_after_overwrites_and_deletes(self):
        with MountCluster(extra=QUICK_TRASH) as cluster:
            self.evict_with_deleted_file(cluster)
            cluster.fs("create", "home")
            a, size = cluster.mount("home"), 8 * MIB
            expected = bytearray(body("first", size))
            save(a / "big", expected)
            # These leave few pieces, so only the share of dead bytes makes the cleaner copy.
            with open(a / "big", "r+b", buffering=0) as file:
                for at in range(0, size, MIB // 2):
                    expected[at:at + 400_000] = body(at, 400_000)
                    os.pwrite(file.fileno(), body(at, 400_000), at)
                os.fsync(file.fileno())
            wait_for(lambda: gauge(cluster, "dead_bytes") < 4 * MIB, "too few bytes are dead to be worth a scan")
            wait_kept(cluster, size, size + 5 * MIB)
            with open(a / "big", "r+b", buffering=0) as file:
                for at in range(0, MIB, 8192):
                    expected[at:at + 4096] = body(at, 4096)
                    os.pwrite(file.fileno(), body(at, 4096), at)
            save(a / "small", b"synced")
            wait_for(lambda: gauge(cluster, "stashed_bytes") == 0, "the small file has left the store")
            b = cluster.mount("home", 1)
            self.assertTrue((b / "big").read_bytes() == expected)
            self.assertEqual((b / "small").read_bytes(), b"synced")
            self.assertIn("checked 3 inodes", cluster.fs("fsck", "home"))

            self.assertEqual(b.unmount(), 0)
            (a / "big").unlink()
            wait_kept(cluster, 6, MIB)
            self.assertIn("has 1 mount", self.refused(cluster.cairn("fs", "rm", "home")))
            cluster.fs("rm", "home", "--force")
            wait_kept(cluster, 0, 0)

    def test_it_comes_back_while_the_leader_has_no_gateway(self):
        with MountCluster(extra=QUICK_TRASH) as cluster:
            cluster.fs("create", "home")
            gateway = cluster.members[0]
            gateway.kill()
            for member in cluster.members[1:]:
                member.kill()
                member.extra = [*QUICK_TRASH, f"--disk={member.disk}"]
                member.start()
            wait_for(lambda: re.search(r"\nleader +m[23]\n", cluster.cairn("fs", "status", "home").stdout),
                     "another member leads")
            gateway.start()
            cluster.wait_healthy()
            a = cluster.mount("home")
            # A gateway's first small write goes to the disks, while it does not know whether they are encrypted.
            for _ in range(2):
                save(a / "small", b"synced")
            wait_for(lambda: gateway.metric("cairn_fs_copied_bytes_total") and gauge(cluster, "stashed_bytes") == 0,
                     "the small file has left the store", explain=cluster.logs)
            self.assertEqual((a / "small").read_bytes(), b"synced")
            (a / "small").unlink()
            self.assertEqual(a.unmount(), 0)
            wait_kept(cluster, 0, 0)

    def test_default_snapshots_give_way_to_a_full_disk_and_others_do_not(self):
        def kinds():
            return [each["kind"] for each in json.loads(cluster.fs("snapshots", "home", "--json"))["snapshots"]]

        def room_of_snapshots():
            rows = json.loads(cluster.cairn("usage", "--json", "--kind=fs").stdout or "{}").get("usage", [])
            return sum(row["snapshots"] for row in rows)

        cluster = MountCluster(size=1, extra=QUICK_TRASH)
        disk = cluster.members[0].disk
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "disk", disk], check=True)
        with cluster:
            try:
                cluster.fs("create", "home", "--quota=9MiB")
                cluster.fs("create", "bare", "--keep=none")
                cluster.fs("clone", "bare", "copy")
                for name, schedule in (("home", "(default)"), ("bare", "none"), ("copy", "(default)")):
                    self.assertRegex(cluster.fs("status", name), f"schedule .*{re.escape(schedule)}\n")
                a = cluster.mount("home")
                save(a / "asked", body("asked", 2 * MIB))
                cluster.fs("snapshot", "home", "by-hand")
                save(a / "old", body("old", 6 * MIB))
                cluster.fs("schedule", "home", "--keep=default", "--every=1s")
                wait_for(lambda: "default" in kinds(), "the default schedule takes one")
                # A snapshot that is on its way then does nothing, so none replaces the one with the files.
                cluster.fs("schedule", "home", "--keep=none")
                mounts.shell("rm asked old; sync .", a.path)
                wait_for(lambda: room_of_snapshots() >= 8 * MIB, "only snapshots have the bytes")
                save(a / "new", body("new", 4 * MIB))
                self.assertIn("default", kinds())

                (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - 6 * MIB))
                wait_for(lambda: kinds() == ["manual"], "the default snapshots give way")
                wait_kept(cluster, 6 * MIB, 7 * MIB)
                self.assertEqual((a / ".snapshots/by-hand/asked").read_bytes(), body("asked", 2 * MIB))
                wait_for(lambda: "a default snapshot has given way" in cluster.members[0].log_text(), "it is logged")
                cluster.fs("fsck", "home")
            finally:
                subprocess.run(["umount", "--lazy", disk], check=True)

    def test_a_quota_and_full_disks_give_enospc_and_lose_nothing(self):
        cluster = MountCluster(size=1, extra=QUICK_TRASH)
        disk = cluster.members[0].disk
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "disk", disk], check=True)
        with cluster:
            try:
                cluster.fs("create", "home", "--quota=250kB")
                a = cluster.mount("home")
                wait_for(lambda: not re.search(r"records +0 B", cluster.fs("status", "home")), "records count")
                save(a / "first", body("first", 200_000))
                os.setxattr(a / "first", "user.rest", body("rest", 60_000))
                mounts.shell("sync first", a.path)
                self.assertEqual(os.statvfs(a.path).f_bavail, 0)
                with self.assertRaisesRegex(OSError, "No space"):
                    save(a / "more", b"more")
                cluster.fs("quota", "home", "none")
                wait_for(lambda: os.statvfs(a.path).f_bavail > 0, "the quota is lifted")
                accepted = fill_up(a / "big", 400)
                self.assertGreater(accepted, 16)
                with open(cluster.mount("home") / "big", "rb") as file:
                    self.assertTrue(all(file.read(MIB) == body(count, MIB) for count in range(accepted)))
                (a / "big").unlink()
            finally:
                subprocess.run(["umount", "--lazy", disk], check=True)


@needs_mounts
class Backups(Case):
    def test_a_restore_has_the_files_of_its_backup(self):
        with MountCluster(extra=QUICK_TRASH) as cluster:
            cluster.fs("create", "home")
            old, backup = cluster.mount("home"), cluster.folder / "backup.cairn"
            for name in ("kept", "deleted"):
                save(old / name, body(name))
            told = cluster.cairn("backup", backup, "--without-bytes")
            self.assertIn("not the bytes of their files", self.done(told))
            self.assertRegex(told.stderr, r"\[3/3\] files")
            save(old / "deleted", b"")
            wait_for(lambda: objects(cluster).get("backup_bytes") == len(body("deleted")), "the backup holds its bytes")
            (old / "deleted").unlink()
            save(old / "late", body("late"))
            for member in cluster.members:
                member.kill()
            for member in cluster.members:
                shutil.rmtree(member.data_dir)
                own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
                self.assertIn("`cairn fs fsck`", self.done(run_cairn("restore", backup, *own)))
            for member in cluster.members:
                member.start()
            new = cluster.mount("home")
            self.assertEqual({path.name: path.read_bytes() for path in new.path.iterdir()},
                             {name: body(name) for name in ("kept", "deleted")})
            wait_for(lambda: "restored" in old.log_text(), "the old mount is refused", explain=old.log_text)
            self.assertIn("checked 3 inodes", cluster.fs("fsck", "home"))
            self.done(cluster.cairn("objects", "resume"))
            save(new / "next", body("next"))

    def test_fsck_finds_damage_that_nobody_has_read(self):
        with MountCluster(size=1) as cluster:
            cluster.fs("create", "home")
            a = cluster.mount("home")
            for name in "abc":
                save(a / name, body(name))
            for path in filter(os.path.isfile, cluster.members[0].disk.rglob("*")):
                with open(path, "r+b", buffering=0) as file:
                    if (at := file.read(4 * MIB).find(body("b")[100_000:100_008])) >= 0:
                        os.pwrite(file.fileno(), b"damaged!", at)
                        os.fsync(file.fileno())
            for _ in range(2):
                self.assertEqual(re.findall(r"(/\w+): ", cluster.cairn("fs", "fsck", "home").stdout), ["/b"])

    def test_fsck_is_incomplete_while_a_disk_is_away(self):
        with MountCluster() as cluster:
            cluster.fs("create", "home")
            save(cluster.mount("home") / "file", body("file"))
            cluster.members[2].kill()
            wait_for(lambda: (done := cluster.cairn("fs", "fsck", "home")).returncode != 1 and
                     "could not read all copies" in self.refused(done, status=3), "the check ends")
            cluster.members[2].start()
            wait_for(lambda: cluster.cairn("fs", "fsck", "home").returncode == 0, "the check is complete")

    def test_after_a_recovery_fsck_names_the_files_without_bytes(self):
        with MountCluster(size=2, extra=QUICK_TRASH) as cluster:
            cluster.fs("create", "home")
            old, member = cluster.mount("home"), cluster.members[0]
            (old / "folder").mkdir()
            save(old / "folder/file", body("file"))
            for each in cluster.members:
                each.kill()
            member.initial_cluster = ""
            member.extra.append("--force-new-cluster")
            member.start()
            wait_for(lambda: "recovered" in old.log_text(), "the old mount is refused", explain=old.log_text)
            self.assertEqual((cluster.mount("home") / "folder/file").read_bytes(), body("file"))
            member.kill()
            member.extra.remove("--force-new-cluster")
            shutil.rmtree(member.disk)
            member.start()
            wait_for(lambda: "/folder/file: 300000 bytes have no good copy" in
                     cluster.cairn("fs", "fsck", "home").stdout, "fsck names the file")
            self.assertIn("1 problem", self.refused(cluster.cairn("fs", "fsck", "home")))


if __name__ == "__main__":
    unittest.main()
