#!/usr/bin/env python3
"""Backups of ZooKeeper's tree, and the other admin pages that do more than show figures."""

import contextlib
import http.client
import json
import random
import re
import socket
import unittest
import urllib.error
import urllib.request

import needs
from cluster import PATIENCE_S, Cluster, free_ports, run_cairn, wait_for

needs.program("zookeeper", "/usr/share/zookeeper/bin/zkServer.sh")
needs.modules("python3-kazoo", "kazoo")

from kazoo.exceptions import NotReadOnlyCallError
from kazoo.security import make_digest_acl
from znodes import SUPER, SUPER_DIGEST, create_container, create_with_ttl, real_zookeeper, send, session, tree

PRODUCTION = True


class BeginImport:
    type = 7001

    def serialize(self):
        return bytes(8)

    @classmethod
    def deserialize(cls, *_):
        return True


@contextlib.contextmanager
def without_fuzzy_snapshots(data):
    """Hides the later snapshots until the block ends, so ZooKeeper starts from the empty one and replays its logs.
    If a snapshot has a node but not yet its ACL, Debian's ZooKeeper exits or cannot read the node (ZOOKEEPER-4846)."""
    hidden = {file: file.rename(file.with_name(f"hidden-{file.name}"))
              for file in list(data.glob("version-2/snapshot.*")) if zxid_of(file) > 0}
    yield
    for file, place in hidden.items():
        place.rename(file)


def zxid_of(file):
    return int(file.name.split(".")[1], 16)


