#!/usr/bin/env python3
"""Named stores as their users see them: with `cairn store`, etcdctl, the JSON gateway and plain gRPC, which repeats no
call and so hides no error."""

import collections
import concurrent.futures
import contextlib
import json
import os
import queue
import re
import shutil
import threading
import unittest
import urllib.error
import urllib.request

import needs
from certificates import Authority
from cluster import CUT_EARLY, PATIENCE_S, WITH_ZOOKEEPER, Cluster, Member, encode_json, free_ports, run_cairn, wait_for
from contents import encoded
from secure import briefly_guarded, open_other_services

needs.modules("python3-etcd3", "etcd3", "grpc")

import grpc  # noqa: E402
from etcd3 import etcdrpc  # noqa: E402


class StoresCluster(Cluster):
    """Each member has a port for each store in `ported`."""

    def __init__(self, ported, size=3, extra=(), **options):
        super().__init__(size, ["--store-domain=etcd.test", "--bcrypt-cost=4", *extra], election_ms=1000, **options)
        self.doors = {}  # for etcdctl(on=...)
        for member in self.members:
            for name in ported:
                door = self.doors[name, member] = Member(member.name, *free_ports(2), self.folder)
                member.extra.append(f"--listen-store={name}={door.client_url()}")

    def __enter__(self):
        super().__enter__()
        try:
            for member in self.members:
                wait_for(lambda m=member: json.loads(m.get("/status/report")[1]).get("format_version", 0) >= 3,
                         "the members agree on a version with stores", explain=self.logs)
        except BaseException:
            self.end()
            raise
        return self

    def store(self, *arguments, status=0):
        result = self.cairn("store", *arguments)
        if result.returncode != status:
            raise AssertionError(f"{result}\n{self.logs()}")
        return result.stdout + result.stderr

    def create(self, *arguments):
        """Calls for a new store wait by themselves."""
        return self.store("create", *arguments, "--no-wait")

    def wait_state(self, name, state):
        def reached():
            store = json.loads(self.cairn("store", "status", name, "--json").stdout or "{}")
            return store.get("state") == state and store
        return wait_for(reached, f"{name} is {state}", explain=self.logs)

    def enable_users(self, door, password):
        for step in (f"user add root:{password}", "user grant-role root root", "auth enable"):
            self.etcdctl(*step.split(), on=door)


def ask(member, path, body=None, **headers):
    """(status, text) over HTTP."""
    request = urllib.request.Request(member.client_url() + path, body,
                                     {name.replace("_", "-"): value for name, value in headers.items()})
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def read(member, **headers):
    return ask(member, "/v3/kv/range", encode_json(key="k"), **headers)


def cluster_id(door):
    return json.loads(read(door)[1])["header"]["cluster_id"]


def token_of(door, password):
    return door.post("/v3/auth/authenticate", {"name": "root", "password": password})["token"]


class Load(contextlib.ExitStack):
    """Puts, reads, watches and keep-alives through one member. The first error ends it."""

    def __init__(self, member, metadata):
        super().__init__()
        self.channel = grpc.insecure_channel(member.client)
        self.options = {"metadata": metadata, "timeout": 3 * PATIENCE_S}
        self.kv, self.key = etcdrpc.KVStub(self.channel), member.name.encode()
        self.version = 0
        self.rounds = collections.Counter()
        leases = etcdrpc.LeaseStub(self.channel)
        self.lease = leases.LeaseGrant(etcdrpc.LeaseGrantRequest(TTL=600), **self.options).ID
        self.keep, self.kept = self.open(leases.LeaseKeepAlive)
        self.watch, self.events = self.open(etcdrpc.WatchStub(self.channel).Watch)
        self.watches = [self.create_watch(key) for key in (b"quiet", self.key)]
        self.callback(self.channel.close)
        threads = self.enter_context(concurrent.futures.ThreadPoolExecutor(3))
        self.ending = threading.Event()
        self.callback(self.ending.set)
        self.running = {work: threads.submit(self.repeat, work) for work in (self.put, self.get, self.keep_alive)}

    def open(self, method):
        requests = queue.Queue()
        self.callback(requests.put, None)
        return requests.put, method(iter(requests.get, None), **self.options)

    def create_watch(self, key):
        self.watch(etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=key)))
        return next(self.events).watch_id

    def repeat(self, work):
        while not self.ending.wait(0.002):
            work()
            self.rounds[work] += 1

    def put(self):
        self.kv.Put(etcdrpc.PutRequest(key=self.key, lease=self.lease), **self.options)
        self.version += 1
        told = next(self.events)
        assert (told.watch_id, [e.kv.version for e in told.events]) == (self.watches[1], [self.version]), told

    def get(self):
        least = self.version
        found = self.kv.Range(etcdrpc.RangeRequest(key=self.key), **self.options)
        assert sum(kv.version for kv in found.kvs) >= least, found

    def keep_alive(self):
        self.keep(etcdrpc.LeaseKeepAliveRequest(ID=self.lease))
        assert next(self.kept).TTL == 600

    def wait_for_progress(self):
        before = self.rounds.copy()
        for work, running in self.running.items():
            wait_for(lambda w=work, r=running: r.result() if r.done() else self.rounds[w] > before[w] + 3, work)

    def stop(self):
        self.ending.set()
        for running in self.running.values():
            running.result()


