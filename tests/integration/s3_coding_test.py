#!/usr/bin/env python3
"""Erasure coding on real disks and machines (docs/operating/disks.md#erasure-coding)."""

import contextlib
import random
import shutil
import unittest

from cluster import run_cairn, wait_for
from data_nodes import GrowingCluster, flip
from s3_cluster import STEADY_MS

PRODUCTION = True
# It fills an extent, which its writer then releases at once.
BODY = random.Random(1).randbytes(65 << 20)


def fragments(disks):
    return sorted((path for disk in disks for path in disk.glob("extents/*-42??????")), key=lambda path: path.name)


class Coding(unittest.TestCase):
    def code(self, cluster, disks):
        """Returns the fragments of one extent, once its copies are gone."""
        self.assertIn("coding 4+2", cluster.must("objects", "coding", "4+2", "--after=0s"))
        cluster.wait_objects(lambda figures: figures["coded_extents"], "an extent is coded")

        def stripe():
            for first in fragments(disks):
                files = [path for disk in disks for path in disk.glob(f"extents/{first.name[:34]}*")]
                if len(files) == 6 and set(files) <= set(fragments(disks)):
                    return sorted(files, key=lambda path: path.name)
            return None
        return wait_for(stripe, "its copies are deleted", explain=cluster.logs)

    def fill(self, cluster):
        """After a stall, most of the bytes may be in an extent that is still open. So it writes more then."""
        cluster.must("objects", "coding", "auto", "--copies-first")
        cluster.client().put("bucket").ok()
        for suffix in ("", "-2", "-3"):
            cluster.client().put(f"bucket/large{suffix}", BODY).ok()
            with contextlib.suppress(FileNotFoundError):
                if any(path.stat().st_size > 63.9 * (1 << 20) for path in cluster.folder.glob("*/extents/*")):
                    break

    def upload_into_a_stripe(self, cluster, disks):
        """Returns the body. The gateway may take a moment to learn that `--copies-first` has ended."""
        cluster.must("objects", "coding", "auto")
        body, before = BODY[-(4 << 20):], {path.name[:34] for path in fragments(disks)}

        def is_coded():
            cluster.client().put("bucket/direct", body).ok()
            return {path.name[:34] for path in fragments(disks) if path.name.endswith("00001")} - before
        wait_for(is_coded, "an upload is coded as it arrives", explain=cluster.logs)
        return body

    def wait_replaced(self, cluster, files):
        wait_for(lambda: not any(path.exists() for path in files), "bad files are replaced", explain=cluster.logs)

    def read(self, cluster):
        self.assertTrue(cluster.client().read("bucket/large") == BODY)

    def drop_nothing_without(self, cluster, disks):
        """Runs the stopped member without these disks. The records do not know their fragments."""
        member = cluster.members[0]
        flags = member.extra
        member.extra = [flag for flag in flags if flag not in [f"--disk={disk}" for disk in disks]]
        member.start()
        for disk in disks:
            cluster.wait_disk(disk, lambda figures: figures["state"] == "away", "is away")
        cluster.wait_objects(lambda figures: not figures["counting"], "the other disks have shown their files")
        cluster.must("objects", "resume")
        told = cluster.cairn("objects", "drop-lost", "--yes")
        self.assertNotRegex(told.stdout, "(lost|dropped)\t")
        member.kill()
        member.extra = flags

    def test_six_machines_outlast_two(self):
        with GrowingCluster(1, election_ms=STEADY_MS) as cluster:
            self.assertIn("coding auto (no stripe fits)", cluster.must("objects", "coding"))
            self.assertIn("needs 6 machines", cluster.must("objects", "coding", "4+2", status=1))
            self.assertIn("is no scheme", cluster.must("objects", "coding", "2+3", status=2))
            nodes = {node.disks[0]: node for node in (cluster.add_node(f"d{i}") for i in range(5))}
            self.fill(cluster)
            stripe = self.code(cluster, [cluster.members[0].disk, *nodes])
            self.assertLess(sum(path.stat().st_blocks * 512 for path in stripe), 1.55 * (64 << 20))
            cluster.wait_status("2 disks, 2 machines or 2 zones may fail")
            self.assertIn("would no longer fit", cluster.must("disk", "drain", "d0", status=1))

            direct = self.upload_into_a_stripe(cluster, [cluster.members[0].disk, *nodes])
            lost = [path.parents[1] for path in stripe if path.parents[1] in nodes][:2]
            for disk in lost:
                nodes[disk].kill()
                shutil.rmtree(disk)
            self.read(cluster)
            self.assertTrue(cluster.client().read("bucket/direct") == direct)
            cluster.wait_status("0 disks, 0 machines or 0 zones may fail")
            self.assertIn("the check is incomplete", cluster.must("objects", "check", status=3))
            for disk in lost:
                nodes[disk].start()
            wait_for(lambda: all(fragments([disk]) for disk in lost), "fragments are rebuilt", explain=cluster.logs)
            cluster.wait_copies()
            self.assertIn("no object has lost bytes", cluster.must("objects", "check"))

    def test_packing_keeps_what_locks_and_backups_hold(self):
        cluster = GrowingCluster(1, election_ms=STEADY_MS)
        member, disks = cluster.members[0], [cluster.folder / f"disk{i}" for i in range(6)]
        member.extra += ["--objects-trash-time=1s", *(f"--disk={disk}" for disk in disks)]
        file = cluster.folder / "backup.cairn"
        bodies = {f"locked/{i}": BODY[i * 900_000:][:1_000_000] for i in range(70)}
        names = list(bodies)
        with cluster:
            cluster.wait_objects(lambda figures: len(figures["disks"]) == 6 and figures["wanted_copies"] == 3,
                                 "all disks are known")
            s3 = cluster.client()
            s3.put("locked", headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
            versions = {name: s3.put(name, body).ok().headers["x-amz-version-id"] for name, body in bodies.items()}
            stripe = self.code(cluster, disks)
            for name in names[::4]:
                s3.put(name, b"<LegalHold><Status>ON</Status></LegalHold>", query={"legal-hold": ""}).ok()

            def delete(some):
                return {s3.delete(name, query={"versionId": versions[name]}).status for name in some}
            self.assertEqual(delete(names[1::2]), {204})
            cluster.must("backup", file, "--without-bytes")
            self.assertEqual(delete(names[2::4]), {204})
            self.assertEqual(delete(names[::4]), {403})

            def room():
                with contextlib.suppress(FileNotFoundError):
                    return sum(path.stat().st_blocks * 512
                               for disk in disks for path in disk.glob(f"extents/{stripe[0].name[:34]}*"))
            wait_for(lambda: not stripe[5].exists() and 0 < (room() or 0) < 1.8 * (32 << 20), "the stripe is packed",
                     explain=cluster.logs)

            member.kill()
            stripe[1].unlink()
            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            self.assertEqual(run_cairn("restore", file, *own).returncode, 0)
            member.start()
            cluster.wait_whole()
            for name in names[::2]:
                self.assertTrue(cluster.client().read(name) == bodies[name], name)

    def test_one_machine_with_backups(self):
        cluster = GrowingCluster(1, election_ms=STEADY_MS)
        member, disks = cluster.members[0], [cluster.folder / f"disk{i}" for i in range(6)]
        member.extra += [f"--disk={disk}" for disk in disks]
        file, repository = cluster.folder / "backup.cairn", f"--repository={cluster.folder}/repository"
        with cluster:
            cluster.wait_objects(lambda figures: len(figures["disks"]) == 6 and figures["wanted_copies"] == 3,
                                 "all disks are known")
            self.fill(cluster)
            cluster.must("backup", file, "--without-bytes")
            saved = list(cluster.folder.glob("disk*/extents/*"))
            stripe = self.code(cluster, disks)
            cluster.wait_status("2 disks, 0 machines or 0 zones may fail")
            for path in stripe[:2]:
                flip(path, [9])
            cluster.must("backup", repository)

            # Three fragments lack a column, so only the backup has it.
            cluster.must("objects", "check")
            self.wait_replaced(cluster, stripe[:2])
            stripe = self.code(cluster, disks)
            for path in stripe[:3]:
                flip(path, [9])
            self.assertIn("s3://bucket/large", cluster.must("objects", "check", status=1))
            cluster.must("repository", "refill", repository)
            self.read(cluster)
            self.wait_replaced(cluster, stripe)
            self.code(cluster, disks)

            # These records know only copies that are long gone.
            member.kill()
            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            self.assertEqual(run_cairn("restore", file, *own).returncode, 0)
            named = {path.parents[1] for path in saved if path.name[:34] == stripe[0].name[:34]}
            self.drop_nothing_without(cluster, [disk for disk in disks if disk not in named])
            member.start()
            cluster.wait_whole()
            self.read(cluster)


if __name__ == "__main__":
    unittest.main()
