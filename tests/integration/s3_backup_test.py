#!/usr/bin/env python3
"""Backups, restores and recoveries of a cluster with objects (docs/operating/objects.md, "Backups")."""

import ctypes
import json
import os
import random
import shutil
import subprocess
import tempfile
import unittest

from cluster import BINARY, PATIENCE_S, Cluster, Member, free_ports, run_cairn, wait_for
from s3_cluster import S3Cluster, aws_environment
from s3_imports import configure

PRODUCTION = True
QUICK_TRASH = ["--objects-trash-time=100ms"]
SAVED_AT = "cairn_cluster_backup_timestamp_seconds"
BODIES = {name: random.Random(name).randbytes(100_000) for name in ("early", "kept", "deleted", "late")}


def fill(cluster, *names):
    cluster.client().put("bucket").ok()
    for name in names:
        cluster.client().put(f"bucket/{name}", BODIES[name]).ok()


def own_flags(member):
    return [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]


def lose(member):
    member.kill()
    for folder in (member.data_dir, member.disk):
        shutil.rmtree(folder)


def copies_on(members):
    """The bytes of all copies of extents. The other files of a disk are smaller than a block."""
    files = [path for member in members for path in member.disk.rglob("*") if path.is_file()]
    return {path: path.read_bytes() for path in files if path.stat().st_size >= len(BODIES["kept"])}


