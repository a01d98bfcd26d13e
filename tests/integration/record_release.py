#!/usr/bin/env python3
"""Records what a new release promises to later ones, for compatibility_test.py.

usage: record_release.py BINARY NAME

BINARY is build/release/cairn in a checkout of the release. This writes to tests/compatibility/NAME those of these files
that the release's format version has:

- data.tar.xz: a data directory with every kind of record
- data.json: what BINARY itself says about this data
- users.tar.xz, users.json: the same two for users of the default store
- stores.tar.xz, stores.json: the same two for named stores, users and ZooKeeper's tree
- stores.cairn, stores-restored.json: and for a backup of those
- witness-*.tar.xz, witness.json: and for two machines with a witness
- services.tar.xz, services.json, restored.json: and for all later services, and for a backup of them
- installation.tar.xz, installation.json: and for the files of `cairn init`, with a closed cluster and a repository
- sites.tar.xz: a repository with links, and a standby
- group.tar.xz, group.json: and for two nodes of the library
- surface.json: what BINARY offers to its users
- the library's examples that have changed since the last release

Build the target cairn_libraries in that checkout too.
This needs root and /dev/fuse. It takes five minutes, half of them to wait until leases have a checkpoint.
"""

import base64
import json
import os
import re
import shutil
import sys
import time
import urllib.error

import cluster
import contents
import kept_data
import kept_installation
import kept_nodes
import kept_services
import kept_sites
import kept_stores
import kept_users
import kept_witness
import mounts
import services_surface
import surface

FLUSHES = "etcd_disk_backend_commit_duration_seconds_count"
CHECKPOINTS = "cairn_lease_checkpointed_total"
EXAMPLES = ("raft/replicated_map.cc", "python/cairn_raft.py", "python/three_nodes.py")
LONG_S = 10**6
REPORTED_S = 5  # until all figures are in the members' reports
CHECKPOINTED_S = 240  # a lease gets a checkpoint after half of this time
NOBODY = "unix:///nonexistent/cairn-{}"  # the address of a member that never starts


def encoded(value):
    return base64.b64encode(value if isinstance(value, bytes) else value.encode()).decode()


