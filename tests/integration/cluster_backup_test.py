#!/usr/bin/env python3
"""`cairn backup` saves a whole cluster, and `cairn restore` brings it back (docs/operating/backup.md)."""

import contextlib
import gzip
import itertools
import json
import random
import shutil
import subprocess
import unittest
import urllib.error

import needs
from cluster import BINARY, PATIENCE_S, WITH_ZOOKEEPER, Cluster, Member, free_ports, run_cairn, wait_for
from contents import EVERYTHING, encoded
from secure import SecureCluster, open_other_services
from witness_faults import Pair
from writer import Clients

needs.modules("python3-kazoo", "kazoo")

from kazoo.security import make_digest_acl
from znodes import SUPER_DIGEST, session, tree

STORES = {"shop": ["--quota=1GiB"], "mail": ["--members=m2,m3"], "logs": ["--members=m3", "--quota=none"]}
NAMED_STORES = len(STORES) + (1 if WITH_ZOOKEEPER else 0)


class Store:
    """One store through the JSON gateway of a member."""

    def __init__(self, member, name, password=None):
        self.member, self.headers = member, {"cairn-store": name}
        if password:
            self.headers["Authorization"] = self.call("auth/authenticate", name="root", password=password)["token"]

    def call(self, path, **request):
        return self.member.post(f"/v3/{path}", request, self.headers)

    def put(self, key, value, **more):
        return int(self.call("kv/put", key=encoded(key), value=encoded(value), **more)["header"]["revision"])

    def switch_users_on(self, password):
        self.call("auth/user/add", name="root", password=password)
        self.call("auth/role/add", name="root")
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/enable")

    def contents(self, revision):
        leases = [self.call("lease/timetolive", ID=lease["ID"], keys=True)
                  for lease in self.call("lease/leases").get("leases", [])]
        return {"keys": [self.call("kv/range", **EVERYTHING, revision=at)["kvs"] for at in (3, revision)],
                "hash": self.call("maintenance/hashkv", revision=revision)["hash"],
                "leases": [(lease["ID"], lease["grantedTTL"], lease["keys"]) for lease in leases],
                "users": self.call("auth/user/list").get("users"),
                "authentication": self.call("auth/status").get("enabled")}


class Load(Clients):
    """One thread for each store. `revisions` has the last acknowledged one of each."""

    def __init__(self, stores):
        super().__init__([], len(stores))
        self.stores, self.revisions = list(stores.items()), {}

    def _run(self, index):
        name, store = self.stores[index]
        for number in itertools.count():
            if self._stop.is_set():
                return
            with contextlib.suppress(OSError):
                self.revisions[name] = store.put(f"load/{number % 50}", str(number))


def restore(member, file, *flags, **options):
    own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
    return subprocess.run([BINARY, "restore", file, *own, *flags], capture_output=True, timeout=PATIENCE_S,
                          check=False, **options)


def destroy(cluster):
    for member in cluster.members:
        member.kill()
        shutil.rmtree(member.data_dir)


def start(cluster):
    for member in cluster.members:
        member.start()
    cluster.wait_healthy()


