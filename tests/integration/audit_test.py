#!/usr/bin/env python3
"""The audit log of all services, and who has used an open cluster lately."""

import json
import types
import unittest

import needs

needs.modules("python3-grpcio", "grpc")

from closed_cluster import OK, REFUSED, Caller, ClosedCluster, MountLink, definite, jute
from cluster import BINARY, Lines, free_ports, run_cairn, wait_for
from s3_client import Key, b64

PUT, WATCH = "/etcdserverpb.KV/Put", "/etcdserverpb.Watch/Watch"
ODD = 'grüße"}\n{"kind":"change'
APP = Caller(certificate="app")


class Audit(unittest.TestCase):
    def lines(self, name="*"):
        """Of all members. The last line of a file may be incomplete."""
        return [json.loads(line) for path in self.cluster.folder.glob(f"*.audit/{name}.log")
                for line in path.read_bytes().split(b"\n")[:-1]]

    def expect(self, name, call, **fields):
        wanted = {"call": call, **fields}
        return wait_for(lambda: next((line for line in self.lines(name) if all(
            line.get(key.replace("_", "-")) == value for key, value in wanted.items())), None), f"{wanted} in {name}",
            explain=lambda: "\n".join(map(str, self.lines(name)[-40:])))

    def start(self, cluster):
        self.cluster = self.enterContext(cluster)
        cluster.sign("app")
        cluster.ensure_created("store", "shop", "--members=m1")
        cluster.ensure_created("store", "shards", "--sharded")
        cluster.ensure_created("volume", "ledger")
        cluster.ensure_created("fs", "home")
        cluster.client().put("data").ok()
        return cluster

    def use_all(self, caller, outcome):
        def mount():
            with MountLink(cluster, caller) as link:
                return link.hello("home")
        cluster = self.cluster
        calls = [mount, lambda: cluster.volume(caller, 0, "ledger"), lambda: cluster.zookeeper(caller, 4, jute("/", 0))]
        for store in ("default", "shop", "shards"):
            calls += [lambda s=store: cluster.grpc(caller, PUT, {"1 key": ODD, "2 value": "value-secret"}, s),
                      lambda s=store: cluster.grpc(caller, WATCH, {"1 create": {"1 key": "watched"}}, s)]
        for call in calls:
            wait_for(lambda c=call: c() == outcome, outcome, explain=call)

    def expect_all(self, name):
        for store, user in (("default", "app"), ("shop", "cluster:app"), ("shards", "cluster:app")):
            self.assertRegex(self.expect(name, "KV/Put", target=store, user=user, key=ODD)["peer"], "^127.0.0.1:")
            self.expect(name, "Watch/Watch", target=store, user=user, key="watched")
        self.expect(name, "Mount", target="home", user="app")
        self.expect(name, "getData", key="/", certificate="app")

    def expect_no_secrets(self):
        """All passwords and values end alike."""
        for secret in ("-secret", "$2", self.cluster.key.secret):
            self.assertNotIn(secret, str(self.lines()))

    def test_changes_refusals_and_strangers(self):
        cluster = self.start(ClosedCluster(2).with_loops_and_peer_tls())
        cluster.member = cluster.members[1]  # commands go to the other one, which alone has the store shop
        self.use_all(APP, OK)
        cluster.add_user("app", "read", "store:shop/other")
        # Without --yes, it only shows.
        shown = wait_for(lambda: "No answer" not in (text := cluster.cairn("user", "close").stdout) and text, "a list")
        for used in ("store:default", "store:shop", "store:shards", "volume:ledger", "fs:home", "zookeeper:/"):
            self.assertRegex(shown, rf"{used} +127\.0\.0\.1 +app ")

        cluster.close()
        self.use_all(APP, REFUSED)
        self.expect_all("refusals")
        self.expect("refusals", "Volume/Session", target="ledger", user="cluster:app")
        cluster.sign("unknown")
        definite(cluster.grpc, Caller(certificate="unknown"), "/cairnpb.Blocks/Read", {})
        self.expect("refusals", "Blocks/Read", certificate="unknown")
        cluster.log_in("app", "default", "wrong-secret")
        self.expect("refusals", "Auth/Authenticate", user="app")
        token = cluster.log_in("app", "default")
        cluster.http(Caller(tokens={"default": token}), "/v3/auth/user/add", {"name": "evil", "password": "a-secret"})
        self.expect("refusals", "Auth/UserAdd", user="app", request={"name": "evil"})
        cluster.grpc(Caller(), "/etcdserverpb.Auth/UserAdd", {"1 name": b"\xff"})  # it cannot even be parsed
        self.assertEqual(definite(cluster.grpc, APP, "/etcdserverpb.Maintenance/Alarm", {"1 action": 0}), OK)  # a read
        definite(cluster.zookeeper, Caller("app", "wrong-secret"), 11, b"")
        self.expect("refusals", "auth", user="digest:app")
        cluster.client(key=Key(cluster.key.secret, cluster.key.id)).get("data/swapped")
        self.expect("refusals", "GET", target="data", key="swapped", error="InvalidAccessKeyId")
        cluster.client().get("_cairn/jobs")
        self.expect("refusals", "GET", service="jobs", access_key=cluster.key.id)

        definite(cluster.zookeeper, Caller(certificate="root"), 7, jute("/", 1, 31, "digest", "ann:hash-secret", -1))
        self.expect("tenant-changes", "setAcl", user="root", request={"acl": ["digest:ann:31"]})
        cluster.etcdctl("member", "remove", "abc", check=False)
        self.assertIn("error", self.expect("changes", "Cluster/MemberRemove", user="root", request={"ID": "abc"}))
        cluster.must("backup", str(cluster.folder / "backup"))
        self.expect("changes", "Backup/Done", user="root", error=None)
        run_cairn("restore", str(cluster.folder / "backup"), f"--data-dir={cluster.folder}/restored",
                  f"--audit-log={cluster.folder}/restored.audit")
        self.expect("changes", "Restore", key=str(cluster.folder / "backup"), error=None)
        self.expect("changes", "Users/SetClosed", certificate="root", request={"closed": True})
        self.assertEqual(self.expect("changes", "Auth/RoleGrantPermission")["request"]["perm"],
                         {"permType": "READ", "key": "/cairn/store/shop/other", "range_end": "/cairn/store/shop/othes"})
        self.assertEqual(self.expect("changes", "Objects/Write")["request"]["add_access_key"]["name"], "test")
        self.assertEqual(self.expect("changes", "Mount/Operate")["request"]["verb"], "create")
        self.expect("tenant-changes", "CreateBucket", target="data", access_key=cluster.key.id)
        self.assertEqual({line.get("certificate") for line in self.lines("changes") if line["service"] == "etcd"},
                         {"root"})
        self.assertEqual(self.lines("access"), [])
        self.assertNotIn(token, str(self.lines()))
        self.expect_no_secrets()

    def test_access_to_data(self):
        cluster = self.start(ClosedCluster(extra=["--audit-log-data"]))
        cluster.add_user("app", "readwrite", "store:default", "store:*", "volume:ledger", "fs:home", "zookeeper:/")
        cluster.close()
        self.use_all(APP, OK)
        self.expect_all("access")
        self.expect("access", "Volume/Session/Begin", target="ledger", user="cluster:app")
        cluster.http(Caller(tokens={"default": cluster.log_in("app", "default")}), "/v3/kv/txn",
                     {"compare": [{"key": b64(b"a")}], "success": [{"request_put": {"key": b64(b"b")}}]})
        self.expect("access", "KV/Txn", user="app", request={"keys": ["a", "b"]})
        cluster.client().put("data/one", b"value-secret").ok()
        cluster.client().delete_keys("data", ["one"]).ok()
        for call in ("PutObject", "DeleteObjects"):
            self.expect("access", call, target="data", key="one", access_key=cluster.key.id)

        token, address = cluster.folder / "token", f"127.0.0.1:{free_ports(1)[0]}"
        cluster.must("node", "add", "g1", "--for=gateway", f"--token={token}")
        self.assertEqual(self.expect("changes", "Objects/ChangeTokens")["request"]["add"]["name"], "g1")
        with Lines([BINARY, "data-node", f"--token={token}", f"--data-dir={cluster.folder}/g1", "--audit-log-data",
                    f"--listen-s3-urls=http://{address}", f"--audit-log={cluster.folder}/g1.audit"], {}) as node:
            wait_for(lambda: cluster.serves(types.SimpleNamespace(s3=address)), "g1", explain=lambda: str(node.lines))
            cluster.client(key=cluster.add_key("app", "--for=app"), address=address).get("data/one")
            self.expect("refusals", "GetObject", user="app", member="")
            cluster.must("node", "revoke", "g1", "--yes")
            wait_for(lambda: any(line.get("service") == "data" for line in self.lines("refusals")), "g1 is refused")
            node.process.terminate()
            self.assertEqual(node.wait_for_end(), 0)
        self.expect_no_secrets()


if __name__ == "__main__":
    unittest.main()