class Maker:
    def __init__(self, members):
        self.members = members
        self.member = members.members[0]

    def post(self, path, **body):
        return self.member.post(f"/v3/{path}", body)

    def put(self, key, value, lease=0):
        return int(self.post("kv/put", key=encoded(key), value=encoded(value), lease=lease)["header"]["revision"])

    def delete(self, key, end=""):
        return self.post("kv/deleterange", key=encoded(key), range_end=encoded(end))

    def grant(self, number, ttl=LONG_S):
        self.post("lease/grant", ID=number, TTL=ttl)
        return number

    def alarm(self, action, alarm):
        self.post("maintenance/alarm", action=action, alarm=alarm, memberID=self.own_id())

    def own_id(self):
        return self.post("maintenance/status")["header"]["member_id"]

    def flush(self):
        before = self.member.metric(FLUSHES)
        self.post("maintenance/defragment")
        cluster.wait_for(lambda: self.member.metric(FLUSHES) > before, "a flush", explain=self.members.logs)

    def wait_for_checkpoints(self, count):
        cluster.wait_for(lambda: self.member.metric(CHECKPOINTS) >= count, f"{count} checkpoints of leases",
                         explain=self.members.logs)

    def change_member(self, what, **body):
        """Tries again until it succeeds. Another change may be in progress, or a learner may not have caught up yet."""
        refused = []

        def done():
            try:
                return self.post(f"cluster/member/{what}", **body)
            except urllib.error.HTTPError as error:
                refused.append(error.read().decode())
                return None
        return cluster.wait_for(done, f"{what} of a member", 60,
                                explain=lambda: f"{refused[-1]}\n{self.members.logs()}")

    def add(self, url, learner):
        return self.change_member("add", peerURLs=[url], isLearner=learner)["member"]["ID"]

    # The steps of the history, in this order.

    def fill_the_first_segment(self):
        """Makes the log start in the middle, as on every member that has run for some time."""
        for _ in range(68):
            self.put("bulk", bytes(1_000_000))
        for number in range(1100):
            self.put(f"bulk/{number % 50:02}", str(number))
        self.flush()
        cluster.wait_for(lambda: not (self.member.data_dir / "member/wal/0000000000000001.wal").exists(),
                         "the log is cut", explain=self.members.logs)

    def change_keys(self, name):
        for number in range(40):
            self.put(f"{name}/{number:02}", f"{number}, first")
        for number in range(0, 40, 2):
            self.put(f"{name}/{number:02}", f"{number}, second")
        self.delete(f"{name}/10", f"{name}/15")
        self.delete(f"{name}/20")
        self.put(f"{name}/12", "again")
        for key in (b"\0", b"\0\0", b"a", b"a\0", b"a\0\0b", b"a\0\xff", b"ab", b"\xff\xff", b"long " * 50):
            self.put(name.encode() + key, b"under " + key)
        self.put(f"{name}/empty", "")
        self.put(f"{name}/large", (name.encode() + bytes(range(256))) * 1000)
        puts = [{"request_put": {"key": encoded(f"{name}/txn/{i}"), "value": encoded(str(i))}} for i in range(5)]
        deletion = {"request_delete_range": {"key": encoded(f"{name}/00"), "range_end": encoded(f"{name}/03")}}
        changed = {"key": encoded(f"{name}/00"), "target": "VERSION", "result": "GREATER", "version": 1}
        self.post("kv/txn", compare=[changed], success=[*puts, deletion])

    def change_leases(self, first):
        """Grants leases with ids from `first` on. They have one key, several keys, more and longer keys than a lease's
        own record can hold, or none. One is revoked and one expires."""
        self.put(f"lease/{first}/one", "x", self.grant(first))
        for number in range(5):
            self.put(f"lease/{first}/{number}", "x", self.grant(first + 1) if number == 0 else first + 1)
        self.grant(first + 2)
        for number in range(60):
            self.put(f"lease/{first}/of many/{number:02}", "x", first + 2)
        self.put(f"lease/{first}/long " + "k" * 250, "x", first + 2)
        self.put(f"lease/{first}/of many/01", "no more", 0)
        self.grant(first + 3)
        self.put(f"lease/{first}/revoked", "x", self.grant(first + 4))
        self.post("lease/revoke", ID=first + 4)
        self.put(f"lease/{first}/expired", "x", self.grant(first + 5, 1))
        cluster.wait_for(lambda: "kvs" not in self.post("kv/range", key=encoded(f"lease/{first}/expired")),
                         "a lease has expired")

    def change_members(self):
        """One member joins as a learner, becomes a voter, moves and is removed. Two others never start, one of them a
        learner."""
        client, peer = cluster.free_ports(2)
        second = cluster.Member("m2", client, peer, self.members.folder)
        second.extra = ["--initial-cluster-state=existing"]
        second.initial_cluster = f"m1=http://{self.member.peer},m2=http://{second.peer}"
        member_id = self.add(f"http://{second.peer}", learner=True)
        second.start()
        self.members.members.append(second)
        self.members.wait_healthy([second])
        self.change_member("promote", ID=member_id)
        self.put("members", "two")
        self.change_member("update", ID=member_id, peerURLs=[f"http://{second.peer}", NOBODY.format("moved")])
        self.change_member("remove", ID=member_id)
        assert second.process.wait(cluster.PATIENCE_S) == 3
        self.members.members.remove(second)

    def make(self):
        self.fill_the_first_segment()
        # Three leases get a checkpoint: this one, one that is kept alive afterwards, and lease 12 below, which is only
        # in the log.
        for number, key in enumerate(("checkpointed", "kept alive")):
            self.put(f"lease/{key}", "x", self.grant(10 + number, CHECKPOINTED_S))
        self.change_keys("one")
        self.flush()
        self.change_keys("two")
        self.change_leases(100)
        self.flush()
        self.change_members()
        learner = self.add(NOBODY.format("learner"), learner=True)
        compacted = self.put("compacted", "here")
        self.post("kv/compaction", revision=compacted, physical=True)
        self.change_keys("three")
        self.flush()
        self.grant(12, CHECKPOINTED_S)
        later = self.put("compacted", "and here, above the durable point")
        self.change_keys("four")
        self.change_leases(200)
        self.wait_for_checkpoints(2)
        self.alarm("ACTIVATE", "CORRUPT")
        self.alarm("DEACTIVATE", "CORRUPT")
        self.alarm("ACTIVATE", "NOSPACE")
        self.flush()
        # From here on, everything is only in the log.
        flushes = self.member.metric(FLUSHES)
        self.wait_for_checkpoints(3)
        self.alarm("DEACTIVATE", "NOSPACE")
        self.post("lease/keepalive", ID=11)
        self.change_keys("five")
        self.change_leases(300)
        self.change_member("remove", ID=learner)
        self.add(NOBODY.format("voter"), learner=False)
        self.alarm("ACTIVATE", "NOSPACE")
        self.post("kv/compaction", revision=later)
        assert self.member.metric(FLUSHES) == flushes, "a flush came between"
        self.member.kill()