class Backup(unittest.TestCase):
    def start(self, *flags, size=1):
        """`address` and `admin` are those of the first member."""
        self.cluster = Cluster(size=size)
        ports = [[f"127.0.0.1:{port}" for port in free_ports(2)] for _ in range(size)]
        for member, (address, admin) in zip(self.cluster.members, ports):
            member.extra = [f"--listen-zookeeper-urls={address}", f"--listen-zookeeper-admin-urls=http://{admin}",
                            f"--zookeeper-super-digest={SUPER_DIGEST}", "--zookeeper-tick-time=10s", *flags]
        self.enterContext(self.cluster)
        self.admins = [admin for _, admin in ports]
        for self.address, self.admin in reversed(ports):
            self.await_empty_tree()

    def await_empty_tree(self):
        wait_for(lambda: self.page("srvr").get("node_count") == 4, "an empty store serves", explain=self.cluster.logs)

    def open(self, name, body=None, user=SUPER):
        headers = {"Authorization": f"digest {user}"} if user else {}
        request = urllib.request.Request(f"http://{self.admin}/commands/{name}", body, headers)
        try:
            return self.enterContext(urllib.request.urlopen(request, timeout=PATIENCE_S))
        except urllib.error.HTTPError as refusal:
            return self.enterContext(refusal)

    def page(self, *arguments):
        return json.load(self.open(*arguments))

    def restore(self, content, status, text):
        file = self.cluster.folder / "backup"
        file.write_bytes(content)
        self.restore_from(file, status, text)

    def restore_from(self, path, status, text, *flags):
        done = run_cairn("import-zookeeper", f"--snapshot={path}", f"--to={self.address}", f"--auth={SUPER}",
                         "--timeout=3m", *flags)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, status)
        return done.stdout + done.stderr

    def remove_store(self):
        done = self.cluster.cairn("store", "rm", "zookeeper", "--yes")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.await_empty_tree()

    def test_a_backup_shows_one_moment_and_is_restored(self):
        self.start()
        with session(self.address) as client:
            # More than the sockets hold, so that the member has to wait for the reader.
            for i in range(24):
                client.create(f"/large{i}", random.randbytes(1_000_000))
            client.create("/z/late/child", b"old", makepath=True)
            before = tree(client)
            slow = self.open("snapshot")
            self.assertEqual(self.open("snap").status, 429)
            client.delete("/z/late/child")
            client.create("/z/late/new")
            backup, last_zxid = slow.read(), client.last_zxid
        wait_for(lambda: self.cluster.members[0].metric('cairn_store_backup_timestamp_seconds{store="zookeeper"}') > 0,
                 "the backup is noted")

        self.open("snapshot").close()
        unread = wait_for(lambda: (answer := self.open("snapshot")).status == 200 and answer, "the page is free again")
        self.restore(backup, 1, "has nodes of its own")
        self.remove_store()
        self.assertRaises(http.client.IncompleteRead, unread.read)

        self.restore(backup[:-100], 1, "its end is missing")
        self.restore(backup.replace(b"\0\0\0\3old", b"\0\0\0\3odd"), 1, "its checksum is wrong")
        self.restore(b'{"error": "no"}', 1, "is not a snapshot")
        self.assertEqual(self.page("srvr")["node_count"], 4)
        self.restore(backup, 0, "restored 31 nodes")
        with session(self.address) as client:
            self.assertTrue(tree(client) == before)
            self.assertGreater(client.set("/z", b"").mzxid, last_zxid)

    def test_the_page_restores_each_member_in_turn(self):
        """As ZooKeeper's operators do it. The file is larger than any other request may be."""
        self.start("--zookeeper-sweep-interval=1h")
        with session(self.address) as client:
            for i in range(12):
                client.create(f"/large{i}", random.randbytes(1_000_000), [make_digest_acl("a", "b", all=True)])
            for i in range(2000):
                client.create_async("/large0/n", b"old", sequence=True)
            create_with_ttl(client, "/short", 1)
            before = tree(client)
            backup = self.open("snapshot").read()
            last_zxid = client.set("/large1", b"later").mzxid
        self.assertIn("has other nodes", self.page("restore", backup)["error"])

        self.start("--zookeeper-max-frame-bytes=500000")
        self.assertIn("--zookeeper-max-frame-bytes", self.page("restore", backup)["error"])
        (self.cluster.folder / "large").write_bytes(backup)
        self.restore_from(self.cluster.folder / "large", 1, "at least; nothing was changed", "--timeout=10s")
        with session(self.address) as client:
            client.create("/still-writable")
        self.start("--zookeeper-sweep-interval=10ms", size=3)
        self.assertIn("its end is missing", self.page("restore", backup[:-100])["error"])
        with socket.create_connection(self.admin.split(":")) as broken:
            broken.sendall(f"POST /commands/restore HTTP/1.1\r\nHost: a\r\nAuthorization: digest {SUPER}\r\n"
                           f"Content-Length: {len(backup)}\r\n\r\n".encode() + backup[:-1])
            self.assertEqual(self.open("restore", b"").status, 429)
        wait_for(lambda: any("the upload broke off" in member.log_text() for member in self.cluster.members),
                 "the page is free again")
        self.assertEqual(self.page("srvr")["node_count"], 4)

        with session(self.address) as client:
            with session(self.address) as interrupted:
                send(interrupted, BeginImport())
            self.assertRaises(NotReadOnlyCallError, client.create, "/a")
            for self.admin in self.admins:
                answer = self.page("restore", backup)
                self.assertEqual(answer, {"last_zxid": answer.get("last_zxid"), "command": "restore", "error": None})
                self.assertLess(answer["last_zxid"], last_zxid)
                wait_for(lambda: not client.exists("/short"), "the TTL node is swept")
            restored = tree(client)
            for path in before.keys() - {"/", "/short"}:
                self.assertTrue(restored[path] == before[path], path)
            token = client.set("/", b"new").mzxid
            self.assertGreater(token, last_zxid)
        self.assertEqual(self.open("restore", backup).status, 409)

        self.start()
        with session(self.address) as client:
            self.assertIsNone(self.page("restore", backup)["error"])
            self.assertGreater(client.set("/", b"again").mzxid, token)

    def test_zookeeper_reads_our_file_and_we_read_its_own(self):
        self.start("--zookeeper-sweep-interval=1h")
        with session(self.address) as client:
            create_container(client, "/container")
            create_with_ttl(client, "/ttl", 1)
            for path in ("/container/child", "/ttl/child", "/grüß", "/grüß-b", "/grüß/b"):
                client.create(path, b"\0\xff", [make_digest_acl(path[1], "pw", all=True)])
            client.set("/", b"root")
            for i in range(600):
                client.create_async("/grüß/b/n", sequence=True, ephemeral=i % 100 == 99)
            before = tree(client)
            backup = self.open("snapshot?streaming=true").read()

        file = self.cluster.folder / "zookeeper/version-2" / f"snapshot.{self.page('lsnp')['zxid']}"
        file.parent.mkdir(parents=True)
        file.write_bytes(backup)
        with real_zookeeper(file.parent.parent) as port, session(f"127.0.0.1:{port}") as client:
            self.assertEqual(tree(client), before)
        self.assertNotEqual(file.read_bytes(), backup, "ZooKeeper writes the file anew when it starts")

        self.start("--zookeeper-sweep-interval=10ms")
        self.restore(file.read_bytes(), 0, "restored")
        with session(self.address) as client:
            self.assertEqual(tree(client), before)
            self.assertEqual(client.create("/grüß/b/n", sequence=True), "/grüß/b/n0000000600")
            client.delete("/container/child")
            client.delete("/ttl/child")
            wait_for(lambda: not client.exists("/container") and not client.exists("/ttl"), "both are swept")

    @staticmethod
    def write_all_kinds(address, client, top):
        """Many requests are under way at once, so that ZooKeeper's snapshots are fuzzy."""
        client.create(top, None, include_data=True)
        create_container(client, f"{top}/container")
        create_with_ttl(client, f"{top}/ttl", 10**9)
        with session(address) as owner:
            for i in range(60):
                path, acl = f"{top}/grüß{i}", [make_digest_acl(f"user{i}", top, all=True)]
                owner.create_async(f"{top}/lock", ephemeral=True, sequence=True)
                client.create_async(path, b"first", acl)
                client.set_async(path, random.randbytes(i))
                client.set_acls_async(top, acl + [make_digest_acl(*SUPER.split(":"), all=True)])
                multi = client.transaction()
                multi.create(f"{path}/child")
                multi.delete(f"{top}/grüß{i // 2}/child")  # fails every second time
                multi.check(path, 1)
                multi.set_data("/", path.encode())
                multi.commit_async()
                client.delete_async(f"{top}/grüß{i // 3}")
            owner.exists(top)
        client.create(f"{top}/still-held", ephemeral=True)

    def test_a_copy_of_zookeepers_folders_is_restored_with_its_logs(self):
        self.start("--zookeeper-sweep-interval=1h")
        data, logs = self.cluster.folder / "data", self.cluster.folder / "logs"
        data.mkdir()
        for method in ("snappy", "gz"):
            settings = f"dataLogDir={logs}", "snapCount=100", "preAllocSize=64", f"snapshot.compression.method={method}"
            with without_fuzzy_snapshots(data), real_zookeeper(data, *settings) as port:
                with session(f"127.0.0.1:{port}") as client:
                    self.write_all_kinds(f"127.0.0.1:{port}", client, f"/{method}")
                with session(f"127.0.0.1:{port}") as client:
                    client.create(f"/{method}/last")
                    before, last_zxid = tree(client), client.last_zxid

        def oldest_first(files):
            return sorted(files, key=zxid_of)

        # ZooKeeper chooses its moments at random. A snapshot at the very end would leave no digest to check.
        for snapshot in list(data.glob("version-2/snapshot.*")):
            if zxid_of(snapshot) >= last_zxid:
                snapshot.unlink()

        def assert_restores(path):
            said = self.restore_from(path, 0, "has the digest that ZooKeeper logged", f"--data-log-dir={logs}")
            self.assertNotIn("WARNING", said)
            with session(self.address) as client:
                self.assertEqual(tree(client), before)
                self.assertGreater(client.set("/", b"").mzxid, last_zxid)
            self.remove_store()

        self.restore_from(data, 1, "give it with --data-log-dir")
        assert_restores(data)
        first, fuzzy, *_ = oldest_first(data.glob("version-2/snapshot.*.snappy"))
        assert_restores(fuzzy)

        oldest_first(logs.glob("version-2/log.*"))[1].unlink()
        said = self.restore_from(first, 1, "a transaction log is missing", f"--data-log-dir={logs}")
        advice = re.search(r"--last-zxid=\w+", said)[0]
        self.restore_from(first, 0, "restored", f"--data-log-dir={logs}", advice)

    def test_hashes_and_shedding(self):
        self.start()
        with session(self.address) as client, session(self.address) as other:
            first, = self.page("hash")["digests"]
            client.create("/a")
            self.assertNotEqual(self.page("hash")["digests"][0]["digest"], first["digest"])
            self.assertEqual(self.page(f"hash?zxid={first['zxid']:#x}")["digests"], [first])

            half = b'{"percentage": 50}'
            for status, request in [(401, ("snap", None, None)), (403, ("snapshot", None, "super:wrong")),
                                    (401, ("shed", half, None)), (405, ("shed",)), (400, ("shed", b"50")),
                                    (400, ("shed", b'{"percentage": 101}')), (400, ("hash?zxid=x",)),
                                    (404, ("hash?zxid=1000",)), (405, ("restore",)), (400, ("rest", b"")),
                                    (401, ("restore", bytes(20_000_000), None))]:
                self.assertEqual(self.open(*request).status, status, request)
            states = []
            for each in (client, other):
                each.add_listener(lambda state: states.append(state))
            self.assertEqual(self.page("shed_connections", half)["connections_shed"], 1)
            wait_for(lambda: states == ["SUSPENDED", "CONNECTED"], "one client goes on with its session")


if __name__ == "__main__":
    unittest.main(verbosity=2)
