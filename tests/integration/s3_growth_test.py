#!/usr/bin/env python3
"""Data nodes, drains, the scrub and the check (docs/operating/disks.md). s3_disks_endurance.py has the long runs."""

import random
import re
import shutil
import unittest

from cluster import run_cairn, wait_for
from data_nodes import BLOCK_DATA, GrowingCluster, blocks_on, flip
from production import node_flags
from s3_client import MIB
from witness_faults import WITNESS

PRODUCTION = True


def store(cluster, sizes, first=0):
    objects = {f"bucket/{first + number}": random.randbytes(size) for number, size in enumerate(sizes)}
    client = cluster.client(cluster.running()[0])
    client.put("bucket")
    for path, data in objects.items():
        wait_for(lambda: client.put(path, data).status == 200, "a put is taken", explain=cluster.logs)
    return objects


def flip_block_of(member, data):
    """Damages the block that begins with these bytes."""
    for name, path, at, _ in list(blocks_on(member)):
        if name == data[:16]:
            flip(path, [8 * at + 200])


class Growth(unittest.TestCase):
    def check(self, cluster, objects):
        client = cluster.client(cluster.running()[0])
        self.assertEqual([path for path, data in objects.items() if client.read(path) != data], [])

    def test_a_fourth_machine_replaces_the_first(self):
        cluster = GrowingCluster(extra=["--peer-auto-tls"], production=False)
        first = cluster.members[0]
        first.extra.append("--zone=rack 1")
        for member in cluster.members:
            member.peer_scheme = "https"
            member.initial_cluster = member.initial_cluster.replace("http:", "https:")
        with cluster:
            objects = store(cluster, [3 * MIB, 5000, 5000])
            self.assertIn("2 copies instead of 3", cluster.must("disk", "drain", "m1", status=1))
            self.assertIn("no machine", cluster.must("disk", "drain", "m9", status=1))
            self.assertIn("is empty", cluster.must("disk", "drain", "m1", "", status=2))
            node = cluster.add_node("d1", extra=["--zone=rack 1", "--peer-auto-tls"])
            self.assertRegex(cluster.must("node", "ls"), r"d1 +tls:127\S+ +data-node +rack 1 +1\nm1 .* member +rack 1")
            self.assertIn("is being drained", cluster.must("disk", "drain", "d1", "--no-wait"))
            self.assertIn("takes copies again", cluster.must("disk", "drain", "d1", "--cancel"))

            self.assertIn(f"the disk {first.disk} of m1 may be taken out",
                          cluster.must("disk", "drain", "m1", f"{first.disk}/"))
            self.assertRegex(cluster.must("disk", "ls"), rf"m1 +{first.disk} +drained ")
            cluster.wait_status(r"HEALTHY.*drained")
            self.assertIn("still answers", cluster.must("node", "rm", "m1", status=1))
            objects |= store(cluster, [5000], first=10)
            self.assertEqual(first.metric("cairn_objects_repaired_copies_total"), 0)

            # Now the data node alone has the bytes. It comes back at another port.
            self.assertEqual(node.terminate(), 0)
            node.start()
            for member in cluster.members:
                for path in member.disk.glob("extents/*"):
                    path.unlink(missing_ok=True)
            self.check(cluster, objects)

    def test_a_data_node_says_why_it_cannot_start_and_can_be_removed(self):
        with GrowingCluster(size=1) as cluster:
            objects, folder = store(cluster, [5000]), cluster.folder
            (folder / "used").mkdir()
            (folder / "used/file").touch()
            node = cluster.add_node("d1", disks=[folder / "empty", folder / "used"])
            wait_for(lambda: f"d1 cannot use its disk {folder / 'used'}" in cluster.members[0].get("/status/report")[1],
                     "the status names the folder")
            cluster.must("node", "add", "m1", f"--token={folder / 'member'}")
            (folder / "other").write_text(re.sub("secret: .*", "secret: " + "0" * 64, node.token.read_text()))
            own = [f"--data-dir={folder / 'fresh'}", f"--disk={folder / 'new'}", *node_flags(folder)]
            for flags, status, says in (([f"--token={node.token}"], 2, "--disk is missing"),
                                        (node.flags(), 1, "another data node uses"),
                                        ([*node.flags(), f"--data-dir={folder}/empty/x"], 1, "is on the disk"),
                                        ([f"--token={folder / 'other'}", *own], 1, "Make a new token"),
                                        ([f"--token={folder / 'member'}", *own], 1, "has the name m1")):
                told = run_cairn("data-node", *flags)
                self.assertEqual((told.returncode, says in told.stderr), (status, True), told.stderr)
            cluster.wait_copies()
            self.assertIn("may be taken out", cluster.must("disk", "drain", "d1", "--fewer-copies"))
            node.kill()
            wait_for(lambda: cluster.cairn("node", "rm", "d1").returncode == 0, "the node is removed")
            self.assertIn('no machine "d1"', cluster.must("node", "rm", "d1", status=1))
            wait_for(lambda: "d1" not in cluster.must("node", "ls"), "the node is forgotten")
            self.check(cluster, objects)

    def test_the_check_names_what_is_lost_and_deletes_only_orphans(self):
        with GrowingCluster(size=1, extra=["--scrub-interval=0"]) as cluster:
            member, client = cluster.members[0], cluster.client()
            objects = store(cluster, [3 * BLOCK_DATA] * 3)
            client.copy("bucket/1", "bucket/a\x1b copy").ok()
            part, version = random.randbytes(5000), random.randbytes(5000)
            client.put_part("bucket/open", client.begin("bucket/open"), 7, part)
            client.put("bucket", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
                       query={"versioning": ""}).ok()
            old = client.put("bucket/versions", version).ok().headers["x-amz-version-id"]
            client.put("bucket/versions", random.randbytes(5000)).ok()
            orphan = member.disk / f"extents/{1 << 40:016x}-{7:016x}-00000001"
            orphan.write_bytes(b"x")
            self.assertRegex(cluster.must("objects", "check"), "(?s)checked 7 objects.*found 1 orphan.*no object has")

            for data in (objects["bucket/1"][BLOCK_DATA:], part, version):
                flip_block_of(member, data)
            lost = ["lost\t4088\ts3://bucket/1", "lost\t4088\ts3://bucket/a? copy",
                    "lost\t4088\ts3://bucket/\tpart 7 of an open upload",
                    f"lost\t4088\ts3://bucket/versions\tversion {old}"]
            for flags in ((), ("--quick", "--delete-orphans")):
                self.assertTrue(orphan.exists())
                told = cluster.must("objects", "check", *flags, status=1)
                self.assertEqual([line for line in told.splitlines() if "\t" in line], lost)
            self.assertFalse(orphan.exists())
            del objects["bucket/1"]
            self.check(cluster, objects)

    def test_two_machines_and_a_witness_scrub_and_outlast_either(self):
        cluster = GrowingCluster(extra=["--scrub-interval=1s", "--witness-after=1s"])
        first, second, witness = cluster.members
        witness.command, witness.extra = WITNESS, []
        cluster.members.remove(witness)
        cluster.all_published = lambda _: True
        witness.start()
        self.addCleanup(witness.kill)
        with cluster:
            objects = store(cluster, [5000, MIB])
            self.assertEqual(cluster.objects()["wanted_copies"], 2)
            # A put leaves a slow disk out, and that disk gets its copy later.
            cluster.wait_copies()
            flip_block_of(second, objects["bucket/0"])
            cluster.wait_objects(lambda figures: figures["bad_blocks"] and figures["repaired_copies"],
                                 "the scrub has the copy repaired")
            cluster.wait_copies()
            wait_for(lambda: second.metric("cairn_data_copies") == 2, "both have the store")
            first.kill()
            shutil.rmtree(first.disk)
            objects |= store(cluster, [5000, MIB], first=10)
            self.check(cluster, objects)
            first.start()
            # Until the gateway serves, the status may still show the old disk at this path as in use.
            cluster.wait_serving()
            cluster.wait_disk(first.disk, lambda disk: disk["state"] == "ok" and disk["copies"], "is in use")
            self.check(cluster, objects)


if __name__ == "__main__":
    unittest.main(verbosity=2)