def record_data(folder):
    with cluster.Cluster(size=1) as members:
        Maker(members).make()
        data = members.members[0].data_dir
        kept_data.pack(data, folder / "data.tar.xz")
    with kept_data.Reopened(folder / "data.tar.xz") as members:
        found, left = contents.read(members.members[0])
    write(folder / "data.json", {**found, "seconds left": left})


def record_users(folder):
    with cluster.Cluster(size=1, extra=["--bcrypt-cost=4", kept_data.FLUSH_AT_ONCE]) as members:
        member = members.members[0]
        cluster.wait_for(lambda: "has agreed on a version" in member.log_text(), "the formats are agreed on")
        kept_users.make(members)
        kept_data.pack(member.data_dir, folder / "users.tar.xz")
    with kept_data.Reopened(folder / "users.tar.xz") as members:
        write(folder / "users.json", kept_users.read(members.members[0]))


def record_witness(folder):
    with kept_witness.Pair() as pair:
        write(folder / "witness.json", pair.make(folder))


def format_version():
    with cluster.Cluster(size=1) as members:
        return int(re.search(r'formats="[^"]*?(\d+)"', members.members[0].get("/metrics")[1]).group(1))


def record_stores(folder, backup=None):
    members = cluster.Cluster(size=1)
    stores = kept_stores.Stores(members)
    with members:
        stores.make(backup)
        kept_data.pack(stores.member.data_dir, folder / "stores.tar.xz")
    members = kept_data.Reopened(folder / "stores.tar.xz")
    stores = kept_stores.Stores(members)
    with members:
        write(folder / "stores.json", stores.read())
    if backup:
        members = kept_data.Reopened(backup)
        stores = kept_stores.Stores(members)
        with members:
            write(folder / "stores-restored.json", stores.read())


def record_services(folder):
    with kept_services.Services(folder) as services:
        made = services.make()
    with kept_services.Services(folder) as services:
        services.reopen()
        found = services.read()
    assert found == made, "the release does not read what it has written"
    write(folder / "services.json", found)
    with kept_services.Services(folder) as services:
        services.restore()
        write(folder / "restored.json", services.read())


def record_installation(folder):
    with kept_installation.Installation(folder) as machine:
        write(folder / "installation.json", machine.make())


def record_surface(folder, version):
    found = surface.read()
    if version >= 4:
        with services_surface.Services() as services:
            found |= services.read()
            time.sleep(REPORTED_S)
            found |= services.figures()
    write(folder / "surface.json", found)


def copy_if_new(example, folder):
    def code(file):
        return [line for line in file.read_text(encoding="utf-8").splitlines() if not line.lstrip().startswith("//")]
    if code(example) not in [code(file) for file in folder.parent.glob(f"*/{example.name}") if file.parent != folder]:
        shutil.copy(example, folder)


def write(path, record):
    """One line for each part of the record, down to the second level."""
    lines = [f"{json.dumps(name)}: " + (json.dumps(part) if not isinstance(part, dict) else "{\n" + ",\n".join(
        f" {json.dumps(key)}: {json.dumps(value)}" for key, value in part.items()) + "}")
             for name, part in record.items()]
    path.write_text("{" + ",\n".join(lines) + "}\n", encoding="utf-8")


def main(binary, name):
    # The modules of the tests take the program from this variable when they are imported.
    if os.environ.get("CAIRN_BINARY") != os.path.realpath(binary):
        os.environ["CAIRN_BINARY"] = os.path.realpath(binary)
        os.execv(sys.executable, [sys.executable, "-B", *sys.argv])
    if hindrance := mounts.isolate():
        sys.exit(f"no file system can be recorded: {hindrance}")
    folder = cluster.ROOT / "tests/compatibility" / name
    folder.mkdir(exist_ok=True)
    surface.ROOT = cluster.BINARY.parents[2]
    for example in EXAMPLES:
        copy_if_new(surface.ROOT / "examples" / example, folder)
    version = format_version()
    record_surface(folder, version)
    if version >= 2:
        record_users(folder)
    if version >= 3:
        record_stores(folder, folder / "stores.cairn" if version >= 4 else None)
        record_witness(folder)
    if version >= 4:
        record_services(folder)
        kept_nodes.make(cluster.BINARY.parent / "libcairn-c-tls.so.1", surface.ROOT / "examples/python", folder)
    if version >= 5:
        record_installation(folder)
    if version >= 6:
        with kept_sites.Site(folder) as standby:
            standby.make()
    record_data(folder)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
