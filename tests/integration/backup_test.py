#!/usr/bin/env python3
"""`etcdctl snapshot save` against a member that takes writes. Debian's etcd starts from the file. It has the same keys,
history, leases, users and roles, and the hash of an etcd to which the same requests were sent."""

import json
import threading
import unittest

import needs
from cluster import Cluster, encode_json, wait_for
from contents import events_from, key_value, leases_of, state_at
from debian_etcd import Etcd
from secure import SecureCluster

needs.program("etcd-server", "etcd")

CHECKSUM_BYTES = 32
LEASES = (1001, 1002, 1003)


def encoded(text):
    return json.loads(encode_json(key=text))["key"]


def fill(member):
    """The same requests give the same revisions on every server. Returns the last revision."""
    for lease in LEASES:
        member.post("/v3/lease/grant", {"ID": lease, "TTL": 1000 * (lease - 1000)})
    for batch in range(40):
        puts = [{"request_put": {"key": encoded(f"k{(batch * 100 + i) % 2500}"),
                                 "value": encoded(f"{batch} " + "v" * i),
                                 "lease": LEASES[i % 3] if i < 6 else 0}} for i in range(100)]
        member.post("/v3/kv/txn", {"success": puts})
    member.post("/v3/kv/put", {"key": encoded("large"), "value": encoded("x" * 1_000_000)})
    for key in ("k7", "k8", "k2001"):
        member.post("/v3/kv/deleterange", {"key": encoded(key)})
    member.post("/v3/lease/revoke", {"ID": LEASES[2]})
    revision = int(member.post("/v3/kv/put", {"key": encoded("k8"), "value": encoded("again")})["header"]["revision"])
    # Some keys have older versions, and one is deleted at the very revision.
    member.post("/v3/kv/compaction", {"revision": revision - 3, "physical": True})
    member.post("/v3/auth/user/add", {"name": "root", "password": "r"})
    member.post("/v3/auth/user/add", {"name": "ann", "password": "a"})
    member.post("/v3/auth/role/add", {"name": "readers"})
    member.post("/v3/auth/role/grant", {"name": "readers", "perm": {"permType": "READ", "key": encoded("k"),
                                                                    "range_end": encoded("l")}})
    member.post("/v3/auth/user/grant", {"user": "root", "role": "root"})
    member.post("/v3/auth/user/grant", {"user": "ann", "role": "readers"})
    return revision


def users_of(member):
    users = member.post("/v3/auth/user/list", {}).get("users", [])
    roles = member.post("/v3/auth/role/list", {}).get("roles", [])
    return {"users": {name: member.post("/v3/auth/user/get", {"name": name}).get("roles", []) for name in users},
            "roles": {name: member.post("/v3/auth/role/get", {"role": name}).get("perm", []) for name in roles}}


def contents_of(member, first, last):
    """From one revision to another. The member may have later ones."""
    newest = int(member.post("/v3/kv/range", {"key": encoded("k")})["header"]["revision"])
    events = [[event.get("type", "PUT"), key_value(event["kv"])] for event in events_from(member, first, newest)]
    return {
        "states": [[key_value(kv) for kv in state_at(member, at)] for at in (first, (first + last) // 2, last)],
        "events": [event for event in events if event[1][3] <= last],
        "leases": leases_of(member)[0],
        **users_of(member),
    }


class Backup(unittest.TestCase):
    def start_etcd(self, cluster, name, prepare=lambda etcd: None):
        etcd = Etcd(name, cluster.folder)
        prepare(etcd)
        self.addCleanup(lambda: etcd.running() and etcd.kill())
        etcd.start()
        return etcd

    def test_etcd_goes_on_from_a_backup(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            revision = fill(member)
            file = cluster.folder / "backup.db"
            with Load(member) as load:
                load.wait_for(200)
                cluster.etcdctl("snapshot", "save", str(file), on=member)
                load.wait_for(load.writes + 200)
            status = json.loads(cluster.etcdctl("snapshot", "status", str(file), "-w", "json"))
            self.assertGreater(status["revision"], revision)
            # The member removes them in the background.
            wait_for(lambda: not list(member.data_dir.glob("member/store/*backup*")), "the end of the backup's files")

            same = self.start_etcd(cluster, "same")
            self.assertEqual(fill(same), revision)
            expected = contents_of(member, revision - 3, revision)
            restored = self.start_etcd(cluster, "restored", lambda etcd: etcd.restore(file))
            self.assertEqual(contents_of(restored, revision - 3, revision), expected)
            for at in (revision - 2, revision):
                hashes = [json.loads(cluster.etcdctl("endpoint", "hashkv", f"--rev={at}", "-w", "json", on=etcd))
                          for etcd in (restored, same)]
                self.assertEqual(*(each[0]["HashKV"]["hash"] for each in hashes))
            restored.post("/v3/auth/enable", {})
            self.assertIn("token", restored.post("/v3/auth/authenticate", {"name": "ann", "password": "a"}))

            # etcd also starts from the bare database.
            def copy(etcd):
                folder = etcd.data_dir / "member/snap"
                folder.mkdir(parents=True)
                (folder / "db").write_bytes(file.read_bytes()[:-CHECKSUM_BYTES])
            started = self.start_etcd(cluster, "started", copy)
            self.assertEqual(contents_of(started, revision - 3, revision), expected)
            self.assertEqual(int(started.post("/v3/kv/put", {"key": encoded("k")})["header"]["revision"]),
                             status["revision"] + 1)

    def test_only_root_may_when_authentication_is_on(self):
        with SecureCluster(size=1) as cluster:
            file = cluster.folder / "backup.db"
            refused = cluster.etcdctl("snapshot", "save", str(file), "--user=ann:ann", check=False)
            self.assertIn("permission denied", refused.stderr)
            self.assertFalse(file.exists())
            cluster.etcdctl("snapshot", "save", str(file), "--user=root:root")
            self.assertTrue(file.exists())


class Load:
    """Writes all the time, while it is used as a context."""

    def __init__(self, member):
        self.member = member
        self.writes = 0
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        while not self.stop.is_set():
            self.member.post("/v3/kv/put", {"key": encoded(f"load{self.writes % 50}"), "value": encoded("x" * 1000)})
            self.writes += 1

    def wait_for(self, writes):
        wait_for(lambda: self.writes >= writes, f"{writes} writes")

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()


if __name__ == "__main__":
    unittest.main()