class Backups(unittest.TestCase):
    def done(self, result):
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def restore_from(self, member, source):
        return self.done(run_cairn("restore", source, *own_flags(member)))

    def restore(self, member, file):
        told = self.restore_from(member, file)
        self.assertIn("no bytes of objects", told)
        self.assertIn("`cairn objects resume`", told)

    def test_a_backup_keeps_its_bytes_and_a_trial_restore_leaves_them_alone(self):
        with S3Cluster(extra=QUICK_TRASH) as cluster:
            s3, file = cluster.client(), cluster.folder / "backup.cairn"
            fill(cluster, "early", "kept", "deleted")
            s3.delete("bucket/early").ok()
            self.assertIn("no bytes of objects", self.done(cluster.cairn("backup", file, "--without-bytes")))
            self.assertEqual([member.metric(SAVED_AT) for member in cluster.members], [0, 0, 0])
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

    def test_a_file_a_pipe_and_a_repository_have_all_bytes_but_no_trash(self):
        def check_refill():
            wait_for(lambda: not list(member.data_dir.glob("member/refill*")), "the refill ends", explain=cluster.logs)
            cluster.wait_serving()
            cluster.wait_whole()
            self.assertTrue({name: cluster.client().read(f"bucket/{name}") for name in bodies} == bodies)

        bodies = {"kept": BODIES["kept"], "large": random.randbytes(9 << 20), "late": BODIES["late"]}
        with S3Cluster(size=1) as cluster:
            [member], file, repository = cluster.members, cluster.folder / "night", cluster.folder / "repository"
            fill(cluster, "kept")
            for body in (random.randbytes(9 << 20), bodies["large"]):
                cluster.client().put("bucket/large", body).ok()
            fill(cluster, "late")
            self.done(cluster.cairn("backup", file))
            wait_for(lambda: member.metric(SAVED_AT) > 0, "the backup counts")
            self.done(cluster.cairn("backup", f"--repository={repository}"))
            self.assertLess(file.stat().st_size, 10 << 20)
            self.assertLess(sum(pack.stat().st_size for pack in repository.glob("data/*/*")), 10 << 20)
            whole = file.read_bytes()

            # Until the bytes are back, no backup replaces the file that has them.
            lose(member)
            self.restore_from(member, file)
            moved = file.rename(cluster.folder / "moved")
            member.start()
            wait_for(lambda: "cannot be read" in cluster.cairn("backup", moved).stderr, "a file gets no gaps")
            self.assertTrue(moved.read_bytes() == whole)
            self.done(cluster.cairn("repository", "refill", f"--repository={moved}"))
            check_refill()

            lose(member)
            for wrong in (whole[:-100_000], whole[:5 << 20] + b"rot" + whole[(5 << 20) + 3:]):
                file.write_bytes(wrong)
                for source in (file, "-"):
                    refused = subprocess.run([BINARY, "restore", source, *own_flags(member)], input=wrong,
                                             capture_output=True, timeout=PATIENCE_S, check=False)
                    self.assertIn(b"is damaged", refused.stderr)
                    self.assertFalse(list(member.data_dir.glob("member/refill*")))
            for source in ("-", moved, f"--repository={repository}"):
                subprocess.run([BINARY, "restore", source, *own_flags(member)], input=whole, capture_output=True,
                               timeout=PATIENCE_S, check=True)
                member.start()
                check_refill()
                lose(member)

    def test_a_new_repository_needs_a_key_and_a_refused_restore_pins_nothing(self):
        def cairn(*words):
            return run_cairn(*words, place, environment={"CAIRN_BACKUP_PLAIN": ""})

        def pins():
            return [row["pinned_by"] for row in json.loads(self.done(cairn("repository", "ls", "--json")))["backups"]]

        cluster = S3Cluster(size=1)
        cluster.members[0].environment["CAIRN_BACKUP_PLAIN"] = ""
        with cluster:
            folder, endpoints = cluster.folder / "repository", f"--endpoints={cluster.members[0].client}"
            place = f"--repository={folder}"
            fill(cluster, "kept")
            for words in (["backup", endpoints], ["repository", "create"]):
                self.assertIn("needs a key: give --encryption-key-file, or --plain", cairn(*words).stderr)
            self.assertFalse(folder.exists())
            self.done(cairn("repository", "create", "--plain"))
            self.done(cairn("backup", endpoints))

            restore = ("restore", f"--data-dir={cluster.folder}/new")
            for words in (["store", "create", "x", "--from-store=files", endpoints],
                          ["bucket", "create", "other", endpoints], [*restore, "--without=unknown"]):
                self.assertEqual(cairn(*words).returncode, 1)
                self.assertEqual(pins(), [None])
            self.done(cairn(*restore))
            self.assertEqual(cairn(*restore).returncode, 1)
            self.assertEqual(pins(), ["restore"])

            scheduled = cluster.folder / "scheduled"
            cluster.wait_shown("", "settings", "set", f"backup-repository={scheduled}")
            cluster.wait_status(r"backup-plain=true")
            self.assertFalse(scheduled.exists())
            cluster.wait_shown("", "settings", "set", "backup-plain=true")
            wait_for(lambda: list(scheduled.glob("backups/*.copy")), "the schedule saves", explain=cluster.logs)

    def test_the_status_says_that_prunes_free_nothing_until_old_versions_expire(self):
        with S3Cluster(size=1) as target, S3Cluster(size=1) as cluster:
            s3, credentials = target.client(), cluster.folder / "backup.env"
            s3.put("backups").ok()
            configure(s3, "backups", "versioning",
                      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>").ok()
            variables = aws_environment(target.key, target.folder) | target.trust()
            credentials.write_text("".join(f"{name}={value}\n" for name, value in variables.items()))
            cluster.wait_shown("", "settings", "set", f"backup-repository={target.url()}/backups/site",
                               f"backup-credentials-file={credentials}", "backup-every=1s", "backup-keep=last=1")
            cluster.wait_status(r"Prunes\s+free\s+no\s+room")
            configure(s3, "backups", "lifecycle",
                      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>site/</Prefix></Filter>"
                      "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
                      "</Rule></LifecycleConfiguration>").ok()
            wait_for(lambda: "backup_versions_stay" not in cluster.cairn("status", "--json").stdout, "the note ends")

    @unittest.skipIf(os.geteuid() != 0, "it acts as other users")
    def test_users_share_a_folder_only_if_it_is_made_for_that(self):
        def cairn(user, *words):
            return subprocess.run([f"/proc/self/fd/{program.fileno()}", *words, f"--repository={folder}"], user=user,
                                  group=user, extra_groups=[64000], umask=0o077, pass_fds=[program.fileno()], cwd="/",
                                  env={"CAIRN_BACKUP_PLAIN": "true", "ETCDCTL_COMMAND_TIMEOUT": "60s"},
                                  capture_output=True, text=True, timeout=PATIENCE_S, check=False)

        with Cluster(size=1, production=False) as cluster, tempfile.TemporaryDirectory() as top, \
                open(BINARY, "rb") as program:
            backup = ("backup", f"--endpoints={cluster.members[0].client}")
            os.chmod(top, 0o755)
            for mode, writers in ((0o2770, (64001, 64002, 0)), (0o775, (0, 64001))):
                os.mkdir(folder := f"{top}/{mode:o}")
                os.chown(folder, 64001, 64000)
                os.chmod(folder, mode)
                for user in writers:
                    self.done(cairn(user, *backup))
                self.done(cairn(64001, "repository", "check"))
                self.done(cairn(64001, "repository", "prune", "--keep=last=1", "--yes"))
            self.assertIn("chmod g+s", cairn(64002, "repository", "ls").stderr)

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