class ClusterBackup(unittest.TestCase):
    def cairn(self, *arguments, on=None, status=0):
        endpoints = ",".join(m.endpoint() for m in on or self.cluster.running())
        done = run_cairn(*arguments, f"--endpoints={endpoints}", "--command-timeout=60s", *self.cluster.etcdctl_flags)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def create(self, name, *flags):
        def done():
            told = self.cluster.cairn("store", "create", name, "--no-wait", *flags, *self.cluster.etcdctl_flags)
            return told.returncode == 0 or "exists" in told.stderr
        wait_for(done, f"the store {name} is created", explain=self.cluster.logs)

    def places(self, count):
        """Once all are well: the kind, id, quota and members of each store."""
        def well():
            stores = json.loads(self.cairn("store", "ls", "--json")).get("stores", [])
            return len(stores) == count and all(store["state"] == "ok" for store in stores) and stores
        return {s["name"]: (s["kind"], s["id"], s.get("quota_bytes"), [copy["member"] for copy in s["copies"]])
                for s in wait_for(well, "all stores are well", explain=self.cluster.logs)}

    def start_secure(self):
        """Returns the address for ZooKeeper's clients."""
        cluster = self.cluster = SecureCluster()
        for member, port in zip(cluster.members, free_ports(3)):
            if WITH_ZOOKEEPER:
                member.extra += [f"--listen-zookeeper-urls=127.0.0.1:{port}",
                                 f"--zookeeper-super-digest={SUPER_DIGEST}", "--zookeeper-tick-time=10s"]
        self.enterContext(cluster)
        open_other_services(cluster, *cluster.etcdctl_flags)
        return f"127.0.0.1:{port}"

    def test_a_cluster_is_saved_under_load_destroyed_and_restored(self):
        zookeeper = self.start_secure()
        cluster, m1, file = self.cluster, self.cluster.members[0], self.cluster.folder / "night"
        for name, flags in STORES.items():
            self.create(name, *flags)
        places = self.places(NAMED_STORES)
        passwords = {"default": "root", "shop": "of shop", "mail": None, "logs": "of logs"}
        for name, password in passwords.items():
            if password and name != "default":
                Store(m1, name).switch_users_on(password)
            store = Store(m1, name, password)
            store.put("old", name)
            store.put("leased", name, lease=store.call("lease/grant", TTL=3600)["ID"])
            store.put("old", "x" * 700_000)
            store.put("large", "y" * 700_000)
        if WITH_ZOOKEEPER:
            with session(zookeeper) as client:
                client.create("/a/b", b"data", makepath=True, acl=[make_digest_acl("ann", "pw", all=True)])
                client.create("/a/n-", sequence=True)
                nodes, zxid = tree(client), client.last_zxid
        cluster.etcdctl_flags.remove("--user=root:root")
        self.assertIn("needs the role root", self.cairn("backup", str(file), status=1))
        cluster.etcdctl_flags.append("--user=root:root")

        stores = {name: Store(m1, name, password) for name, password in passwords.items()}
        with Load(stores) as load:
            wait_for(lambda: len(load.revisions) == len(stores), "all stores take writes")
            acknowledged = dict(load.revisions)
            self.assertIn(f"saved {NAMED_STORES + 1} stores", self.cairn("backup", str(file), on=[m1]))
        before = {name: stores[name].contents(revision) for name, revision in acknowledged.items()}
        destroy(cluster)
        self.check_bad_files_are_refused(m1, file.read_bytes())
        for member in cluster.members[:2]:
            self.assertEqual(restore(member, file).returncode, 0)
        self.assertIn(b"logs: revision", restore(cluster.members[2], "-", input=file.read_bytes()).stdout)
        self.assertEqual(run_cairn("verify", f"--data-dir={m1.data_dir}").returncode, 0)

        start(cluster)
        self.assertEqual(self.places(NAMED_STORES), places)
        for name, revision in acknowledged.items():
            store = Store(m1, name, passwords[name])
            self.assertEqual(store.contents(revision), before[name], name)
            self.assertGreater(store.put("new", "write"), revision)
        with self.assertRaises(urllib.error.HTTPError) as old_token:
            stores["shop"].put("new", "write")
        old_token.exception.close()
        if WITH_ZOOKEEPER:
            with session(zookeeper) as client:
                self.assertEqual(tree(client), nodes)
                self.assertEqual(client.create("/a/n-", sequence=True), "/a/n-0000000002")
                self.assertGreater(client.last_zxid, zxid + 2**32)

        told = self.cairn("store", "create", "shop2", f"--from={file}", "--from-store=shop")
        self.assertIn("left out: default", told)
        self.assertEqual(Store(m1, "shop2", "of shop").contents(acknowledged["shop"]), before["shop"])
        self.assertEqual(self.places(NAMED_STORES + 1)["shop2"][2:], places["shop"][2:])
        self.cairn("store", "create", "shop3", f"--from={file}", "--from-store=shop", "--quota=default", "--copies=1")
        self.assertEqual(self.places(NAMED_STORES + 2)["shop3"][2], places["mail"][2])
        (cluster.folder / "password").write_text("new")
        self.cairn("store", "create", "closed", f"--from={file}", "--from-store=mail",
                   f"--root-password-file={cluster.folder}/password")
        self.assertEqual(Store(m1, "closed", "new").contents(acknowledged["mail"]),
                         {**before["mail"], "users": ["root"], "authentication": True})

    @unittest.skipUnless(WITH_ZOOKEEPER, "the tree has no such service")
    def test_the_tree_alone_is_restored_without_its_sessions(self):
        zookeeper = f"127.0.0.1:{free_ports(1)[0]}"
        cluster = self.cluster = self.enterContext(Cluster(size=1, extra=[f"--listen-zookeeper-urls={zookeeper}"]))
        file = cluster.folder / "night"
        cluster.put("k", "v")
        with session(zookeeper) as client:
            client.create("/kept", b"data")
            old_session = client.client_id[0]
            self.cairn("backup", str(file))
            destroy(cluster)
            self.assertIn(b"left out: default", restore(cluster.members[0], file, "--store=zookeeper").stdout)
            start(cluster)
            wait_for(lambda: (client.client_id or [old_session])[0] != old_session, "the client has a new session")
            self.assertEqual(client.get("/kept")[0], b"data")
        self.assertEqual(cluster.get("k"), "")

    def check_bad_files_are_refused(self, member, whole):
        bad, middle = self.cluster.folder / "bad", len(whole) // 2
        for content, says in ((whole[:-1], b"its end is missing"), (gzip.compress(whole), b"gunzip"),
                              (whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1:], b"is damaged")):
            bad.write_bytes(content)
            told = restore(member, bad)
            self.assertEqual(told.returncode, 1)
            self.assertIn(says, told.stderr)
            self.assertFalse(member.data_dir.exists())
        self.assertEqual(restore(member, "-", input=whole[:-1]).returncode, 1)
        self.assertEqual([path.name for path in (member.data_dir / "member").iterdir()], ["LOCK"])

    def test_a_stopped_member_fails_only_the_stores_that_need_it(self):
        cluster = self.cluster = self.enterContext(Cluster(production=True))
        m1, _, m3 = cluster.members
        file = cluster.folder / "night"
        self.create("wide")
        self.create("lone", "--members=m3")
        self.places(2)
        Store(m1, "wide").put("k", "v")
        cluster.etcdctl("snapshot", "save", str(file), on=m1)
        wait_for(lambda: '"left-out":"wide, lone"' in m1.log_text(), "a warning", explain=cluster.logs)
        self.assertIn("leaves out any other stores", run_cairn("restore", str(file), f"--data-dir={file}.one").stdout)

        m3.pause()
        cluster.put_again("k", "v", on=m1)
        older = file.read_bytes()

        def fails_by_name():
            """On a busy machine, this short timeout may also end the command earlier."""
            told = run_cairn("backup", str(file), f"--endpoints={m1.client}", "--command-timeout=2s")
            self.assertEqual(told.returncode, 1)
            return 'the store "lone" cannot be saved: m3' in told.stderr
        wait_for(fails_by_name, "the store is named", explain=cluster.logs)
        self.assertEqual(file.read_bytes(), older)
        self.assertFalse(file.with_suffix(".part").exists())
        self.cairn("store", "rm", "lone", "--yes", on=[m1])
        saved = subprocess.run([BINARY, "backup", "-", f"--endpoints={m1.client}", "--command-timeout=60s",
                                *cluster.etcdctl_flags], capture_output=True, check=True, timeout=PATIENCE_S).stdout

        self.assertIn("write the backup to a file", self.cairn("store", "create", "new", "--from=-", on=[m1], status=1))

        alone = Member("other", *free_ports(2), cluster.folder)
        alone.initial_cluster = f"other={alone.peer_url()}"
        cluster.members.append(alone)
        self.assertIn(b"left out: default", restore(alone, "-", "--store=wide", input=saved).stdout)
        alone.start()
        cluster.wait_healthy([alone])
        self.assertEqual(cluster.get("k", on=alone), "v")

    def test_a_pipe_gets_no_end_if_its_member_restarts(self):
        cluster = self.cluster = self.enterContext(Cluster(size=1, production=True))
        m1, file = cluster.members[0], cluster.folder / "night"
        for i in range(4):
            Store(m1, "default").put(f"k{i}", random.randbytes(300_000).hex())
        # Nobody reads the pipe, so the command stays in the middle of the store.
        with subprocess.Popen([BINARY, "backup", "-", f"--endpoints={m1.client}", *cluster.etcdctl_flags],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as saving:
            first = saving.stdout.read(1000)
            m1.kill()
            start(cluster)
            rest, told = saving.stdout.read(), saving.stderr.read()
        self.assertEqual(saving.returncode, 1)
        self.assertIn(b'the store "default" cannot be saved', told)
        file.write_bytes(first + rest)
        self.assertIn("its end is missing", run_cairn("restore", str(file), f"--data-dir={file}.new").stderr)

    def test_the_witness_is_known_by_its_name(self):
        pair = self.cluster = self.enterContext(Pair(production=True))
        file = pair.folder / "night"
        pair.wait_whole()
        self.create("shop")
        places = self.places(1)
        Store(pair.machines[0], "shop").put("k", "v")
        self.cairn("backup", str(file))
        wait_for(lambda: pair.machines[0].metric("cairn_cluster_backup_timestamp_seconds") > 0, "the backup is noted")
        destroy(pair)
        for member in pair.members:
            self.assertIn(b"m3 is the witness", restore(member, file).stdout)
        start(pair)
        wait_for(lambda: self.places(1) == places, "the witness votes in the store", explain=pair.logs)
        self.assertEqual(Store(pair.machines[1], "shop").call("kv/range", key=encoded("k"))["count"], "1")


if __name__ == "__main__":
    unittest.main()