class Stores(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(StoresCluster(["shop", "small", "saved", "copy", "gone", "busy"]))
        cls.m1, cls.m2, cls.m3 = cls.cluster.members

    def test_a_client_chooses_by_port_host_or_metadata(self):
        cluster = self.cluster
        self.assertEqual(cluster.create("shop", "--members=m1,m2"), "created shop on m1 and m2\n")
        cluster.put("k", "of shop", on=cluster.doors["shop", self.m3])
        cluster.put("k", "of default")
        for member in (self.m1, self.m3):
            door = cluster.doors["shop", member]
            for _, text in (read(door), read(member, cairn_store="shop"), read(member, host="Shop.etcd.test:2379")):
                self.assertIn(encoded("of shop"), text)
            with grpc.insecure_channel(member.client, [("grpc.default_authority", "shop.etcd.test")]) as channel:
                self.assertEqual(etcdrpc.KVStub(channel).Range(etcdrpc.RangeRequest(key=b"k")).kvs[0].value, b"of shop")
            self.assertIn(encoded("of default"), read(member, cairn_store="default")[1])
            for status, text in (read(member, cairn_store="shoq"), read(member, host="shoq.etcd.test")):
                self.assertEqual((status, "there is no store" in text), (404, True), text)
            self.assertEqual(read(door, cairn_store="default")[0], 400)
            self.assertEqual(ask(door, "/status/report")[0], 404)
            wait_for(door.healthy, "the store is healthy")
            self.assertEqual(ask(member, "/health", cairn_store="shoq")[0], 503)

        cluster.wait_state("shop", "ok")
        door = cluster.doors["shop", self.m1]
        listed = door.post("/v3/cluster/member/list", {})["members"]
        self.assertEqual({m["name"]: m["clientURLs"] for m in listed},
                         {m.name: [cluster.doors["shop", m].client_url()] for m in (self.m1, self.m2)})
        refused = cluster.etcdctl("member", "remove", f"{int(listed[0]['ID']):x}", on=door, check=False)
        self.assertIn("only be changed through the default store", refused.stderr)
        self.assertIn("address of a named store", run_cairn("store", "ls", f"--endpoints={door.client}").stderr)
        self.assertEqual(door.metric("etcd_debugging_mvcc_keys_total"), 1)
        wait_for(lambda: self.m1.metric('cairn_copy_keys{store="shop"}') == 1, "the copy's key is counted")
        cluster.wait_shown(r"\nshop +etcd .* m1,m2 +1 ", "store", "ls")

    def test_mistakes_change_nothing(self):
        for line, status, text in (("", 2, "needs a verb: create, ls"), ("create ok Bad", 2, "lowercase"),
                                   ("create ok --quota=much", 2, "is no quota"), ("move ok", 2, "needs --members"),
                                   ("ls --yes", 2, "has no flag"), ("rm default --yes", 2, "always there"),
                                   ("create ok --members=m9", 1, "no member"), ("create files", 1, "reserved"),
                                   (f"create ok --from={__file__}", 1, "a text file"), ("status ok", 1, "no store")):
            self.assertIn(text, self.cluster.store(*line.split(), status=status))
        if WITH_ZOOKEEPER:
            self.assertIn("reserved", self.cluster.store("create", "zookeeper", status=1))
        for flag in ("--listen-store=http://127.0.0.1:1", "--listen-store=a=https://127.0.0.1:1", "--store-domain=a:1"):
            result = run_cairn("config", flag)
            self.assertEqual((result.returncode, flag.partition("=")[0] in result.stderr), (2, True), result)

    def test_a_full_store_stops_no_other(self):
        cluster, door = self.cluster, self.cluster.doors["small", self.m1]
        cluster.create("small", "--quota=50KiB", "--members=m1,m2")
        self.assertIn("space exceeded", cluster.etcdctl("put", "k", "x" * 60_000, on=door, check=False).stderr)
        cluster.put("other", "x" * 60_000)
        self.assertEqual(cluster.wait_state("small", "alarm")["quota_bytes"], 51_200)
        wait_for(lambda: "The store small has an alarm" in cluster.cairn("status").stdout, "the status names the alarm")
        for member in (self.m1, self.m3):  # with a replica, and without
            wait_for(lambda m=member: "ALARM NOSPACE" in ask(m, "/health", cairn_store="small")[1], "its health tells")
            for path in ("/health?exclude=NOSPACE", "/readyz"):
                self.assertEqual(ask(member, path, cairn_store="small")[0], 200, path)
        cluster.store("quota", "small", "none")
        for member in (self.m1, self.m2):
            wait_for(lambda m=member: 'quota_bytes{store="small"} -1' in m.get("/metrics")[1], "the new quota")
        cluster.etcdctl("alarm", "disarm", on=door)
        cluster.put("k", "x" * 60_000, on=door)

    def test_a_backup_becomes_another_store(self):
        cluster, backup = self.cluster, self.cluster.folder / "saved.db"
        cluster.create("saved", "--members=m2")
        door = cluster.doors["saved", self.m1]
        for key in "abc":
            cluster.etcdctl("put", key, text_in=key * 1_000_000, on=door)
        with briefly_guarded(cluster) as login:
            cluster.enable_users(door, "pw")
            cluster.etcdctl("--user=root:pw", "snapshot", "save", str(backup), on=door)
            self.assertIn("on m2 and m3", cluster.store("create", "copy", f"--from={backup}", "--members=m2,m3", login))
        copy = cluster.doors["copy", self.m1]
        saved, restored = (json.loads(cluster.etcdctl("--user=root:pw", "get", "a", "z", "-w=json", on=on))["kvs"]
                           for on in (door, copy))
        self.assertTrue(len(saved) == 3 and restored == saved)
        self.assertEqual(read(copy, authorization=token_of(door, "pw"))[0], 401)
        self.assertIn("3 keys", run_cairn("restore", str(backup), f"--data-dir={cluster.folder}/own").stdout)

    def test_a_removed_store_ends_its_calls_and_its_name_begins_anew(self):
        cluster, door = self.cluster, self.cluster.doors["gone", self.m1]
        cluster.create("gone", "--members=m1")
        cluster.put("k", "old", on=door)
        folder = self.m1.data_dir / f"member/groups/{cluster.wait_state('gone', 'ok')['id']}"
        self.assertIn("Nothing was changed", cluster.store("rm", "gone", status=1))
        self.assertTrue(folder.exists())
        watches = [self.stream(cluster.doors["gone", m], "/v3/watch", {"create_request": {"key": encoded("k")}})
                   for m in (self.m1, self.m2)]
        ids = {cluster_id(self.m1), cluster_id(door)}
        cluster.store("rm", "gone", "--yes")
        cluster.create("gone")
        for watch in watches:
            self.assertIn(b"there is no store", watch.read())
        self.assertEqual(cluster.get("k", on=door), "")
        self.assertEqual(len(ids | {cluster_id(door), cluster_id(cluster.doors["gone", self.m2])}), 3)
        wait_for(lambda: not folder.exists(), "its files are deleted")

    def stream(self, door, path, request):
        return self.enterContext(urllib.request.urlopen(door.client_url() + path, json.dumps(request).encode(),
                                                        timeout=PATIENCE_S))

    def test_no_client_notices_a_move(self):
        cluster, door = self.cluster, self.cluster.doors["busy", self.m1]
        cluster.create("busy", "--members=m1")
        loads = [self.enterContext(Load(m, [("cairn-store", "busy")])) for m in cluster.members]
        first, second = ({"name": encoded("vote"), "lease": load.lease, "value": encoded(load.key.decode())}
                         for load in loads[:2])
        leader = door.post("/v3/election/campaign", first)["leader"]
        observer = self.stream(door, "/v3/election/observe", {"name": encoded("vote")})
        threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        waiting = threads.submit(ask, door, "/v3/election/campaign", json.dumps(second).encode())
        for members in ("m2", "m1,m3", "m3"):
            # The quiet watches must go on although all that they were told is compacted.
            revision = door.post("/v3/kv/range", {"key": encoded("k")})["header"]["revision"]
            for load in loads:
                load.wait_for_progress()
            door.post("/v3/kv/compaction", {"revision": revision})
            cluster.store("move", "busy", f"--members={members}")
        self.assertEqual([copy["member"] for copy in cluster.wait_state("busy", "ok")["copies"]], ["m3"])
        for load in loads:
            load.wait_for_progress()
            load.stop()
        cluster.put("quiet", "at last", on=door)
        for load in loads:
            told = next(load.events)
            self.assertEqual((told.watch_id, told.events[0].kv.value, load.create_watch(b"new")), (0, b"at last", 2))
        self.assertFalse(waiting.done())
        door.post("/v3/election/resign", {"leader": leader})
        self.assertEqual(waiting.result()[0], 200)
        self.assertEqual([json.loads(observer.readline())["result"]["kv"]["value"] for _ in range(2)],
                         [first["value"], second["value"]])


class Snapshots(unittest.TestCase):
    def test_connections_and_the_watches_of_a_named_store_outlive_a_snapshot(self):
        with StoresCluster("a", extra=CUT_EARLY, loops=2) as cluster, contextlib.ExitStack() as stack:
            m1, m2, m3 = cluster.members
            cluster.create("a")
            cluster.wait_state("a", "ok")
            body = json.dumps({"create_request": {"key": encoded("k")}}).encode()
            plain, named = (stack.enter_context(urllib.request.urlopen(on.client_url() + "/v3/watch", body, PATIENCE_S))
                            for on in (m3, cluster.doors["a", m3]))
            m3.pause()
            wait_for(lambda: all(re.search(r"active_peers\S+ 0", m.get("/metrics")[1]) for m in (m1, m2)), "m3 is away")
            for doors in ((m1, m2), (cluster.doors["a", m1], cluster.doors["a", m2])):
                def cut(both=doors):
                    for _ in range(50):
                        ask(both[0], "/v3/kv/put", encode_json(key="other"))
                    return all(door.metric("cairn_log_first_index") > 100 for door in both)
                wait_for(cut, "the log is cut", explain=cluster.logs)
                cluster.put_again("k", "meanwhile", on=doors[0])
            self.assertIn("needs attention", cluster.store("create", "b", "--members=m3"))
            m3.resume()
            self.assertIn(b"server stopped", plain.read())
            self.assertIn(encoded("meanwhile").encode(), named.readline() + named.readline())
            wait_for(lambda: m3.log_text().count("a snapshot is put in use") >= 2, "snapshots", explain=cluster.logs)
            cluster.wait_healthy()
            wait_for(lambda: m3.status("/status/report") == 200, "the status is served again")
            self.assertEqual(m3.log_text().count("cairn starts"), 1)


class Users(unittest.TestCase):
    def test_root_of_one_store_is_nobody_in_another(self):
        cluster = StoresCluster("ab", size=2)
        m1, m2 = cluster.members
        (cluster.folder / "key").write_text("a key that all stores share")
        ca = Authority(cluster.folder / "tls")
        for name in ("server", "root", "root@a", "root@b"):
            ca.sign(name)
        secure = Member("m1", *free_ports(2), cluster.folder)
        secure.client_scheme = "https"
        m1.extra += [f"--listen-store=a={secure.client_url()}", *ca.server_flags("server")]
        for member in cluster.members:
            member.extra.append(f"--auth-token=jwt,sign-method=HS256,priv-key={cluster.folder}/key,ttl=1h")
        with cluster:
            cluster.create("a", "b", "--members=m2")
            doors = {"a": cluster.doors["a", m1], "b": cluster.doors["b", m2], "default": m2}
            cluster.enable_users(m2, "default")
            open_other_services(cluster, "--user=root:default")
            for name in "ab":
                cluster.enable_users(doors[name], name)
            for name, own in doors.items():
                token, login = token_of(own, name), json.dumps({"name": "root", "password": name}).encode()
                for door in doors.values():
                    answers = read(door, authorization=token)[0], ask(door, "/v3/auth/authenticate", login)[0]
                    self.assertEqual(answers, (200, 200) if door is own else (401, 400), name)
            for name in ("root", "root@a", "root@b"):
                put = cluster.etcdctl(*ca.etcdctl_flags(name), "put", "k", "v", on=secure, check=False)
                self.assertIn("OK" if name == "root@a" else "USER@a", put.stdout + put.stderr)
            cluster.etcdctl("--user=root:default", "user", "add", "guest:pw", on=m1)
            for login in ([], ["--user=guest:pw"]):
                self.assertIn("needs the role root", cluster.store("rm", "a", "--yes", *login, status=1))
            cluster.store("rm", "a", "--yes", "--user=root:default")

    def test_a_store_is_closed_from_its_first_moment_or_is_named_as_open(self):
        cluster = StoresCluster(["shop", "copy"], size=2)
        m1, m2 = cluster.members
        ca = Authority(cluster.folder / "tls")
        ca.sign("server")
        if WITH_ZOOKEEPER:
            for member, scheme in ((m1, "tls"), (m2, "tls+plain")):
                member.extra += [f"--listen-zookeeper-urls={scheme}://127.0.0.1:{free_ports(1)[0]}",
                                 *ca.server_flags("server")]
        backup, file, root = cluster.folder / "saved.db", cluster.folder / "password", "--user=root:default"
        with cluster:
            cluster.put("k", "v")
            cluster.etcdctl("snapshot", "save", str(backup), on=m1)
            cluster.enable_users(m1, "default")
            open_other_services(cluster, root)
            self.assertIn("bare is open to everybody", cluster.create("bare", root))
            self.assertIn("old is open to everybody", cluster.create("old", f"--from={backup}", root))
            file.write_text("\n")
            self.assertIn("is empty", cluster.store("create", "copy", f"--root-password-file={file}", root, status=1))
            reading, writing = os.pipe()
            self.addCleanup(os.close, reading)
            with open(writing, "w") as pipe:
                pipe.write("given\n")
            said = cluster.create("copy", f"--from={backup}", f"--root-password-file=/proc/{os.getpid()}/fd/{reading}",
                                  root)
            said += cluster.create("shop", "--closed", root)
            self.assertNotIn("open", said)
            [drawn] = re.findall(r"the password of root in \w+: (\w+)", said)
            for member in cluster.members:
                member.kill()
            for member in cluster.members:
                member.start()
            cluster.wait_healthy()
            for name, password in (("shop", drawn), ("copy", "given")):
                for door in (cluster.doors[name, member] for member in cluster.members):
                    refusal = wait_for(lambda d=door: (answer := read(d))[0] < 500 and answer, "an answer")
                    self.assertIn("user name is empty", refusal[1])
                    got = cluster.etcdctl_until_it_passes(f"--user=root:{password}", "get", "k", on=door)
                    self.assertEqual(got.stdout + got.stderr, "k\nv\n" if name == "copy" else "")

            def notes():
                """The cluster may be healthy before any replica of a store has reported whether it has users."""
                done = cluster.cairn("status", "--json", root)
                if done.returncode != 0:
                    return None
                report = json.loads(done.stdout)
                known = {store["name"] for store in report["stores"] if store.get("users") is not None}
                return known >= {"bare", "old", "shop", "copy"} and " ".join(p["what"] for p in report["problems"])
            told = wait_for(notes, "a healthy cluster that knows its stores", explain=cluster.logs)
            # A store that is still settling comes first.
            self.assertRegex(told, "The stores (bare and old|old and bare) have users switched off")
            if WITH_ZOOKEEPER:
                self.assertRegex(told, "switched off.*ZooKeeper's port is open .* on m2\\.")
            wait_for(lambda: "a store is open to everybody" in m1.log_text(), "a line in the log")


class Recovery(unittest.TestCase):
    def test_no_command_waits_for_ever_for_a_dead_member(self):
        with StoresCluster(["shop"], production=True) as cluster:
            m1, _, m3 = cluster.members
            backup = cluster.folder / "saved.db"
            cluster.put("k", "v")
            cluster.etcdctl("snapshot", "save", str(backup), on=m1)
            m3.kill()
            cluster.etcdctl_until_it_passes("put", "a leader", "is there")
            said = cluster.store("create", "shop", f"--from={backup}")
            self.assertRegex(said, r"(?s)created shop.*needs attention.*\nm3 +down")
            self.assertEqual(cluster.get("k", on=cluster.doors["shop", m1]), "v")
            move = ["store", "move", "shop", "--members=m1,m3", f"--endpoints={m1.client}", "--command-timeout=1s"]
            wait_for(lambda: "cannot end: it needs m3" in run_cairn(*move).stderr, "the command gives up")

    def test_an_only_copy_that_must_rejoin_still_gives_a_backup(self):
        with StoresCluster("a", size=2, production=True) as cluster:
            m1, m2 = cluster.members
            door, backup = cluster.doors["a", m1], cluster.folder / "a.db"
            cluster.create("a", "--members=m2")
            for value in ("first", "second"):  # the log does not say yet that they are committed
                cluster.put("k", value, on=door)
            self.assertEqual(m2.terminate(), 0)
            (m2.data_dir / "member/groups/catalog").unlink()
            m2.start()
            cluster.wait_healthy()
            wait_for(lambda: "second" in cluster.etcdctl("get", "k", "--consistency=s", on=door, check=False).stdout,
                     "it answers with the last write")
            cluster.etcdctl("snapshot", "save", str(backup), on=door)
            self.assertIn("1 key", run_cairn("restore", str(backup), f"--data-dir={cluster.folder}/own").stdout)

    def test_a_survivor_keeps_its_stores_and_names_the_lost_ones(self):
        with StoresCluster(["kept", "hurt"], size=2, production=True) as cluster:
            m1, m2 = cluster.members
            cluster.create("kept", "hurt")
            cluster.create("elsewhere", "--members=m2")
            for name in ("kept", "hurt"):
                cluster.put("k", name, on=cluster.doors[name, m1])
            hurt = m1.data_dir / f"member/groups/{cluster.wait_state('hurt', 'ok')['id']}"
            self.assertEqual(m1.terminate(), 0)
            m2.kill()
            folder = f"--data-dir={m1.data_dir}"
            self.assertRegex(run_cairn("verify", folder).stdout, "(?s)store kept: whole.*nothing is damaged")
            shutil.rmtree(hurt)
            verified = run_cairn("verify", folder)
            self.assertEqual((verified.returncode, "store hurt: DAMAGED" in verified.stdout), (1, True), verified)
            recovered = run_cairn("recover", folder, "--yes")
            self.assertEqual(recovered.returncode, 0, recovered)
            self.assertRegex(recovered.stdout, "(?s)would go on.*kept.*hurt.*NOT SERVE.*elsewhere")
            m1.initial_cluster = ""
            m1.start()
            cluster.wait_healthy([m1])
            for name in ("kept", "hurt"):
                self.assertEqual(cluster.get("k", on=cluster.doors[name, m1]), name)
                self.assertEqual(len(cluster.wait_state(name, "ok")["copies"]), 1)
            cluster.wait_shown("no leader", "store", "status", "elsewhere", status=3)
            cluster.store("rm", "elsewhere", "--yes")


if __name__ == "__main__":
    unittest.main(verbosity=2)
