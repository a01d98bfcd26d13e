#!/usr/bin/env python3
"""Fencing tokens keep rising on every way back to an older state, and clients from the lost revisions are told."""

import json
import shutil
import socket
import struct
import unittest
import urllib.error

import needs
from cluster import PATIENCE_S, Cluster, free_ports, run_cairn, wait_for
from contents import encoded

needs.modules("python3-kazoo", "kazoo")

from znodes import SUPER_DIGEST, session

STORES = {"default": None, "plain": [], "shards": ["--sharded", "--split-at=m"]}
KEY = encoded("k")


class GoingBack(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(size=1, production=False)
        self.member, self.port = self.cluster.members[0], free_ports(1)[0]
        self.member.extra += [f"--listen-zookeeper-urls=127.0.0.1:{self.port}", "--zookeeper-tick-time=10s",
                              f"--zookeeper-super-digest={SUPER_DIGEST}"]
        self.enterContext(self.cluster)
        for name, flags in STORES.items():
            if flags is not None:
                self.cluster.ensure_created("store", name, *flags)
        self.highest = {}
        self.saved = self.write("saved")

    def call(self, store, path, **request):
        return self.member.post(f"/v3/kv/{path}", {"key": KEY, **request}, {"cairn-store": store})

    def put(self, store, value):
        wait_for(lambda: self.member.status("/health") == 200, "it serves", explain=self.cluster.logs)
        return int(self.call(store, "put", value=encoded(value))["header"]["revision"])

    def write(self, value):
        """Returns a new token of each store, which must be higher than all before."""
        tokens = {store: self.put(store, value) for store in STORES}
        with session(f"127.0.0.1:{self.port}") as client:
            tokens["zookeeper"] = client.exists(client.create("/n-", sequence=True)).czxid
        for store, token in tokens.items():
            self.assertGreater(token, self.highest.get(store, 0), store)
            self.assertLess(token, 2**53, store)
        self.highest = tokens
        return tokens

    def watch(self, store, start):
        """The first answer after the one that creates it."""
        request = {"create_request": {"key": KEY, "start_revision": start}}
        with self.member.open("/v3/watch", request, {"cairn-store": store}) as stream:
            results = (json.loads(line)["result"] for line in stream)
            return next(result for result in results if result.get("events") or result.get("canceled"))

    def check_history(self, store, saved, lost, new):
        self.assertEqual(self.call(store, "range", revision=saved)["kvs"][0]["value"], encoded("saved"), store)
        for serializable in (False, True):
            with self.assertRaises(urllib.error.HTTPError, msg=store) as refusal:
                self.call(store, "range", revision=lost, serializable=serializable)
            with refusal.exception as answer:
                self.assertIn(b"compacted", answer.read(), store)
        self.assertEqual(int(self.watch(store, saved)["events"][0]["kv"]["mod_revision"]), saved, store)
        self.assertEqual(int(self.watch(store, saved + 1)["events"][0]["kv"]["mod_revision"]), new, store)
        resume = int(self.watch(store, lost + 1)["compact_revision"])
        self.assertEqual(int(self.watch(store, resume)["events"][0]["kv"]["mod_revision"]), new, store)

    def start_and_check(self, lost):
        self.member.start()
        new = self.write("new")
        for store in STORES:
            self.check_history(store, self.saved[store], lost[store], new[store])
        return new

    def save(self):
        file = self.cluster.folder / "backup"
        saved = self.cluster.cairn("backup", str(file))
        self.assertEqual(saved.returncode, 0, saved.stderr)
        return file

    def restore(self, file):
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        own = [flag for flag in self.member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        done = run_cairn("restore", str(file), *own)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_one_backup_is_restored_twice(self):
        first = self.save().rename(self.cluster.folder / "first")
        lost = self.write("lost")
        self.restore(first)
        lost = self.start_and_check(lost)
        # A backup of the restored cluster must not carry it beyond a later restore of the first one.
        self.restore(self.save())
        self.member.start()
        self.write("lost")
        self.restore(first)
        self.start_and_check(lost)

    def test_a_store_is_created_twice_from_one_backup(self):
        file, lost = self.save(), self.write("lost")
        for store in ("plain", "shards"):
            for _ in range(2):
                self.assertEqual(self.cluster.cairn("store", "rm", store, "--yes").returncode, 0)
                self.cluster.ensure_created("store", store, f"--from={file}", f"--from-store={store}",
                                            *STORES[store][:1])
                new = self.put(store, "new")
                self.assertGreater(new, lost[store])
                self.check_history(store, self.saved[store], lost[store], new)
                lost[store] = new

    def connect(self, zxid=0, identity=0, password=bytes(16)):
        """ZooKeeper's handshake. Returns the session's id, which is 0 if it has expired, and its password."""
        with socket.create_connection(("127.0.0.1", self.port), PATIENCE_S) as link, link.makefile("rb") as answer:
            request = struct.pack(">iqiqi", 0, zxid, 200_000, identity, len(password)) + password
            link.sendall(struct.pack(">i", len(request)) + request)
            return struct.unpack_from(">8xq4x16s", answer.read(struct.unpack(">i", answer.read(4))[0]))

    def test_an_old_copy_is_recovered_and_then_forced(self):
        member, copy, old_session = self.member, self.cluster.folder / "copy", self.connect()
        member.kill()
        shutil.copytree(member.data_dir, copy)
        member.start()
        lost = self.write("lost")
        for forced in (False, True):
            member.kill()
            shutil.rmtree(member.data_dir)
            shutil.copytree(copy, member.data_dir)
            if forced:
                member.extra.append("--force-new-cluster")
            else:
                self.assertEqual(run_cairn("recover", f"--data-dir={member.data_dir}", "--yes").returncode, 0)
            lost, zxid = self.start_and_check(lost), lost["zookeeper"]
            self.assertEqual(self.connect(zxid, *old_session)[0], 0)
            self.assertEqual(self.connect(self.saved["zookeeper"], *old_session), old_session)


if __name__ == "__main__":
    unittest.main()
