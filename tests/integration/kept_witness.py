"""The data directories of a release with two machines and a witness: how they are made, and how they are started again.

The last writes are on one machine only, so the witness's own data is all that keeps the other machine from leading.
"""

import cluster
import contents
import kept_data
from contents import encoded

WITNESS_KNOWS = ("cairn_witness_last_term", "cairn_witness_last_index", "cairn_witness_stores", "cairn_pleading")


class Pair(cluster.Cluster):
    """The data names the peers' addresses. These are sockets in the cluster's folder, so they are free everywhere."""

    def __init__(self):
        super().__init__(size=3, extra=["--witness-after=3s"])
        self.behind, self.ahead, self.witness = self.members
        for member in self.members:
            role = "witness" if member is self.witness else "server"
            member.command = ["env", f"--chdir={self.folder}", str(cluster.BINARY), role]
            member.peer_scheme, member.peer = "unix", f"{member.name}.socket"
        for member in self.members:
            member.initial_cluster = ",".join(f"{m.name}={m.peer_url()}" for m in self.members)

    def running(self):
        return [m for m in (self.behind, self.ahead) if m.running()]

    def all_published(self, on):
        return on is self.witness or super().all_published(on)

    def put_into_both(self, key):
        for store in ({}, {"cairn-store": "shop"}):
            def taken(headers=store):
                try:
                    return self.ahead.post("/v3/kv/put", {"key": encoded(key), "value": encoded(key)}, headers)
                except OSError:
                    return None
            cluster.wait_for(taken, f"{key} is written", explain=self.logs)

    def wait_until_witness_knows(self, name, value):
        cluster.wait_for(lambda: self.witness.metric_is(name, lambda now: now == value), f"{name} is {value}",
                         explain=self.logs)

    def make(self, folder):
        """Writes an archive for each member, and returns the record to compare with."""
        self.create_store("shop")
        self.put_into_both("two copies")
        self.wait_until_witness_knows("cairn_witness_stores", 2)
        self.behind.kill()
        self.put_into_both("one copy")
        keys = self.keys(self.ahead)
        self.ahead.kill()
        knows = {name: self.witness.metric(name) for name in WITNESS_KNOWS}
        self.witness.kill()
        for member in self.members:
            kept_data.pack(member.data_dir, folder / f"witness-{member.name}.tar.xz")
        return {"witness": knows, "keys": keys}

    def unpack(self, folder):
        for member in self.members:
            kept_data.unpack(folder / f"witness-{member.name}.tar.xz", member.data_dir)

    @staticmethod
    def keys(member):
        return {store: [contents.key_value(kv) for kv in member.post("/v3/kv/range", contents.EVERYTHING, to)["kvs"]]
                for store, to in (("default", {}), ("shop", {"cairn-store": "shop"}))}
