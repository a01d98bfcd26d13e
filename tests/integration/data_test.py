#!/usr/bin/env python3
"""Data directories and disks: directories of other members, full disks and damaged ones."""

import os
import re
import shutil
import sqlite3
import subprocess
import unittest

import volumes
from cluster import Cluster, Member, free_ports, run_cairn, wait_for
from writer import Writer

PRODUCTION = True
DISK_BYTES = 256 << 20
LARGE = 1 << 20


class DataDirectory(unittest.TestCase):
    def assert_does_not_start(self, member, *words):
        """The start fails with status 1 and one plain line that contains these words."""
        result = run_cairn("server", *member.flags())
        self.assertEqual(result.returncode, 1, result.stderr)
        said = [line for line in result.stderr.splitlines() if not line.startswith("{")]
        self.assertEqual(len(said), 1, result.stderr)
        for word in words:
            self.assertIn(word, said[0])

    def test_the_directory_of_another_member_or_cluster_is_refused(self):
        with Cluster() as cluster:
            cluster.put("k", "v")
            first, second, _ = cluster.members
            first.kill()
            second.kill()
            own, second.data_dir = second.data_dir, first.data_dir
            self.assert_does_not_start(second, str(first.data_dir), 'belongs to member "m1"', 'not to member "m2"')
            second.data_dir = own
            first.extra.append("--initial-cluster-token=other")
            self.assert_does_not_start(first, str(first.data_dir), "of cluster", "--initial-cluster-token=etcd-cluster")
            first.extra.pop()
            for member in (first, second):
                member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k"), "v")

    def test_a_member_that_was_left_out_of_a_second_restore_stays_apart(self):
        with Cluster() as cluster:
            cluster.ensure_created("store", "a")
            backup = cluster.folder / "backup"
            saved = cluster.cairn("backup", str(backup))
            self.assertEqual(saved.returncode, 0, saved.stderr)
            old = cluster.members[2]
            for value, members in (("old", cluster.members), ("new", cluster.members[:2])):
                cluster.kill()
                for member in members:
                    shutil.rmtree(member.data_dir)
                    own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial"))]
                    restored = run_cairn("restore", str(backup), *own)
                    self.assertEqual(restored.returncode, 0, restored.stderr)
                    member.start()
                cluster.wait_healthy(members)
                cluster.put_again("k", value, on=members[0])
                self.assertEqual(cluster.get("k", on=members[-1]), value)
            old.start()
            cluster.wait_shown("members-of-different-clusters", "status", status=1)
            self.assertFalse(old.healthy())
            old.kill()
            old.extra.append("--force-new-cluster")
            old.start()
            cluster.wait_healthy([old])
            self.assertEqual(cluster.get("k", on=old), "old")

    def test_a_member_that_moved_serves_whatever_its_initial_flags_say(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            cluster.put("k", "v")
            old = member.initial_cluster
            for name_new in (False, True):
                member.kill()
                member.client, member.peer = (f"127.0.0.1:{port}" for port in free_ports(2))
                member.initial_cluster = f"{member.name}={member.peer_url()}" if name_new else old
                member.start()
                cluster.wait_healthy()
                self.assertEqual(cluster.get("k"), "v")

    def test_a_directory_in_use_is_refused(self):
        with Cluster(size=1) as cluster:
            running = cluster.members[0]
            twin = Member(running.name, 1, 2, cluster.folder)
            twin.peer, twin.client = running.peer, running.client
            twin.initial_cluster = running.initial_cluster
            self.assert_does_not_start(twin, str(running.data_dir), "in use by another process")
            cluster.put("still", "there")

    def test_etcds_directory_is_refused(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            member.data_dir = cluster.folder / "foreign"
            (member.data_dir / "member" / "snap").mkdir(parents=True)
            (member.data_dir / "member" / "snap" / "db").write_bytes(b"bolt")
            self.assert_does_not_start(member, "holds data of etcd")

    def test_a_member_that_lost_its_log_is_readmitted_by_the_others(self):
        with Cluster() as cluster:
            cluster.put("before", "it")
            member = cluster.followers()[0]
            member.kill()
            shutil.rmtree(member.data_dir / "member" / "wal")
            cluster.put_again("others", "go on")
            member.start()
            cluster.wait_healthy()
            self.assertIn("until a leader has readmitted it", member.log_text())
            wait_for(lambda: cluster.etcdctl("get", "others", "--consistency=s", on=member) == "others\ngo on\n",
                     "it has what it missed", explain=cluster.logs)

    def test_the_directory_is_the_owners_alone(self):
        with Cluster(size=1) as cluster:
            self.assertEqual(cluster.members[0].data_dir.stat().st_mode & 0o777, 0o700)


class Damage(unittest.TestCase):
    def test_damage_in_the_log_is_reported_and_mended(self):
        with Cluster() as cluster:
            with Writer(cluster.members) as writer:
                wait_for(lambda: writer.count() >= 500, "500 writes", explain=cluster.logs)
            cluster.put_again("marker-that-is-damaged", "x" * 2000)
            with Writer(cluster.members) as more:
                wait_for(lambda: more.count() >= 500, "500 writes", explain=cluster.logs)
            cluster.wait_level()  # a majority has acknowledged the marker, but the victim may still lack it
            victim = cluster.followers()[0]
            victim.kill()
            segment, offset = self.find(victim.data_dir / "member" / "wal", b"x" * 2000)
            with open(segment, "r+b") as file:
                file.seek(offset + 1000)
                file.write(b"y")
            victim.start()
            cluster.wait_healthy()
            wait_for(lambda: self.find(victim.data_dir / "member" / "wal", b"x" * 2000, missing_ok=True),
                     "the entry's data is back in its place", explain=cluster.logs)
            self.assertIn("data of entries in the log is damaged", victim.log_text())
            cluster.put_again("others", "go on")
            acknowledged = {**writer.acknowledged, **more.acknowledged}
            for member in cluster.running():
                there = cluster.get_prefix("w/", on=member)
                self.assertEqual({k for k, v in acknowledged.items() if there.get(k) != v}, set())

    def find(self, folder, needle, missing_ok=False):
        for path in sorted(folder.glob("*.wal")):
            at = path.read_bytes().find(needle)
            if at >= 0:
                return path, at
        if missing_ok:
            return None
        self.fail("the entry is not in the log")


class FullDisk(unittest.TestCase):
    def mount(self, folder):
        folder.mkdir(parents=True)
        result = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "cairn-test", str(folder)],
                                capture_output=True, text=True, check=False)
        if result.returncode != 0:
            shutil.rmtree(folder.parent)
            self.skipTest(f"a small disk cannot be mounted here: {result.stderr.strip()}")
        self.addCleanup(self.unmount, folder)

    @staticmethod
    def unmount(folder):
        subprocess.run(["umount", "--lazy", str(folder)], check=False)
        shutil.rmtree(folder.parent, ignore_errors=True)

    def test_a_member_on_a_full_disk_stops_with_a_reason_and_returns_while_the_others_go_on(self):
        cluster = Cluster()
        victim = cluster.members[0]
        self.mount(victim.data_dir)
        with cluster:
            with Writer(cluster.members) as writer:
                wait_for(lambda: writer.count() >= 200, "200 writes", explain=cluster.logs)
            free = os.statvfs(victim.data_dir)
            self.fill(victim.data_dir / "filler", free.f_bavail * free.f_frsize)
            # Write large values until the log needs more space than there is.
            others = [m for m in cluster.members if m is not victim]
            for number in range(4 * DISK_BYTES // LARGE):
                if self.notices(victim):
                    break
                # A put may fail while this member leads.
                cluster.etcdctl("put", f"big/{number % 8}", on=others[number % 2], text_in="x" * LARGE, check=False)
            else:
                self.fail("the disk is full but the member does not notice\n" + cluster.logs())
            self.assertRegex(victim.log_text(), "(?i)no space|disk full")
            with Writer(others) as after:
                wait_for(lambda: after.count() >= 200, "writes go on", explain=cluster.logs)
            (victim.data_dir / "filler").unlink()
            cluster.wait_healthy()
            there = cluster.get_prefix("w/", on=victim)
            acknowledged = {**writer.acknowledged, **after.acknowledged}
            self.assertEqual({k for k, v in acknowledged.items() if there.get(k) != v}, set())

    def test_a_member_alone_refuses_only_new_data_until_there_is_room(self):
        cluster = Cluster(size=1)
        member = cluster.members[0]
        self.mount(member.data_dir)
        with cluster:
            for key in ("kept", "deleted"):
                cluster.put(key, "v")
            database = volumes.connect(volumes.create(cluster, "shop"))
            self.addCleanup(database.close)
            database.executescript("create table t(x); insert into t values (1)")

            def grows():
                try:
                    return database.execute("insert into t values (randomblob(20000))")
                except sqlite3.OperationalError as error:
                    self.assertEqual(error.sqlite_errorname, "SQLITE_FULL")
            free = os.statvfs(member.data_dir)
            self.fill(member.data_dir / "filler", free.f_bavail * free.f_frsize - DISK_BYTES // 20)
            wait_for(lambda: "database space exceeded" in cluster.etcdctl("put", "more", "v", check=False).stderr,
                     "puts are refused", explain=cluster.logs)
            wait_for(lambda: not grows(), "the volume does not grow", explain=cluster.logs)
            database.execute("delete from t where x = 1")
            cluster.etcdctl("del", "deleted")
            self.assertEqual(cluster.get_prefix("kept"), {"kept": "v"})
            self.assertEqual(cluster.etcdctl("alarm", "list").strip(), "")
            (member.data_dir / "filler").unlink()
            wait_for(lambda: cluster.etcdctl("put", "more", "v", check=False).returncode == 0, "puts are taken again",
                     explain=cluster.logs)
            wait_for(grows, "the volume grows again", explain=cluster.logs)
            database.close()

    @staticmethod
    def notices(victim):
        """Whether it has ended, or reports its problem in /health."""
        try:
            status, body = victim.get("/health")
        except OSError:
            return not victim.running() and victim.process.wait() != 0
        return status == 503 and re.search("(?i)no space|disk", body) is not None

    @staticmethod
    def fill(path, size):
        # The member may have taken room since it was measured. Closing would then fail on bytes left in a buffer.
        with open(path, "wb", buffering=0) as file:
            try:
                os.posix_fallocate(file.fileno(), 0, size)
            except OSError:
                while True:
                    try:
                        file.write(b"\0" * 65536)
                        file.flush()
                    except OSError:
                        return


if __name__ == "__main__":
    unittest.main(verbosity=2)
