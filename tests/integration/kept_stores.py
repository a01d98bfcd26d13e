"""The data directory of a release with named stores, users and ZooKeeper's tree: how it is made, and how it is read.

Half of each store is in its files, and the other half is only in the log.
"""

import copy
import json

import cluster
import contents
from contents import encoded
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl
from secure import briefly_guarded
from znodes import SUPER_DIGEST, create_container, create_with_ttl, session, tree

LOGIN = {"name": "root", "password": "secret"}


class Stores:
    """The stores of a single member. Make it before the member starts."""

    def __init__(self, members):
        self.members, self.member = members, members.members[0]
        shop, guarded, self.zookeeper = (f"127.0.0.1:{port}" for port in cluster.free_ports(3))
        # With these settings, no session ends and no node is swept while a test runs.
        self.member.extra = [f"--listen-store=shop=http://{shop},guarded=http://{guarded}",
                             f"--listen-zookeeper-urls={self.zookeeper}", f"--zookeeper-super-digest={SUPER_DIGEST}",
                             "--zookeeper-min-session-timeout=1h", "--zookeeper-max-session-timeout=1h",
                             "--zookeeper-sweep-interval=1h", "--bcrypt-cost=4"]
        self.shop, self.guarded = copy.copy(self.member), copy.copy(self.member)
        self.shop.client, self.guarded.client = shop, guarded

    def as_root(self, path, **body):
        token = self.guarded.post("/v3/auth/authenticate", LOGIN)["token"]
        answer = self.guarded.post(f"/v3/{path}", body, {"Authorization": token})
        del answer["header"]
        return answer

    def change(self, name, lease):
        self.shop.post("/v3/lease/grant", {"ID": lease, "TTL": 10**6})
        for key in "abca":
            put = self.shop.post("/v3/kv/put", {"key": encoded(f"{name}/{key}"), "value": encoded(key), "lease": lease})
        self.shop.post("/v3/kv/compaction", {"revision": put["header"]["revision"]})
        self.shop.post("/v3/kv/deleterange", {"key": encoded(f"{name}/b")})

        self.as_root("auth/role/add", name=name)
        self.as_root("auth/role/grant", name=name, perm={"permType": "READ", "key": encoded(name)})
        self.as_root("auth/user/add", name=name, password=name)
        self.as_root("auth/user/grant", user=name, role=name)
        self.as_root("kv/put", key=encoded(name), value=encoded("guarded"))

        with session(self.zookeeper) as client:
            client.create(f"/{name}/queue", b"old", [make_digest_acl("a", "b", all=True)], makepath=True)
            client.set(f"/{name}/queue", b"\0\xff")
            client.delete([client.create(f"/{name}/queue/n", sequence=True) for _ in range(3)][1])
            create_container(client, f"/{name}/container")
            create_with_ttl(client, f"/{name}/ttl", 10**9)
            client.create(f"/{name}/gone", ephemeral=True)

    def make(self, backup=None):
        """`backup`: a file for `cairn backup`, which gets the first half and flushes it."""
        for name in ("removed", "shop", "guarded"):
            self.members.create_store(name)
        assert self.members.cairn("store", "rm", "removed", "--yes").returncode == 0
        assert self.members.cairn("store", "quota", "shop", "1GiB").returncode == 0
        with briefly_guarded(self.members):
            for path, body in [("user/add", LOGIN), ("user/grant", {"user": "root", "role": "root"}), ("enable", {})]:
                self.guarded.post(f"/v3/auth/{path}", body)
        self.change("files", 1)
        if backup:
            assert self.members.cairn("backup", backup).returncode == 0
        assert self.member.terminate() == 0
        self.member.start()
        self.members.wait_healthy()
        self.change("log", 2)
        holder = KazooClient(self.zookeeper, connection_retry={"max_tries": 0})
        holder.start(cluster.PATIENCE_S)
        holder.create("/held", ephemeral=True)
        self.member.kill()

    def read(self):
        """In a form that can be stored as JSON and compared."""
        with session(self.zookeeper) as client:
            nodes = {path: repr(node) for path, node in sorted(tree(client).items())}
            nodes["/held"] = repr(client.exists("/held"))
        users = self.as_root("auth/user/list")["users"]
        listed = json.loads(self.members.cairn("store", "ls", "--json").stdout)["stores"]
        return {
            "stores": {store["name"]: [store["id"], store.get("quota_bytes")] for store in listed},
            "shop": contents.read(self.shop)[0],
            "guarded": {"keys": self.as_root("kv/range", **contents.EVERYTHING),
                        "users": {name: self.as_root("auth/user/get", name=name) for name in users},
                        "roles": {name: self.as_root("auth/role/get", role=name) for name in users if name != "root"}},
            "zookeeper": nodes,
        }
