#!/usr/bin/env python3
"""Backups, restores and recoveries of a cluster with objects (docs/operating/objects.md, "Backups")."""

import ctypes
import os
import random
import shutil
import unittest

from cluster import Member, free_ports, run_cairn, wait_for
from s3_cluster import S3Cluster

PRODUCTION = True
QUICK_TRASH = ["--objects-trash-time=100ms"]
BODIES = {name: random.Random(name).randbytes(100_000) for name in ("early", "kept", "deleted", "late")}


def fill(cluster, *names):
    cluster.client().put("bucket").ok()
    for name in names:
        cluster.client().put(f"bucket/{name}", BODIES[name]).ok()


def copies_on(members):
    """The bytes of all copies of extents. The other files of a disk are smaller than a block."""
    files = [path for member in members for path in member.disk.rglob("*") if path.is_file()]
    return {path: path.read_bytes() for path in files if path.stat().st_size >= len(BODIES["kept"])}


class Backups(unittest.TestCase):
    def done(self, result):
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def restore_from(self, member, source):
        own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        return self.done(run_cairn("restore", source, *own))

    def restore(self, member, file):
        told = self.restore_from(member, file)
        self.assertIn("no bytes of objects", told)
        self.assertIn("`cairn objects resume`", told)

    def test_a_backup_keeps_its_bytes_and_a_trial_restore_leaves_them_alone(self):
        with S3Cluster(extra=QUICK_TRASH) as cluster:
            s3, file = cluster.client(), cluster.folder / "backup.cairn"
            fill(cluster, "early", "kept", "deleted")
            s3.delete("bucket/early").ok()
            self.assertIn("no bytes of objects", self.done(cluster.cairn("backup", file)))
            s3.delete("bucket/deleted").ok()
            fill(cluster, "early", "late")
            s3.delete("bucket/early").ok()
            cluster.wait_objects(lambda o: o["trash_bytes"] == o["backup_bytes"] == len(BODIES["deleted"]),
                                 "only what the backup needs is left in the trash")
            self.try_restore(cluster, file)

            for member in cluster.members:
                member.kill()
                shutil.rmtree(member.data_dir)
                self.restore(member, file)
            for member in cluster.members:
                member.start()
            cluster.wait_whole()
            self.assertEqual(s3.keys("bucket"), ["deleted", "kept"])
            for name in ("deleted", "kept"):
                self.assertEqual(s3.read(f"bucket/{name}"), BODIES[name])
            self.assertIn("cairn objects resume", cluster.cairn("status").stdout)

            self.done(cluster.cairn("objects", "resume"))
            s3.delete("bucket/deleted").ok()
            cluster.wait_objects(lambda o: o["backup_bytes"] == len(BODIES["deleted"]), "the backup holds its bytes")
            self.assertIn("make a new backup", self.done(cluster.cairn("objects", "release")))
            cluster.wait_objects(lambda o: o["trash_bytes"] == 0, "the trash is emptied")

    def try_restore(self, cluster, file):
        """The trial's records name the real data ports, and it has their secret."""
        trial = Member("trial", *free_ports(2), cluster.folder)
        trial.initial_cluster = f"trial={trial.peer_url()}"
        trial.extra = [*QUICK_TRASH, "--repair-after=100ms", f"--disk={cluster.folder}/trial.objects"]
        self.restore(trial, file)
        # A put leaves a slow disk out, and the repair would then change the files.
        cluster.wait_whole()
        before = copies_on(cluster.members)
        self.assertGreaterEqual(len(before), 3)
        trial.start()
        try:
            self.done(run_cairn("objects", "resume", f"--endpoints={trial.endpoint()}", "--command-timeout=60s"))
            for member in cluster.members:
                wait_for(lambda m=member: m.metric("cairn_objects_refused_connections_total") > 0,
                         f"{member.name} refuses the trial", explain=trial.log_text)
        finally:
            trial.kill()
        self.assertEqual(copies_on(cluster.members), before)

    def test_a_restore_onto_the_old_disks_brings_back_what_was_deleted_after_the_backup(self):
        with S3Cluster(size=1, extra=QUICK_TRASH) as cluster:
            member, repository = cluster.members[0], f"--repository={cluster.folder}/repository"
            fill(cluster, "kept", "deleted", "late")
            self.done(cluster.cairn("backup", repository))
            cluster.client().delete("bucket/deleted").ok()
            member.terminate()  # no block is freed while its writer holds the extent
            member.start()
            wait_for(lambda: any(bytes(50_000) in copy[:300_000] for copy in copies_on([member]).values()),
                     "the deleted bytes are a hole")
            member.kill()
            shutil.rmtree(member.data_dir)
            self.restore_from(member, repository)
            member.start()
            wait_for(lambda: not (member.data_dir / "member/refill").exists(), "the refill ends")
            cluster.wait_serving()
            for name in ("kept", "deleted", "late"):
                self.assertEqual(cluster.client().read(f"bucket/{name}"), BODIES[name])

    def frees_only_after_resume(self, make_alone):
        with S3Cluster(size=2, extra=QUICK_TRASH) as cluster:
            fill(cluster, "kept", "deleted")
            survivor = cluster.members[0]
            for member in cluster.members:
                member.kill()
            make_alone(survivor)
            survivor.initial_cluster = ""
            survivor.start()
            cluster.wait_serving()
            s3 = cluster.client()
            s3.delete("bucket/deleted").ok()
            cluster.wait_objects(lambda o: o["frozen"] and o["trash_bytes"] == len(BODIES["deleted"]), "it is frozen")
            wait_for(lambda: "objects resume" in cluster.cairn("objects", "drop-lost", "--yes").stderr, "no drop yet")
            self.assertIn("freed again", self.done(cluster.cairn("objects", "resume")))
            cluster.wait_objects(lambda o: not o["frozen"] and o["trash_bytes"] == 0, "the trash is emptied")
            self.assertEqual(s3.read("bucket/kept"), BODIES["kept"])

    def test_after_recover_nothing_is_freed_until_resume(self):
        self.frees_only_after_resume(lambda member: self.assertIn(
            "`cairn objects resume`", self.done(run_cairn("recover", f"--data-dir={member.data_dir}", "--yes"))))

    def test_after_force_new_cluster_too_although_the_id_stays(self):
        self.frees_only_after_resume(lambda member: member.extra.append("--force-new-cluster"))

    def test_an_old_copy_of_a_lone_member_is_frozen_but_a_forgotten_flag_freezes_only_once(self):
        with S3Cluster(size=1) as cluster:
            member, copy = cluster.members[0], cluster.folder / "copy"

            def start(frozen):
                member.start()
                cluster.wait_serving()
                self.assertEqual(cluster.client().read("bucket/kept"), BODIES["kept"])
                cluster.wait_objects(lambda o: o["frozen"] == frozen, f"frozen is {frozen}")

            fill(cluster, "kept")
            member.kill()
            self.done(run_cairn("recover", f"--data-dir={member.data_dir}"))
            shutil.copytree(member.data_dir, copy)
            start(frozen=False)
            member.kill()
            member.extra.append("--force-new-cluster")
            start(frozen=True)
            self.done(cluster.cairn("objects", "resume"))
            member.kill()
            start(frozen=False)
            member.kill()
            member.extra.remove("--force-new-cluster")
            shutil.rmtree(member.data_dir)
            copy.rename(member.data_dir)
            self.assertIn("objects resume", self.done(run_cairn("recover", f"--data-dir={member.data_dir}", "--yes")))
            start(frozen=True)

    def test_a_restore_writes_the_refill_note_before_the_identity(self):
        with S3Cluster(size=1) as cluster:
            repository, folder = f"--repository={cluster.folder}/repository", cluster.folder / "new/member"
            restore = ("restore", repository, f"--data-dir={folder.parent}")
            self.done(cluster.cairn("backup", repository))
            folder.mkdir(parents=True)
            libc, in_moved_to = ctypes.CDLL(None), 0x80
            with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
                self.assertGreaterEqual(libc.inotify_add_watch(events.fileno(), bytes(folder), in_moved_to), 0)
                self.done(run_cairn(*restore))
                renamed = events.read(1 << 16)
            self.assertLess(renamed.index(b"restoring"), renamed.index(b"refill"))
            self.assertLess(renamed.index(b"refill"), renamed.index(b"identity"))

            # A kill between the two leaves this. The next restore must not inherit the note.
            (folder / "identity").unlink()
            (folder / "identity.copy").unlink()
            (folder / "restoring").touch()
            self.done(run_cairn(*restore, "--without=files"))
            self.assertFalse((folder / "refill").exists())


if __name__ == "__main__":
    unittest.main(verbosity=2)
