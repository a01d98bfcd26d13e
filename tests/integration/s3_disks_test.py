#!/usr/bin/env python3
"""Disks of the S3 store that flip bits, are emptied, or fill up. Nobody helps the cluster."""

import concurrent.futures
import contextlib
import http.client
import itertools
import os
import pathlib
import random
import shutil
import subprocess
import unittest

from cluster import wait_for
from data_nodes import BLOCK, BLOCK_DATA, blocks_on, flip, names_of
from s3_client import MIB
from s3_cluster import S3Cluster

PRODUCTION = True
FLIPS = 10_000
SMALL_DISK = 16 * MIB


class Disks(unittest.TestCase):
    def store(self, cluster, sizes, writers=None):
        """Puts an object of each size, and returns them by path."""
        chance = random.Random(1)
        objects = {f"bucket/{number}": chance.randbytes(size) for number, size in enumerate(sizes)}
        cluster.client().put("bucket").ok()
        for (path, data), member in zip(objects.items(), itertools.cycle(writers or cluster.members)):
            cluster.client(member).put(path, data).ok()
        cluster.wait_whole()
        return objects

    def check(self, cluster, objects):
        for member in cluster.running():
            self.assertEqual([path for path, data in objects.items() if cluster.client(member).read(path) != data], [])

    def wait_for_blocks(self, cluster, member, names, good):
        """Waits until the member's own disk has each block, with bytes that are among the good ones."""
        wait_for(lambda: names <= {name for name, _, _, block in blocks_on(member) if block in good},
                 f"{member.name} has all blocks", explain=cluster.logs)
        cluster.wait_whole()

    def test_flipped_bits_reach_no_client_and_are_repaired(self):
        with S3Cluster() as cluster:
            objects = self.store(cluster, [7 * MIB] * 3 + [5000] * 30)
            names, chance = names_of(objects), random.Random(2)
            # Nearly all blocks are hit on two disks. So no copy is whole, but each block is good somewhere.
            hits = set(chance.sample([(member, name) for name in sorted(names)
                                      for member in chance.sample(cluster.members, 2)], FLIPS))
            good, bits = set(), {}
            for member in cluster.members:
                for name, path, at, block in blocks_on(member):
                    good.add(block)
                    if (member, name) in hits:
                        bits.setdefault(path, []).append(8 * at + chance.randrange(8 * BLOCK))
            self.assertGreaterEqual(sum(map(len, bits.values())), FLIPS)
            for path, places in bits.items():
                flip(path, places)
            # Each gateway prefers its own disk, so these reads meet every damaged copy.
            self.check(cluster, objects)
            for member in cluster.members:
                self.wait_for_blocks(cluster, member, names, good)
            self.check(cluster, objects)

    def test_bytes_that_no_disk_has_give_an_error(self):
        with S3Cluster(size=1) as cluster:
            objects = self.store(cluster, [5000, 6 * MIB, 5000])
            member, client = cluster.members[0], cluster.client()
            for name, path, at, _ in list(blocks_on(member)):
                if name in (objects["bucket/0"][:16], objects["bucket/1"][1400 * BLOCK_DATA:][:16]):
                    flip(path, [8 * at])
            self.assertEqual(client.get("bucket/0").outcome(), "500 InternalError")
            # If the status has been sent, only a broken connection can tell.
            with contextlib.suppress(http.client.IncompleteRead, ConnectionResetError):
                self.assertEqual(client.get("bucket/1").outcome(), "500 InternalError")
            self.assertTrue(client.get("bucket/1", headers={"range": "bytes=0-99999"}).body ==
                            objects["bucket/1"][:100_000])
            self.assertEqual(client.read("bucket/2"), objects["bucket/2"])
            client.delete("bucket/1").ok()
            cluster.wait_objects(lambda figures: figures["trash_bytes"] == 6 * MIB, "the status shows the trash")

    def test_emptied_disks_are_filled_again(self):
        with S3Cluster() as cluster:
            # The extents of a dead writer are repaired only when its lease has ended. So the writer dies last.
            objects = self.store(cluster, [3 * MIB] * 3 + [5000] * 30, writers=cluster.members[-1:])
            good = {block for member in cluster.members for *_, block in blocks_on(member)}
            # In the end no first copy is left.
            for member in cluster.members:
                member.kill()
                shutil.rmtree(member.disk)
                member.start()
                cluster.wait_serving()
                self.check(cluster, objects)
                self.wait_for_blocks(cluster, member, names_of(objects), good)
            self.check(cluster, objects)

    def give_small_disk(self, member):
        """A file system that only the member sees, and that ends with it."""
        member.disk.mkdir()
        # In a user namespace, root could not reach a checkout in the home of the user who has typed sudo.
        as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
        mount = ["unshare", *as_root, "--mount", "sh", "-ec",
                 f'mount -t tmpfs -o size={SMALL_DISK} cairn-test "$0"; exec "$@"', str(member.disk)]
        tried = subprocess.run([*mount, "true"], capture_output=True, text=True, check=False)
        if tried.returncode != 0:
            self.skipTest(f"a small disk cannot be mounted here: {tried.stderr.strip()}")
        member.command = [*mount, *member.command]

    def fill(self, cluster, size):
        """Puts objects on all gateways until they refuse. Returns those that were taken."""
        def write(member):
            taken = {}
            for number in range(SMALL_DISK // size):
                path, data = f"bucket/{member.name}-{size}-{number}", random.randbytes(size)
                answer = cluster.client(member).put(path, data)
                if answer.status != 200:
                    self.assertEqual(answer.outcome(), "507 StorageFull", answer)
                    return taken
                taken[path] = data
            self.fail("the disks never fill up")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return {path: data for taken in pool.map(write, cluster.members) for path, data in taken.items()}

    def test_full_disks_refuse_writes_until_deletes_make_room(self):
        def used(member):
            return shutil.disk_usage(pathlib.Path(f"/proc/{member.process.pid}/root{member.disk}")).used

        cluster = S3Cluster(extra=["--objects-trash-time=1s"])
        self.addCleanup(cluster.end)
        for member in cluster.members:
            self.give_small_disk(member)
        with cluster:
            client = cluster.client()
            kept = self.store(cluster, [5000, MIB])
            objects = {**self.fill(cluster, MIB), **self.fill(cluster, 50_000)}
            self.assertGreater(min(map(used, cluster.members)), SMALL_DISK * 3 // 4)
            cluster.wait_objects(lambda figures: any(disk["state"] == "full" for disk in figures["disks"]),
                                 "the status shows a full disk")
            self.assertEqual(client.keys("bucket"), sorted(path.partition("/")[2] for path in {**kept, **objects}))
            self.check(cluster, {**kept, **objects})

            client.delete(objects.popitem()[0]).ok()
            deleted = client.delete_keys("bucket", [path.partition("/")[2] for path in objects]).ok()
            self.assertEqual(len(deleted.all("Deleted")), len(objects))
            wait_for(lambda: max(map(used, cluster.members)) < 2 * MIB, "the space is back", explain=cluster.logs)
            for member in cluster.members:
                kept[path := f"bucket/after-{member.name}"] = random.randbytes(3 * MIB)
                wait_for(lambda m=member: cluster.client(m).put(path, kept[path]).status == 200, "writes go on",
                         explain=cluster.logs)
            self.check(cluster, kept)


if __name__ == "__main__":
    unittest.main(verbosity=2)
