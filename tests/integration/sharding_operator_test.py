#!/usr/bin/env python3
"""Splitting, merging, balancing and saving a sharded store (docs/operating/stores.md#splitting-and-balancing)."""

import contextlib
import json
import random
import shutil
import unittest

import sharding_bank
from cluster import Cluster, Member, free_ports, run_cairn, wait_for
from contents import EVERYTHING, encoded
from secure import briefly_guarded
from sharding_bank import Bank, Client

PRODUCTION = True


def store(cluster, *arguments, status=0):
    result = cluster.cairn("store", *arguments)
    assert result.returncode == status, result
    return result.stdout + result.stderr


def shards_of(cluster, name, *first_keys):
    """Waits until the report shows exactly these shards."""
    def shown():
        shards = json.loads(cluster.cairn("store", "status", name, "--json").stdout or "{}").get("shards", [])
        serving = [shard for shard in shards if shard["range"]["role"] == "serving" and shard["state"] == "ok"]
        return [shard["range"]["first_key"] for shard in serving] == ["", *first_keys] and serving
    return wait_for(shown, f"{name} has shards at {first_keys}")


class Operator(unittest.TestCase):
    def client(self, cluster, name, password=None):
        client = self.enterContext(contextlib.closing(Client(cluster.members, name)))
        if password:
            client.headers["Authorization"] = client.call("auth/authenticate", name="root", password=password)["token"]
        return client

    def test_clients_notice_no_split_merge_or_move(self):
        with Cluster(4, election_ms=1000) as cluster:
            store(cluster, "create", "bank", "--sharded", "--members=m1,m2,m3", "--no-wait")
            store(cluster, "balance", "bank", "off")
            with Bank(cluster) as bank:
                self.assertEqual(store(cluster, "split", "bank", "account/30", "account/10"), "split bank\n")
                bank.wait_for_more("transfers", "events")
                self.assertEqual(store(cluster, "merge", "bank", "account/30"), "merged bank\n")
                first, last = (shard["name"] for shard in shards_of(cluster, "bank", "account/10"))
                self.assertIn("is the last shard", store(cluster, "merge", last, status=1))
                store(cluster, "rm", last, "--yes", status=2)
                store(cluster, "split", first, "--no-wait", status=2)
                store(cluster, "split", first)
                store(cluster, "move", last, "--members=m2,m3,m4")
                shards_of(cluster, "bank", "account/05", "account/10")
                cluster.wait_shown(rf'{last} +"account/10" +ok +m. +m2,m3,m4 +33 ', "store", "status", "bank")
                self.assertEqual([line.split()[0] for line in store(cluster, "ls").splitlines()], ["STORE", "bank"])
                bank.check_backup("--sharded", "--split-at=account/20")
                bank.finish()
                self.assertEqual(bank.failed, {})
            wait_for(lambda: cluster.members[0].metric('cairn_store_shards{store="bank"}') == 3, "three are counted")

    def test_the_bank_survives_kills(self):
        with Cluster(election_ms=300) as cluster:
            sharding_bank.run(cluster, kills=4)

    def test_a_member_without_copies_gets_its_share(self):
        with Cluster(3, election_ms=200, production=False) as cluster:
            store(cluster, "create", "fixed", "plain", "--members=m1", "--no-wait")
            store(cluster, "create", "shop", "--sharded", "--members=m2", "--no-wait")
            store(cluster, "balance", "plain", "on")

            def places():
                stores = json.loads(store(cluster, "ls", "--json"))["stores"]
                groups = stores + [shard for each in stores for shard in each["shards"]]
                return {group["name"]: [copy["member"] for copy in group["copies"]] for group in groups}
            wait_for(lambda: ["m3"] in places().values(), "m3 has a copy", explain=cluster.logs)
            self.assertEqual(places()["fixed"], ["m1"])

    def test_a_shard_is_split_before_it_is_full(self):
        with Cluster(1, ["--quota-backend-bytes=4000000"], election_ms=100) as cluster:
            store(cluster, "create", "shop", "--sharded", "--no-wait")
            store(cluster, "balance", "shop", "off")
            shop = self.client(cluster, "shop")
            for key in "abcdef":
                shop.call("kv/put", key=encoded(key), value=encoded(random.randbytes(200_000).hex()))
            wait_for(lambda: "Not split shop.1: balancing is off" in cluster.cairn("store", "status", "shop").stdout,
                     "the status says why")
            store(cluster, "balance", "shop", "on")
            wait_for(lambda: cluster.members[0].metric('cairn_store_shards{store="shop"}') > 1, "it is split")
            self.assertEqual(shop.call("kv/range", **EVERYTHING, count_only=True)["count"], "6")

    def test_backups_have_keys_history_leases_and_users(self):
        cluster = Cluster(1, ["--bcrypt-cost=4"], production=False)
        member = cluster.members[0]
        door = Member(member.name, *free_ports(2), cluster.folder)
        member.extra.append(f"--listen-store=shop={door.client_url()}")
        password, snapshot, archive = (cluster.folder / name for name in ("password", "snapshot", "archive"))
        password.write_text("secret\n")

        def check(name):
            again = self.client(cluster, name, "secret")
            self.assertEqual([again.call("kv/range", **EVERYTHING, revision=at)["kvs"] for at in (past, 0)], keys)
            again.call("lease/revoke", ID=7)
            self.assertEqual(again.call("kv/range", **EVERYTHING)["kvs"], keys[1][1:-1])
            self.assertGreater(int(again.call("kv/put", key=encoded("new"))["header"]["revision"]), past)
            with self.assertRaisesRegex(sharding_bank.Failed, "compacted"):
                again.call("kv/range", **EVERYTHING, revision=past - 1)

        with cluster:
            with briefly_guarded(cluster) as login:
                store(cluster, "create", "shop", "--sharded", "--split-at=m", f"--root-password-file={password}", login)
            shards_of(cluster, "shop", "m")
            report = json.loads(member.get("/status/report")[1])
            self.assertEqual({shard["range"]["first_key"] for shard in report["stores"][0]["shards"]}, {None})
            shop = self.client(cluster, "shop", "secret")
            shop.call("lease/grant", ID=7, TTL=600)
            for key, lease in (("gone", 0), ("a", 7), ("b", 0), ("y", 0), ("z", 7)):
                shop.call("kv/put", key=encoded(key), value=encoded("old"), lease=lease)
            past = int(shop.call("kv/deleterange", key=encoded("gone"))["header"]["revision"])
            shop.call("kv/compaction", revision=past)
            shop.call("kv/put", key=encoded("y"), value=encoded("new"))
            keys = [shop.call("kv/range", **EVERYTHING, revision=at)["kvs"] for at in (past, 0)]

            cluster.etcdctl("--user=root:secret", "snapshot", "save", snapshot, on=door)
            self.assertIn("cairn user close", store(cluster, "create", "plain", f"--from={snapshot}", status=1))
            with briefly_guarded(cluster) as login:
                store(cluster, "create", "plain", f"--from={snapshot}", login)
                store(cluster, "create", "sharded", f"--from={snapshot}", "--sharded", "--split-at=c", login)
            check("plain")
            check("sharded")
            self.assertIn("saved 4 stores", cluster.cairn("backup", archive).stdout)
            last_group = max(shard["id"] for shard in shards_of(cluster, "sharded", "c"))

            member.kill()
            shutil.rmtree(member.data_dir)
            restored = run_cairn("restore", archive, f"--data-dir={member.data_dir}", f"--name={member.name}",
                                 f"--initial-cluster={member.initial_cluster}",
                                 f"--initial-advertise-peer-urls={member.peer_url()}")
            self.assertRegex(restored.stdout, r"shop: revision \d+, 4 keys, 1 user", restored)
            member.start()
            cluster.wait_healthy()
            check("shop")
            self.assertEqual(shards_of(cluster, "shop")[0]["id"], last_group + 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
