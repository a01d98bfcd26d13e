#!/usr/bin/env python3
"""`cairn recover` brings back a sharded store (docs/operating/recovery.md#sharded-stores)."""

import contextlib
import re
import unittest
import uuid

from cluster import Cluster, run_cairn, wait_for
from contents import EVERYTHING, encoded, text
from membership_test import GrowingCluster
from secure import briefly_guarded
from sharding_bank import Client, Failed, put
from sharding_operator_test import shards_of, store

PRODUCTION = True
MARKER = "a value that is only once in the log"


def recover(member, *flags, status=0):
    result = run_cairn("recover", f"--data-dir={member.data_dir}", *flags)
    assert result.returncode == status, result
    return result.stdout + result.stderr


def folders_of(member):
    return {path.name for path in (member.data_dir / "member/groups").iterdir() if path.is_dir()}


def group_of(seed):
    return seed.with_name(str(int(seed.suffix[1:]) // 2))


def damage_marker(member):
    with min((member.data_dir / "member/wal").glob("*.wal")).open("r+b") as log:
        log.seek(log.read().index(MARKER.encode()))
        log.write(b"A")


def values(shop):
    return {text(kv["key"]): text(kv["value"]) for kv in shop.call("kv/range", **EVERYTHING)["kvs"]}


def revision_of(answer):
    return int(answer["header"]["revision"])


class Recover(unittest.TestCase):
    """Of two members, each has every write that was acknowledged."""

    def create(self, cluster, *flags):
        store(cluster, "create", "shop", "--sharded", "--split-at=m", *flags)
        return self.enterContext(contextlib.closing(Client(cluster.members[:1], "shop")))

    def go_on(self, cluster, shop):
        survivor = cluster.members[0]
        del cluster.members[1:]
        survivor.initial_cluster = ""
        survivor.start()
        cluster.wait_healthy()
        shop.close()

    def once(self, shop, request_id, **request):
        shop.headers["cairn-request-id"] = request_id
        try:
            return revision_of(shop.call("kv/txn", **request))
        finally:
            del shop.headers["cairn-request-id"]

    def test_history_leases_users_and_request_ids_come_back(self):
        with GrowingCluster(2, production=False) as cluster:
            survivor, password = cluster.members[0], cluster.folder / "password"
            password.write_text("secret")
            with briefly_guarded(cluster) as login:
                shop = self.create(cluster, f"--root-password-file={password}", login)
            shop.headers["Authorization"] = shop.call("auth/authenticate", name="root", password="secret")["token"]
            shop.call("lease/grant", ID=7, TTL=600)
            for key, lease in (("gone", 0), ("a", 7), ("b", 0), ("y", 0), ("z", 7)):
                shop.call("kv/put", key=encoded(key), value=encoded("old"), lease=lease)
            past = revision_of(shop.call("kv/deleterange", key=encoded("gone")))
            shop.call("kv/compaction", revision=past)
            request_id, both = str(uuid.uuid4()), [put("b", "new"), put("y", "new")]
            last = self.once(shop, request_id, success=both)
            keys = [shop.call("kv/range", **EVERYTHING, revision=at)["kvs"] for at in (past, 0)]
            cluster.kill()

            old_groups, catalog = folders_of(survivor), survivor.data_dir / "member/groups/catalog"
            old_catalog = catalog.read_bytes()
            told = recover(survivor, status=1)
            self.assertRegex(told, r"would go on.*\n  shop: sharded; as of revision \d+, in 2 shards")
            self.assertNotIn("LOST", told)
            self.assertEqual(folders_of(survivor), old_groups)
            recover(survivor, "--yes")
            catalog.write_bytes(old_catalog)  # as after a crash right before it was written
            again = recover(survivor, "--yes", f"--initial-advertise-peer-urls={survivor.peer_url()}")
            self.assertIn("shop: sharded; this member has its only copies", again)

            self.go_on(cluster, shop)
            self.assertEqual([shop.call("kv/range", **EVERYTHING, revision=at)["kvs"] for at in (past, 0)], keys)
            with self.assertRaisesRegex(Failed, "compacted"):
                shop.call("kv/range", **EVERYTHING, revision=past - 1)
            with self.assertRaisesRegex(Failed, "user name is empty"):
                values(self.enterContext(contextlib.closing(Client([survivor], "shop"))))
            self.assertEqual(self.once(shop, request_id, success=both), last)
            self.assertEqual(shop.call("lease/timetolive", ID=7)["grantedTTL"], "600")
            self.assertGreater(revision_of(shop.call("lease/revoke", ID=7)), last + 2**32)
            wait_for(lambda: not folders_of(survivor) & old_groups, "the old groups are deleted")

            # It can grow and split like any other, and then be recovered once more. The seeds' history is in files.
            joined = cluster.join("m3")
            store(cluster, "split", "shop", "c")
            wait_for(lambda: [len(shard["copies"]) for shard in shards_of(cluster, "shop", "c", "m")] == [2] * 3,
                     "the new member has all shards")
            store(cluster, "move", "shop", f"--members=m1,{joined.name}")
            shop.call("kv/txn", success=[put("d", "late"), put("x", "late")])
            cluster.kill()
            self.assertIn("in 3 shards", recover(survivor, "--yes"))
            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"b": "new", "y": "new", "d": "late", "x": "late"})

    def test_groups_that_disagree_go_back_together(self):
        with Cluster(2) as cluster:
            survivor, shop = cluster.members[0], self.create(cluster, "--no-wait")
            shop.call("lease/grant", ID=7, TTL=600)
            shop.call("kv/put", key=encoded("leased"), value=encoded("1"), lease=7)
            shop.call("kv/txn", success=[put("a", 1), put("z", 1)])
            request_id, both = str(uuid.uuid4()), [put("a", 2), put("z", MARKER)]
            lost = self.once(shop, request_id, success=both)
            shop.call("lease/revoke", ID=7)
            shop.call("kv/put", key=encoded("b"), value=encoded("3"))
            cluster.kill()
            # The higher shard loses its part of the second transaction, and all after it.
            damage_marker(survivor)

            told = recover(survivor, status=1)
            self.assertIn("has LOST entries of shop.2,", told)
            self.assertIn('LOST, because the shard at "m" lacks entries', told)
            saved = survivor.data_dir / re.search(r"3 later changes are taken back, and saved in (.*)", told)[1]
            groups = folders_of(survivor)
            saved.mkdir()
            self.assertIn("nothing was changed", recover(survivor, "--yes", status=1))
            self.assertEqual(folders_of(survivor), groups)
            saved.rmdir()

            # The other stores can go on first, and that costs this one nothing.
            self.assertRegex(recover(survivor, "--yes", "--skip-sharded"), "would WAIT.*\n  shop: ")
            self.go_on(cluster, shop)
            cluster.put("default", "serves")
            cluster.wait_shown("no leader", "store", "status", "shop", status=3)
            cluster.kill()
            self.assertIn(re.search("  shop: sharded; as of .*", told)[0], recover(survivor, "--yes"))
            self.assertRegex(saved.read_text(), rf'^{lost} put "a" "2"\n\d+ delete "leased"\n\d+ put "b" "3"\n$')

            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"a": "1", "leased": "1", "z": "1"})
            self.assertEqual(shop.call("lease/timetolive", ID=7)["grantedTTL"], "60")
            self.assertGreater(self.once(shop, request_id, success=both), lost + 2**32)
            shop.call("lease/revoke", ID=7)
            self.assertEqual(values(shop), {"a": "2", "z": MARKER})

            # A member that has the only copies keeps them.
            cluster.kill()
            again = recover(survivor, "--yes", f"--initial-advertise-peer-urls={survivor.peer_url()}")
            self.assertIn("shop: sharded; this member has its only copies", again)
            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"a": "2", "z": MARKER})

    def test_a_store_that_waits_takes_no_writes_on_its_only_member(self):
        with Cluster(1, production=False) as cluster:  # the put itself must fail, and not a login before it
            survivor, shop = cluster.members[0], self.create(cluster, "--no-wait")
            shop.call("kv/txn", success=[put("a", 1), put("z", 1)])
            shop.call("kv/put", key=encoded("z"), value=encoded(MARKER))
            shop.call("kv/put", key=encoded("z"), value=encoded("3"))
            cluster.kill()
            damage_marker(survivor)
            self.assertRegex(recover(survivor, "--yes", "--skip-sharded"), "would WAIT.*\n  shop: ")
            self.go_on(cluster, shop)
            cluster.put("default", "serves")
            with self.assertRaises(Failed):
                shop.call("kv/put", key=encoded("a"), value=encoded("2"))
            cluster.kill()
            recover(survivor, "--yes", f"--initial-advertise-peer-urls={survivor.peer_url()}")
            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"a": "1", "z": "1"})

    def recovered(self, cluster):
        """Returns a client, and the seeds that no start has opened yet."""
        shop = self.create(cluster, "--no-wait")
        shop.call("kv/txn", success=[put("a", 1), put("z", 1)])
        cluster.kill()
        recover(cluster.members[0], "--yes")
        return shop, sorted((cluster.members[0].data_dir / "member/groups").glob("seed.*"))

    def test_a_start_after_an_interrupted_recovery_loses_nothing(self):
        with Cluster(2) as cluster:
            survivor, (shop, seeds) = cluster.members[0], self.recovered(cluster)
            (survivor.data_dir / "member/wal/wal.plea").write_text("the last step of a recovery removes this")
            survivor.initial_cluster = ""
            survivor.start()
            wait_for(lambda: all((group_of(seed) / "current").exists() for seed in seeds), "there are empty copies")
            cluster.kill()
            self.assertIn("has its only copies", recover(survivor, "--yes"))
            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"a": "1", "z": "1"})

    def test_a_recovery_after_an_interrupted_first_start_loses_nothing(self):
        with Cluster(2) as cluster:
            survivor, (shop, seeds) = cluster.members[0], self.recovered(cluster)
            for seed in seeds[:2]:
                seed.rename(group_of(seed))
            again = recover(survivor, "--yes", f"--initial-advertise-peer-urls={survivor.peer_url()}")
            self.assertIn("has its only copies", again)
            self.go_on(cluster, shop)
            self.assertEqual(values(shop), {"a": "1", "z": "1"})

    def test_without_one_shard_the_store_stays_listed_and_serves_nobody(self):
        with Cluster(2) as cluster:
            survivor, shop = cluster.members[0], self.create(cluster, "--no-wait")
            store(cluster, "balance", "shop", "off")
            shop.call("kv/txn", success=[put("a", 1), put("z", 1)])
            store(cluster, "move", "shop.2", "--members=m2")
            wait_for(lambda: len(folders_of(survivor)) == 2, "the copy is deleted")
            cluster.kill()
            kept = folders_of(survivor)
            self.assertRegex(recover(survivor, "--yes"), 'NOT SERVE.*\n  shop: .*no usable copy of the shard at "m"')
            self.go_on(cluster, shop)
            cluster.wait_shown("no leader", "store", "status", "shop", status=3)
            # An empty third one soon waits for the lost shard.
            self.assertLessEqual(kept, folders_of(survivor))
            store(cluster, "rm", "shop", "--yes")
            wait_for(lambda: survivor.metric("cairn_stores") == 0, "no store is left")


if __name__ == "__main__":
    unittest.main(verbosity=2)
