#!/usr/bin/env python3
"""`cairn store shard` makes a plain store a sharded one while it serves (docs/operating/stores.md). Plain gRPC repeats
no call, and so hides no error. The simulator has the crashes."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import shutil
import subprocess
import threading
import unittest
import uuid

import needs
import sharding_bank
from cluster import BINARY, PATIENCE_S, Cluster, run_cairn, wait_for
from cluster_backup_test import restore
from contents import encoded
from differential_test import load_messages
from secure import briefly_guarded
from sharded import STORE, ShardedCluster
from sharding_operator_test import shards_of, store
from sharding_recover_test import folders_of, recover, values
from sharding_test import Client

needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc


class Conversion(unittest.TestCase):
    def connect(self, cluster, user):
        """One client of the user at each member."""
        messages = load_messages(cluster.folder)
        clients = [Client(member, messages) for member in cluster.members]
        token = clients[0]("Authenticate", name=user, password=user).token
        for client in clients:
            client.metadata.append(("token", token))
            self.addCleanup(client.channel.close)
        return clients

    @contextlib.contextmanager
    def working(self, clients, lease):
        """Each client writes, reads at the next member, and keeps the lease. Yields the revisions of each."""
        ending, revisions = threading.Event(), [[] for _ in clients]

        def work(number):
            call, key = clients[number], b"w/%d" % number
            send, kept = call.stream("/etcdserverpb.Lease/LeaseKeepAlive", call.m.LeaseKeepAliveResponse)
            while not ending.is_set():
                revisions[number].append(call("Put", key=key).header.revision)
                self.assertEqual(clients[number - 1]("Range", key=key).kvs[0].version, len(revisions[number]))
                send(call.m.LeaseKeepAliveRequest(ID=lease))
                self.assertEqual(next(kept).TTL, 600)

        def go_on():
            before = [len(each) + 1 for each in revisions]
            wait_for(lambda: any(w.done() for w in workers) or all(len(r) > b for r, b in zip(revisions, before)),
                     "each client writes")
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
            workers = [threads.submit(work, number) for number in range(len(clients))]
            try:
                go_on()
                yield revisions
                go_on()
            finally:
                ending.set()
            for worker in workers:
                worker.result()

    def test_clients_go_on_and_lose_nothing(self):
        with concurrent.futures.ThreadPoolExecutor(1) as threads, \
                ShardedCluster(None, size=4, election_ms=4000, create=["--members=m1,m2,m3"]) as cluster:
            for command in ("user add root:root", "user grant-role root root", "user add ann:ann", "role add some",
                            "role grant-permission some readwrite a x", "user grant-role ann some", "put old 1",
                            "put old 2", "put old 3", "compact 3"):
                cluster.etcdctl(*command.split())
            with briefly_guarded(cluster):
                cluster.etcdctl("auth", "enable")
            clients = self.connect(cluster, "ann")
            call, ids = clients[0], [[("cairn-request-id", str(uuid.uuid4()))] for _ in range(2)]
            lease, unused, other = (call("LeaseGrant", once, TTL=600).ID for once in (ids[0], (), ()))
            put = call("Put", ids[1], key=b"leased", lease=lease).header.revision
            watches = [client.watch(key=b"w/", range_end=b"w0", watch_id=7 * i) for i, client in enumerate(clients)]

            def lock(its_lease):
                return cluster.members[-1].post("/v3/lock/lock", {"name": encoded("lock"), "lease": its_lease},
                                                {"Authorization": call.metadata[0][1]})
            lock(lease)
            waiter = threads.submit(lock, other)
            wait_for(lambda: call("Range", key=b"lock/", range_end=b"lock0").count == 2, "the second one waits")
            with self.working(clients, lease) as revisions:
                self.assertEqual(cluster.store("shard", STORE, "w/2"), "shop is sharded\n")

            written = sorted(itertools.chain(*revisions))
            for i, (_, responses, _) in enumerate(watches):
                seen = []
                while len(seen) < len(written):
                    response = next(responses)
                    self.assertEqual((response.watch_id, response.created, response.canceled), (7 * i, False, False))
                    seen += [event.kv.mod_revision for event in response.events]
                self.assertEqual(seen, written)
            self.assertEqual(call("Range", key=b"old", revision=3).kvs[0].value, b"2")
            for text, fields in (("compacted", {"key": b"old", "revision": 2}), ("permission denied", {"key": b"z"})):
                with self.assertRaisesRegex(grpc.RpcError, text):
                    call("Range", **fields)
            self.assertEqual(call("LeaseGrant", ids[0], TTL=600).ID, lease)
            self.assertEqual(call("Put", ids[1], key=b"leased", lease=lease).header.revision, put)
            self.assertEqual(call("LeaseTimeToLive", ID=unused).grantedTTL, 600)
            self.assertFalse(waiter.done())
            released = call("LeaseRevoke", ID=lease).header.revision
            self.assertGreaterEqual(int(waiter.result()["header"]["revision"]), released)
            self.assertEqual(call("Range", key=b"leased").count, 0)
            self.assertEqual(cluster.store("shard", STORE), "shop is sharded\n")

    def test_a_closed_cluster_keeps_its_tokens_and_stays_closed(self):
        with ShardedCluster(None, size=1) as cluster:
            password = cluster.folder / "password"
            password.write_text("root")
            cluster.admin_flags.append("--user=root:root")
            closed = cluster.change_users("close", "--yes", f"--new-password-file={password}")
            self.assertEqual(closed.returncode, 0, closed)
            call, = self.connect(cluster, "root")
            cluster.store("shard", STORE)
            call("Put", key=b"k")
            call.metadata.clear()
            with self.assertRaisesRegex(grpc.RpcError, "user name is empty"):
                call("Range", key=b"k")

    def test_a_removal_that_overlaps_it_removes_the_whole_store(self):
        with Cluster(2) as cluster, grpc.insecure_channel(cluster.members[0].client,
                                                          [("grpc.enable_http_proxy", 0)]) as channel:
            store(cluster, "create", "a", "b", "c", "--no-wait")
            for name in b"a", b"b", b"c":
                shard, remove = [channel.unary_unary(f"/cairnpb.Stores/{verb}").future(b"\n\1" + name, PATIENCE_S)
                                 for verb in ("Shard", "Remove")]
                remove.result()
                self.assertIn(shard.code(), (grpc.StatusCode.OK, grpc.StatusCode.NOT_FOUND))
            listed = json.loads(cluster.cairn("store", "ls", "--json").stdout)["stores"]
            self.assertLessEqual({each["name"] for each in listed}, {"default"})

    def test_a_survivor_without_the_root_gets_the_plain_store_back(self):
        with Cluster(2, production=True) as cluster, \
                contextlib.closing(sharding_bank.Client(cluster.members[:1], "shop")) as shop:
            survivor = cluster.members[0]
            store(cluster, "create", "shop", "--no-wait")
            shop.call("kv/put", key=encoded("a"), value=encoded("plain"))
            store(cluster, "shard", "shop")
            store(cluster, "balance", "shop", "off")
            lease = shop.call("lease/grant", TTL=600)["ID"]
            shop.call("kv/put", key=encoded("z"), value=encoded("sharded"), lease=lease)
            store(cluster, "move", "shop", "--members=m2")
            store(cluster, "move", "shop.0", "--members=m1,m2")
            wait_for(lambda: len(folders_of(survivor)) == 1, "its copy of the root is deleted")
            cluster.kill()
            self.assertIn("shop: it becomes a plain store again", recover(survivor, "--yes"))
            del cluster.members[1:]
            survivor.initial_cluster = ""
            survivor.start()
            cluster.wait_healthy()
            cluster.wait_shown("shop", "store", "status", "shop")
            shop.close()
            shop.call("kv/put", key=encoded("b"), value=encoded("again"))
            self.assertEqual(shop.call("lease/keepalive", ID=lease)["result"]["TTL"], "60")
            shop.call("kv/put", key=encoded("z"), ignore_value=True)  # so that it outlasts the lease
            store(cluster, "shard", "shop", "m")
            self.assertEqual(values(shop), {"a": "plain", "b": "again", "z": "sharded"})

    def test_a_backup_that_has_begun_keeps_the_store(self):
        with Cluster(1, production=True) as cluster, \
                contextlib.closing(sharding_bank.Client(cluster.members, "shop")) as shop:
            member, archive = cluster.members[0], cluster.folder / "archive"
            store(cluster, "create", "shop")
            shop.call("kv/put", key=encoded("a"), value=encoded("plain"))
            for key in "abcd":  # the default store fills the pipe, so the backup waits there
                member.post("/v3/kv/put", {"key": encoded(key), "value": encoded(os.urandom(400_000).hex())})
            with subprocess.Popen([BINARY, "backup", "-", f"--endpoints={member.client}", "--command-timeout=60s",
                                   *cluster.etcdctl_flags],
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as backup:
                first = backup.stdout.read(1)
                store(cluster, "shard", "shop", "m")
                shop.call("kv/put", key=encoded("z"), value=encoded("sharded"))
                rest, told = backup.communicate(timeout=PATIENCE_S)
            self.assertIn(b"saved 2 stores", told)
            archive.write_bytes(first + rest)
            cluster.kill()
            shop.close()
            shutil.rmtree(member.data_dir)
            restored = restore(member, archive)
            self.assertEqual(restored.returncode, 0, restored)
            member.start()
            cluster.wait_healthy()
            cluster.wait_shown("shop", "store", "status", "shop")
            shop.call("kv/put", key=encoded("b"), value=encoded("again"))
            self.assertEqual(values(shop), {"a": "plain", "b": "again", "z": "sharded"})

    def test_new_shards_are_in_different_zones(self):
        cluster = Cluster(3, production=True)
        for member, zone in zip(cluster.members, ("east", "east", "west")):
            member.extra.append(f"--zone={zone}")
        with cluster:
            store(cluster, "create", "shop", "--members=m1,m2")
            for member in cluster.members:
                wait_for(lambda m=member: run_cairn("status", "--json", f"--endpoints={m.client}").stdout.count(
                    '"east"') == 2, f"{member.name} knows the zones")
            store(cluster, "shard", "shop", *"cgpt")
            for shard in shards_of(cluster, "shop", *"cgpt"):
                self.assertIn("m3", [copy["member"] for copy in shard["copies"]])


if __name__ == "__main__":
    unittest.main()
