#!/usr/bin/env python3
"""Backups, restores and recoveries of a cluster with objects (docs/operating/objects.md, "Backups")."""

import random
import shutil
import unittest

from cluster import Member, free_ports, run_cairn, wait_for
from s3_cluster import S3Cluster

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

    def restore(self, member, file):
        own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        told = self.done(run_cairn("restore", file, *own))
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


if __name__ == "__main__":
    unittest.main(verbosity=2)
